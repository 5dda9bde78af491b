"""The table of settings: flag, environment variables, parser, default and help text of each."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields, replace
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import Any, TypeVar, cast

from nomad_exporter.base import logs
from nomad_exporter.config import parsers
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, Secret
from nomad_exporter.server.listen import Listen

T = TypeVar("T")

PREFIX = "NOMAD_EXPORTER_"

FILE_FLAG, FILE_VARIABLE = "--config.file", f"{PREFIX}CONFIG_FILE"
"""What names the configuration file."""

TASK_ADDRESS = "NOMAD_UNIX_ADDR"
"""Variable in which Nomad passes a task the socket of the task's own agent; used if no other address is set."""


AGENT = "nomad"
"""Section of the settings that describe one agent."""

DISCOVER = "discover"
"""Section of the settings that describe a seed, beside those of its agent."""

SECTIONS: Mapping[str, str] = {
    AGENT: "Agent",
    DISCOVER: "Discovery",
    "poll": "Polling",
    "verdict": "Verdicts",
    "web": "Web",
    "log": "Logging",
}
"""The sections of settings, and the heading of each in the help and in the documentation."""


HOLD_SECRETS = frozenset({"FILE", "DIR", "URL"})
"""The kinds of values, by ``Setting.metavar``, into which users put secrets: a key instead of its path, a password."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """One setting."""

    name: str
    """Dotted, such as ``poll.interval``."""
    help: str
    parse: Callable[[str], Any]
    metavar: str = ""
    default: str | None = None
    nomad: tuple[str, ...] = ()
    """Nomad's own variables for the setting."""
    # A secret has no flag and no variable but Nomad's: every user of a machine can read the arguments of a process.
    secret: bool = False
    switch: bool = False
    """Whether the flag takes no value."""
    repeat: bool = False
    """Whether the flag can be repeated; the value is then a tuple."""
    in_check: bool = True
    """Whether the setting affects a single poll, so that ``check`` has a flag for it."""

    @property
    def can_hold_secret(self) -> bool:
        """Whether no message may quote the value."""
        return self.secret or self.metavar in HOLD_SECRETS

    @property
    def flag(self) -> str:
        return f"--{self.name}"

    @property
    def section(self) -> str:
        """Key in ``SECTIONS``, and the section in a configuration file for all but the settings of an agent."""
        return DISCOVER if self.name.startswith("nomad.discover") else self.name.partition(".")[0]

    @property
    def key(self) -> str:
        """Key in the section: ``max_age`` for ``--poll.max-age``, ``name`` for ``--nomad.agent-name``."""
        key = self.name.partition(".")[2].replace("-", "_").replace(".", "_")
        return key.removeprefix("discover_" if self.section == DISCOVER else "agent_")

    @property
    def variables(self) -> tuple[str, ...]:
        """Environment variables of the setting; the first one that is not empty counts."""
        return self.nomad if self.secret else (self.own_variable, *self.nomad)

    @property
    def own_variable(self) -> str:
        """The exporter's own variable, which a secret does not have."""
        return PREFIX + self.name.upper().replace(".", "_").replace("-", "_")


def _setting(name: str, help: str, parse: Callable[[str], T], **options: Any) -> T:
    return cast(T, field(metadata={"setting": Setting(name=name, help=help, parse=parse, **options)}))


def _optional(name: str, help: str, parse: Callable[[str], T], **options: Any) -> T | None:
    return cast("T | None", field(metadata={"setting": Setting(name=name, help=help, parse=parse, **options)}))


def _repeated(name: str, help: str, parse: Callable[[str], T], **options: Any) -> tuple[T, ...]:
    return cast(
        "tuple[T, ...]", field(metadata={"setting": Setting(name=name, help=help, parse=parse, repeat=True, **options)})
    )


