"""The configuration of the exporter, built from the settings: agents, polls, thresholds, addresses and log."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields, replace
from ipaddress import ip_network
from pathlib import Path

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.intervals import PollConfig, build_poll_config, limit_requests, with_long_intervals
from nomad_exporter.config.jobs import ChecksConfig, JobsConfig, build_checks_config, build_jobs_config
from nomad_exporter.config.parsers import ExternalUrl
from nomad_exporter.config.settings import Settings
from nomad_exporter.config.tls import build_tls
from nomad_exporter.discovery.trust import Seed, needs_allow
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Address, Agent, Credentials, Proxy, RegionKey


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerConfig:
    """Where and how the exporter serves HTTP. A change requires a restart.

    Each field has the same name as its field in ``Settings``.
    """

    listen: tuple[Listen, ...]
    probe_listen: tuple[Listen, ...]
    probe_details: bool
    systemd_socket: bool
    socket_mode: int
    web_config_file: Path | None
    telemetry_path: str
    external_url: str
    """The URL with which links for people begin, as in ``ExternalUrl.link``. Empty if there is no such URL."""
    route_prefix: str
    """The prefix of all paths, without a slash at its end. Empty if there is no prefix."""
    max_requests: int
    disable_exporter_metrics: bool

    @property
    def base_url(self) -> str:
        """What people put before a path such as ``/metrics``: the external URL, or else the route prefix."""
        return self.external_url or self.route_prefix


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The configuration of an exporter."""

    agents: tuple[Agent, ...]
    seeds: tuple[Seed, ...] = ()
    own_agent: str = ""
    """The value of ``--nomad.agent-name`` if ``--nomad.discover`` is set, and otherwise an empty text.

    Such an exporter runs next to this agent. A probe or a check that selects no agent is about this agent alone.
    """
    ignored_discovery: str = ""
    """The flag or the variable that asks for discovery, if the file lists agents and no seed. Otherwise empty."""
    settings: Settings
    poll: PollConfig
    has_own_pace: bool = False
    """Whether the user has set one of the ``PACE_SETTINGS``, even if to its default."""
    jobs: JobsConfig
    checks: ChecksConfig
    thresholds: Thresholds
    server: ServerConfig
    enable_lifecycle: bool
    log_level: str
    log_format: str
    warnings: tuple[str, ...] = ()
    """Warnings about the configuration, as lines for the log."""
    file: Path | None = None
    """The configuration file that was read."""
    keys: frozenset[str] = frozenset()
    """The top-level keys that the file sets, as in ``File.keys``. The module ``reload`` says which keys must stay."""

    @property
    def ephemeral_nodes(self) -> EphemeralNodes:
        """The pools and classes whose machines are expected to vanish, in all clusters."""
        settings = self.settings
        return EphemeralNodes(pools=frozenset(settings.ephemeral_pools), classes=frozenset(settings.ephemeral_classes))

    @property
    def ui_urls(self) -> Mapping[RegionKey, str]:
        """The URLs of Nomad's web interface. The region's name is empty if a URL applies to the whole cluster."""
        agents = [*self.agents, *(seed.agent for seed in self.seeds)]
        return {RegionKey(agent.cluster, agent.region): agent.ui_url for agent in agents if agent.ui_url}

    def for_fleet(self, agents: tuple[Agent, ...]) -> Config:
        """Return this configuration for the whole fleet of listed and discovered ``agents``.

        With ``--poll.max-requests-per-second``, more agents can mean longer intervals and longer thresholds. The
        ``warnings`` of the result are only about these longer intervals, because the other warnings were logged when
        the configuration was loaded.
        """
        if not self.seeds:
            return self
        fleet = build_config(self.settings, agents)
        jobs = replace(self.jobs, max_age=fleet.jobs.max_age)
        whole = replace(self, agents=agents, poll=fleet.poll, jobs=jobs, thresholds=fleet.thresholds)
        return replace(whole.with_pace(), warnings=fleet.warnings)

    def with_pace(self) -> Config:
        """Return this configuration with the intervals of its healthy clients, unless the user has set the pace."""
        if self.has_own_pace:
            return self
        return replace(self, poll=with_long_intervals(self.poll, self.agents))


