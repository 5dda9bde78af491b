"""The web configuration file: TLS, passwords, headers and a rate limit, in the format of Prometheus' exporters.

::

    tls_server_config: {cert_file: server.crt, key_file: server.key}
    basic_auth_users: {prometheus: $2y$10$…}

Paths are relative to the directory of the file. Every error is a ``DocumentError`` that names the line and the key.
A setting that this server cannot honour is never silently ignored.
"""

from __future__ import annotations

import re
import ssl
from collections.abc import Callable, Collection, Iterator, Mapping
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from nomad_exporter.base import durations
from nomad_exporter.base.fingerprints import fingerprint
from nomad_exporter.base.text import hint_at_invisible, is_printable
from nomad_exporter.config import parsers, yaml
from nomad_exporter.config.errors import ConfigError, UnreadableFile
from nomad_exporter.config.yaml import YamlNode
from nomad_exporter.http_server.guard import RateLimit, WebConfig
from nomad_exporter.http_server.tls import (
    CIPHERS,
    CURVES,
    TLS13_CIPHERS,
    ServerContext,
    ServerTls,
    TlsError,
    build_context,
)

Entries = Mapping[str, YamlNode]

CIPHER_SUITES = {name: name for name in (*CIPHERS, *TLS13_CIPHERS)}

CLIENT_AUTH_TYPES = {
    "NoClientCert": ssl.CERT_NONE,
    "VerifyClientCertIfGiven": ssl.CERT_OPTIONAL,
    "RequireAndVerifyClientCert": ssl.CERT_REQUIRED,
}
TLS_VERSIONS = {"TLS12": ssl.TLSVersion.TLSv1_2, "TLS13": ssl.TLSVersion.TLSv1_3}

_CREDENTIALS = ("cert", "key", "client_ca")
"""The keys that hold a PEM text. The same key with the ending ``_file`` names a file instead."""

_CLIENT_NAME = re.compile(r"(?!(DNS|IP|IP Address|URI|email):)[!-~]+")
"""Visible ASCII, without a prefix such as ``DNS:`` that OpenSSL prints before a name."""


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


_TLS_PARSERS: Mapping[str, Callable[[YamlNode], Any]] = {
    "client_auth_type": lambda node: node.parse(parsers.key_of(CLIENT_AUTH_TYPES)),
    "client_allowed_sans": lambda node: frozenset(item.parse(_parse_client_name) for item in node.items()),
    "min_version": lambda node: node.parse(parsers.key_of(TLS_VERSIONS)),
    "max_version": lambda node: node.parse(parsers.key_of(TLS_VERSIONS)),
    "cipher_suites": lambda node: tuple(item.parse(parsers.key_of(CIPHER_SUITES)) for item in node.items()),
    "prefer_server_cipher_suites": lambda node: node.parse(parsers.boolean),
    "curve_preferences": _parse_curve,
}
"""The parser of each field of ``ServerTls`` that is not a credential."""

_TLS_KEYS = ("cert", "cert_file", "key", "key_file", "client_ca", "client_ca_file", *_TLS_PARSERS)
"""The keys of the section ``tls_server_config``."""

SECTIONS: Mapping[str, Collection[str]] = {
    "tls_server_config": _TLS_KEYS,
    "http_server_config": ("http2", "headers"),
    "basic_auth_users": (),
    "rate_limit": ("interval", "burst"),
}
"""The sections of a file, each with its keys. In ``basic_auth_users``, the keys are the names of the users."""

HEADERS: Mapping[str, tuple[str, ...]] = {
    "Content-Security-Policy": (),
    "Strict-Transport-Security": (),
    "X-Content-Type-Options": ("nosniff",),
    "X-Frame-Options": ("deny", "sameorigin"),
    "X-XSS-Protection": (),
}
"""The headers that a file may set, each with its allowed values. An empty tuple allows any value."""

MAX_BCRYPT_COST = 17
"""The highest cost that htpasswd offers. Checking a password then takes seconds, and each step doubles the time."""

# The last character of the salt and of the checksum has unused bits. bcrypt leaves these bits zero, so no password
# matches a hash in which they are set.
_BCRYPT_HASH = re.compile(r"\$2[aby]\$([0-9]{2})\$[./A-Za-z0-9]{21}[.Oeu][./A-Za-z0-9]{30}[.CGKOSWaeimquy26]")

_EFFECT_OF_REMOVAL: Mapping[str, str] = {
    "tls_server_config": "serve plain HTTP",
    "client_ca": "trust the system's CAs",
    "client_ca_file": "trust the system's CAs",
    "client_auth_type": "require no client certificate",
    "client_allowed_sans": "accept every certificate of the CA",
    "basic_auth_users": "require no password",
    "rate_limit": "serve without a limit",
}
"""The keys that must not be empty, because they restrict access. Each has what the exporter does without the key."""

_WAY_OUT = "remove this option to serve everyone"


def read(file: Path) -> WebConfig:
    """Return the content of ``file``, with the certificates that it names. Raises ConfigError or DocumentError."""
    try:
        return _read(file)
    except UnreadableFile as error:
        raise ConfigError("web_config_file", str(error)) from None


