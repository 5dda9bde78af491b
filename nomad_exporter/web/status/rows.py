"""The rows of the tables "Clusters" and "Agents" on the status page, as values."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.regions.nodes.node import NODE_STATUSES
from nomad_exporter.verdicts.cluster import ClusterState, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.nodes.conditions import NodeCondition
from nomad_exporter.verdicts.nodes.verdict import JudgedNodes
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import poll_reason
from nomad_exporter.web.status.headlines import cluster_headline
from nomad_exporter.web.status.names import cluster_name
from nomad_exporter.web.status.strips import Strip
from nomad_exporter.web.status.times import Moment, age_text, moment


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
    """The row of an agent."""

    key: AgentKey
    name: str
    strip: Strip
    cluster: str
    role: str
    version: str
    is_leader: bool
    quorum: VerdictReason
    """The reason of the agent's verdict ``quorum``."""
    is_safe_to_stop: bool
    problems: tuple[Explanation, ...]
    last_answer: str
    """The age of the newest answer from any source. Empty if the agent has never answered."""
    last_failure: FailedPoll | None
    """The newest failed poll, however old it is."""


class ReadyCount(NamedTuple):
    """How many agents of one role are ready."""

    ready: int
    total: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRow:
    """The row of a cluster. Its ``status`` and its ``headline`` are empty if only clients are monitored."""

    name: str
    full_name: str
    """The name and the region, even if the two are equal."""
    status: str
    message: str
    """The message of the cluster's verdict ``quorum``."""
    tone: Tone
    headline: str
    strip: Strip
    leader: str
    voters: str
    servers: ReadyCount | None
    """None if no server is monitored."""
    clients: ReadyCount | None
    """None if no client is monitored."""
    nodes: str
    """The numbers of nodes by status, as the servers report them."""
    has_lost_nodes: bool
    """Whether a node went down without a drain."""
    advice: Explanation | None
    """Why no server may be stopped, and what to do about it."""

    @property
    def shown_tone(self) -> Tone:
        """The tone in which the row is drawn.

        It differs from ``tone`` if only clients are monitored and one of them is not ready. Then nothing proves that
        the cluster works.
        """
        if not self.status and self.clients and self.clients.ready < self.clients.total:
            return Tone.UNKNOWN
        return self.tone


def cluster_row(cluster: ClusterState, nodes: JudgedNodes | None, strip: Strip) -> ClusterRow:
    """Return the row of a cluster. ``nodes`` is None if no server has recently listed the nodes."""
    name = cluster_name(cluster.name, cluster.region)
    status = cluster.status
    verdict = cluster_verdict(cluster)
    advice = None
    if status and not verdict.ok:
        advice = Explanation(verdict.reason, verdict.message, verdict.remedy)
    return ClusterRow(
        name=name,
        full_name=cluster.full_name,
        message=verdict.message,
        status=str(status or ""),
        tone=cluster.tone,
        headline=cluster_headline(name, cluster),
        strip=strip,
        leader=cluster.known_leader,
        voters=_voters(cluster),
        servers=_count_ready(cluster.servers),
        clients=_count_ready(cluster.clients),
        nodes=_nodes(nodes) if nodes else "",
        has_lost_nodes=bool(nodes and nodes.counts[NodeCondition.LOST]),
        advice=advice,
    )


def _voters(cluster: ClusterState) -> str:
    quorum = cluster.quorum
    if quorum is None:
        return ""
    return f"{quorum.count.healthy} of {quorum.count.total} healthy, {quorum.count.quorum_size} needed"


def _nodes(nodes: JudgedNodes) -> str:
    """Return the number of nodes by status, and the names of the nodes that went down without a drain."""
    # The counts are split by eligibility, which the page does not show.
    counts = nodes.answer.counts
    numbers = {status: counts[status, True] + counts[status, False] for status in NODE_STATUSES}
    text = ", ".join(f"{number} {status}" for status, number in numbers.items() if number)
    lost = [judged.node.name for judged in nodes.with_condition(NodeCondition.LOST)]
    if lost:
        text += f"; not drained: {format_list(lost)}"
    return text


def _count_ready(counts: Mapping[AgentState, int] | None) -> ReadyCount | None:
    if not counts:
        return None
    return ReadyCount(counts[AgentState.READY], sum(counts.values()))


def agent_row(
    evaluation: Evaluation, problems: tuple[Explanation, ...], strip: Strip, now: Instant, *, is_leader: bool
) -> AgentRow:
    """Return the row of an agent. ``problems`` is the result of ``find_problems``."""
    snapshot = evaluation.snapshot
    quorum = evaluation.verdicts[Question.QUORUM]
    agent_self = snapshot[SELF].answer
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
        last_answer=_last_answer(snapshot, now),
        last_failure=_last_failure(snapshot, now),
    )


def find_problems(evaluation: Evaluation) -> tuple[Explanation, ...]:
    """Return why an agent is not live or not ready, followed by the failed polls that these verdicts do not cover.

    Each reason occurs once.
    """
    failures = _failures(evaluation.snapshot)
    problems: dict[str, Explanation] = {}
    for question in (Question.LIVE, Question.READY):
        verdict = evaluation.verdicts[question]
        if verdict.ok:
            continue
        reason = str(verdict.reason)
        if verdict.reason is VerdictReason.POLL_ERROR and failures:
            # The reason of the failure is more specific than "poll_error", and has the same remedy.
            first_failure = next(iter(failures))
            reason = str(first_failure.reason)
        problems.setdefault(reason, Explanation(reason, verdict.message, verdict.remedy))
    is_unresponsive = VerdictReason.UNRESPONSIVE in problems
    for failure, sources in failures.items():
        if is_unresponsive and poll_reason(failure) is VerdictReason.UNRESPONSIVE:
            continue
        reason = str(failure.reason)
        message = f"Poll of {', '.join(sources)} failed ({failure.detail})."
        problems.setdefault(reason, Explanation(reason, message, failure_remedy(failure)))
    return tuple(problems.values())


def _failures(snapshot: Snapshot) -> Mapping[Failure, Sequence[str]]:
    """Return the distinct failures of the newest polls, each with the names of the sources that had it."""
    sources: dict[Failure, list[str]] = {}
    for state in snapshot.source_states:
        if state.failure:
            sources.setdefault(state.failure, []).append(state.source.name)
    return sources


def _last_answer(snapshot: Snapshot, now: Instant) -> str:
    ages = [now.since(state.answered) for state in snapshot.source_states if state.answered]
    return age_text(min(ages)) if ages else ""


def _last_failure(snapshot: Snapshot, now: Instant) -> FailedPoll | None:
    """Return the newest failed poll of any source, or None if no poll has failed."""
    newest = None
    newest_ended = -math.inf
    for state in snapshot.states.values():
        if state.last_failure is None:
            continue
        failure, ended = state.last_failure
        if ended.monotonic > newest_ended:
            newest = FailedPoll(state.source.name, str(failure.reason), failure.detail, moment(ended, now))
            newest_ended = ended.monotonic
    return newest
