"""The alerts about agents that do not respond, because they are dead or because the exporter cannot reach them."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nodes.judge.conditions import MISSING, RUNNING
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.row import WARNING, AlertRow, AlertSubject, Topic, always, never
from nomad_exporter.problems.alerts.rows.shared import (
    ASK_BEFORE_RESTART,
    SILENT,
    agent_labels,
    find_in_gossip,
    region_label,
    until_all_clear,
)
from nomad_exporter.problems.alerts.texts import AlertFacts, Texts
from nomad_exporter.problems.finders.agents import ELECTION_SECONDS
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.region_nodes import NodesGap

NO_NODES_SECONDS = 180.0
"""How long the alert about a silent client waits for a list of nodes, which would tell better what has happened."""

HEARTBEAT_SECONDS_PER_CLIENT = 0.05
"""A dead client looks unreachable until it misses its heartbeat, and Nomad spaces those out in a large fleet."""


class _SilenceFacts(AlertFacts):
    """The further placeholders of the texts in this module."""

    @property
    def server(self) -> str:
        """The word before the name of a server."""
        return "Server " if self.labels.get("nomad_fault") == FaultyPart.SERVERS else ""

    @property
    def client_count(self) -> str:
        return format_count(len(self.problems), "client")

    @property
    def curl_silent_clients(self) -> str:
        return self.context.curl("/?role=client&state=not_live")


_NOT_LIVE_TEXTS = Texts(
    "{server}{summary}",
    "The agent, its machine or the network to it may be down. First look: `systemctl status nomad` on its machine. "
    f"Unless the quorum is lost, {ASK_BEFORE_RESTART}",
    facts=_SilenceFacts,
)
_CLIENTS_UNREACHABLE_TEXTS = Texts(
    "The exporter cannot poll {client_count} of {place} that the servers list as ready.",
    "Among them: {names}. Check that their agents run, because a new leader lists even a dead client as ready for five "
    "minutes. Restart no agent that runs. Open its HTTP port to the exporter, or leave it out with "
    "--nomad.discover-filter. First look: `{curl_silent_clients}` on the exporter's machine.",
    facts=_SilenceFacts,
)


def _silent_agent(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield an agent that does not respond. If a server has never answered, gossip may still tell who it is."""
    labels = agent_labels(problem)
    if problem.about.member:
        labels["nomad_fault"] = problem.kind.value.fault
    elif member := find_in_gossip(problem, context):
        labels |= {"member": member.name, "nomad_region": member.region, "nomad_fault": FaultyPart.SERVERS}
    yield AlertSubject(problem.name, labels)


