"""Families filled by an answer to ``/v1/agent/self``."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from nomad_exporter.nomad import stats
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.models import RAFT_STATES, SUFFRAGES, AgentSelf, Role
from nomad_exporter.nomad.stats import Number, Stat, StatKind
from nomad_exporter.output.metrics.family import Family, Header, Lifetime, Samples, counts, info, one, states

PREFIX = "nomad_agent_"

_SUFFIXES = {StatKind.DURATION: "_seconds", StatKind.TIME: "_timestamp_seconds"}

_RENAMED = {"runtime.cpu_count": "runtime_cpus"}
"""Stats that get another name, because their regular name would end in a suffix of counters or histograms."""

_LIFETIMES = {
    "nomad.leader": Lifetime.TERM,
    "raft.last_contact": Lifetime.MOMENT,
    "client.last_heartbeat": Lifetime.MOMENT,
}
"""Stats that describe the present moment, so that their samples end before the answer is too old."""

_RESERVED_SUFFIXES = ("_total", "_count", "_sum", "_bucket", "_info", "_created")
"""Suffixes that OpenMetrics does not allow for a gauge."""


def family_name(path: str, kind: StatKind) -> str:
    """Return the name of the family of a stat: its group, Nomad's own key and a suffix for the unit.

    The group ``nomad`` is omitted: ``nomad.known_regions`` becomes ``nomad_agent_known_regions``.
    """
    name = _RENAMED.get(path, path.removeprefix("nomad.").replace(".", "_"))
    if kind is StatKind.TIME:
        name = name.removesuffix("_time")
    return PREFIX + name + _SUFFIXES.get(kind, "")


def _stat_family(stat: Stat) -> Family[AgentSelf]:
    """Return the family that exports one numeric stat."""

    def samples(answer: AgentSelf) -> Samples:
        return one(answer.numbers.get(stat.path))

    lifetime = _LIFETIMES.get(stat.path, Lifetime.MAX_AGE)
    return Family(family_name(stat.path, stat.kind), stat.help, f"self: stats.{stat.path}", samples, lifetime=lifetime)


def _group_families(group: str) -> tuple[Family[AgentSelf], ...]:
    """Return a family for each numeric stat of a group, such as ``raft``."""
    return tuple(_stat_family(stat) for stat in stats.STATS if stat.group == group and stat.kind is not StatKind.TEXT)


def _gauge(
    name: str,
    help: str,
    origin: str,
    value: Callable[[AgentSelf], Number | None],
    lifetime: Lifetime = Lifetime.MAX_AGE,
) -> Family[AgentSelf]:
    """Return a family without labels. It has no sample if ``value`` returns None."""
    return Family(PREFIX + name, help, f"self: {origin}", lambda answer: one(value(answer)), lifetime=lifetime)


def _bool(value: bool | None) -> int | None:
    return None if value is None else int(value)


def _has_value(path: str) -> Callable[[AgentSelf], Number | None]:
    """Return a function that is 1 if the stat has a value, 0 if Nomad reports it as empty, None if it is missing."""

    def has_value(answer: AgentSelf) -> Number | None:
        if path in answer.null_paths:
            return 0
        if path in answer.texts or path in answer.numbers:
            return 1
        return None

    return has_value


def _known_servers(answer: AgentSelf) -> int | None:
    """Return how many distinct servers a client knows; None if the agent does not report them."""
    servers = answer.texts.get("client.known_servers")
    if servers is None:
        return None
    return len({address for address in servers.split(",") if address})


def _raft_servers_by_suffrage(answer: AgentSelf) -> Samples:
    if answer.configuration is None:
        return ()
    return counts([server.suffrage for server in answer.configuration], SUFFRAGES)


def _raft_server_info(answer: AgentSelf) -> Samples:
    if answer.configuration is None:
        return ()
    return [((server.id, server.address, server.suffrage), 1) for server in answer.configuration]


def _agent_info(answer: AgentSelf) -> Samples:
    roles = ",".join(role for role in (Role.SERVER, Role.CLIENT) if role in answer.roles)
    return info(answer.name, answer.region, answer.datacenter, answer.version, roles)


def _text_info(*paths: str) -> Callable[[AgentSelf], Samples]:
    """Return the samples function of an ``_info`` family whose label values are the stats at ``paths``."""

    def samples(answer: AgentSelf) -> Samples:
        texts = [answer.texts.get(path, "") for path in paths]
        return info(*texts)

    return samples


INFO: Family[AgentSelf] = Family(
    PREFIX + "info",
    "Identity of the agent; member is the gossip name of a server or the node name of a client.",
    "self: member, config",
    _agent_info,
    ("member", "nomad_region", "datacenter", "version", "role"),
    lifetime=Lifetime.CONFIGURED,
    is_essential=True,
)


def registered_info(registration: Registration, region: str) -> Samples:
    """Return the sample of ``INFO`` for a discovered agent that has not answered yet."""
    return info(registration.name, region, registration.datacenter, registration.version, registration.role)


FAMILIES: tuple[Family[AgentSelf], ...] = (
    INFO,
    Family(
        PREFIX + "acl_enabled",
        "Whether ACLs are enabled.",
        "self: config.ACL.Enabled",
        lambda answer: one(_bool(answer.acl_enabled)),
        is_essential=True,
    ),
    _gauge("tls_http", "Whether the agent serves HTTPS.", "config.TLSConfig.EnableHTTP", lambda a: _bool(a.tls_http)),
    _gauge(
        "tls_verify_https_client",
        "Whether the agent requires a client certificate for HTTPS.",
        "config.TLSConfig.VerifyHTTPSClient",
        lambda a: _bool(a.tls_verify_https_client),
    ),
    _gauge(
        "bootstrap_expect",
        "Servers that the cluster waits for at bootstrap; absent if not set.",
        "config.Server.BootstrapExpect, member.Tags.expect",
        lambda a: a.bootstrap_expect,
    ),
    *_group_families("nomad"),
    _gauge(
        "leader_known",
        "Whether this server knows a leader.",
        "stats.nomad.leader_addr",
        _has_value("nomad.leader_addr"),
        Lifetime.MOMENT,
    ),
    Family(
        PREFIX + "leader_info",
        "RPC address of the leader known to this server.",
        "self: stats.nomad.leader_addr",
        _text_info("nomad.leader_addr"),
        ("address",),
        lifetime=Lifetime.MOMENT,
    ),
    Family(
        PREFIX + "raft_state",
        "Raft state of this server: 1 for the current state, 0 for the others.",
        "self: stats.raft.state",
        lambda answer: states(answer.texts.get("raft.state") or None, RAFT_STATES),
        ("state",),
        lifetime=Lifetime.MOMENT,
    ),
    *_group_families("raft"),
    Family(
        PREFIX + "raft_servers",
        "Servers in the Raft configuration known to this server, by suffrage.",
        "self: stats.raft.latest_configuration",
        _raft_servers_by_suffrage,
        ("suffrage",),
    ),
    Family(
        PREFIX + "raft_server_info",
        "Server in the Raft configuration known to this server.",
        "self: stats.raft.latest_configuration",
        _raft_server_info,
        ("id", "address", "suffrage"),
    ),
    Family(
        PREFIX + "raft_logstore_info",
        "Storage backend of the Raft log.",
        "self: stats.raft.logstore_backend",
        _text_info("raft.logstore_backend"),
        ("backend",),
    ),
    *_group_families("serf"),
    *_group_families("client"),
    _gauge(
        "client_registered",
        "Whether the client has registered with the servers since it started.",
        "stats.client.heartbeat_ttl",
        _has_value("client.heartbeat_ttl"),
        Lifetime.MOMENT,
    ),
    _gauge(
        "client_known_servers", "Distinct servers known to the client.", "stats.client.known_servers", _known_servers
    ),
    Family(
        PREFIX + "client_info",
        "Node ID of the client.",
        "self: stats.client.node_id",
        _text_info("client.node_id"),
        ("node_id",),
    ),
    *_group_families("runtime"),
    Family(
        PREFIX + "runtime_info",
        "Kernel, architecture and Go version of the agent.",
        "self: stats.runtime",
        _text_info("runtime.kernel.name", "runtime.arch", "runtime.version"),
        ("kernel_name", "arch", "version"),
    ),
    *_group_families("vault"),
)


def unknown(answer: AgentSelf, kinds: Mapping[str, StatKind]) -> Iterable[tuple[Header, Number]]:
    """Yield the header and the value of each stat that is not in the catalogue. It is named like a known stat.

    ``kinds`` are the kinds that were inferred from earlier values. A value that does not fit its kind is skipped.
    A stat whose kind is not known yet, for example because it has always been zero, is read as a plain number.
    """
    for path, text in answer.unknown.items():
        kind = kinds.get(path, StatKind.NUMBER)
        try:
            number = stats.read(kind, text)
        except ValueError:
            continue
        name = family_name(path, kind)
        if name.endswith(_RESERVED_SUFFIXES):
            name += "_stat"
        yield Header(name, "gauge", f"Stat unknown to this exporter. (self: stats.{path})"), number