def _switch(name: str, help: str, **options: Any) -> bool:
    return cast(bool, field(metadata={"setting": Setting(name=name, help=help, parse=bool, switch=True, **options)}))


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
        parsers.name,
        metavar="NAME",
    )
    token_file: Path | None = _optional(
        "nomad.token-file", "File with the ACL token; takes precedence over NOMAD_TOKEN.", parsers.path, metavar="FILE"
    )
    token: Secret | None = _optional("nomad.token", "ACL token.", parsers.token, secret=True, nomad=("NOMAD_TOKEN",))
    http_auth: Secret | None = _optional(
        "nomad.http-auth",
        "Basic authentication at a proxy in front of the agent, as user:password.",
        parsers.secret,
        secret=True,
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
        "Directory with trusted CA certificates; --nomad.ca-file takes precedence.",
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
    interval: float = _setting(
        "poll.interval",
        "Interval between polls of /v1/agent/self and of members.",
        parsers.duration,
        metavar="DURATION",
        default="15s",
        in_check=False,
    )
    health_interval: float = _setting(
        "poll.health-interval",
        "Interval between polls of /v1/agent/health.",
        parsers.duration,
        metavar="DURATION",
        default="5s",
        in_check=False,
    )
    client_health_interval: float | None = _optional(
        "poll.client-health-interval",
        "Health interval of agents that are only clients (default: as for servers).",
        parsers.duration,
        metavar="DURATION",
        in_check=False,
    )
    discover_interval: float = _setting(
        "poll.discover-interval",
        "Interval between searches for new and removed agents.",
        parsers.duration,
        metavar="DURATION",
        default="30s",
        in_check=False,
    )
    max_requests_per_second: int | None = _optional(
        "poll.max-requests-per-second",
        "Maximum requests to all agents; longer intervals keep it (default: none).",
        parsers.count,
        metavar="NUMBER",
        in_check=False,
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
        in_check=False,
    )
    autopilot: bool = _switch("poll.autopilot", "Also poll autopilot's health (operator:read, Raft protocol 3).")
    failure_threshold: int = _setting(
        "verdict.failure-threshold",
        "Consecutive failed polls before an agent is considered not live.",
        parsers.count,
        metavar="NUMBER",
        default="3",
        in_check=False,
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
        "verdict.trust-gossip", "Trust gossip alone about a server: late, and blind to a full disk."
    )
    listen: tuple[Listen, ...] = _repeated(
        "web.listen-address",
        "Address to listen on, host:port or unix:path; repeatable.",
        parsers.listen_address,
        metavar="ADDRESS",
        default=":9441",
        in_check=False,
    )
    probe_listen: tuple[Listen, ...] = _repeated(
        "web.probe-listen-address",
        "Additional address for probes alone, always plain HTTP; repeatable.",
        parsers.listen_address,
        metavar="ADDRESS",
        in_check=False,
    )
    probe_details: bool = _switch(
        "web.probe-details", "Add names, numbers and messages to the responses to probes there.", in_check=False
    )
    systemd_socket: bool = _switch(
        "web.systemd-socket", "Serve on the sockets from systemd instead of --web.listen-address.", in_check=False
    )
    socket_mode: int = _setting(
        "web.socket-mode",
        "Mode of a Unix socket to listen on.",
        parsers.mode,
        metavar="MODE",
        default="0660",
        in_check=False,
    )
    web_config_file: Path | None = _optional(
        "web.config.file",
        "YAML file with TLS, passwords and headers of the web server.",
        parsers.path,
        metavar="FILE",
        in_check=False,
    )
    telemetry_path: str = _setting(
        "web.telemetry-path",
        "Path of the metrics.",
        parsers.url_path,
        metavar="PATH",
        default="/metrics",
        in_check=False,
    )
    external_url: str | None = _optional(
        "web.external-url",
        "URL of the exporter behind a reverse proxy.",
        parsers.external_url,
        metavar="URL",
        in_check=False,
    )
    route_prefix: str | None = _optional(
        "web.route-prefix",
        "Prefix of all paths (default: path of --web.external-url).",
        parsers.url_path,
        metavar="PATH",
        in_check=False,
    )
    max_requests: int = _setting(
        "web.max-requests",
        "Maximum concurrent scrapes of different agents; 0 is no limit.",
        parsers.limit,
        metavar="NUMBER",
        default="40",
        in_check=False,
    )
    disable_exporter_metrics: bool = _switch(
        "web.disable-exporter-metrics", "Leave out the metrics of the exporter's process.", in_check=False
    )
    enable_lifecycle: bool = _switch(
        "web.enable-lifecycle", "Enable reloading the configuration by POST /-/reload.", in_check=False
    )
    log_level: str = _setting(
        "log.level",
        "Minimum level of log lines: debug, info, warn or error.",
        parsers.one_of(logs.LEVELS),
        metavar="LEVEL",
        default="info",
        in_check=False,
    )
    log_format: str = _setting(
        "log.format",
        "Format of log lines: logfmt or json.",
        parsers.one_of(logs.FORMATS),
        metavar="FORMAT",
        default="logfmt",
        in_check=False,
    )


SETTINGS: dict[str, Setting] = {entry.name: entry.metadata["setting"] for entry in fields(Settings)}
"""The setting of each field of ``Settings``, in the order of the help."""

FORMER: Mapping[str, Setting] = {
    field: replace(SETTINGS[field], name=name)
    for field, name in (("failure_threshold", "verdict.attempts"), ("max_leader_contact", "verdict.max-contact"))
}
"""Settings under their former names, by field. Flag, variable and key still work, but no help lists them."""


def former_warning(current: str, *, has_both: bool) -> str:
    """Return what to say after a former name, given the ``current`` name of the same flag, variable or key."""
    return f"is ignored: its current name {current} is also set" if has_both else f"is deprecated; use {current}"
