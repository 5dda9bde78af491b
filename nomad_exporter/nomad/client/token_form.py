"""Reads a token file, and warns of a text that does not have the form of a token."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from nomad_exporter.base.credential_files import CredentialError, read
from nomad_exporter.base.text import hint_at_invisible
from nomad_exporter.nomad.agent import Issuer

CONSUL_SETTING = "consul_token_file"
"""The setting that names the file of Consul's token."""

_TOKEN = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}|eyJ[\w-]+\.[\w-]+\.[\w-]+")
"""The Secret ID of an ACL token, or a workload identity."""

_FORMS: Mapping[Issuer, str] = {"Nomad": "UUID or JWT", "Consul": "UUID"}


def issuer_of(setting: str) -> Issuer:
    """Return the program whose token belongs in the file that ``setting`` names."""
    return "Consul" if setting == CONSUL_SETTING else "Nomad"


def read_token(path: Path, setting: str = "token_file") -> str:
    """Return the token in the file that ``setting`` names.

    Raises CredentialError if the file cannot be read, is empty, or has a text that cannot be sent in a header.
    """
    token = read(path, setting)
    if not token:
        raise CredentialError(path, "file is empty")
    if "\n" in token and "SecretID" in token.replace(" ", ""):
        command = f"{issuer_of(setting).lower()} acl"
        raise CredentialError(path, f"must hold only the Secret ID, not the whole output of {command}")
    if not (token.isascii() and token.isprintable()):
        raise CredentialError(path, f"must be one line of printable ASCII{hint_at_invisible(token)}")
    return token


def looks_like_token(text: str) -> bool:
    """Return whether the text has the form of a Secret ID or of a workload identity."""
    return _TOKEN.fullmatch(text) is not None


def token_warning(token: str, issuer: Issuer = "Nomad") -> str:
    """Return a warning if the text does not look like a token, and otherwise an empty text.

    The warning is meant to follow the name of a setting or a file. It quotes no part of the token.
    """
    # This is only a warning, because a proxy may replace the token, and an agent without ACLs ignores the token.
    if not token or looks_like_token(token):
        return ""
    return f"does not look like a {issuer} token ({_FORMS[issuer]}); use the Secret ID, without quotes or other text"
