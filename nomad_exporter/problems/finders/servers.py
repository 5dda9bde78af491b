"""The problems of servers that no verdict shows: a leader that keeps changing, missing voters, and faults of gossip."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.situation.situation import Situation

FLAPPING_SECONDS = 1800.0
FLAPPING_ELECTIONS = 4
"""So many elections within ``FLAPPING_SECONDS`` are a fault, unless restarts explain them."""

ELECTIONS_PER_RESTARTED = 2
"""How many elections a server explains that was restarted. In two rolling restarts, it can be the leader twice."""

_MEMBERS = "server members"
_PEERS = "operator raft list-peers"

_REMEDIES = {
    Kind.LEADER_FLAPPING: (
        "A server or its network may be too slow for Raft. Restart no server, because that can cause another "
        "election. Check the disk and the CPU of the leader.",
        _PEERS,
    ),
    Kind.VOTERS_MISSING: (
        "A server has left, or is waiting as a non-voter. Bring that server back before you restart any other server.",
        _PEERS,
    ),
    Kind.SERVERS_FAILED: (
        "Start the server, or open port 4648 to it. If it is gone for good, remove it with nomad server force-leave.",
        _MEMBERS,
    ),
    Kind.GOSSIP_DIVERGES: (
        "The servers may not reach each other on port 4648, or may have different gossip keys. Ask each server for "
        "its members.",
        _MEMBERS,
    ),
    Kind.GOSSIP_UNHEALTHY: (
        "The server may report healthy servers as failed. Check the load of its machine, and whether it loses UDP "
        "packets.",
        _MEMBERS,
    ),
    Kind.REGION_LOST: ("The servers of that region may be down, or port 4648 may be closed to them.", _MEMBERS),
    Kind.GOSSIP_UNENCRYPTED: (
        "Add the gossip key as encrypt to the block server, which needs a restart. Ask /health/quorum before you "
        "restart a server.",
        _MEMBERS,
    ),
}
"""The advice for each kind, and the command of Nomad with which to begin."""


def problems_of_servers(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of the servers of each region."""
    by_region: dict[RegionKey, list[Snapshot]] = defaultdict(list)
    for evaluation in situation.agents:
        region = evaluation.snapshot.server_region
        if region:
            by_region[region].append(evaluation.snapshot)
    with_key = {region.cluster for region, servers in by_region.items() if any(map(_encrypts, servers))}

    for cluster in situation.clusters:
        servers = by_region.get(cluster.key, ())
        yield from _flapping(cluster.key, servers, situation.now)
        yield from _lost_regions(cluster.key, servers)
        # A cluster without any gossip key is a choice, but a single server without the key is a mistake.
        for server in servers:
            if cluster.name in with_key and _stat(server, "serf.encrypted") == 0:
                yield _problem(Kind.GOSSIP_UNENCRYPTED, cluster.key, "Another server encrypts its gossip.", server)
        # While the cluster itself has a problem, these signs only repeat that problem.
        if cluster.tone is Tone.OK:
            yield from _missing_voters(cluster)
            yield from _faults_of_gossip(cluster.key, servers)


def _flapping(region: RegionKey, servers: Sequence[Snapshot], now: Instant) -> Iterator[Problem]:
    def is_recent(at: Instant | None) -> bool:
        return at is not None and now.since(at) <= FLAPPING_SECONDS

    # All servers see the same election, so the maximum counts it once.
    elections = max((sum(map(is_recent, server.history.elections)) for server in servers), default=0)
    restarted = sum(is_recent(server.history.restarted_at) for server in servers)
    if elections - ELECTIONS_PER_RESTARTED * restarted >= FLAPPING_ELECTIONS:
        message = f"The leader has changed or was lost at least {elections} times in half an hour."
        yield _problem(Kind.LEADER_FLAPPING, region, message)


def _missing_voters(cluster: ClusterState) -> Iterator[Problem]:
    # Autopilot removes a dead server within a minute. After that, all remaining voters are healthy.
    quorum = cluster.quorum
    if quorum and quorum.count.total < (quorum.expected or 0):
        message = f"The cluster has {quorum.count.total} voters, but its bootstrap_expect is {quorum.expected}."
        yield _problem(Kind.VOTERS_MISSING, cluster.key, message)


def _faults_of_gossip(region: RegionKey, servers: Sequence[Snapshot]) -> Iterator[Problem]:
    views = [[member for member in view if member.region == region.name] for view in _views(servers)]
    failed = sorted({member.name for view in views for member in view if member.status == "failed"})
    alive = {sum(member.status == "alive" for member in view) for view in views}
    if failed:
        yield _problem(Kind.SERVERS_FAILED, region, f"Other servers report as failed: {format_list(failed)}.")
    elif len(alive) > 1:
        message = f"One server knows {max(alive)} alive servers, but another knows only {min(alive)}."
        yield _problem(Kind.GOSSIP_DIVERGES, region, message)
    for server in servers:
        score = _stat(server, "serf.health_score")
        if score:
            yield _problem(Kind.GOSSIP_UNHEALTHY, region, f"Its health score is {score}, and 0 is healthy.", server)


def _lost_regions(region: RegionKey, servers: Sequence[Snapshot]) -> Iterator[Problem]:
    """Yield a problem if gossip knows no alive server of another region. Servers that have left are not missed."""
    others = [member for view in _views(servers) for member in view if member.region != region.name]
    with_failed = {member.region for member in others if member.status == "failed"}
    lost = sorted(with_failed - {member.region for member in others if member.status == "alive"})
    if lost:
        yield _problem(Kind.REGION_LOST, region, f"Gossip knows no alive server of {format_list(lost)}.")


def _views(servers: Sequence[Snapshot]) -> list[Sequence[Member]]:
    """Return the members of gossip as each server sees them. Only a server that reaches its leader is believed."""
    states = [server[MEMBERS] for server in servers if server.reaches_leader]
    return [state.answer.members for state in states if state.answer and not state.failure]


def _stat(server: Snapshot, path: str) -> Number | None:
    """Return a stat of a server, or None if the newest poll has not shown it."""
    state = server[SELF]
    return state.answer.numbers.get(path) if state.answer and not state.failure else None


def _encrypts(server: Snapshot) -> bool:
    return bool(_stat(server, "serf.encrypted"))


def _problem(kind: Kind, region: RegionKey, message: str, server: Snapshot | None = None) -> Problem:
    advice, subcommand = _REMEDIES[kind]
    return Problem(
        kind=kind,
        region=region,
        name=server.agent.name if server else "",
        about=about_agent(server) if server else About(),
        message=message,
        details=message,
        remedy=Remedy(advice, nomad_command(subcommand, region=region.name)),
    )
