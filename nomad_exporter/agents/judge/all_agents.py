"""All verdicts about the agents of a fleet at one instant."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.agents.judge.live import live
from nomad_exporter.agents.judge.quorum.agent import (
    NO_KNOWN_SERVERS,
    KnownServers,
    ServerQuorum,
    agent_verdict,
    find_known_servers,
    server_quorums,
)
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.ready import ready
from nomad_exporter.agents.judge.reasons import NOT_POLLED_REASONS, Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import SELF


class AgentState(StrEnum):
    """The state of an agent, the worst first. The value is used in the label ``state`` and in ``?state=``."""

    NOT_LIVE = "not_live"
    NOT_READY = "not_ready"
    UNKNOWN = "unknown"
    READY = "ready"

    @property
    def text(self) -> str:
        """The state as text, such as ``not live``."""
        return self.replace("_", " ")

    @property
    def tone(self) -> Tone:
        """How bad the state is."""
        return _TONES[self]


_TONES: Mapping[AgentState, Tone] = {
    AgentState.NOT_LIVE: Tone.BAD,
    AgentState.NOT_READY: Tone.WARN,
    AgentState.UNKNOWN: Tone.UNKNOWN,
    AgentState.READY: Tone.OK,
}


class JudgedAgent(NamedTuple):
    """The verdicts about one agent, by question."""

    snapshot: Snapshot
    verdicts: Mapping[Question, Verdict]
    quorum_state: QuorumState | None = None
    """The state of the agent's Raft group; None if it is not known, or if the quorum was not judged."""

    def with_verdict(self, verdict: Verdict) -> JudgedAgent:
        """Return the agent with this verdict in place of the one about the same question."""
        return self._replace(verdicts={**self.verdicts, verdict.question: verdict})

    @property
    def state(self) -> AgentState:
        """What the verdicts ``live`` and ``ready`` say together."""
        if not self.verdicts[Question.LIVE].ok:
            return AgentState.NOT_LIVE
        if self.verdicts[Question.READY].ok:
            return AgentState.READY
        if self.is_readiness_known:
            return AgentState.NOT_READY
        return AgentState.UNKNOWN

    @property
    def first_no(self) -> Verdict | None:
        """The verdict ``live`` if it is no, or else the verdict ``ready`` if that is no. None for a ready agent."""
        for question in (Question.LIVE, Question.READY):
            if not self.verdicts[question].ok:
                return self.verdicts[question]
        return None

    @property
    def is_silent(self) -> bool:
        """Whether a verdict is no because the agent does not respond."""
        return VerdictReason.UNRESPONSIVE in [verdict.reason for verdict in self.verdicts.values()]

    @property
    def is_readiness_known(self) -> bool:
        """Whether the verdict ``ready`` describes the agent. False if polls are missing, or if they prove nothing."""
        verdict = self.verdicts[Question.READY]
        if verdict.reason in NOT_POLLED_REASONS:
            return False
        if verdict.reason is VerdictReason.POLL_ERROR and self.snapshot.responds_despite_timeout(SELF):
            return False
        states = self.snapshot.states.values()
        failures = [state.failure for state in states if state.failure and Question.READY in state.source.verdicts]
        return verdict.is_proven(failures)


def judge_agents(
    fleet: Iterable[Snapshot],
    selected: Collection[Snapshot],
    now: Instant,
    thresholds: Thresholds,
    questions: Collection[Question] = tuple(Question),
) -> list[JudgedAgent]:
    """Return the verdicts about the ``selected`` agents of a ``fleet``, in the order of the selection.

    The quorum verdict uses all servers of the fleet as evidence, whether they are selected or not.
    """
    # Only the quorum depends on other agents, so other questions do not iterate over the fleet.
    if Question.QUORUM not in questions:
        return [judge_agent(snapshot, None, now, thresholds, questions) for snapshot in selected]
    snapshots = list(fleet)
    selected_keys = {snapshot.agent.key for snapshot in selected}
    quorums = server_quorums(snapshots, selected_keys, now, thresholds)
    servers_by_cluster: Mapping[str, KnownServers] = {}
    has_clients = not all(snapshot.may_be_server for snapshot in selected)
    if has_clients:
        servers_by_cluster = find_known_servers(snapshots)

    judged_agents = []
    for snapshot in selected:
        quorum = quorums.get(snapshot.agent.key)
        known_servers = servers_by_cluster.get(snapshot.agent.cluster, NO_KNOWN_SERVERS)
        judged_agents.append(judge_agent(snapshot, quorum, now, thresholds, questions, known_servers=known_servers))
    return judged_agents


def judge_agent(
    snapshot: Snapshot,
    server: ServerQuorum | None,
    now: Instant,
    thresholds: Thresholds,
    questions: Iterable[Question] = tuple(Question),
    *,
    known_servers: KnownServers = NO_KNOWN_SERVERS,
) -> JudgedAgent:
    """Return the verdicts about one agent.

    ``server`` is what ``server_quorums`` returned for the agent, or None if it returned nothing, as for a client.
    """
    verdicts: dict[Question, Verdict] = {}
    for question in questions:
        if question is Question.QUORUM:
            verdicts[question] = agent_verdict(snapshot, server, known_servers, now, thresholds)
        else:
            verdicts[question] = _SINGLE_AGENT_RULES[question](snapshot, now, thresholds)
    quorum_state = server.quorum_state if server else None
    return JudgedAgent(snapshot, verdicts, quorum_state)


_SINGLE_AGENT_RULES: Mapping[Question, Callable[[Snapshot, Instant, Thresholds], Verdict]] = {
    Question.LIVE: live,
    Question.READY: ready,
}
"""The rules of the verdicts that depend on no other agent."""
