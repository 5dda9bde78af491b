"""The problems of the servers of a region together: their leader, their quorum, their voters and their gossip."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.agents.history import Transition
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.quorum.texts import describe_visible_voters, describe_voters, running_voters_remedy
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.discovery.gaps import find_unnamed_servers
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS, SELF, A
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, About, Problem, since_last_change
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.verdicts import advise_unmonitored

_KINDS: Mapping[ClusterStatus | None, Kind] = {
    ClusterStatus.CONFLICTING: Kind.SERVERS_CONFLICT,
    ClusterStatus.QUORUM_LOST: Kind.QUORUM_LOST,
    ClusterStatus.NO_LEADER: Kind.NO_LEADER,
    ClusterStatus.UNKNOWN: Kind.CLUSTER_UNKNOWN,
    ClusterStatus.NO_TOLERANCE: Kind.NO_TOLERANCE,
    ClusterStatus.DEGRADED: Kind.CLUSTER_DEGRADED,
}

_RESTORE_VOTERS = "Bring back or replace each voter that is not healthy, before another voter fails."
"""The advice if a cluster may still be able to lose a voter, so that its verdict says nothing about a repair."""

_ONLY_SERVER_LOST = "the only server of {regions} does not work"
"""The title of a lost quorum for somebody who has never needed a majority."""

_NO_QUORUM_IN_SIGHT = "cluster {regions} has no quorum that the exporter can see"
_LEADER_BLOCKED = "no follower reaches the leader of {regions}"

FLAPPING_SECONDS = 1800.0
FLAPPING_ELECTIONS = 4
"""So many changes or losses of the leader within ``FLAPPING_SECONDS`` are a fault, unless restarts explain them."""

ELECTIONS_PER_RESTARTED = 2
"""How many elections a server explains that was restarted. In two rolling restarts, it can be the leader twice."""

SLOW_SECONDS = 180.0
"""For how long the last answer of a server counts while its polls time out."""

_SIGNS_OF_ELECTION = (Transition.LEADER_CHANGES, Transition.RAFT_TERM_INCREASES)

_ADVICE = {
    Kind.LEADER_FLAPPING: (
        "Check the disk, the CPU and the network of the leader. Restart no server, because that can cause another "
        "election."
    ),
    Kind.VOTERS_MISSING: (
        "A server has left, or is waiting as a non-voter. Bring that server back before you restart any other server."
    ),
    Kind.SERVERS_FAILED: (
        "Start the server, or open port 4648 to it. If it is gone for good, and the remaining servers are healthy, "
        "remove it (nomad server force-leave -prune MEMBER)."
    ),
    Kind.GOSSIP_DIVERGES: (
        "Check that the servers reach each other on port 4648, and that they have the same gossip key."
    ),
    Kind.GOSSIP_UNHEALTHY: (
        "The server may report healthy servers as failed. Check the load of its machine, and whether it loses UDP "
        "packets."
    ),
    Kind.REGION_LOST: "Check that the servers of that region run, and that port 4648 is open to them.",
    Kind.GOSSIP_UNENCRYPTED: (
        "Add the gossip key as encrypt to the block server, which needs a restart. Ask /health/quorum before you "
        "restart a server."
    ),
}


def problems_of_clusters(situation: Situation) -> Iterator[Problem]:
    """Yield at most one problem for each cluster and region, with the message and the remedy of its quorum verdict."""
    for cluster in situation.clusters:
        verdict = cluster_verdict(cluster)
        verdict = advise_unmonitored(verdict, cluster.name, situation.discoveries, situation.ignored_discovery)
        kind = _find_kind(cluster, verdict, situation.lasting_state(cluster))
        if kind is None:
            continue
        message = verdict.message
        remedy = verdict.remedy
        is_only_degraded = verdict.ok or (kind is Kind.CLUSTER_DEGRADED and cluster.has_omitted_servers)
        if is_only_degraded:
            remedy = Remedy(_RESTORE_VOTERS, nomad_command("server members", region=cluster.region))
        quorum = cluster.quorum
        if quorum and verdict.ok:
            remedy = running_voters_remedy(quorum) or remedy
        if quorum and kind is Kind.NO_TOLERANCE and verdict.reason is VerdictReason.WOULD_LOSE_QUORUM:
            message = describe_voters(quorum)  # The verdict's message answers a question that nobody has asked here.
        if quorum and cluster.has_omitted_servers:
            message = describe_visible_voters(quorum)
        reason = None if is_only_degraded else verdict.reason
        if quorum and quorum.blocked_leader and kind is Kind.LEADER_HANGS:
            reason = VerdictReason.LEADER_UNREACHABLE
        yield Problem(
            kind=kind,
            # If no server responds, no election is worth waiting for.
            own_wait=Kind.QUORUM_LOST.value.wait if kind is Kind.NO_LEADER and cluster.are_servers_silent else None,
            own_title=_find_own_title(kind, cluster),
            region=cluster.key,
            since=since_last_change(situation.timeline_of_cluster(cluster), situation.now),
            message=message,
            details=message,
            remedy=remedy,
            reason=reason,
        )


def _find_own_title(kind: Kind, cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum is None:
        return ""
    if kind is Kind.LEADER_HANGS and quorum.blocked_leader:
        return _LEADER_BLOCKED
    if kind is Kind.QUORUM_LOST and quorum.has_single_server:
        return _ONLY_SERVER_LOST
    if kind is Kind.QUORUM_LOST and quorum.may_be_hidden:
        return _NO_QUORUM_IN_SIGHT
    return ""


def _find_kind(cluster: ClusterState, verdict: Verdict, lasting: ClusterState) -> Kind | None:
    if cluster.is_as_planned:
        return None
    kind = _KINDS.get(cluster.visible_status)
    if kind is Kind.NO_LEADER and cluster.quorum and cluster.quorum.has_useless_leader:
        return Kind.LEADER_HANGS
    # Even if some voters are unknown, enough may be known about the others to be sure.
    if kind is Kind.CLUSTER_UNKNOWN and verdict.reason is VerdictReason.WOULD_LOSE_QUORUM and not cluster.is_small:
        return Kind.NO_TOLERANCE
    # An unknown cluster would fail the probe for critical problems, although a majority is proven healthy.
    has_majority = cluster.quorum is not None and cluster.quorum.count.margin >= 0
    if kind is Kind.CLUSTER_UNKNOWN and has_majority and lasting.status is ClusterStatus.DEGRADED:
        return Kind.CLUSTER_DEGRADED
    return kind


def problems_of_servers(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of the servers of each region."""
    by_region: dict[RegionKey, list[Snapshot]] = defaultdict(list)
    for judged in situation.agents:
        region = judged.snapshot.server_region
        if region:
            by_region[region].append(judged.snapshot)
    now = situation.now
    all_servers = [server for servers in by_region.values() for server in servers]
    with_key = {server.agent.cluster for server in all_servers if _stat(server, "serf.encrypted", now)}
    unnamed = dict(find_unnamed_servers(situation.discoveries))

    for cluster in situation.clusters:
        servers = by_region.get(cluster.key, ())
        yield from _flapping(cluster.key, servers, now)
        yield from _lost_regions(cluster.key, servers, now)
        # A cluster without any gossip key is a choice, but a single server without the key is a mistake.
        for server in servers:
            if cluster.name in with_key and _stat(server, "serf.encrypted", now) == 0:
                yield _problem(Kind.GOSSIP_UNENCRYPTED, cluster.key, "Another server encrypts its gossip.", server)
        # While the cluster itself has a problem, these signs only repeat that problem.
        is_repeated = situation.lasting_state(cluster).tone is not Tone.OK
        yield from _missing_voters(cluster, unnamed.get(cluster.key), is_repeated=is_repeated)
        for problem in _faults_of_gossip(cluster.key, servers, now):
            yield replace(problem, is_implied=True) if is_repeated else problem


