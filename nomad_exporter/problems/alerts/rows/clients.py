"""The alerts about clients that are missing, are in maintenance, or cannot start allocations."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator, Sequence

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.jobs.judge.clients import LONG_WAIT
from nomad_exporter.nodes.judge.conditions import MAINTENANCE, MISSING, RUNNING
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import nomad_command
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.row import CRITICAL, WARNING, AlertRow, AlertSubject, Causes, Topic
from nomad_exporter.problems.alerts.rows.shared import (
    NO_WORKING_LEADER,
    SILENT,
    is_confirmed_without_hanging_leader,
    until_all_clear,
    wait_of,
)
from nomad_exporter.problems.alerts.texts import AlertFacts, Texts, list_names
from nomad_exporter.problems.finders.nodes import (
    GONE_DRIVER_SECONDS,
    MAINTENANCE_SECONDS,
    MAINTENANCE_SHARE,
    OUTAGE_SHARE,
    REBOOT_SECONDS,
    REPLACEMENT_SECONDS,
    count_nodes,
)
from nomad_exporter.problems.kinds import MISSING_NODES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import Area, ProblemState

_MANY_SHARE = 0.1
"""The share of missing clients above which there is a warning about them as a whole."""

MOST_CLIENTS_SECONDS = 300.0
"""After this time, the loss of most clients is critical, even if the single losses are not confirmed."""

_MISSING_CLIENTS = (*MISSING_NODES, *SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
_ANY_CLIENT = Causes(("NomadNodeDown", "NomadNodeDisconnected"))


class _ClientFacts(AlertFacts):
    """The further placeholders of the texts in this module."""

    @property
    def driver(self) -> str:
        return self.labels.get("driver", "")

    @property
    def node_status(self) -> str:
        return nomad_command("node status", region=self.region)

    @property
    def missing_share(self) -> str:
        """Words such as "3 of 4". Only a current list of nodes gives numbers."""
        nodes = self.context.nodes_of(self.region_key)
        if nodes is None or not self.context.can_see_nodes(self.region_key):
            return "Many"
        missing = len({problem.name for problem in self.context.present(self.region_key, *MISSING_NODES)})
        return f"{missing} of {max(missing, count_nodes(nodes, [*MISSING, *RUNNING]))}"

    @property
    def missing_clients(self) -> str:
        problems = self.context.present(self.region_key, *MISSING_NODES)
        if not self.context.can_see_nodes(self.region_key):
            others = self.context.present(self.region_key, Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
            problems += [problem for problem in others if problem.about.is_only_client or problem.about.node_id]
        return list_names(problem.name for problem in problems)

    @property
    def maintenance_share(self) -> str:
        nodes = self.context.nodes_of(self.region_key)
        if nodes is None:
            return "At least half"
        return f"{count_nodes(nodes, MAINTENANCE) / count_nodes(nodes, RUNNING):.0%}"

    @property
    def clients_in_maintenance(self) -> str:
        problems = self.context.present(self.region_key, Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING)
        return list_names(problem.name for problem in problems)


_CLIENTS_NOT_READY_TEXTS = Texts(
    "{missing_share} clients of {place} are down or do not reach the servers.",
    "Among them: {missing_clients}. Before you restart any client, look for what these clients share, such as a "
    "network or a rack. First look: `{node_status} -verbose`.",
    ended="Ended: many clients of {place} are down or do not reach the servers.",
    facts=_ClientFacts,
)
_CLIENTS_INELIGIBLE_TEXTS = Texts(
    "{maintenance_share} of the running clients of {place} are ineligible or draining, so they take no new "
    "allocations.",
    "Among them: {clients_in_maintenance}. Find out why they were taken out of service before you make them eligible "
    "again. First look: `{node_status}`.",
    facts=_ClientFacts,
)
_DRIVER_UNHEALTHY_TEXTS = Texts(
    "The task driver {driver} is unhealthy on {names} in {place}.",
    ended="Ended: the task driver {driver} is unhealthy in {place}.",
    facts=_ClientFacts,
)


def _one_node(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the node that a problem is about."""
    yield AlertSubject(problem.name, {"agent": problem.name})


