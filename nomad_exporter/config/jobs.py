"""The configuration for jobs and their service checks: what is read, how often, and what is exported."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.intervals import MAX_AGE_INTERVALS, MAX_TIMEOUT_SHARE, PollConfig, reject_long_timeout
from nomad_exporter.config.settings import Settings
from nomad_exporter.config.tls import build_tls
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent, Credentials
from nomad_exporter.nomad.job_meta import meta_label

DEFAULT_INTERVAL = 30.0

READ_SECONDS = 10.0
"""The time for a whole read of jobs. A read takes many requests, so it has more time than the poll of an agent."""

READ_SHARE = 1 / 3
"""The share of the interval that a read may take, unless the timeout of a single poll is longer."""

MAX_META_KEYS = 10
"""The maximum number of keys of ``meta``. Each key adds a label to a series of every job that has the key."""

CHECKS_READ_SECONDS = 10.0
"""The time for a whole read of checks, unless the interval is too short for it."""

CHECKS_INTERVAL_SHARE = 1 / 2
"""The interval between reads of checks, as a share of the interval between reads of jobs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JobsConfig:
    """How the jobs of the clusters are read and exported. Durations are in seconds."""

    clusters: frozenset[str] = frozenset()
    """The clusters whose jobs are read."""
    required_clusters: frozenset[str] = frozenset()
    """The ``clusters`` for which the user has asked for jobs, by ``--poll.jobs`` or by a jobs token.

    In these clusters, a missing permission is a failure. In the others, it only means that jobs are not monitored.
    """
    is_switched_off: bool = False
    """Whether the user has switched jobs off, as with ``--no-poll.jobs``."""
    interval: float = DEFAULT_INTERVAL
    timeout: float = READ_SECONDS
    """The timeout for all requests of one read together."""
    max_age: float = DEFAULT_INTERVAL * MAX_AGE_INTERVALS
    meta_keys: tuple[str, ...] = ()
    """The keys of a job's ``meta`` that become labels. No two keys give the same label."""
    critical: tuple[str, ...] = ()
    """Shell patterns over ``namespace/ID`` that select the critical jobs."""
    muted: tuple[str, ...] = ()
    """Shell patterns over ``namespace/ID`` that select the jobs that raise no alerts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChecksConfig:
    """How the service checks of jobs are read. Durations are in seconds."""

    nomad: bool | None = None
    """Whether Nomad's own checks are read. None means that they are read only where ACLs are off."""
    consul: Agent | None = None
    """The Consul agent whose checks are read, or None if Consul's checks are not read."""
    interval: float = DEFAULT_INTERVAL * CHECKS_INTERVAL_SHARE
    timeout: float = READ_SECONDS
    """The timeout for all requests of one read together."""


def build_jobs_config(
    settings: Settings, poll: PollConfig, agents: Sequence[Agent], seeds: Sequence[Seed]
) -> JobsConfig:
    """Return what ``settings`` say about the jobs in the clusters of ``agents`` and ``seeds``. Raises ConfigError."""
    required = _required_clusters(settings, [*agents, *(seed.agent for seed in seeds)])
    interval = _interval(settings, poll)
    return JobsConfig(
        clusters=required | _clusters_by_default(settings, seeds),
        required_clusters=required,
        is_switched_off=settings.jobs is False,
        interval=interval,
        timeout=_timeout(poll, interval),
        max_age=max(interval * MAX_AGE_INTERVALS, poll.max_age),
        meta_keys=_meta_keys(settings),
        critical=tuple(dict.fromkeys(settings.critical_jobs)),
        muted=tuple(dict.fromkeys(settings.muted_jobs)),
    )


def _required_clusters(settings: Settings, agents: Sequence[Agent]) -> frozenset[str]:
    if settings.jobs is None:
        return frozenset(agent.cluster for agent in agents if agent.credentials.jobs_token_file)
    if settings.jobs:
        return frozenset(agent.cluster for agent in agents)
    return frozenset()


def _clusters_by_default(settings: Settings, seeds: Sequence[Seed]) -> frozenset[str]:
    if settings.jobs is False:
        return frozenset()
    # An exporter with servers_only usually runs once for each server, and each of them would read all jobs.
    return frozenset(seed.agent.cluster for seed in seeds if not seed.servers_only)


def _interval(settings: Settings, poll: PollConfig) -> float:
    """Return the interval between reads. Raises ConfigError if the user has set one that ``--poll.timeout`` exceeds."""
    if settings.jobs_interval is None:
        return max(DEFAULT_INTERVAL, poll.timeout / MAX_TIMEOUT_SHARE)
    reject_long_timeout(settings, "jobs_interval")
    return settings.jobs_interval


def _timeout(poll: PollConfig, interval: float) -> float:
    wanted = max(poll.timeout, min(READ_SECONDS, interval * READ_SHARE))
    return min(wanted, interval * MAX_TIMEOUT_SHARE)


def _meta_keys(settings: Settings) -> tuple[str, ...]:
    """Return each chosen key once. Raises ConfigError if there are too many, or if two keys give the same label."""
    keys = tuple(dict.fromkeys(settings.jobs_meta))
    if len(keys) > MAX_META_KEYS:
        raise ConfigError("jobs_meta", f"must list at most {MAX_META_KEYS} keys (got {len(keys)})")
    keys_by_label: dict[str, str] = {}
    for key in keys:
        label = meta_label(key)
        first = keys_by_label.setdefault(label, key)
        if first != key:
            problem = f"must list keys that give different labels (got {first!r} and {key!r}, which both give {label})"
            raise ConfigError("jobs_meta", problem)
    return keys


def build_checks_config(settings: Settings, jobs: JobsConfig) -> ChecksConfig:
    """Return what ``settings`` say about service checks. Raises ConfigError."""
    interval = jobs.interval * CHECKS_INTERVAL_SHARE
    return ChecksConfig(
        nomad=settings.nomad_checks,
        consul=_build_consul(settings),
        interval=interval,
        timeout=min(CHECKS_READ_SECONDS, interval * MAX_TIMEOUT_SHARE),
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
