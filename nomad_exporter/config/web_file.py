"""The web configuration file: TLS, passwords, headers and a rate limit, in the format of Prometheus' exporters.

::

    tls_server_config: {cert_file: server.crt, key_file: server.key}
    basic_auth_users: {prometheus: $2y$10$…}

Paths are relative to the directory of the file. Every error is a ``DocumentError`` that names the line and the key.
What this server cannot do is an error, too, never ignored.
"""

from __future__ import annotations

import re
import ssl
from collections.abc import Callable, Collection, Iterator, Mapping
from ipaddress import ip_address
from pathlib import Path
from typing import Any, TypeVar

from nomad_exporter.base import durations
from nomad_exporter.base.credential_files import fingerprint
from nomad_exporter.base.text import is_printable
from nomad_exporter.config import yaml
from nomad_exporter.config.errors import ConfigError, UnreadableFile
from nomad_exporter.config.parsers import count, path
from nomad_exporter.config.yaml import Node
from nomad_exporter.server.guard import RateLimit, WebConfig
from nomad_exporter.server.tls import CIPHERS, CURVES, TLS13_CIPHERS, ServerTls, TlsError, build_context

T = TypeVar("T")

Entries = Mapping[str, Node]


def read(file: Path) -> WebConfig:
    """Return the content of a file, with the certificates that it names. Raises ConfigError or DocumentError."""
    # Each fingerprint is older than the content in use, so that a change meanwhile is noticed.
    state = fingerprint([file])
    try:
        document = yaml.read(file)
    except UnreadableFile as error:
        raise ConfigError("web_config_file", str(error)) from None
    top = _entries(document, SECTIONS)
    tls = _entries(top.get("tls_server_config"), SECTIONS["tls_server_config"])
    http = _entries(top.get("http_server_config"), SECTIONS["http_server_config"])
    limit = _entries(top.get("rate_limit"), SECTIONS["rate_limit"])
    users = _users(top["basic_auth_users"]) if "basic_auth_users" in top else {}
    credentials = [_file(node) for key, node in tls.items() if key.endswith("_file")]
    state += fingerprint(credentials)
    return WebConfig(
        context=_context(top["tls_server_config"], tls) if "tls_server_config" in top else None,
        headers={name: _header(name, node) for name, node in _entries(http.get("headers"), HEADERS).items()},
        users=users,
        rate_limit=_rate_limit(top["rate_limit"], limit) if "rate_limit" in top else None,
        files=(file, *credentials),
        fingerprint=state,
        keys=frozenset({*top, *(key.removesuffix("_file") for key in tls)}),  # A file and its text have one key.
        errors=() if tls or users else (f"{file} demands neither TLS nor a password: everyone is served",),
        warnings=tuple(_warnings(top, http)),
    )


_WITHOUT: Mapping[str, str] = {
    "tls_server_config": "serve plain HTTP",
    "client_ca": "trust the system's CAs",
    "client_ca_file": "trust the system's CAs",
    "client_auth_type": "require no client certificate",
    "client_allowed_sans": "accept every certificate of the CA",
    "basic_auth_users": "require no password",
    "rate_limit": "serve without a limit",
}
"""The keys that protect the pages, and what a file without the key means."""


def _entries(node: Node | None, known: Collection[str]) -> Entries:
    """Return the entries of a mapping that have a value.

    A key without a value counts as missing, unless it protects the pages: then it is an error, as it would protect
    nothing.
    """
    entries = {} if node is None or node.is_empty else node.entries(known)
    for key, entry in entries.items():
        if entry.is_empty and key in _WITHOUT:
            entry.fail(f"must have a value; remove the key to {_WITHOUT[key]}")
    return {key: entry for key, entry in entries.items() if not entry.is_empty}


def _one_of(choices: Mapping[str, T]) -> Callable[[str], T]:
    """Return a parser of the names in ``choices``, which returns their values."""

    def parse(text: str) -> T:
        if text not in choices:
            raise ValueError(f"must be one of {', '.join(choices)}")
        return choices[text]

    return parse


# TLS.


def _context(section: Node, tls: Entries) -> ssl.SSLContext:
    """Return the context that the entries of a section describe."""
    credentials = {name: _credential(tls, name) for name in _CREDENTIALS if not name.endswith("_file")}
    for name in ("cert", "key"):
        if credentials[name] is None:
            section.fail(f"must have a {name}_file")
    settings = {key: parse(tls[key]) for key, parse in _TLS_PARSERS.items() if key in tls}
    try:
        return build_context(ServerTls(**credentials, **settings))
    except TlsError as error:
        return (tls.get(f"{error.field}_file") or tls.get(error.field) or section).fail(error.problem)


def _credential(tls: Entries, name: str) -> Any:
    """Return the path of a certificate, key or CA, else its text; None if neither is set."""
    if f"{name}_file" in tls:
        return _file(tls[f"{name}_file"])
    return tls[name].text() if name in tls else None


def _file(node: Node) -> Path:
    return node.file.parent / node.parse(path, can_hold_secret=True)


def _client_name(text: str) -> str:
    """Return an alternative name of a certificate as ``server.tls`` compares it."""
    if not _CLIENT_NAME.fullmatch(text):
        raise ValueError("must be a name as in the certificate, without its kind, such as prometheus or 10.0.0.1")
    try:
        return str(ip_address(text))
    except ValueError:
        return text


