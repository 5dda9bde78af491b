"""The rows of the status page, as values: of clusters, of agents, and of the values of a single agent."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.replication import stored_index
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.sources.nodes import NODE_STATUSES, Nodes
from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.quorum.evidence import Loss
from nomad_exporter.verdicts.ready import apply_lag
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import humanize, poll_reason
from nomad_exporter.web.status.names import cluster_name
from nomad_exporter.web.status.strips import Strip
from nomad_exporter.web.status.times import Moment, age_text, moment, span_text, time_text

_POLL_ERROR = VerdictReason.POLL_ERROR


@dataclass(frozen=True, slots=True)
class Explanation:
    """A reason, with its message about one agent or cluster, and its remedy."""

    reason: str
    message: str
    remedy: str


@dataclass(frozen=True, slots=True)
class FailedPoll:
    """A failed poll of a source, and when it ended."""

    source: str
    reason: str
    message: str
    ended: Moment


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentRow:
    """The line of an agent."""

    key: AgentKey
    name: str
    strip: Strip
    cluster: str
    role: str
    version: str
    is_leader: bool
    quorum: VerdictReason
    """The reason of its quorum verdict."""
    is_safe_to_stop: bool
    problems: tuple[Explanation, ...]
    last_answer: str
    """The age of its newest answer from any source."""
    last_failure: FailedPoll | None
    """Its newest failed poll, however old."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRow:
    """The line of a cluster; its ``status`` and its ``news`` are empty if only clients are monitored."""

    name: str
    full_name: str
    """The name with the region, also if they are equal."""
    status: str
    message: str
    """About its voters."""
    tone: Tone
    news: str
    strip: Strip
    leader: str
    voters: str
    servers: tuple[int, int] | None
    """The numbers of ready servers and of all; None if there is none."""
    clients: tuple[int, int] | None
    """Likewise."""
    nodes: str
    """What the servers say of their clients."""
    has_lost_nodes: bool
    """Whether a node went down without a drain."""
    advice: Explanation | None

    @property
    def shown_tone(self) -> Tone:
        """The colour of the line. Without a server, only ready clients prove that the cluster works."""
        ready, total = self.clients or (0, 0)
        return self.tone if self.status or ready == total else Tone.UNKNOWN


# Clusters.


def cluster_row(cluster: ClusterState, strip: Strip) -> ClusterRow:
    """Return the line of a cluster."""
    status, verdict, name = cluster.status, cluster_verdict(cluster), cluster_name(cluster.name, cluster.region)
    return ClusterRow(
        name=name,
        full_name=cluster.full_name,
        message=verdict.message,
        status=str(status or ""),
        tone=cluster.tone,
        news=cluster_news(name, cluster),
        strip=strip,
        leader=cluster.known_leader,
        voters=_voters(cluster),
        servers=_ready(cluster.servers),
        clients=_ready(cluster.clients),
        nodes=_nodes(cluster.nodes) if cluster.nodes else "",
        has_lost_nodes=bool(cluster.nodes and cluster.nodes.lost),
        advice=Explanation(verdict.reason, verdict.message, verdict.remedy) if status and not verdict.ok else None,
    )