def _read(file: Path) -> WebConfig:
    # Take each fingerprint before reading the file, so that a change during the read is noticed later.
    own_fingerprint = fingerprint([file])
    top = _entries_with_values(yaml.read(file, _WAY_OUT), SECTIONS)
    tls = _read_section(top, "tls_server_config")
    http = _read_section(top, "http_server_config")
    rate_limit = _read_section(top, "rate_limit")
    users = _read_users(top.get("basic_auth_users"))
    credential_files = _find_credential_files(tls)
    credentials_fingerprint = fingerprint(credential_files)
    context = None
    if "tls_server_config" in top:
        context = _read_tls_context(top["tls_server_config"], tls)
    headers = _read_headers(http.get("headers"))
    # This file restricts access, so comments and empty sections are not enough.
    has_setting = bool(tls or users or rate_limit or headers) or "http2" in http
    if not has_setting:
        yaml.reject_empty(file, _WAY_OUT)
    # ``client_ca_file`` counts as ``client_ca``, so that a reload may replace one with the other.
    tls_keys = {key.removesuffix("_file") for key in tls}
    return WebConfig(
        context=context,
        headers=headers,
        users=users,
        rate_limit=_read_rate_limit(top.get("rate_limit"), rate_limit),
        files=(file, *credential_files),
        fingerprint=own_fingerprint + credentials_fingerprint,
        keys=frozenset(top.keys() | tls_keys),
        warnings=tuple(_find_warnings(top, http)),
    )


def _read_section(top: Entries, section: str) -> Entries:
    return _entries_with_values(top.get(section), SECTIONS[section])


def _entries_with_values(mapping: YamlNode | None, known: Collection[str]) -> Entries:
    """Return the entries of a mapping that have a value.

    A key without a value counts as missing. If the key restricts access, raise DocumentError instead, because the user
    would believe in a restriction that does not exist.
    """
    if mapping is None or mapping.is_empty:
        return {}
    entries = mapping.entries(known)
    for key, node in entries.items():
        if node.is_empty and key in _EFFECT_OF_REMOVAL:
            node.fail(f"must have a value; remove the key to {_EFFECT_OF_REMOVAL[key]}")
    return {key: node for key, node in entries.items() if not node.is_empty}


def _read_headers(headers: YamlNode | None) -> Mapping[str, str]:
    entries = _entries_with_values(headers, HEADERS)
    return {name: _parse_header(name, node) for name, node in entries.items()}


def _parse_header(name: str, node: YamlNode) -> str:
    allowed = HEADERS[name]
    if allowed:
        return node.parse(parsers.key_of({value: value for value in allowed}))
    value = node.text()
    if not (value.isascii() and value.isprintable()):
        node.fail(f"must be one line of printable ASCII{hint_at_invisible(value)}")
    return value


def _read_users(section: YamlNode | None) -> Mapping[str, str]:
    """Return the password hash of each user."""
    if section is None:
        return {}
    users = section.entries()
    for user, node in users.items():
        # Basic authentication ends the name at the first colon, and allows no control characters (RFC 7617).
        if not is_printable(user) or not user or ":" in user:
            rule = "must belong to a user whose name has at least one character, and no colon or control character"
            node.fail(f"{rule}{hint_at_invisible(user)}")
    return {user: _parse_hash(node) for user, node in users.items()}


def _parse_hash(node: YamlNode) -> str:
    match = _BCRYPT_HASH.fullmatch(node.text())
    if not match:
        # The error does not quote the value, which may be the password itself.
        node.fail(f"must be a bcrypt hash, such as htpasswd -nB prints after the name{hint_at_invisible(node.text())}")
    cost = match[1]
    if not 4 <= int(cost) <= MAX_BCRYPT_COST:
        node.fail(f"must have a bcrypt cost from 4 to {MAX_BCRYPT_COST} (got {cost})")
    return node.text()


def _read_rate_limit(section: YamlNode | None, entries: Entries) -> RateLimit | None:
    """Return the limit that the ``entries`` of the ``section`` describe. An interval of 0 means no limit."""
    if section is None:
        return None
    if "interval" not in entries:
        section.fail("must have an interval")
    interval = entries["interval"].parse(_parse_interval)
    if interval == 0:
        return None
    if "burst" not in entries:
        entries["interval"].fail("requires a burst")
    return RateLimit(interval, entries["burst"].parse(parsers.count))


def _parse_interval(text: str) -> float:
    try:
        seconds = durations.seconds(text)
    except ValueError:
        raise ValueError("must be a duration such as 100ms or 1s") from None
    if seconds < 0:
        raise ValueError("must not be negative, which would refuse every request; 0 is no limit")
    return seconds


def _find_warnings(top: Entries, http: Entries) -> Iterator[str]:
    if "basic_auth_users" in top and "tls_server_config" not in top:
        yield top["basic_auth_users"].describe("passwords are sent unencrypted without a tls_server_config")
    if "http2" in http and http["http2"].parse(parsers.boolean):
        yield http["http2"].describe("has no effect: the exporter speaks HTTP/1.1")


def _read_tls_context(section: YamlNode, entries: Mapping[str, YamlNode]) -> ServerContext:
    """Return the TLS context that the ``entries`` of the ``section`` describe. Raises DocumentError."""
    credentials = {name: _read_credential(entries, name) for name in _CREDENTIALS}
    for name in ("cert", "key"):
        if credentials[name] is None:
            section.fail(f"must have a {name}_file")
    settings = {key: parse(entries[key]) for key, parse in _TLS_PARSERS.items() if key in entries}
    try:
        return build_context(ServerTls(**credentials, **settings))
    except TlsError as error:
        wrong_node = entries.get(f"{error.field}_file") or entries.get(error.field) or section
        return wrong_node.fail(error.problem)


def _find_credential_files(entries: Mapping[str, YamlNode]) -> list[Path]:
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
