"""Consul's own environment variables, such as ``CONSUL_CACERT``.

Many machines set these variables for other programs. So the exporter parses them only if the user has given it
Consul's address, which is known only after the configuration file is read.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from nomad_exporter.base.text import hint_at_invisible
from nomad_exporter.config import parsers
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import File
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import CONSUL_SETTINGS, Setting

SSL_VARIABLE = "CONSUL_HTTP_SSL"
"""The variable with which Consul's client uses HTTPS, whatever the scheme of its address."""

_VARIABLES = frozenset(setting.consul for setting in CONSUL_SETTINGS.values())

_SECRETS = frozenset(field for field, setting in CONSUL_SETTINGS.items() if setting.is_secret)


def with_consul_variables(raw: RawSettings, file: File) -> RawSettings:
    """Return ``raw`` with the values of Consul's variables, or without these variables if Consul has no address.

    A flag and a variable of the exporter take precedence. Raises ConfigError, which names the variable.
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
