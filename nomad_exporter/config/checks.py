"""The configuration for service checks: whose checks are read, how often, and how Consul is reached."""

from __future__ import annotations

from dataclasses import dataclass

from nomad_exporter.config.intervals import MAX_TIMEOUT_SHARE
from nomad_exporter.config.jobs import DEFAULT_INTERVAL, JobsConfig
from nomad_exporter.config.settings import Settings
from nomad_exporter.config.tls import build_tls
from nomad_exporter.nomad.agent import Agent, Credentials

INTERVAL_SHARE = 1 / 2
"""The interval between reads of checks, as a share of the interval between reads of jobs."""

READ_SECONDS = 10.0
"""The time for a whole read of checks, unless the interval is too short for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChecksConfig:
    """How the service checks of jobs are read. Durations are in seconds."""

    nomad: bool | None = None
    """Whether Nomad's own checks are read. None means that they are read only where ACLs are off."""
    consul: Agent | None = None
    """The Consul agent whose checks are read, or None if Consul's checks are not read."""
    interval: float = DEFAULT_INTERVAL * INTERVAL_SHARE
    timeout: float = READ_SECONDS
    """The timeout for all requests of one read together."""


def build_checks_config(settings: Settings, jobs: JobsConfig) -> ChecksConfig:
    """Return what ``settings`` say about service checks. Raises ConfigError."""
    interval = jobs.interval * INTERVAL_SHARE
    return ChecksConfig(
        nomad=settings.nomad_checks,
        consul=_build_consul(settings),
        interval=interval,
        timeout=min(READ_SECONDS, interval * MAX_TIMEOUT_SHARE),
    )


def _build_consul(settings: Settings) -> Agent | None:
    url = settings.consul_address
    if url is None:
        return None
    return Agent(
        name="Consul",
        address=url.address,
        credentials=Credentials(settings.consul_token, settings.consul_token_file, url.user_info),
        tls=build_tls(settings, "consul_"),
        is_consul=True,
    )