def _flapping(region: RegionKey, servers: Sequence[Snapshot], now: Instant) -> Iterator[Problem]:
    """Yield a problem if the leader often changes or is lost. Without an election, name the servers that lose it."""

    def is_recent(at: Instant | None) -> bool:
        return at is not None and now.since(at) <= FLAPPING_SECONDS

    losses = {server.agent.name: list(filter(is_recent, server.history.elections)) for server in servers}
    restarted = sum(is_recent(server.history.restarted_at) for server in servers)
    threshold = FLAPPING_ELECTIONS + ELECTIONS_PER_RESTARTED * restarted
    counts = {name: len(instants) for name, instants in losses.items() if len(instants) >= threshold}
    if not counts:
        return
    first_loss = min(at.wall for name in counts for at in losses[name])
    # Only the term shows that the same leader was elected again.
    has_terms = all(_has_reported_term(server) for server in servers if server.agent.name in counts)
    if has_terms and not any(_has_seen_election(server, since=first_loss) for server in servers):
        yield _losses_without_election(region, sorted(counts), min(counts.values()))
    else:
        # All servers see the same election, so the maximum counts it once.
        message = f"The leader has changed or was lost at least {max(counts.values())} times in half an hour."
        yield _problem(Kind.LEADER_FLAPPING, region, message)


def _has_reported_term(server: Snapshot) -> bool:
    answer = server[SELF].answer
    return answer is not None and "raft.term" in answer.numbers


def _has_seen_election(server: Snapshot, *, since: float) -> bool:
    """Return whether a server has reported another leader or a higher term at the Unix time ``since``, or later."""
    return any(at >= since for kind, at in server.history.changed.items() if kind in _SIGNS_OF_ELECTION)


