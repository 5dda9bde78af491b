"""The configuration of the exporter, built from the settings: agents, polls, thresholds, addresses and log."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, fields
from ipaddress import ip_network
from pathlib import Path

from nomad_exporter.base import durations
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.settings import SETTINGS, Settings
from nomad_exporter.discovery.trust import Seed, needs_allow
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Address, Agent, Credentials, Proxy, Tls
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.listen import Listen
from nomad_exporter.verdicts.thresholds import Thresholds


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerConfig:
    """Where and how the pages are served; the names are those of the settings. A change requires a restart."""

    listen: tuple[Listen, ...]
    probe_listen: tuple[Listen, ...]
    probe_details: bool
    systemd_socket: bool
    socket_mode: int
    web_config_file: Path | None
    telemetry_path: str
    route_prefix: str
    """Empty if there is none."""
    max_requests: int
    disable_exporter_metrics: bool


@dataclass(frozen=True, slots=True)
class PollConfig:
    """Intervals, timeout and maximum age of polls, in seconds."""

    interval: float
    health_interval: float
    timeout: float
    max_age: float
    client_health_interval: float | None = None
    """The health interval of agents that are only clients; None if it is that of all others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The configuration of an exporter."""

    agents: tuple[Agent, ...]
    seeds: tuple[Seed, ...] = ()
    own_agent: str = ""
    """The agent beside an exporter that discovers others; questions are about it unless they select otherwise."""
    settings: Settings
    poll: PollConfig
    thresholds: Thresholds
    server: ServerConfig
    enable_lifecycle: bool
    log_level: str
    log_format: str
    warnings: tuple[str, ...] = ()
    """Lines for the log."""
    file: Path | None = None
    """The file that was read."""
    keys: frozenset[str] = frozenset()
    """What the file sets."""

    def for_fleet(self, agents: tuple[Agent, ...]) -> Config:
        """Return the configuration for the whole fleet: the agents' number can lengthen the intervals."""
        return build_config(self.settings, agents) if self.seeds else self


def build_config(settings: Settings, agents: tuple[Agent, ...], warnings: tuple[str, ...] = ()) -> Config:
    """Return the configuration that ``settings`` describe for ``agents``. Raises ConfigError."""
    poll, about_requests = limit_requests(build_poll_config(settings), agents, settings)
    return Config(
        agents=agents,
        settings=settings,
        poll=poll,
        thresholds=_build_thresholds(settings, poll),
        server=_build_server_config(settings),
        enable_lifecycle=settings.enable_lifecycle,
        log_level=settings.log_level,
        log_format=settings.log_format,
        warnings=(*warnings, *about_requests),
    )


def _build_server_config(settings: Settings) -> ServerConfig:
    if not settings.listen:
        raise ConfigError("listen", "must list at least one address")
    for field, addresses in (("listen", settings.listen), ("probe_listen", settings.listen + settings.probe_listen)):
        fixed = (address for address in addresses if address.port or address.path)
        if repeated := [address for address, number in Counter(fixed).items() if number > 1]:
            raise ConfigError(field, f"must list each address once (got {repeated[0]} twice)")
    own = {field.name: getattr(settings, field.name) for field in fields(ServerConfig)}
    prefix = settings.route_prefix or settings.external_url or ""
    return ServerConfig(**{**own, "route_prefix": prefix.rstrip("/")})


def build_agent(settings: Settings, host_name: str) -> Agent:
    """Return the agent that ``settings`` describe; ``host_name`` is the name of a local agent. Raises ConfigError."""
    if bool(settings.cert_file) != bool(settings.key_file):
        present, missing = ("cert_file", "key_file") if settings.cert_file else ("key_file", "cert_file")
        raise ConfigError(present, "requires {}", missing)
    address, user_info, _ = settings.address
    if settings.proxy and address.scheme == "unix":
        raise ConfigError("proxy", "cannot be used with the Unix socket of {}", "address")
    return Agent(
        name=settings.agent_name or default_name(address, host_name),
        address=address,
        cluster=settings.cluster or DEFAULT_CLUSTER,
        credentials=Credentials(settings.token, settings.token_file, user_info or settings.http_auth),
        tls=Tls(
            ca_file=settings.ca_file,
            ca_path=settings.ca_path,
            cert_file=settings.cert_file,
            key_file=settings.key_file,
            server_name=settings.server_name,
            skip_verify=settings.skip_verify,
        ),
        proxy=Proxy(settings.proxy.address, settings.proxy.user_info) if settings.proxy else None,
    )


def build_seed(settings: Settings, agent: Agent) -> Seed:
    """Return the seed that ``settings`` describe for ``agent``. Raises ConfigError."""
    seed = Seed(agent, allow=settings.allow or (), filter=settings.filter or "", servers_only=settings.servers_only)
    if seed.filter and seed.servers_only:
        raise ConfigError("filter", "cannot be used with {}", "servers_only")
    # Behind a Unix socket, only the agent knows whether its cluster has TLS.
    if not seed.allow and agent.address.scheme != "unix" and needs_allow(seed, agent.address):
        ip = agent.address.ip
        example = ip_network((ip, 24 if ip.version == 4 else 64), strict=False) if ip else "10.0.0.0/24"
        problem = "has no verified TLS, so anybody who registers an agent would receive the token or password"
        raise ConfigError("address", f"{problem}; set {{}} to the network of your agents, such as {example}", "allow")
    return seed


