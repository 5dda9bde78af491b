"""Nomad's own variables, read as the command ``nomad`` reads them. The exporter's flags and keys are stricter."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from nomad_exporter.nomad.agent import Address

_HTTP_URL = re.compile(r"(?P<scheme>https?://)(?P<user>[^/?#]*@)?(?P<host>[^/?#@]+)([/?#][^@]*)?", re.IGNORECASE)

_WORDS_FOR_TRUE = ("1", "t", "true", "y", "yes", "on")

_PROXY_VARIABLES = {"http": ("HTTP_PROXY", "http_proxy"), "https": ("HTTPS_PROXY", "https_proxy")}


def _read_address(text: str) -> str:
    """Drop a path, such as ``/ui`` from a browser's address bar. A missing host means this machine."""
    url = _HTTP_URL.fullmatch(text)
    if url is None:
        return text.replace("unix://localhost/", "unix:///")
    host = url["host"]
    if host.startswith(":"):
        host = f"127.0.0.1{host}"
    return f"{url['scheme']}{url['user'] or ''}{host}"


def _read_skip_verify(text: str) -> str:
    """Read an unknown word as false, so that certificates are still verified."""
    return "true" if text.strip().lower() in _WORDS_FOR_TRUE else "false"


def _read_http_auth(text: str) -> str:
    """Give a user without a password the empty password."""
    return text if ":" in text else f"{text}:"


def _read_server_name(text: str) -> str:
    """Drop the brackets around an IP address."""
    return text.strip("[]") or text


_READERS: Mapping[str, Callable[[str], str]] = {
    "NOMAD_ADDR": _read_address,
    "NOMAD_SKIP_VERIFY": _read_skip_verify,
    "NOMAD_HTTP_AUTH": _read_http_auth,
    "NOMAD_TLS_SERVER_NAME": _read_server_name,
}


def read_like_nomad(origin: str, text: str) -> str:
    """Return the text to parse for a value. ``origin`` is the flag or the variable that holds the value."""
    reader = _READERS.get(origin)
    return reader(text) if reader else text


def find_proxy_variable(address: Address, environment: Mapping[str, str]) -> str:
    """Return the variable with the proxy that ``nomad`` may use for ``address``, or an empty text."""
    if address.is_local:
        return ""
    return next((name for name in _PROXY_VARIABLES[address.scheme] if environment.get(name)), "")
