"""The quorum verdict about any agent: find out which server or client the agent is, and ask the matching rule."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.judge.live import find_missing_polls
from nomad_exporter.agents.judge.quorum.client import KnownServers, client_verdict
from nomad_exporter.agents.judge.quorum.group import find_raft_groups
from nomad_exporter.agents.judge.quorum.server import quorum_verdict, server_verdict
from nomad_exporter.agents.judge.quorum.state import QuorumState, build_quorum_state
from nomad_exporter.agents.judge.quorum.view import (
    UnseenServer,
    View,
    build_unseen_server,
    build_view,
    guess_unseen_servers,
)
from nomad_exporter.agents.judge.ready import judge_identity
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.server_health import find_lockout, is_unresponsive
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict, in_brackets, lockout_verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.output.reports.remedy import Remedy

CORRECT_ROLE = Remedy(
    "If the agent is a server, correct its role or server_name in --config.file. Otherwise check the agent: a client "
    "must not report Raft stats."
)
"""The remedy if an agent is configured as a client and reports that it is a server."""


CORRECT_ADDRESS = Remedy(
    "If the server was just replaced, ask again in a minute. Otherwise compare the agent's name and address in the "
    "configuration with nomad server members, and correct them."
)
"""The remedy if a listed agent has the name of one discovered server, but answers as a different server."""


class ServerQuorum(NamedTuple):
    """The view of one server, and the quorum state of its Raft group."""

    view: View
    quorum_state: QuorumState | None


def server_quorums(
    fleet: Iterable[Snapshot], agents: Collection[AgentKey], now: Instant, thresholds: Thresholds
) -> Mapping[AgentKey, ServerQuorum]:
    """Return the view and the quorum state of each server that is in a Raft group with one of the ``agents``.

    A server without a view is missing from the result.
    """
    views = []
    unseen_by_cluster: dict[str, list[UnseenServer]] = defaultdict(list)
    unidentified_by_cluster: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        view = build_view(snapshot, now, thresholds)
        if view:
            views.append(view)
            continue
        unseen = build_unseen_server(snapshot)
        if unseen:
            unseen_by_cluster[snapshot.agent.cluster].append(unseen)
        if _is_unidentified(snapshot):
            unidentified_by_cluster[snapshot.agent.cluster].append(snapshot)

    quorums: dict[AgentKey, ServerQuorum] = {}
    for group in find_raft_groups(views):
        cluster = group[0].cluster
        is_asked_about = any((cluster, view.agent) in agents for view in group)
        if not is_asked_about:
            continue
        unidentified = unidentified_by_cluster[cluster]
        guessed = guess_unseen_servers(list(filter(_may_be_dead_server, unidentified)), group)
        # Discovery knows the IDs of its servers, so they come last and replace any guess.
        state = build_quorum_state(group, thresholds, bool(unidentified), [*guessed, *unseen_by_cluster[cluster]])
        for view in group:
            quorums[cluster, view.agent] = ServerQuorum(view, state)
    return quorums


def _is_unidentified(snapshot: Snapshot) -> bool:
    """Return whether an agent without a view is listed in the configuration and may be one of the voters."""
    # This includes an agent that is configured as a client and has not confirmed that: its role may be a mistake.
    return not snapshot.agent.is_discovered and snapshot.roles != {Role.CLIENT}


def _may_be_dead_server(snapshot: Snapshot) -> bool:
    return snapshot.may_be_server and snapshot[SELF].answer is None and is_unresponsive(snapshot)


def agent_verdict(
    snapshot: Snapshot, server: ServerQuorum | None, known_servers: KnownServers, now: Instant, thresholds: Thresholds
) -> Verdict:
    """Return whether an agent may be stopped.

    ``server`` is None unless the agent is a server with a view. ``known_servers`` matters only for a client.
    """
    no = find_missing_polls(Question.QUORUM, snapshot, now, thresholds)
    if no:
        return no
    no = judge_identity(Question.QUORUM, snapshot)
    if no:
        return no
    if snapshot.roles == {Role.CLIENT}:
        return client_verdict(snapshot, known_servers)
    if snapshot[SELF].last is None:
        return quorum_verdict(VerdictReason.STARTING, "/v1/agent/self has not been polled yet.")
    if snapshot.agent.is_client and Role.SERVER in snapshot.roles:
        message = "The agent reports that it is a server, but it is configured as a client."
        return quorum_verdict(VerdictReason.UNKNOWN, message, CORRECT_ROLE)
    if server is None:
        failure = snapshot[SELF].failure
        message = f"The agent has not yet reported its cluster in /v1/agent/self{in_brackets(failure)}."
        remedy = Remedy(failure_remedy(failure)) if failure else None
        return quorum_verdict(VerdictReason.UNKNOWN, message, remedy, named_failure=failure)
    expected = snapshot.agent.registration
    if expected and not is_answer_of(expected, server.view.agent_self):
        message = f"Do not stop: the agent is meant to be {expected.name}, but another server answers at its address."
        return quorum_verdict(VerdictReason.SEVERAL_AGENTS, message, CORRECT_ADDRESS)
    return _server_verdict_with_lockout(snapshot, server, thresholds)


def _server_verdict_with_lockout(snapshot: Snapshot, server: ServerQuorum, thresholds: Thresholds) -> Verdict:
    """Return the verdict about a server. If it locks the exporter out, claim no lost leader, and stop no leader."""
    verdict = server_verdict(server.view, server.quorum_state, thresholds)
    lockout = find_lockout(snapshot)
    if lockout is None:
        return verdict
    if verdict.reason in (VerdictReason.NO_LEADER, VerdictReason.UNKNOWN):
        return lockout_verdict(lockout)
    # After a CA has expired, the followers still work over their old connections. An election needs new connections.
    if verdict.ok and server.quorum_state and server.quorum_state.leader == server.view.agent:
        return lockout_verdict(lockout)
    return verdict
