"""The evaluation of all verdicts about a fleet at one instant."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.verdicts.client_quorum import NO_KNOWN_SERVERS, KnownServers, client_quorum, find_known_servers
from nomad_exporter.verdicts.live import live, polling_problem
from nomad_exporter.verdicts.quorum import QuorumState, build_quorum_state, quorum, quorum_verdict
from nomad_exporter.verdicts.ready import identity_problems, ready
from nomad_exporter.verdicts.reasons import NOT_POLLED_REASONS, Question, VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import Thresholds, Verdict, in_brackets
from nomad_exporter.verdicts.view import UnseenServer, View, build_unseen_server, build_view, group_by_cluster

CORRECT_ROLE = (
    "If the agent is a server, correct its role or server_name in --config.file. Otherwise check the agent: a client "
    "must not report Raft stats."
)
"""The remedy if an agent is configured as a client and reports that it is a server."""

CORRECT_ADDRESS = (
    "If the server was just replaced, ask again in a minute. Otherwise compare the agent's name and address in the "
    "configuration with nomad server members, and correct them."
)
"""The remedy if a listed agent has the name of one discovered server, and answers as another."""


class AgentState(StrEnum):
    """The state of an agent, the worst first: the label ``state``, and the value of ``?state=``."""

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


_TONES = dict(zip(AgentState, Tone, strict=True))


class Evaluation(NamedTuple):
    """The verdicts about one agent, by question."""

    snapshot: Snapshot
    verdicts: Mapping[Question, Verdict]
    quorum_state: QuorumState | None = None
    """That of the agent's cluster; None if it is not known, or if the quorum was not evaluated."""

    @property
    def state(self) -> AgentState:
        """What the verdicts ``live`` and ``ready`` say together."""
        if not self.verdicts[Question.LIVE].ok:
            return AgentState.NOT_LIVE
        if self.verdicts[Question.READY].ok:
            return AgentState.READY
        return AgentState.NOT_READY if self.is_readiness_known else AgentState.UNKNOWN

    @property
    def is_readiness_known(self) -> bool:
        """Whether the verdict ``ready`` is about the agent, and not about a lack of polls."""
        verdict, states = self.verdicts[Question.READY], self.snapshot.states.values()
        failures = [state.failure for state in states if state.failure and Question.READY in state.source.verdicts]
        return verdict.reason not in NOT_POLLED_REASONS and verdict.is_proven(failures)


class ServerQuorum(NamedTuple):
    """The view of one server, and the quorum state of its cluster."""

    view: View
    quorum_state: QuorumState | None


def evaluate(
    fleet: Iterable[Snapshot],
    selected: Collection[Snapshot],
    now: Instant,
    thresholds: Thresholds,
    questions: Collection[Question] = tuple(Question),
) -> list[Evaluation]:
    """Evaluate the verdicts about the ``selected`` agents of a ``fleet``, in the order of the selection.

    All servers of the fleet are evidence for the quorum of their cluster.
    """
    # Only the quorum depends on other agents, so other questions do not iterate over the fleet.
    if Question.QUORUM not in questions:
        return [evaluate_agent(snapshot, None, now, thresholds, questions) for snapshot in selected]
    snapshots = list(fleet)
    quorums = server_quorums(snapshots, {snapshot.agent.key for snapshot in selected}, now, thresholds)
    has_clients = not all(snapshot.may_be_server for snapshot in selected)
    known_servers = find_known_servers(snapshots) if has_clients else {}
    return [
        evaluate_agent(
            snapshot,
            quorums.get(snapshot.agent.key),
            now,
            thresholds,
            questions,
            known_servers=known_servers.get(snapshot.agent.cluster, NO_KNOWN_SERVERS),
        )
        for snapshot in selected
    ]


def evaluate_agent(
    snapshot: Snapshot,
    server: ServerQuorum | None,
    now: Instant,
    thresholds: Thresholds,
    questions: Iterable[Question] = tuple(Question),
    *,
    known_servers: KnownServers = NO_KNOWN_SERVERS,
) -> Evaluation:
    """Evaluate the verdicts about one agent; ``server`` is None unless the agent is a server that has answered self."""
    verdicts: dict[Question, Verdict] = {}
    for question in questions:
        if question is Question.QUORUM:
            verdicts[question] = _quorum(snapshot, server, known_servers, now, thresholds)
        else:
            verdicts[question] = _RULES[question](snapshot, now, thresholds)
    return Evaluation(snapshot, verdicts, server.quorum_state if server else None)


def server_quorums(
    fleet: Iterable[Snapshot], agents: Collection[AgentKey], now: Instant, thresholds: Thresholds
) -> Mapping[AgentKey, ServerQuorum]:
    """Return the quorum of each server in the clusters of ``agents``.

    A server that has never answered self is missing from the result.
    """
    views = []
    unidentified = set()
    unseen: dict[str, list[UnseenServer]] = defaultdict(list)
    for snapshot in fleet:
        if view := build_view(snapshot, now, thresholds):
            views.append(view)
            continue
        if server := build_unseen_server(snapshot):
            unseen[snapshot.agent.cluster].append(server)
        if _is_unidentified(snapshot):
            unidentified.add(snapshot.agent.cluster)
    quorums: dict[AgentKey, ServerQuorum] = {}
    for group in group_by_cluster(views):
        cluster = group[0].cluster
        if any((cluster, view.agent) in agents for view in group):
            state = build_quorum_state(group, thresholds, cluster in unidentified, unseen[cluster])
            quorums |= {(cluster, view.agent): ServerQuorum(view, state) for view in group}
    return quorums


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether a listed agent without a view may in fact be one of the voters."""
    # This includes an agent that is configured as a client and has not confirmed that: its role may be a mistake.
    return not snapshot.agent.is_discovered and snapshot.roles != {Role.CLIENT}


def _quorum(
    snapshot: Snapshot, server: ServerQuorum | None, known_servers: KnownServers, now: Instant, thresholds: Thresholds
) -> Verdict:
    if problem := polling_problem(Question.QUORUM, snapshot, now, thresholds):
        return problem
    if problem := next(identity_problems(Question.QUORUM, snapshot), None):
        return problem
    if snapshot.roles == {Role.CLIENT}:
        return client_quorum(snapshot, known_servers)
    if snapshot[SELF].last is None:
        return quorum_verdict(VerdictReason.STARTING, "/v1/agent/self has not been polled yet.")
    if snapshot.agent.is_client and Role.SERVER in snapshot.roles:
        message = "The agent reports that it is a server, but it is configured as a client."
        return quorum_verdict(VerdictReason.UNKNOWN, message, CORRECT_ROLE)
    if server is None:
        cause = in_brackets(snapshot[SELF].failure)
        message = f"The agent has not yet reported its cluster in /v1/agent/self{cause}."
        return quorum_verdict(VerdictReason.UNKNOWN, message)
    meant = snapshot.agent.registration
    if meant and not is_answer_of(meant, server.view.agent_self):
        message = f"Do not stop: the agent is meant to be {meant.name}, but another server answers at its address."
        return quorum_verdict(VerdictReason.SEVERAL_AGENTS, message, CORRECT_ADDRESS)
    return quorum(server.view, server.quorum_state, thresholds)


_RULES: Mapping[Question, Callable[[Snapshot, Instant, Thresholds], Verdict]] = {
    Question.LIVE: live,
    Question.READY: ready,
}
"""The verdicts that depend on no other agent."""