_CLIENT_NAME = re.compile(r"(?!(DNS|IP|IP Address|URI|email):)[!-~]+")
"""Visible ASCII, without the kind of the name that OpenSSL writes before it."""


def _curve(node: Node) -> str:
    curves = [item.parse(_one_of(CURVES)) for item in node.items()]
    if len(curves) != 1:
        node.fail("must have one curve; an order of preference is not supported")
    return curves[0]


_CREDENTIALS = ("cert", "cert_file", "key", "key_file", "client_ca", "client_ca_file")

CLIENT_AUTH_TYPES = {
    "NoClientCert": ssl.CERT_NONE,
    "VerifyClientCertIfGiven": ssl.CERT_OPTIONAL,
    "RequireAndVerifyClientCert": ssl.CERT_REQUIRED,
}
VERSIONS = {"TLS12": ssl.TLSVersion.TLSv1_2, "TLS13": ssl.TLSVersion.TLSv1_3}
_BOOLEANS = {"true": True, "false": False}
CIPHER_SUITES = {name: name for name in (*CIPHERS, *TLS13_CIPHERS)}

_TLS_PARSERS: Mapping[str, Callable[[Node], Any]] = {
    "client_auth_type": lambda node: node.parse(_one_of(CLIENT_AUTH_TYPES)),
    "client_allowed_sans": lambda node: frozenset(item.parse(_client_name) for item in node.items()),
    "min_version": lambda node: node.parse(_one_of(VERSIONS)),
    "max_version": lambda node: node.parse(_one_of(VERSIONS)),
    "cipher_suites": lambda node: tuple(item.parse(_one_of(CIPHER_SUITES)) for item in node.items()),
    "prefer_server_cipher_suites": lambda node: node.parse(_one_of(_BOOLEANS)),
    "curve_preferences": _curve,
}
"""The parser of each field of ``ServerTls`` that is no credential."""


# HTTP.

HEADERS: Mapping[str, tuple[str, ...]] = {
    "Content-Security-Policy": (),
    "Strict-Transport-Security": (),
    "X-Content-Type-Options": ("nosniff",),
    "X-Frame-Options": ("deny", "sameorigin"),
    "X-XSS-Protection": (),
}
"""The headers that a file may set, each with its allowed values; any value if there are none."""

# The last character of salt and checksum has unused bits. They are zero in what bcrypt computes, so no password matches
# a hash in which they are set.
_BCRYPT_HASH = re.compile(r"\$2[aby]\$([0-9]{2})\$[./A-Za-z0-9]{21}[.Oeu][./A-Za-z0-9]{30}[.CGKOSWaeimquy26]")

MAX_BCRYPT_COST = 17
"""The highest cost that htpasswd makes. A check takes seconds, and twice as long with each step."""


def _header(name: str, node: Node) -> str:
    values = HEADERS[name]
    if values:
        return node.parse(_one_of({value: value for value in values}))
    value = node.text()
    if not (value.isascii() and value.isprintable()):
        node.fail("must be one line of printable ASCII")
    return value


def _users(section: Node) -> Mapping[str, str]:
    users = section.entries()
    for user, node in users.items():
        # Basic authentication ends the name at the first colon, and allows no control characters (RFC 7617).
        if not is_printable(user) or not user or ":" in user:
            node.fail("must belong to a user whose name has at least one character, and no colon or control character")
    return {user: _hash(node) for user, node in users.items()}


def _hash(node: Node) -> str:
    found = _BCRYPT_HASH.fullmatch(node.text())
    if not found:
        # Not quoted: it may be the password itself.
        node.fail("must be a bcrypt hash, such as htpasswd -nB prints after the name")
    if not 4 <= int(found[1]) <= MAX_BCRYPT_COST:
        node.fail(f"must have a bcrypt cost from 4 to {MAX_BCRYPT_COST} (got {found[1]})")
    return node.text()


def _rate_limit(section: Node, limit: Entries) -> RateLimit | None:
    """Return the limit of requests that the entries of a section describe; None if the interval is 0."""
    if "interval" not in limit:
        section.fail("must have an interval")
    interval = limit["interval"].parse(_interval)
    if not interval:
        return None
    if "burst" not in limit:
        limit["interval"].fail("requires a burst")
    return RateLimit(interval, limit["burst"].parse(count))


def _interval(text: str) -> float:
    try:
        seconds = durations.seconds(text)
    except ValueError:
        raise ValueError("must be a duration such as 100ms or 1s") from None
    if seconds < 0:
        raise ValueError("must not be negative, which would refuse every request; 0 is no limit")
    return seconds


def _warnings(top: Entries, http: Entries) -> Iterator[str]:
    if "basic_auth_users" in top and "tls_server_config" not in top:
        yield top["basic_auth_users"].describe("passwords are sent unencrypted without a tls_server_config")
    if "http2" in http and http["http2"].parse(_one_of(_BOOLEANS)):
        yield http["http2"].describe("has no effect: the exporter speaks HTTP/1.1")


SECTIONS: Mapping[str, Collection[str]] = {
    "tls_server_config": (*_CREDENTIALS, *_TLS_PARSERS),
    "http_server_config": ("http2", "headers"),
    "basic_auth_users": (),
    "rate_limit": ("interval", "burst"),
}
"""The sections of a file with their keys; those of ``basic_auth_users`` are the names of the users."""
