"""The lines of the status page, as values: of clusters and of agents."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.clock import Instant
from nomad_exporter.nomad.failures import FAILURE_REASONS, Failure
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.sources.nodes import NODE_STATUSES, Nodes
from nomad_exporter.polling.snapshot import Snapshot
from nomad_exporter.verdicts.cluster import ClusterState, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.timeline import Tone
from nomad_exporter.verdicts.verdict import format_list, poll_reason
from nomad_exporter.web.names import cluster_name
from nomad_exporter.web.news import cluster_news
from nomad_exporter.web.strips import Strip
from nomad_exporter.web.times import Moment, age_text, moment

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
    """The line of an agent.

    ``quorum`` is the reason of its quorum verdict. ``last_answer`` is the age of its newest answer from any source.
    ``last_failure`` is its newest failed poll, however old.
    """

    name: str
    strip: Strip
    cluster: str
    role: str
    version: str
    is_leader: bool
    quorum: VerdictReason
    is_safe_to_stop: bool
    problems: tuple[Explanation, ...]
    last_answer: str
    last_failure: FailedPoll | None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRow:
    """The line of a cluster; its ``status`` and its ``news`` are empty if only clients are monitored.

    ``full_name`` is the name with the region, also if they are equal. ``message`` is about its voters.
    ``servers`` and ``clients`` are the numbers of ready ones and of all; None if no agent has the role.
    ``nodes`` is what the servers say of their clients; with ``has_lost_nodes``, one went down without a drain.
    """

    name: str
    full_name: str
    status: str
    message: str
    tone: Tone
    news: str
    strip: Strip
    leader: str
    voters: str
    servers: tuple[int, int] | None
    clients: tuple[int, int] | None
    nodes: str
    has_lost_nodes: bool
    advice: Explanation | None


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
        leader=cluster.leader.agent if cluster.leader else "",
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
            remedy = FAILURE_REASONS[failure.reason].remedy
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