def default_name(address: Address, host_name: str) -> str:
    """Return ``host:port`` of ``address``, or ``host_name`` for an agent on this machine."""
    # A loopback address is the same on every machine, so the agents of two machines would share a name.
    return host_name if address.is_local else address.host_port


def _build_thresholds(settings: Settings, poll: PollConfig) -> Thresholds:
    return Thresholds(
        health_interval=poll.health_interval,
        client_health_interval=poll.client_health_interval,
        max_age=poll.max_age,
        failure_threshold=settings.failure_threshold,
        heartbeat_grace=settings.heartbeat_grace,
        max_leader_contact=settings.max_leader_contact,
        max_apply_lag=settings.max_apply_lag,
        trust_gossip=settings.trust_gossip,
        autopilot=settings.autopilot,
    )


# Intervals, and what follows from them: timeout, maximum age and number of requests.


DEFAULT_TIMEOUT = 4.0
MAX_TIMEOUT_SHARE = 0.8
MAX_AGE_INTERVALS = 3


def build_poll_config(settings: Settings) -> PollConfig:
    """Return the intervals that ``settings`` describe, with what follows from them. Raises ConfigError."""
    client = settings.client_health_interval
    if client is not None and client < settings.health_interval:
        raise ConfigError(
            "client_health_interval",
            f"{durations.text(client)} is shorter than {{}} ({durations.text(settings.health_interval)})",
            "health_interval",
        )
    return PollConfig(settings.interval, settings.health_interval, _timeout(settings), _max_age(settings), client)


def _timeout(settings: Settings) -> float:
    """Return the timeout of a poll, which leaves a part of the shortest interval. Raises ConfigError."""
    shortest = min(settings.interval, settings.health_interval)
    maximum = shortest * MAX_TIMEOUT_SHARE
    if settings.timeout is None:
        return min(DEFAULT_TIMEOUT, maximum)
    if settings.timeout > maximum + 1e-9:
        raise ConfigError(
            "timeout",
            f"{durations.text(settings.timeout)} exceeds {MAX_TIMEOUT_SHARE * 100:g} % of {{}} "
            f"({durations.text(shortest)}); maximum is {durations.text(maximum)}",
            _interval_field(settings, shortest),
        )
    return settings.timeout


def _max_age(settings: Settings) -> float:
    """Return the maximum age of exported values: at least the longest interval. Raises ConfigError."""
    longest = max(settings.interval, settings.health_interval, settings.client_health_interval or 0.0)
    if settings.max_age is None:
        return longest * MAX_AGE_INTERVALS
    if settings.max_age < longest:
        raise ConfigError(
            "max_age",
            f"{durations.text(settings.max_age)} is shorter than {{}} ({durations.text(longest)})",
            _interval_field(settings, longest),
        )
    return settings.max_age


def _interval_field(settings: Settings, seconds: float) -> str:
    """Return the field of the interval that is ``seconds`` long."""
    return next(f for f in ("interval", "health_interval", "client_health_interval") if getattr(settings, f) == seconds)


def limit_requests(poll: PollConfig, agents: Iterable[Agent], settings: Settings) -> tuple[PollConfig, tuple[str, ...]]:
    """Return ``poll`` with intervals that are long enough for the maximum of requests, and a warning if they differ."""
    # Rounded up to tenths.
    factor = (
        math.ceil(
            round(
                10
                * requests_per_second(agents, poll, autopilot=settings.autopilot)
                / (settings.max_requests_per_second or math.inf),
                3,
            )
        )
        / 10
    )
    if factor <= 1:
        return poll, ()
    limit = f"{SETTINGS['max_requests_per_second'].name} is {settings.max_requests_per_second}"
    client = poll.client_health_interval and poll.client_health_interval * factor
    return PollConfig(
        poll.interval * factor, poll.health_interval * factor, poll.timeout, poll.max_age * factor, client
    ), (f"all poll intervals are {factor:g} times as long, as {limit}",)


def requests_per_second(agents: Iterable[Agent], poll: PollConfig, *, autopilot: bool) -> float:
    """Return the requests to all agents at most; an agent without a configured role may be a server."""
    client = 1 / poll.interval + 1 / (poll.client_health_interval or poll.health_interval)
    # A healthy server receives two requests for its health, is polled for its members, and may be polled for ``self``
    # once more after its leader. One server of each region is also polled for its nodes, which hardly counts.
    server = (3 + autopilot) / poll.interval + 2 / poll.health_interval
    return sum(client if agent.roles == {Role.CLIENT} else server for agent in agents)
