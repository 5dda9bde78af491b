"""The quorum verdict about any agent."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.verdicts.live import find_missing_polls
from nomad_exporter.verdicts.quorum.client import KnownServers, client_quorum
from nomad_exporter.verdicts.quorum.group import find_raft_groups
from nomad_exporter.verdicts.quorum.server import quorum, quorum_verdict
from nomad_exporter.verdicts.quorum.state import QuorumState, build_quorum_state
from nomad_exporter.verdicts.quorum.view import UnseenServer, View, build_unseen_server, build_view
from nomad_exporter.verdicts.ready import identity_problems
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict, in_brackets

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


class ServerQuorum(NamedTuple):
    """The view of one server, and the quorum state of its cluster."""

    view: View
    quorum_state: QuorumState | None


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
    for group in find_raft_groups(views):
        cluster = group[0].cluster
        if any((cluster, view.agent) in agents for view in group):
            state = build_quorum_state(group, thresholds, cluster in unidentified, unseen[cluster])
            quorums |= {(cluster, view.agent): ServerQuorum(view, state) for view in group}
    return quorums


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether a listed agent without a view may in fact be one of the voters."""
    # This includes an agent that is configured as a client and has not confirmed that: its role may be a mistake.
    return not snapshot.agent.is_discovered and snapshot.roles != {Role.CLIENT}


def agent_quorum(
    snapshot: Snapshot, server: ServerQuorum | None, known_servers: KnownServers, now: Instant, thresholds: Thresholds
) -> Verdict:
    if problem := find_missing_polls(Question.QUORUM, snapshot, now, thresholds):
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