def _each_client(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a client as a part of one alert about its region."""
    yield AlertSubject("", region_label(problem), part=problem.name)


def _may_be_dead(problem: Problem, context: Context) -> bool:
    """Return whether a silent agent raises ``NomadAgentNotLive``. Lost and unreachable clients have other alerts."""
    if _is_server(problem, context):
        return True
    node = context.node_of(problem)
    if node is None:
        return True
    if node.condition in MISSING:
        return False
    if node.condition not in RUNNING:
        # Nobody expects the node back, but a listed client stays a fault until it is removed from the configuration.
        return context.can_see_nodes(problem.region)
    if _is_stopped_after_drain(problem, context):
        return False
    return bool(problem.returns) or not _has_sent_heartbeats_since(problem, context)


def _is_unreachable(problem: Problem, context: Context) -> bool:
    """Return whether a client is silent, although its node counts as running."""
    if _is_server(problem, context) or _is_stopped_after_drain(problem, context):
        return False
    node = context.node_of(problem)
    return node is not None and node.condition in RUNNING and not _may_be_dead(problem, context)


def _is_stopped_after_drain(problem: Problem, context: Context) -> bool:
    """Return whether a discovered client is empty and silent, and its servers need long to mark it as down."""
    node = context.node_of(problem)
    snapshot = context.snapshots.get((problem.region.cluster, problem.name))
    if node is None or snapshot is None or not snapshot.agent.is_discovered_client:
        return False
    return node.node.is_drained and context.detection_of(problem.region).is_slow


def _may_be_client(problem: Problem, context: Context) -> bool:
    """Return whether a silent agent has never answered as a server."""
    return not problem.about.member


def _is_server(problem: Problem, context: Context) -> bool:
    return problem.kind is Kind.AGENT_SILENT and bool(problem.about.member or find_in_gossip(problem, context))


def _has_sent_heartbeats_since(problem: Problem, context: Context) -> bool:
    """Return whether the node of a silent client still runs. The client may have died together with the servers."""
    nodes = context.situation.nodes.get(problem.region)
    detection = context.detection_of(problem.region)
    if isinstance(nodes, NodesGap) and problem.since:
        is_read_late_enough = nodes.read_at - problem.since.time > detection.timeouts.seconds_to_notice
        return is_read_late_enough and _would_death_be_noticed(problem, context)
    if nodes is None:
        return False
    # Usually, the alert about the node of a dead client comes soon. Slow servers would leave the death untold.
    if not detection.is_slow or problem.kind is Kind.CLIENT_UNREACHABLE:
        return True
    # The servers can hear from a repaired client before the exporter's next poll does.
    has_just_returned = problem.about.node_id in context.uncleared_losses
    return has_just_returned or _would_death_be_noticed(problem, context)


def _would_death_be_noticed(problem: Problem, context: Context) -> bool:
    """Return whether a leader has had the time to notice it, if a client has died when it fell silent."""
    noticed_until = context.detection_of(problem.region).noticed_until()
    if noticed_until is None or problem.since is None:
        return False
    return noticed_until.wall > problem.since.time


def _has_stayed_silent(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a silence is confirmed. That of a client waits a while if the list of nodes has just expired."""
    if problem.kind is Kind.AGENT_SILENT and not problem.returns and seconds < ELECTION_SECONDS:
        return False  # If a hanging leader is stopped, its silence is confirmed until another server leads.
    awaits_nodes = problem.kind is Kind.CLIENT_SILENT and context.present(problem.region, Kind.NODES_UNREAD)
    if awaits_nodes and _may_be_long_gone(problem, context):
        return False
    return bool(problem.is_confirmed) and (not awaits_nodes or seconds >= NO_NODES_SECONDS)


def _may_be_long_gone(problem: Problem, context: Context) -> bool:
    """Return whether a client has never answered an exporter that started during an outage. It may be replaced."""
    snapshot = context.snapshots.get((problem.region.cluster, problem.name))
    if snapshot is None or snapshot[HEALTH].answered:
        return False
    # When the leader returns, the list of nodes is still missing until the exporter reads it again.
    is_outage = not context.has_leader(problem.region) or bool(context.uncleared(problem.region, *OUTAGES))
    return is_outage and context.nodes_of(problem.region) is None


def _would_be_lost_if_dead(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a client has been silent for longer than its death could stay unnoticed."""
    nodes = context.nodes_of(problem.region)
    heartbeat_seconds = HEARTBEAT_SECONDS_PER_CLIENT * len(nodes.nodes) if nodes else 0.0
    return seconds >= heartbeat_seconds


def _is_still_missed(problem: Problem, context: Context) -> bool:
    """Return whether the alert about a silent agent lasts, although its problem has left the list or has changed."""
    symptom = context.symptom_of(problem)
    if symptom and symptom.repeats_its_cause and symptom.root_cause.key in context.all_clears:
        return False  # The alert about its node takes over.
    if symptom and symptom.kind is Kind.CLIENT_SILENT and _is_unreachable(symptom, context):
        return not _would_death_be_noticed(symptom, context)
    if until_all_clear(problem, context):
        return True
    # Discovery drops a dead server as soon as another server joins, even without a vote.
    is_dropped = (problem.region.cluster, problem.name) not in context.snapshots
    is_joining = symptom is not None and not symptom.is_confirmed
    lacks_voter = problem.kind is Kind.AGENT_SILENT and bool(context.present(problem.region, Kind.VOTERS_MISSING))
    return lacks_voter and (is_dropped or is_joining)


# fmt: off
_SERVER_NOT_LIVE = AlertRow(
    "NomadAgentNotLive", Topic.AGENTS, [Kind.AGENT_SILENT], _silent_agent,
    needs="agent", severities=WARNING, texts=_NOT_LIVE_TEXTS, only_if=_may_be_dead, begins=_has_stayed_silent,
    lasts=_is_still_missed, premise=Lack.LEADER, reports_death_of=Role.SERVER, may_hide_death=_may_be_client,
)

_CLIENT_NOT_LIVE = replace(
    _SERVER_NOT_LIVE,
    kinds=[Kind.CLIENT_SILENT], reports_death_of=Role.CLIENT, may_hide_death=never,
)
"""The same alert for a client. It is judged apart, because a missing voter is no reason to doubt a client."""

OF_DEAD_AGENTS = (_SERVER_NOT_LIVE, _CLIENT_NOT_LIVE)

OF_UNREACHABLE_AGENTS = (
    # After an outage, a dead client looks unreachable until the new leader has marked its node as down.
    AlertRow(
        "NomadClientsUnreachable", Topic.AGENTS, [Kind.CLIENT_UNREACHABLE, *SILENT], _each_client,
        needs="nodes and agent", severities=WARNING, texts=_CLIENTS_UNREACHABLE_TEXTS, only_if=_is_unreachable,
        wait=540, begins=_would_be_lost_if_dead, can_see=Context.can_see_nodes, may_hide_death=always,
    ),
)
# fmt: on
