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
from nomad_exporter.verdicts.cluster import ClusterState, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import poll_reason
from nomad_exporter.web.status.headlines import cluster_headline
from nomad_exporter.web.status.names import cluster_name
from nomad_exporter.web.status.node_regions import RegionNodes
from nomad_exporter.web.status.silent_clients import is_silent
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
    is_silent: bool
    """Whether the agent does not respond."""
    problems: tuple[Explanation, ...]
    last_answer: str
    """The age of the newest answer from any source. Empty if the agent has never answered."""
    last_failure: FailedPoll | None
    """The newest failed poll, however old it is."""

    @property
    def safe_to_stop_text(self) -> str:
        """The answer to "Safe to stop" if it is yes. A plain yes would make a dead server look like a spare one."""
        return "already not responding" if self.is_silent else "yes"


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
    nodes: RegionNodes | None
    """None if no server is monitored."""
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


def cluster_row(
    cluster: ClusterState, strip: Strip, silent_servers: Sequence[str], nodes: RegionNodes | None
) -> ClusterRow:
    """Return the row of a cluster. ``silent_servers`` are the names of its servers that do not respond."""
    name = cluster_name(cluster.name, cluster.region)
    status = cluster.status
    verdict = cluster_verdict(cluster)
    advice = None
    if status and not verdict.ok:
        advice = Explanation(verdict.reason, verdict.message, str(verdict.remedy))
    return ClusterRow(
        name=name,
        full_name=cluster.full_name,
        message=verdict.message,
        status=str(status or ""),
        tone=cluster.tone,
        headline=cluster_headline(name, cluster, silent_servers),
        strip=strip,
        leader=cluster.known_leader,
        voters=_voters(cluster, silent_servers),
        servers=_count_ready(cluster.servers),
        clients=_count_ready(cluster.clients),
        nodes=nodes,
        advice=advice,
    )


def _voters(cluster: ClusterState, silent_servers: Sequence[str]) -> str:
    """Return the numbers of voters. Name the dead servers that are not among them, or the numbers would seem wrong."""
    quorum = cluster.quorum
    if quorum is None:
        return ""
    numbers = f"{quorum.count.healthy} of {quorum.count.total} healthy, {quorum.count.quorum_size} needed"
    removed = [name for name in silent_servers if name not in quorum.names.values()]
    return f"{numbers}; not a voter: {format_list(removed)}" if removed else numbers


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
        is_silent=is_silent(evaluation),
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
        problems.setdefault(reason, Explanation(reason, verdict.message, str(verdict.remedy)))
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