def _one_driver(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a task driver, because a bad update breaks a driver on all clients at once."""
    yield AlertSubject(problem.about.driver, {"driver": problem.about.driver}, part=problem.name)


def _can_count_clients(context: Context, region: RegionKey) -> bool:
    """Return whether the exporter lists the nodes of a region, or polls several of its clients."""
    return context.can_see_nodes(region) or context.count_clients(region) > 1


def _are_many_clients_missing(problem: Problem, context: Context) -> bool:
    """Return whether enough clients are missing for a warning."""
    return _MANY_SHARE < _missing_share(problem.region, context) <= OUTAGE_SHARE


def _are_most_clients_missing(problem: Problem, context: Context) -> bool:
    """Return whether so many clients are missing that the rest is unlikely to have room for their allocations."""
    return _missing_share(problem.region, context) > OUTAGE_SHARE


def _are_most_losses_confirmed(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether most clients have an alert of their own, or have been missing for longer than a reboot."""
    confirmed = [each for each in context.present(problem.region, *MISSING_NODES) if each.is_confirmed]
    are_most_confirmed = _share_of_nodes(confirmed, problem.region, context) > OUTAGE_SHARE
    if are_most_confirmed and is_confirmed_without_hanging_leader(confirmed[0], context, seconds):
        return True
    return seconds >= MOST_CLIENTS_SECONDS


def _are_most_losses_uncleared(problem: Problem, context: Context) -> bool:
    """Return whether the alerts about most clients still last."""
    return _share_of_nodes(context.uncleared(problem.region, *MISSING_NODES), problem.region, context) > OUTAGE_SHARE


def _missing_share(region: RegionKey, context: Context) -> float:
    """Return the share of the clients that should work, but cannot. Without a list of nodes, the polls tell it."""
    missing = context.present(region, *MISSING_NODES)
    share = _share_of_nodes(missing, region, context)
    if context.can_see_nodes(region):
        return share
    faults = context.present(region, Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN, Kind.AGENT_SILENT)
    faults = [each for each in faults if each.state is not ProblemState.NOTICE]  # An ephemeral client may vanish.
    nodes = [context.node_of(each) for each in faults if each.about.is_only_client or each.about.node_id]
    not_ready = sum(node is None or node.condition in RUNNING for node in nodes)
    known_down = len(nodes) - not_ready
    return max(share, _share(not_ready, context.count_clients(region) - known_down))


def _share_of_nodes(losses: Sequence[Problem], region: RegionKey, context: Context) -> float:
    nodes = context.nodes_of(region)
    if nodes is None:
        return 0.0
    return _share(len({loss.name for loss in losses}), count_nodes(nodes, [*MISSING, *RUNNING]))


def _share(part: int, whole: int) -> float:
    """Return a share of the clients. A single client counts for nothing, because it has an alert of its own."""
    return part / max(part, whole) if part > 1 else 0.0


def _is_half_in_maintenance(problem: Problem, context: Context) -> bool:
    """Return whether at least half of the running nodes of a region are ineligible or draining."""
    nodes = context.nodes_of(problem.region)
    return nodes is not None and count_nodes(nodes, MAINTENANCE) >= MAINTENANCE_SHARE * count_nodes(nodes, RUNNING)


def _missing_node(name: str, kind: Kind, *held_by: Causes) -> AlertRow:
    return AlertRow(
        name,
        Topic.NODES,
        [kind],
        _one_node,
        needs="nodes",
        severities=WARNING,
        fault=FaultyPart.CLIENTS,
        confirmed_after=[REBOOT_SECONDS, REPLACEMENT_SECONDS],
        begins=is_confirmed_without_hanging_leader,
        lasts=until_all_clear,
        held_by=held_by,
    )


# fmt: off
OF_CLIENTS = (
    _missing_node("NomadNodeDown", Kind.NODE_LOST),
    _missing_node("NomadNodeDisconnected", Kind.NODE_DISCONNECTED, Causes(("NomadNodeDown",), same=("agent",))),
    # The alert takes all problems of agents as its occasion, even those of servers.
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS,
        needs="nodes or agent", severities=CRITICAL, texts=_CLIENTS_NOT_READY_TEXTS, fault=FaultyPart.CLIENTS,
        only_if=_are_most_clients_missing, confirmed_after=[REBOOT_SECONDS, MOST_CLIENTS_SECONDS],
        begins=_are_most_losses_confirmed, lasts=_are_most_losses_uncleared, held_by=[NO_WORKING_LEADER],
        premise=Lack.LEADER, can_see=_can_count_clients, pages_only_for=Area.CLIENTS,
    ),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS,
        needs="nodes or agent", severities=WARNING, texts=_CLIENTS_NOT_READY_TEXTS, fault=FaultyPart.CLIENTS,
        only_if=_are_many_clients_missing, wait=600, has_worsened=_are_most_clients_missing,
        held_by=[NO_WORKING_LEADER, _ANY_CLIENT], premise=Lack.LEADER, can_see=_can_count_clients,
    ),
    AlertRow(
        "NomadClientsIneligible", Topic.NODES, [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
        needs="nodes", severities=WARNING, texts=_CLIENTS_INELIGIBLE_TEXTS, only_if=_is_half_in_maintenance,
        wait=MAINTENANCE_SECONDS,
    ),
    AlertRow(
        "NomadDriverUnhealthy", Topic.NODES, [Kind.DRIVER_UNHEALTHY], _one_driver,
        needs="nodes", severities=WARNING, texts=_DRIVER_UNHEALTHY_TEXTS, fault=FaultyPart.DRIVERS,
        confirmed_after=[GONE_DRIVER_SECONDS, wait_of(Kind.DRIVER_UNHEALTHY)], lasts=until_all_clear,
    ),
    AlertRow(
        "NomadNodeFailing", Topic.JOBS, [Kind.NODE_FAILING], _one_node,
        needs="nodes and jobs", severities=WARNING, fault=FaultyPart.CLIENTS,
        confirmed_after=[wait_of(Kind.NODE_FAILING), LONG_WAIT], lasts=until_all_clear,
    ),
)
"""The alerts about single nodes, and about the clients of a region as a whole."""
# fmt: on
