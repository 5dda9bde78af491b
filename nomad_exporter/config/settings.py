"""The table of settings: flag, environment variables, parser, default and help text of each.

No setting reads ``NOMAD_REGION``, because Nomad would forward the polls, and another agent would answer them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import Any, TypeVar, cast

from nomad_exporter.base import logs
from nomad_exporter.config import parsers
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Secret

T = TypeVar("T")

PREFIX = "NOMAD_EXPORTER_"

FILE_FLAG = "--config.file"
FILE_VARIABLE = f"{PREFIX}CONFIG_FILE"

TASK_ADDRESS = "NOMAD_UNIX_ADDR"
"""The variable in which Nomad gives a task the socket of the task's own agent. Any other address takes precedence."""

AGENT = "nomad"
"""The section of the settings that describe one agent."""

DISCOVER = "discover"
"""The section of the settings that a seed has in addition to the settings of an agent."""

CONSUL = "consul"
"""The section of the settings that say how Consul is reached."""

SECTIONS: Mapping[str, str] = {
    AGENT: "Agent",
    DISCOVER: "Discovery",
    CONSUL: "Consul",
    "poll": "Polling",
    "verdict": "Verdicts",
    "web": "Web",
    "log": "Logging",
}
"""The sections of settings, and the heading of each in the help and in the documentation."""

