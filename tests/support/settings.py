"""The settings of an exporter without flags, variables and file."""

from __future__ import annotations

from typing import Any

from nomad_exporter.config.parsers import AgentUrl
from nomad_exporter.config.settings import SETTINGS, Settings
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import Address

HTTP = Address("http", "nomad.example.org", 4646)

DEFAULTS: dict[str, Any] = {
    **dict.fromkeys(SETTINGS),
    "address": AgentUrl(HTTP),
    "skip_verify": False,
    "discover": False,
    "allow": (),
    "servers_only": False,
    "consul_skip_verify": False,
    "discover_interval": 30.0,
    "interval": 15.0,
    "health_interval": 5.0,
    "client_health_interval": None,
    "max_requests_per_second": None,
    "autopilot": False,
    "jobs_meta": (),
    "failure_threshold": 3,
    "heartbeat_grace": 10.0,
    "max_leader_contact": 10.0,
    "max_apply_lag": 1000,
    "trust_gossip": False,
    "critical_jobs": (),
    "muted_jobs": (),
    "ephemeral_pools": (),
    "ephemeral_classes": (),
    "listen": (Listen("", 9441),),
    "probe_listen": (),
    "probe_details": False,
    "systemd_socket": False,
    "socket_mode": 0o660,
    "telemetry_path": "/metrics",
    "max_requests": 40,
    "disable_exporter_metrics": False,
    "minimal_client_metrics": False,
    "enable_lifecycle": False,
    "log_level": "info",
    "log_format": "logfmt",
}


def settings(**changed: Any) -> Settings:
    """Return the default settings with some ``changed``."""
    return Settings(**{**DEFAULTS, **changed})
