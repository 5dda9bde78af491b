"""The rows of the tables "Clusters" and "Agents" on the status page, as values."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.conclusions.region_nodes import NodesGap
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.nodes.judge.conditions import MISSING
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.verdicts.cluster import ClusterState, cluster_verdict
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import Verdict
from nomad_exporter.web.status.names import cluster_name, region_name
from nomad_exporter.web.status.strips import AGENT_LABELS, CLUSTER_LABELS, Strip, build_strip
from nomad_exporter.web.status.times import Moment, age_text, moment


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
    first_no: Verdict | None
    """Why the agent is not live or not ready. None if it is ready."""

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
    """The row of a cluster. Its ``status`` is empty if only clients are monitored."""

    name: str
    full_name: str
    """The name and the region, even if the two are equal."""
    status: str
    verdict: Verdict
    """Whether the cluster can lose any one voter."""
    tone: Tone
    strip: Strip
    leader: str
    voters: str
    servers: ReadyCount | None
    """None if no server is monitored."""
    clients: ReadyCount | None
    """None if no client is monitored."""
    nodes: Sequence[str]
    """The numbers of nodes by condition, such as ``4 ready``, or else why there are none. Empty without a server."""

    has_missing_nodes: bool

    @property
    def shown_tone(self) -> Tone:
        """The tone in which the row is drawn.

        It differs from ``tone`` if only clients are monitored and one of them is not ready. Then nothing proves that
        the cluster works.
        """
        if not self.status and self.clients and self.clients.ready < self.clients.total:
            return Tone.UNKNOWN
        return self.tone


def cluster_row(cluster: ClusterState, situation: Situation) -> ClusterRow:
    """Return the row of a cluster."""
    nodes = situation.nodes.get(cluster.key)
    return ClusterRow(
        name=region_name(cluster.key),
        full_name=cluster.full_name,
        status=str(cluster.status or ""),
        verdict=cluster_verdict(cluster),
        tone=cluster.tone,
        strip=build_strip(situation.timeline_of_cluster(cluster), CLUSTER_LABELS, situation.now),
        leader=cluster.known_leader,
        voters=_voters(cluster),
        servers=_count_ready(cluster.servers),
        clients=_count_ready(cluster.clients),
        nodes=_count_nodes(nodes) if nodes else (),
        has_missing_nodes=isinstance(nodes, JudgedNodes) and any(nodes.counts[condition] for condition in MISSING),
    )


def _voters(cluster: ClusterState) -> str:
    """Return the numbers of voters. Name the dead servers that are not among them, or the numbers would seem wrong."""
    quorum = cluster.quorum
    if quorum is None:
        return ""
    numbers = f"{quorum.count.healthy} of {quorum.count.total} healthy, {quorum.count.quorum_size} needed"
    return f"{numbers}; not a voter: {format_list(quorum.absent)}" if quorum.absent else numbers


def _count_nodes(nodes: JudgedNodes | NodesGap) -> list[str]:
    if isinstance(nodes, NodesGap):
        return ["unknown" if nodes.is_monitored else "not monitored"]
    return [f"{number} {condition}" for condition, number in nodes.counts.items() if number] or ["none"]


def _count_ready(counts: Mapping[AgentState, int] | None) -> ReadyCount | None:
    if not counts:
        return None
    return ReadyCount(counts[AgentState.READY], sum(counts.values()))


def agent_row(evaluation: Evaluation, situation: Situation) -> AgentRow:
    """Return the row of an agent."""
    now = situation.now
    snapshot = evaluation.snapshot
    quorum = evaluation.verdicts[Question.QUORUM]
    agent_self = snapshot[SELF].answer
    return AgentRow(
        key=snapshot.agent.key,
        name=snapshot.agent.name,
        strip=build_strip(situation.timeline_of_agent(evaluation), AGENT_LABELS, now),
        cluster=cluster_name(snapshot.agent.cluster, snapshot.known_region),
        role=", ".join(sorted(snapshot.known_roles)),
        version=agent_self.version if agent_self else "",
        is_leader=snapshot.agent.key in situation.leaders,
        quorum=quorum.reason,
        is_safe_to_stop=quorum.ok,
        is_silent=evaluation.is_silent,
        first_no=evaluation.first_no,
        last_answer=_last_answer(snapshot, now),
        last_failure=_last_failure(snapshot, now),
    )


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