SECRET_METAVARS = frozenset({"FILE", "DIR", "URL"})
"""The kinds of values, by ``Setting.metavar``, that can contain a secret.

Users paste a private key where its path belongs, and a URL can have a password.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """One setting."""

    name: str
    """The flag without its leading dashes, such as ``poll.interval``."""
    help: str
    parse: Callable[[str], Any]
    metavar: str = ""
    default: str | None = None
    nomad: tuple[str, ...] = ()
    """The environment variables that Nomad itself defines for the setting, such as ``NOMAD_ADDR``."""
    consul: str = ""
    """The environment variable that Consul itself defines for the setting. Only ``variables.py`` parses it."""
    is_secret: bool = False
    """Whether the value is a secret, which only a variable of Nomad or Consul or the configuration file can set.

    A secret has no flag, because other users can see the arguments of a process.
    """
    is_switch: bool = False
    """Whether the flag takes no value."""
    has_negation: bool = False
    """Whether a switch also has a flag that turns it off. The value of such a switch is None unless it is set."""
    is_repeatable: bool = False
    """Whether the flag can be given several times. The value is then a tuple."""
    has_check_flag: bool = True
    """Whether the command ``check`` accepts the flag. It accepts only the settings that affect a single poll."""

    @property
    def can_hold_secret(self) -> bool:
        """Whether the value can contain a secret, so that no message may quote it."""
        return self.is_secret or self.metavar in SECRET_METAVARS

    @property
    def flag(self) -> str:
        return f"--{self.name}"

    @property
    def flags(self) -> tuple[str, ...]:
        """The flag, and its negation if it has one, such as ``--no-poll.jobs``."""
        if self.has_negation:
            return self.flag, f"--no-{self.name}"
        return (self.flag,)

    @property
    def section(self) -> str:
        """The key in ``SECTIONS``. Except for ``AGENT`` and ``DISCOVER``, it is also the section of the file."""
        if self.name.startswith("nomad.discover"):
            return DISCOVER
        return self.name.partition(".")[0]

    @property
    def key(self) -> str:
        """The key in the file: ``max_age`` for ``--poll.max-age``, and ``name`` for ``--nomad.agent-name``."""
        key = self.name.partition(".")[2].replace("-", "_").replace(".", "_")
        return key.removeprefix("discover_" if self.section == DISCOVER else "agent_")

    @property
    def variables(self) -> tuple[str, ...]:
        """The environment variables of the setting. The first variable that is not empty decides."""
        foreign = (self.consul,) if self.consul else self.nomad
        if self.is_secret:
            return foreign
        return (self.own_variable, *foreign)

    @property
    def own_variable(self) -> str:
        """The variable that begins with ``PREFIX``. For a secret, the exporter does not read this variable."""
        return PREFIX + self.name.upper().replace(".", "_").replace("-", "_")


# Each of these functions declares a field of ``Settings``, and gives it the type of its parsed value.


def _setting(name: str, help: str, parse: Callable[[str], T], **options: Any) -> T:
    return cast(T, field(metadata={"setting": Setting(name=name, help=help, parse=parse, **options)}))


def _optional(name: str, help: str, parse: Callable[[str], T], **options: Any) -> T | None:
    return cast("T | None", field(metadata={"setting": Setting(name=name, help=help, parse=parse, **options)}))


def _repeated(name: str, help: str, parse: Callable[[str], T], **options: Any) -> tuple[T, ...]:
    setting = Setting(name=name, help=help, parse=parse, is_repeatable=True, **options)
    return cast("tuple[T, ...]", field(metadata={"setting": setting}))


def _switch(name: str, help: str, **options: Any) -> bool:
    setting = Setting(name=name, help=help, parse=bool, is_switch=True, **options)
    return cast(bool, field(metadata={"setting": setting}))


def _switch_with_negation(name: str, help: str, **options: Any) -> bool | None:
    return _optional(name, help, bool, is_switch=True, has_negation=True, **options)


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """The parsed values of all settings. Durations are in seconds."""

    address: parsers.AgentUrl = _setting(
        "nomad.address",
        "URL of the agent: http, https or unix.",
        parsers.agent_url,
        metavar="URL",
        default="http://127.0.0.1:4646",
        nomad=("NOMAD_ADDR", TASK_ADDRESS),
    )
    agent_name: str | None = _optional(
        "nomad.agent-name",
        "Value of the label agent (default: host:port; this host's name if local).",
        parsers.name,
        metavar="NAME",
    )
    cluster: str | None = _optional(
        "nomad.cluster",
        f'Value of the label nomad_cluster (default: "{DEFAULT_CLUSTER}").',
        parsers.cluster_name,
        metavar="NAME",
    )
    token_file: Path | None = _optional(
        "nomad.token-file", "File with the ACL token; takes precedence over NOMAD_TOKEN.", parsers.path, metavar="FILE"
    )
    token: Secret | None = _optional("nomad.token", "ACL token.", parsers.token, is_secret=True, nomad=("NOMAD_TOKEN",))
    jobs_token_file: Path | None = _optional(
        "nomad.jobs-token-file",
        "File with the ACL token for jobs; clients get it only with --poll.nomad-checks.",
        parsers.path,
        metavar="FILE",
    )
    http_auth: Secret | None = _optional(
        "nomad.http-auth",
        "Basic authentication at a proxy in front of the agent, as user:password.",
        parsers.secret,
        is_secret=True,
        nomad=("NOMAD_HTTP_AUTH",),
    )
    ca_file: Path | None = _optional(
        "nomad.ca-file",
        "PEM file with trusted CA certificates (default: the system's).",
        parsers.path,
        metavar="FILE",
        nomad=("NOMAD_CACERT",),
    )
    ca_path: Path | None = _optional(
        "nomad.ca-path",
        "Directory or file with trusted CAs; --nomad.ca-file takes precedence.",
        parsers.path,
        metavar="DIR",
        nomad=("NOMAD_CAPATH",),
    )
    cert_file: Path | None = _optional(
        "nomad.cert-file",
        "PEM file with the client certificate.",
        parsers.path,
        metavar="FILE",
        nomad=("NOMAD_CLIENT_CERT",),
    )
    key_file: Path | None = _optional(
        "nomad.key-file",
        "PEM file with the private key of the client certificate.",
        parsers.path,
        metavar="FILE",
        nomad=("NOMAD_CLIENT_KEY",),
    )
    server_name: str | None = _optional(
        "nomad.server-name",
        "Expected name in the agent's certificate (default: host of the URL).",
        parsers.name,
        metavar="NAME",
        nomad=("NOMAD_TLS_SERVER_NAME",),
    )
    skip_verify: bool = _switch(
        "nomad.skip-verify", "Do not verify the agent's certificate.", nomad=("NOMAD_SKIP_VERIFY",)
    )
    proxy: parsers.AgentUrl | None = _optional(
        "nomad.proxy",
        "URL of an HTTP proxy through which the agent is polled.",
        parsers.proxy_url,
        metavar="URL",
    )
    ui_url: str | None = _optional(
        "nomad.ui-url",
        "URL of Nomad's web interface, to which the status page links.",
        parsers.ui_url,
        metavar="URL",
        has_check_flag=False,
    )
    discover: bool = _switch("nomad.discover", "Monitor every agent in the region of --nomad.address.")
    allow: tuple[IPv4Network | IPv6Network, ...] = _repeated(
        "nomad.discover-allow",
        "Network of discovered agents, required for a token without TLS; repeatable.",
        parsers.network,
        metavar="CIDR",
    )
    filter: str | None = _optional(
        "nomad.discover-filter",
        "Nomad's filter expression for the clients to monitor (default: all).",
        parsers.expression,
        metavar="EXPRESSION",
    )
    servers_only: bool = _switch("nomad.discover-servers-only", "Monitor the discovered servers, and no client.")
    # CONSUL_HTTP_ADDR is not read, because many machines set that variable for other programs.
    consul_address: parsers.AgentUrl | None = _optional(
        "consul.address",
        "URL of a Consul agent, to read Consul's checks of jobs (default: none).",
        parsers.consul_url,
        metavar="URL",
    )
    consul_token_file: Path | None = _optional(
        "consul.token-file",
        "File with Consul's ACL token; takes precedence over CONSUL_HTTP_TOKEN.",
        parsers.path,
        metavar="FILE",
        consul="CONSUL_HTTP_TOKEN_FILE",
    )
    consul_token: Secret | None = _optional(
        "consul.token", "Consul's ACL token.", parsers.token, is_secret=True, consul="CONSUL_HTTP_TOKEN"
    )
    consul_ca_file: Path | None = _optional(
        "consul.ca-file",
        "PEM file with trusted CA certificates for Consul (default: the system's).",
        parsers.path,
        metavar="FILE",
        consul="CONSUL_CACERT",
    )
    consul_ca_path: Path | None = _optional(
        "consul.ca-path",
        "Directory with trusted CA certificates; --consul.ca-file takes precedence.",
        parsers.path,
        metavar="DIR",
        consul="CONSUL_CAPATH",
    )
    consul_cert_file: Path | None = _optional(
        "consul.cert-file",
        "PEM file with the client certificate for Consul.",
        parsers.path,
        metavar="FILE",
        consul="CONSUL_CLIENT_CERT",
    )
    consul_key_file: Path | None = _optional(
        "consul.key-file",
        "PEM file with the private key of the client certificate for Consul.",
        parsers.path,
        metavar="FILE",
        consul="CONSUL_CLIENT_KEY",
    )
    consul_server_name: str | None = _optional(
        "consul.server-name",
        "Expected name in Consul's certificate (default: host of the URL).",
        parsers.name,
        metavar="NAME",
        consul="CONSUL_TLS_SERVER_NAME",
    )
    consul_skip_verify: bool = _switch(
        "consul.skip-verify",
        "Do not verify Consul's certificate, like CONSUL_HTTP_SSL_VERIFY=false.",
        consul="CONSUL_HTTP_SSL_VERIFY",
    )
    interval: float = _setting(
        "poll.interval",
        "Interval between polls of /v1/agent/self and of members.",
        parsers.duration,
        metavar="DURATION",
        default="15s",
        has_check_flag=False,
    )
    health_interval: float = _setting(
        "poll.health-interval",
        "Interval between polls of /v1/agent/health.",
        parsers.duration,
        metavar="DURATION",
        default="5s",
        has_check_flag=False,
    )
    client_health_interval: float | None = _optional(
        "poll.client-health-interval",
        "Health interval of agents that are only clients (default: by fleet size).",
        parsers.duration,
        metavar="DURATION",
        has_check_flag=False,
    )
    discover_interval: float = _setting(
        "poll.discover-interval",
        "Interval between searches for new and removed agents.",
        parsers.duration,
        metavar="DURATION",
        default="30s",
        has_check_flag=False,
    )
    max_requests_per_second: int | None = _optional(
        "poll.max-requests-per-second",
        "Limit on requests to all agents, kept by polling less often (default: none).",
        parsers.count,
        metavar="NUMBER",
        has_check_flag=False,
    )
    timeout: float | None = _optional(
        "poll.timeout",
        "Timeout for one poll (default: 4s, at most 80 % of the shortest interval).",
        parsers.duration,
        metavar="DURATION",
    )
    max_age: float | None = _optional(
        "poll.max-age",
        "Maximum age of exported values (default: 3 × the longest interval).",
        parsers.duration,
        metavar="DURATION",
        has_check_flag=False,
    )
    autopilot: bool = _switch("poll.autopilot", "Also poll autopilot's health (operator:read, Raft protocol 3).")
    jobs: bool | None = _switch_with_negation(
        "poll.jobs",
        "Monitor jobs (default: on with a jobs token or discovery of clients).",
        has_check_flag=False,
    )
    jobs_interval: float | None = _optional(
        "poll.jobs-interval",
        "Interval between reads of the jobs of a region (default: 30s).",
        parsers.duration,
        metavar="DURATION",
        has_check_flag=False,
    )
    jobs_meta: tuple[str, ...] = _repeated(
        "poll.jobs-meta",
        "Key of a job's meta to export as a label of nomad_job_meta; repeatable.",
        parsers.meta_key,
        metavar="KEY",
        has_check_flag=False,
    )
    nomad_checks: bool | None = _switch_with_negation(
        "poll.nomad-checks",
        "Read Nomad's checks; clients get the jobs token (default: off with ACLs).",
    )
    failure_threshold: int = _setting(
        "verdict.failure-threshold",
        "Consecutive failed polls before an agent is considered not live.",
        parsers.count,
        metavar="NUMBER",
        default="3",
        has_check_flag=False,
    )
    heartbeat_grace: float = _setting(
        "verdict.heartbeat-grace",
        "Grace period for a client's heartbeat beyond its TTL.",
        parsers.duration,
        metavar="DURATION",
        default="10s",
    )
    max_leader_contact: float = _setting(
        "verdict.max-leader-contact",
        "Maximum time since a ready server last heard from its leader.",
        parsers.duration,
        metavar="DURATION",
        default="10s",
    )
    max_apply_lag: int = _setting(
        "verdict.max-apply-lag",
        "Maximum Raft apply lag of a ready server, in log entries.",
        parsers.count,
        metavar="NUMBER",
        default="1000",
    )
    trust_gossip: bool = _switch(
        "verdict.trust-gossip", "Let gossip alone prove a voter healthy. A dead server may look healthy."
    )
    critical_jobs: tuple[str, ...] = _repeated(
        "verdict.critical-jobs",
        "Shell pattern of namespace/ID for jobs with critical alerts; repeatable.",
        parsers.job_pattern,
        metavar="PATTERN",
        has_check_flag=False,
    )
    muted_jobs: tuple[str, ...] = _repeated(
        "verdict.muted-jobs",
        "Shell pattern of namespace/ID for jobs without any alerts; repeatable.",
        parsers.job_pattern,
        metavar="PATTERN",
        has_check_flag=False,
    )
    ephemeral_pools: tuple[str, ...] = _repeated(
        "verdict.ephemeral-pools",
        "Node pool whose machines are expected to vanish; repeatable.",
        parsers.node_pool,
        metavar="POOL",
    )
    ephemeral_classes: tuple[str, ...] = _repeated(
        "verdict.ephemeral-classes",
        "Node class whose machines are expected to vanish; repeatable.",
        parsers.node_class,
        metavar="CLASS",
    )
    listen: tuple[Listen, ...] = _repeated(
        "web.listen-address",
        "Address to listen on, host:port or unix:path; repeatable.",
        parsers.listen_address,
        metavar="ADDRESS",
        default=":9441",
        has_check_flag=False,
    )
    probe_listen: tuple[Listen, ...] = _repeated(
        "web.probe-listen-address",
        "Additional address for probes alone, always plain HTTP; repeatable.",
        parsers.listen_address,
        metavar="ADDRESS",
        has_check_flag=False,
    )
    probe_details: bool = _switch(
        "web.probe-details",
        "Add names, numbers and messages to the responses at --web.probe-listen-address.",
        has_check_flag=False,
    )
    systemd_socket: bool = _switch(
        "web.systemd-socket", "Serve on the sockets from systemd instead of --web.listen-address.", has_check_flag=False
    )
    socket_mode: int = _setting(
        "web.socket-mode",
        "Mode of a Unix socket to listen on.",
        parsers.mode,
        metavar="MODE",
        default="0660",
        has_check_flag=False,
    )
    web_config_file: Path | None = _optional(
        "web.config.file",
        "YAML file with TLS, passwords and headers of the web server.",
        parsers.path,
        metavar="FILE",
        has_check_flag=False,
    )
    telemetry_path: str = _setting(
        "web.telemetry-path",
        "Path of the metrics.",
        parsers.url_path,
        metavar="PATH",
        default="/metrics",
        has_check_flag=False,
    )
    external_url: parsers.ExternalUrl | None = _optional(
        "web.external-url",
        "URL of the exporter behind a reverse proxy, for the links that people open.",
        parsers.external_url,
        metavar="URL",
        has_check_flag=False,
    )
    route_prefix: str | None = _optional(
        "web.route-prefix",
        "Prefix of all paths (default: path of --web.external-url).",
        parsers.url_path,
        metavar="PATH",
        has_check_flag=False,
    )
    max_requests: int = _setting(
        "web.max-requests",
        "Maximum concurrent scrapes with ?agent; 0 is no limit.",
        parsers.limit,
        metavar="NUMBER",
        default="40",
        has_check_flag=False,
    )
    disable_exporter_metrics: bool = _switch(
        "web.disable-exporter-metrics", "Leave out the metrics of the exporter's process.", has_check_flag=False
    )
    minimal_client_metrics: bool = _switch(
        "web.minimal-client-metrics",
        "Export only the metrics of Nomad clients that the alerts need.",
        has_check_flag=False,
    )
    enable_lifecycle: bool = _switch(
        "web.enable-lifecycle", "Enable reloading the configuration by POST /-/reload.", has_check_flag=False
    )
    log_level: str = _setting(
        "log.level",
        "Minimum level of log lines: debug, info, warn or error.",
        parsers.one_of(logs.LEVELS),
        metavar="LEVEL",
        default="info",
        has_check_flag=False,
    )
    log_format: str = _setting(
        "log.format",
        "Format of log lines: logfmt or json.",
        parsers.one_of(logs.FORMATS),
        metavar="FORMAT",
        default="logfmt",
        has_check_flag=False,
    )


SETTINGS: dict[str, Setting] = {entry.name: entry.metadata["setting"] for entry in fields(Settings)}
"""The setting of each field of ``Settings``, in the order of the help."""

CONSUL_SETTINGS: Mapping[str, Setting] = {
    field: setting for field, setting in SETTINGS.items() if setting.section == CONSUL
}
"""The settings of the section ``CONSUL``, by field."""