def _voters(cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum is None:
        return ""
    return f"{quorum.count.healthy} of {quorum.count.total} healthy, {quorum.count.quorum_size} needed"


def _nodes(nodes: Nodes) -> str:
    """Return the number of nodes by status, with the names of those that went down without a drain."""
    numbers = {status: nodes.counts[status, True] + nodes.counts[status, False] for status in NODE_STATUSES}
    lost = f"; not drained: {format_list(nodes.lost)}" if nodes.lost else ""
    return ", ".join(f"{number} {status}" for status, number in numbers.items() if number) + lost


def _ready(counts: Mapping[AgentState, int] | None) -> tuple[int, int] | None:
    return (counts[AgentState.READY], sum(counts.values())) if counts else None


# Agents.


def agent_row(
    evaluation: Evaluation, problems: tuple[Explanation, ...], strip: Strip, now: Instant, *, is_leader: bool
) -> AgentRow:
    """Return the line of an agent with these ``problems``, as returned by ``find_problems``."""
    snapshot, quorum = evaluation.snapshot, evaluation.verdicts[Question.QUORUM]
    agent_self = snapshot[SELF].answer
    answered = [state.answered for state in snapshot.source_states if state.answered]
    return AgentRow(
        key=snapshot.agent.key,
        name=snapshot.agent.name,
        strip=strip,
        cluster=cluster_name(snapshot.agent.cluster, snapshot.known_region),
        role=", ".join(sorted(snapshot.known_roles)),
        version=agent_self.version if agent_self else "",
        is_leader=is_leader,
        quorum=quorum.reason,
        is_safe_to_stop=quorum.ok,
        problems=problems,
        last_answer=age_text(min(map(now.since, answered))) if answered else "",
        last_failure=_last_failure(snapshot, now),
    )


def find_problems(evaluation: Evaluation) -> tuple[Explanation, ...]:
    """Return why an agent is not live or not ready, then the failed polls that this does not explain."""
    failures = _failures(evaluation.snapshot)
    problems: dict[str, Explanation] = {}
    for question in (Question.LIVE, Question.READY):
        verdict = evaluation.verdicts[question]
        if not verdict.ok:
            # The failure says more than "poll_error", and has the same remedy.
            reason = next(iter(failures)).reason if verdict.reason is _POLL_ERROR and failures else verdict.reason
            problems.setdefault(reason, Explanation(str(reason), verdict.message, verdict.remedy))
    for failure, sources in failures.items():
        if VerdictReason.UNRESPONSIVE not in problems or poll_reason(failure) is _POLL_ERROR:
            message = f"Poll of {', '.join(sources)} failed ({failure.detail})."
            remedy = failure_remedy(failure)
            problems.setdefault(failure.reason, Explanation(str(failure.reason), message, remedy))
    return tuple(problems.values())


def _failures(snapshot: Snapshot) -> Mapping[Failure, Sequence[str]]:
    """Return each distinct failure of a newest poll, with the names of its sources."""
    sources: dict[Failure, list[str]] = {}
    for state in snapshot.source_states:
        if state.failure:
            sources.setdefault(state.failure, []).append(state.source.name)
    return sources


def _last_failure(snapshot: Snapshot, now: Instant) -> FailedPoll | None:
    """Return the newest failed poll of any source; None if no poll has failed."""
    failed = [(state.source.name, *state.last_failure) for state in snapshot.states.values() if state.last_failure]
    if not failed:
        return None
    source, failure, ended = max(failed, key=lambda each: each[2].monotonic)
    return FailedPoll(source, str(failure.reason), failure.detail, moment(ended, now))


# The news of a cluster in a short sentence: the headline of the page.


NO_OTHER = ": no other server may stop"


def cluster_news(name: str, cluster: ClusterState) -> str:
    """Return what an operator must know first of the cluster with this ``name``; empty if it has no status."""
    if cluster.status is None:
        return ""
    return f"{name} works" if cluster.tone is Tone.OK else name + _NEWS[cluster.status](cluster)


def _quorum_lost(cluster: ClusterState) -> str:
    losses = list(cluster.quorum.lost.values()) if cluster.quorum else []
    if cluster.quorum is None or set(losses) != {Loss.UNRESPONSIVE}:
        return " has no quorum: too few servers store entries"
    voters = cluster.quorum.count.total
    responding = voters - len(losses)
    return f" has no quorum: {responding} of {voters} servers {'responds' if responding == 1 else 'respond'}"


def _no_leader(cluster: ClusterState) -> str:
    if cluster.quorum and cluster.quorum.hanging_leader:
        return f" takes no writes: its leader {cluster.quorum.names[cluster.quorum.hanging_leader]} hangs"
    return " has no leader"


def _unknown(cluster: ClusterState) -> str:
    # Some voters may be unknown although enough is known of the others.
    is_certain = cluster_verdict(cluster).reason is VerdictReason.WOULD_LOSE_QUORUM
    return NO_OTHER if is_certain else ": unknown whether a server may stop"


def _degraded(cluster: ClusterState) -> str:
    lost = sorted(cluster.quorum.names[voter] for voter in cluster.quorum.lost) if cluster.quorum else []
    return f" works without {format_list(lost)}"


_NEWS: Mapping[ClusterStatus, Callable[[ClusterState], str]] = {
    ClusterStatus.CONFLICTING: lambda _: ": servers contradict each other",
    ClusterStatus.QUORUM_LOST: _quorum_lost,
    ClusterStatus.NO_LEADER: _no_leader,
    ClusterStatus.UNKNOWN: _unknown,
    ClusterStatus.NO_TOLERANCE: lambda _: NO_OTHER,
    ClusterStatus.DEGRADED: _degraded,
}


# The values of a single agent, for its own page.


def agent_facts(snapshot: Snapshot, leader: Snapshot | None, now: Instant) -> Mapping[str, str]:
    """Return the known values of an agent by label; ``leader`` is that of its region, if it is monitored."""
    answer = snapshot[SELF].answer
    facts = {
        "Address": str(snapshot.agent.address),
        "Cluster": cluster_name(snapshot.agent.cluster, snapshot.known_region),
        "Version": answer.version if answer else "",
        # Claims of the moment end with the first failed poll.
        **(_claims(answer) if answer and not snapshot[SELF].failure else {}),
        "Entries behind the leader": _entries_behind(snapshot, leader),
        "Agent's certificate": _expiry(snapshot.certificates.peer, now),
        "Exporter's certificate": _expiry(snapshot.certificates.own, now),
        "Exporter's token": _expiry(snapshot.token.expires if snapshot.token else None, now),
        "Newest answers": _answers(snapshot, now),
    }
    return {label: text for label, text in facts.items() if text}


def _claims(answer: AgentSelf) -> Mapping[str, str]:
    contact = answer.numbers.get("raft.last_contact")
    heartbeat, ttl = answer.numbers.get("client.last_heartbeat"), answer.numbers.get("client.heartbeat_ttl")
    lag = apply_lag(answer)
    return {
        "Last contact with the leader": "" if contact is None or answer.is_leader else f"{humanize(contact)} ago",
        "Entries to apply": "" if lag is None else str(lag),
        "Last heartbeat": ""
        if heartbeat is None
        else f"{humanize(heartbeat)} ago" + (f", TTL {humanize(ttl)}" if ttl else ""),
    }


def _entries_behind(snapshot: Snapshot, leader: Snapshot | None) -> str:
    """Return how many entries a follower lacks of those that the leader had committed a second before."""
    answer, reading = snapshot[SELF].answer, snapshot[SELF].last
    if leader is None or answer is None or reading is None or reading.outcome is not answer or answer.is_leader:
        return ""
    committed, stored = leader.committed_before(reading.began, answer), stored_index(answer)
    return "" if committed is None or stored is None else str(max(0, int(committed - stored)))


def _expiry(at: float | None, now: Instant) -> str:
    if at is None:
        return ""
    seconds = at - now.wall
    return f"expires {time_text(at)}, in {span_text(seconds)}" if seconds > 0 else f"expired {time_text(at)}"


def _answers(snapshot: Snapshot, now: Instant) -> str:
    """Return each source with the age of its newest answer."""
    ages = {
        state.source.name: f"{age_text(now.since(state.answered))} ago" if state.answered else "never"
        for state in snapshot.source_states
        if state.last or state.source.role is None
    }
    return ", ".join(f"{source} {age}" for source, age in ages.items())
