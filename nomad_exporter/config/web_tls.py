"""The section ``tls_server_config`` of the web configuration file."""

from __future__ import annotations

import re
import ssl
from collections.abc import Callable, Mapping
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from nomad_exporter.config import parsers
from nomad_exporter.config.yaml import YamlNode
from nomad_exporter.http_server.tls import (
    CIPHERS,
    CURVES,
    TLS13_CIPHERS,
    ServerContext,
    ServerTls,
    TlsError,
    build_context,
)

CLIENT_AUTH_TYPES = {
    "NoClientCert": ssl.CERT_NONE,
    "VerifyClientCertIfGiven": ssl.CERT_OPTIONAL,
    "RequireAndVerifyClientCert": ssl.CERT_REQUIRED,
}
VERSIONS = {"TLS12": ssl.TLSVersion.TLSv1_2, "TLS13": ssl.TLSVersion.TLSv1_3}
CIPHER_SUITES = {name: name for name in (*CIPHERS, *TLS13_CIPHERS)}

_CREDENTIALS = ("cert", "key", "client_ca")
"""The keys that hold a PEM text. The same key with the ending ``_file`` names a file instead."""

_CLIENT_NAME = re.compile(r"(?!(DNS|IP|IP Address|URI|email):)[!-~]+")
"""Visible ASCII, without a prefix such as ``DNS:`` that OpenSSL prints before a name."""


def read_context(section: YamlNode, entries: Mapping[str, YamlNode]) -> ServerContext:
    """Return the TLS context that the ``entries`` of the ``section`` describe. Raises DocumentError."""
    credentials = {name: _read_credential(entries, name) for name in _CREDENTIALS}
    for name in ("cert", "key"):
        if credentials[name] is None:
            section.fail(f"must have a {name}_file")
    settings = {key: parse(entries[key]) for key, parse in _PARSERS.items() if key in entries}
    try:
        return build_context(ServerTls(**credentials, **settings))
    except TlsError as error:
        wrong_node = entries.get(f"{error.field}_file") or entries.get(error.field) or section
        return wrong_node.fail(error.problem)


def credential_files(entries: Mapping[str, YamlNode]) -> list[Path]:
    """Return the paths of the certificates and the key that the ``entries`` name. Raises DocumentError."""
    return [_parse_path(node) for key, node in entries.items() if key.endswith("_file")]


def _read_credential(entries: Mapping[str, YamlNode], name: str) -> Any:
    """Return the path of a certificate or key if a file is named, otherwise its text, or None if neither is set."""
    if f"{name}_file" in entries:
        return _parse_path(entries[f"{name}_file"])
    if name in entries:
        return entries[name].text()
    return None


def _parse_path(node: YamlNode) -> Path:
    return node.file.parent / node.parse(parsers.path, can_hold_secret=True)


def _parse_client_name(text: str) -> str:
    """Return a subject alternative name in the form in which ``server.tls`` compares it."""
    if not _CLIENT_NAME.fullmatch(text):
        raise ValueError("must be a name as in the certificate, without its kind, such as prometheus or 10.0.0.1")
    try:
        return str(ip_address(text))
    except ValueError:
        return text


def _parse_curve(node: YamlNode) -> str:
    curves = [item.parse(parsers.key_of(CURVES)) for item in node.items()]
    if len(curves) != 1:
        node.fail("must have one curve; an order of preference is not supported")
    return curves[0]


_PARSERS: Mapping[str, Callable[[YamlNode], Any]] = {
    "client_auth_type": lambda node: node.parse(parsers.key_of(CLIENT_AUTH_TYPES)),
    "client_allowed_sans": lambda node: frozenset(item.parse(_parse_client_name) for item in node.items()),
    "min_version": lambda node: node.parse(parsers.key_of(VERSIONS)),
    "max_version": lambda node: node.parse(parsers.key_of(VERSIONS)),
    "cipher_suites": lambda node: tuple(item.parse(parsers.key_of(CIPHER_SUITES)) for item in node.items()),
    "prefer_server_cipher_suites": lambda node: node.parse(parsers.boolean),
    "curve_preferences": _parse_curve,
}
"""The parser of each field of ``ServerTls`` that is not a credential."""

KEYS = ("cert", "cert_file", "key", "key_file", "client_ca", "client_ca_file", *_PARSERS)
"""The keys of the section."""
