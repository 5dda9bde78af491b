"""The TLS settings with which the exporter connects to Nomad or to Consul."""

from __future__ import annotations

from dataclasses import fields

from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.settings import Settings
from nomad_exporter.nomad.agent import Tls


def build_tls(settings: Settings, prefix: str = "") -> Tls:
    """Return the TLS settings whose fields begin with ``prefix``, such as ``consul_``. Raises ConfigError."""
    tls = Tls(**{field.name: getattr(settings, prefix + field.name) for field in fields(Tls)})
    if tls.cert_file and not tls.key_file:
        raise ConfigError(f"{prefix}cert_file", "requires {}", f"{prefix}key_file")
    if tls.key_file and not tls.cert_file:
        raise ConfigError(f"{prefix}key_file", "requires {}", f"{prefix}cert_file")
    return tls