def build_config(
    settings: Settings, agents: tuple[Agent, ...], warnings: tuple[str, ...] = (), seeds: tuple[Seed, ...] = ()
) -> Config:
    """Return the configuration that ``settings`` describe for ``agents`` and ``seeds``. Raises ConfigError."""
    poll, limit_warnings = limit_requests(build_poll_config(settings), agents, settings)
    jobs = build_jobs_config(settings, poll, agents, seeds)
    return Config(
        agents=agents,
        seeds=seeds,
        settings=settings,
        poll=poll,
        jobs=jobs,
        checks=build_checks_config(settings, jobs),
        thresholds=_build_thresholds(settings, poll),
        server=_build_server_config(settings),
        enable_lifecycle=settings.enable_lifecycle,
        log_level=settings.log_level,
        log_format=settings.log_format,
        warnings=warnings + limit_warnings,
    )


def _build_server_config(settings: Settings) -> ServerConfig:
    if not settings.listen:
        raise ConfigError("listen", "must list at least one address")
    _reject_repeated_address("listen", settings.listen)
    _reject_repeated_address("probe_listen", settings.listen + settings.probe_listen)
    values = {field.name: getattr(settings, field.name) for field in fields(ServerConfig)}
    external = settings.external_url or ExternalUrl(path="", link="")
    prefix = settings.route_prefix or external.path
    values["external_url"] = external.link
    values["route_prefix"] = prefix.rstrip("/")
    return ServerConfig(**values)


def _reject_repeated_address(field: str, addresses: Iterable[Listen]) -> None:
    # Port 0 may be repeated, because it means any free port.
    counts = Counter(address for address in addresses if address.port or address.path)
    for address, count in counts.items():
        if count > 1:
            raise ConfigError(field, f"must list each address once (got {address} twice)")


def build_agent(settings: Settings, host_name: str) -> Agent:
    """Return the agent that ``settings`` describe. Raises ConfigError.

    A local agent without a name is called ``host_name``.
    """
    tls = build_tls(settings)
    address = settings.address.address
    basic_auth = settings.address.user_info or settings.http_auth
    proxy = None
    if settings.proxy:
        if address.scheme == "unix":
            raise ConfigError("proxy", "cannot be used with the Unix socket of {}", "address")
        proxy = Proxy(settings.proxy.address, settings.proxy.user_info)
    return Agent(
        name=settings.agent_name or default_name(address, host_name),
        address=address,
        cluster=settings.cluster or DEFAULT_CLUSTER,
        credentials=Credentials(settings.token, settings.token_file, basic_auth, settings.jobs_token_file),
        tls=tls,
        proxy=proxy,
        ui_url=settings.ui_url or "",
    )


def build_seed(settings: Settings, agent: Agent) -> Seed:
    """Return the seed that ``settings`` describe for ``agent``. Raises ConfigError."""
    seed = Seed(agent, allow=settings.allow or (), filter=settings.filter or "", servers_only=settings.servers_only)
    if seed.filter and seed.servers_only:
        raise ConfigError("filter", "cannot be used with {}", "servers_only")
    # The address of a Unix socket does not show whether the cluster has TLS, so discovery decides for such a seed.
    if not seed.allow and agent.address.scheme != "unix" and needs_allow(seed, agent.address):
        problem = "has no verified TLS, so anybody who registers an agent would receive the token"
        remedy = f"set {{}} to the network of your agents, such as {_example_network(agent.address)}"
        if agent.address.scheme == "http":
            remedy = f"use https:// if your agents have TLS, or else {remedy}"
        raise ConfigError("address", f"{problem}; {remedy}", "allow")
    return seed


def _example_network(address: Address) -> str:
    """Return a plausible network around ``address``, to show in an error."""
    ip = address.ip
    if ip is None:
        return "10.0.0.0/24"
    prefix_length = 24 if ip.version == 4 else 64
    return str(ip_network((ip, prefix_length), strict=False))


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
