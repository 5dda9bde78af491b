"""The environment variables of Nomad and Consul, read as their commands read them. Our flags and keys are stricter."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from nomad_exporter.base.text import hint_at_invisible
from nomad_exporter.config import parsers
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import File
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import CONSUL_SETTINGS, Setting
from nomad_exporter.nomad.agent import Address

_HTTP_URL = re.compile(r"(?P<scheme>https?://)(?P<user>[^/?#]*@)?(?P<host>[^/?#@]+)([/?#][^@]*)?", re.IGNORECASE)

_WORDS_FOR_TRUE = ("1", "t", "true", "y", "yes", "on")

_PROXY_VARIABLES = {"http": ("HTTP_PROXY", "http_proxy"), "https": ("HTTPS_PROXY", "https_proxy")}

SSL_VARIABLE = "CONSUL_HTTP_SSL"
"""The variable with which Consul's client uses HTTPS, whatever the scheme of its address."""

_VARIABLES = frozenset(setting.consul for setting in CONSUL_SETTINGS.values())

_SECRETS = frozenset(field for field, setting in CONSUL_SETTINGS.items() if setting.is_secret)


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


def with_consul_variables(raw: RawSettings, file: File) -> RawSettings:
    """Return ``raw`` with the values of Consul's variables, or without these variables if Consul has no address.

    A flag and a variable of the exporter take precedence. Raises ConfigError, which names the variable.

    Many machines set these variables for other programs. So the exporter parses them only if the user has given it
    Consul's address, which is known only after the configuration file is read.
    """
    values = {**raw.values, **dict.fromkeys(_SECRETS)}
    defaults = set(raw.defaults | _SECRETS)
    if not raw.values["consul_address"] and "consul_address" not in file.settings:
        environment = {name: text for name, text in raw.environment.items() if name not in _VARIABLES}
        return replace(raw, values=values, defaults=frozenset(defaults), environment=environment)
    for field, setting in CONSUL_SETTINGS.items():
        text = raw.environment.get(setting.consul)
        if text and field in defaults:
            values[field] = _parse(field, setting.consul, text, _parser_of(setting))
            defaults.remove(field)
    return replace(raw, values=values, defaults=frozenset(defaults))


def reject_plain_http(url: parsers.AgentUrl | None, raw: RawSettings) -> None:
    """Raise ConfigError if Consul's ``url`` has no TLS, although the environment demands TLS for Consul."""
    text = raw.environment.get(SSL_VARIABLE)
    if not text or url is None or url.address.scheme != "http":
        return
    try:
        demands_tls = parsers.go_boolean(text)
    except ValueError:
        problem = f"must start with https://, unless {SSL_VARIABLE} is false or unset{hint_at_invisible(text)}"
        raise ConfigError("consul_address", problem) from None
    if demands_tls:
        raise ConfigError("consul_address", f"must start with https://, because {SSL_VARIABLE} is true")


def _parser_of(setting: Setting) -> Callable[[str], Any]:
    # The only switch is --consul.skip-verify, and CONSUL_HTTP_SSL_VERIFY says the opposite.
    if setting.is_switch:
        return lambda text: not parsers.go_boolean(text)
    return setting.parse


def _parse(field: str, variable: str, text: str, parse: Callable[[str], Any]) -> Any:
    try:
        return parsers.parse_setting(parse, text, CONSUL_SETTINGS[field].can_hold_secret)
    except ValueError as error:
        raise ConfigError(field, str(error), name_of=lambda _: variable) from None