def _losses_without_election(region: RegionKey, names: Sequence[str], losses: int) -> Problem:
    """Return the problem of servers that have each lost the same leader at least so many times."""
    listed = format_list([truncate(name, MAX_NAME_LENGTH) for name in names])
    subject = f"server {listed} keeps" if len(names) == 1 else f"servers {listed} keep"
    # The name of the problem would become a label, and so begin another alert. So the title has the names itself.
    title = subject.replace("{", "{{").replace("}", "}}") + " losing contact with the leader of {regions}"
    message = f"{listed} lost the leader at least {losses} times in half an hour, but there was no election."
    # The other servers may be unmonitored or unreadable, so the advice does not rule out the leader.
    advice = (
        f"Check the network link between {listed} and the leader, and the load of {listed}. "
        "If other servers lose the leader too, check the leader's network and load. Stop no other server."
    )
    return replace(
        _problem(Kind.LEADER_FLAPPING, region, message),
        own_title=title,
        own_plural_title=title,
        remedy=Remedy(advice, nomad_command("server members", region=region.name)),
    )


def _missing_voters(cluster: ClusterState, unnamed: Verdict | None, *, is_repeated: bool) -> Iterator[Problem]:
    # Autopilot removes a dead server within a minute. After that, all remaining voters are healthy.
    quorum = cluster.quorum
    if quorum is None or quorum.count.total >= (quorum.expected or 0):
        return
    if unnamed:
        # This problem stands for the dead servers, which have no problems of their own.
        yield replace(
            _problem(Kind.VOTERS_MISSING, cluster.key, unnamed.message),
            remedy=unnamed.remedy,
            reason=unnamed.reason,
            own_state=Kind.AGENT_SILENT.value.state,
            own_wait=Kind.AGENT_SILENT.value.wait,
        )
    else:
        message = f"The cluster has {quorum.count.total} voters, but its bootstrap_expect is {quorum.expected}."
        yield replace(_problem(Kind.VOTERS_MISSING, cluster.key, message), is_implied=is_repeated)


def _faults_of_gossip(region: RegionKey, servers: Sequence[Snapshot], now: Instant) -> Iterator[Problem]:
    believed = [member for view in _views(_with_leader(servers), now) for member in view]
    failed = sorted({member.name for member in believed if (member.region, member.status) == (region.name, "failed")})
    if failed:
        message = f"Other servers report as failed: {format_list(failed)}."
        yield _problem(Kind.SERVERS_FAILED, region, message, missing=failed)
    views = [[member for member in view if member.region == region.name] for view in _views(servers, now)]
    alive = {sum(member.status == "alive" for member in view) for view in views}
    if len(alive) > 1:
        message = f"One server knows {max(alive)} alive servers, but another knows only {min(alive)}."
        yield replace(_problem(Kind.GOSSIP_DIVERGES, region, message), is_implied=bool(failed))
    for server in servers:
        score = _stat(server, "serf.health_score", now)
        # The score falls only when the server probes another member successfully.
        if score and not _is_alone(server, region):
            yield _problem(Kind.GOSSIP_UNHEALTHY, region, f"Its health score is {score}, and 0 is healthy.", server)


def _is_alone(server: Snapshot, region: RegionKey) -> bool:
    """Return whether a server's last known gossip has no other alive member, and no failed member of its region."""
    gossip = server[MEMBERS].answer
    if gossip is None:
        return False
    alive = [member for member in gossip.members if member.status == "alive"]
    # An overloaded server can take all other servers for failed.
    failed = [member for member in gossip.members if (member.region, member.status) == (region.name, "failed")]
    return len(alive) == 1 and not failed


def _lost_regions(region: RegionKey, servers: Sequence[Snapshot], now: Instant) -> Iterator[Problem]:
    """Yield a problem if gossip knows no alive server of another region. Servers that have left are not missed."""
    others = [member for view in _views(_with_leader(servers), now) for member in view if member.region != region.name]
    with_failed = {member.region for member in others if member.status == "failed"}
    lost = sorted(with_failed - {member.region for member in others if member.status == "alive"})
    if lost:
        yield _problem(Kind.REGION_LOST, region, f"Gossip knows no alive server of {format_list(lost)}.", missing=lost)


def _with_leader(servers: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the servers that are believed if they call another server failed."""
    return [server for server in servers if server.reaches_leader]


def _views(servers: Sequence[Snapshot], now: Instant) -> list[Sequence[Member]]:
    """Return the members of gossip as each server sees them."""
    answers = [_recent_answer(server[MEMBERS], now) for server in servers]
    return [answer.members for answer in answers if answer]


def _stat(server: Snapshot, path: str, now: Instant) -> Number | None:
    """Return a stat of a server, or None if no recent poll has shown it."""
    answer = _recent_answer(server[SELF], now)
    return answer.numbers.get(path) if answer else None


def _recent_answer(state: SourceState[A], now: Instant) -> A | None:
    """Return the newest answer, even after a few time-outs. An overloaded server misses both polls and gossip."""
    is_only_slow = state.has_timed_out and state.age(now) <= SLOW_SECONDS
    return state.answer if state.failure is None or is_only_slow else None


def _problem(
    kind: Kind, region: RegionKey, message: str, server: Snapshot | None = None, missing: Sequence[str] = ()
) -> Problem:
    return Problem(
        kind=kind,
        region=region,
        name=server.agent.name if server else "",
        about=about_agent(server) if server else About(missing=tuple(missing)),
        message=message,
        details=message,
        remedy=Remedy(_ADVICE[kind], nomad_command("server members", region=region.name)),
    )
