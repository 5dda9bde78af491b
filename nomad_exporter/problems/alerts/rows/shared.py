"""The texts, subjects, predicates and causes that the alerts of several modules use."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator, Mapping

from nomad_exporter.agents.gossip import guess_member
from nomad_exporter.nomad.agent import UNKNOWN_REGION
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import AlertSubject, Causes, Predicate
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem

SILENT = (Kind.AGENT_SILENT, Kind.CLIENT_SILENT)
UNDISCOVERED = (Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING)

# NomadPollFailing and NomadRegionLost are never held back. If a partner refutes the premise of their cause, that cause
# does not fire, and these two are the only alerts about the fault.
NO_LEADER = Causes(("NomadQuorumLost", "NomadNoLeader"))
NO_WORKING_LEADER = Causes((*NO_LEADER.names, "NomadLeaderHangs"))

LOOK_AT_STATUS = "First look: `{curl_status}` on the exporter's machine"
LOOK_AT_REMEDY = f"{LOOK_AT_STATUS}, which names the remedy."
ASK_BEFORE_RESTART = (
    "restart a running server only if this command on the exporter's machine allows it: `{curl_quorum}`."
)


def region_label(problem: Problem) -> Mapping[str, str]:
    """Return what removes the label ``nomad_region`` if the region of a problem is not known."""
    return {"nomad_region": ""} if problem.region.name == UNKNOWN_REGION else {}


def one_agent(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the agent that a problem is about."""
    yield AlertSubject(problem.name, agent_labels(problem))


def agent_labels(problem: Problem) -> dict[str, str]:
    """Return the labels of an alert about the agent that has a problem."""
    return {"agent": problem.name, "member": problem.about.member, **region_label(problem)}


def find_in_gossip(problem: Problem, context: Context) -> Member | None:
    """Return the member of gossip that a silent agent seems to be."""
    cluster = problem.region.cluster
    snapshot = context.snapshots.get((cluster, problem.name))
    if snapshot is None or not snapshot.may_be_server:
        return None
    servers = [server for each in context.regions_of(cluster) for server in context.servers_of(each)]
    answers = [server[MEMBERS].answer for server in servers]
    members = [member for answer in answers if answer for member in answer.members]
    of_other_agents = {server.server_answer.name for server in servers if server.server_answer}
    return guess_member(snapshot.agent, [member for member in members if member.name not in of_other_agents])


def until_all_clear_of(*kinds: Kind) -> Predicate:
    """Return the predicate that the subject of a problem awaits the all-clear for one of these kinds."""

    def is_uncleared(problem: Problem, context: Context) -> bool:
        return any(until_all_clear(problem.as_kind(kind), context) for kind in kinds)

    return is_uncleared


def until_all_clear(problem: Problem, context: Context) -> bool:
    """Return whether the all-clear for a problem is not due. A job that changes its severity gets a new alert."""
    pending = context.all_clears.get(problem.key)
    if pending is None:
        return False
    return problem.about.job is None or pending.problem.is_urgent == problem.is_urgent


def is_confirmed_without_hanging_leader(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a problem is confirmed. A leader that hangs makes servers lag, and calls every client lost."""
    hanging = context.present(problem.region, Kind.LEADER_HANGS) or context.uncleared(problem.region, Kind.LEADER_HANGS)
    return bool(problem.is_confirmed) and not hanging


def wait_of(kind: Kind) -> float:
    """Return the wait of a kind, for an alert that waits just as long on its own clock."""
    return kind.value.wait or 0.0
