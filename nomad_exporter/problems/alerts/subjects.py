"""Subjects: whom or what an alert is about. Each function yields the subjects of one problem, with their labels."""

# All functions for one column of the table take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.agents.gossip import guess_member
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.faults import fault_of
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import Severity


class AlertSubject(NamedTuple):
    """What an alert is about."""

    name: str = ""
    """Tells the alerts of one name and region apart. Empty if the alert is about the whole region."""

    labels: Mapping[str, str] = {}
    """The labels of the alert. They can replace ``nomad_region``, ``nomad_fault`` and ``severity``."""

    part: str = ""
    """Tells the members of one alert apart, such as the clients with the same broken driver. Each has its own wait."""


def region(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region of a problem."""
    yield AlertSubject()


def known_region(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region of an agent, without a label if the agent has never told it."""
    yield AlertSubject("", _region_label(problem))


def _region_label(problem: Problem) -> Mapping[str, str]:
    return {"nomad_region": ""} if problem.region.name == UNKNOWN_REGION else {}


def kind(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the kind of a problem."""
    yield AlertSubject(problem.kind.label, {"kind": problem.kind.label})


# Agents.


def agent(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the agent that a problem is about."""
    yield AlertSubject(problem.name, _agent_labels(problem))


def _agent_labels(problem: Problem) -> dict[str, str]:
    return {"agent": problem.name, "member": problem.about.member, **_region_label(problem)}


def silent_agent(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield an agent that does not respond. If a server has never answered, gossip may still tell who it is."""
    labels = _agent_labels(problem)
    if problem.about.member:
        labels["nomad_fault"] = problem.kind.value.fault
    elif member := find_in_gossip(problem, context):
        labels |= {"member": member.name, "nomad_region": member.region, "nomad_fault": FaultyPart.SERVERS}
    yield AlertSubject(problem.name, labels)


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


def unknown_servers(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region whose servers may be the agents that have never answered, unless it has known servers."""
    snapshot = context.snapshots.get((problem.region.cluster, problem.name))
    if snapshot is None or snapshot.known_roles:
        return
    member = find_in_gossip(problem, context)
    its_region = RegionKey(problem.region.cluster, member.region) if member else problem.region
    is_unknown = its_region.name == UNKNOWN_REGION
    possible_regions = context.regions_of(its_region.cluster) if is_unknown else [its_region]
    if not any(context.servers_of(each) or context.has_ready_agent(each) for each in possible_regions):
        yield AlertSubject("", {"nomad_region": its_region.name}, part=problem.name)


def failed_members(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each server that gossip reports as failed."""
    for name in problem.about.missing:
        yield AlertSubject(name, {"member": name})


def lost_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each other region of which gossip knows no alive server."""
    for name in problem.about.missing:
        yield AlertSubject(name, {"nomad_region": name})


def failed_polls(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the reason of failed polls or of a connection limit in discovery. A rejected token concerns all agents."""
    if problem.kind is Kind.POLL_FAILING:
        reason = str(problem.reason)
        yield AlertSubject(reason, {**_region_label(problem), "reason": reason}, part=problem.name)
        return
    for name, reason in _discovery_failures(problem, context).items():
        if reason is FailureReason.CONNECTION_LIMIT:
            yield AlertSubject(reason, {"nomad_region": name, "reason": reason}, part=name)


# Discovery. Its problems are about a whole cluster, but its alerts name the regions.


def _discovery_failures(problem: Problem, context: Context) -> Mapping[str, FailureReason]:
    regions = context.discoveries[problem.region.cluster].regions
    return {name: each.inventory.failure.reason for name, each in regions.items() if each.inventory.failure}


def failing_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions whose discovery fails. A connection limit raises ``NomadPollFailing`` instead."""
    for name, reason in _discovery_failures(problem, context).items():
        if reason is not FailureReason.CONNECTION_LIMIT:
            yield AlertSubject(name, {"nomad_region": name})


def empty_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions of a cluster in which no agent is polled."""
    cluster = problem.region.cluster
    if not context.situation.has_agents_in(cluster):
        for name in context.discoveries[cluster].regions:
            yield AlertSubject(name, {"nomad_region": name})


def regions_without_seed(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the regions that are still discovered, although none of their seeds answers."""
    failures = _discovery_failures(problem, context)
    for name in context.discoveries[problem.region.cluster].regions_without_seed:
        if name not in failures:
            yield AlertSubject(name, {"nomad_region": name})


def refusals(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each reason for which agents of a region are refused."""
    for name, discovered in context.discoveries[problem.region.cluster].regions.items():
        for reason in sorted(set(discovered.refusals)):
            yield AlertSubject(f"{name} {reason}", {"nomad_region": name, "reason": reason})


# Nodes and jobs.


def node(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the node that a problem is about."""
    yield AlertSubject(problem.name, {"agent": problem.name})


def driver(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a task driver, because a bad update breaks a driver on all clients at once."""
    yield AlertSubject(problem.about.driver, {"driver": problem.about.driver}, part=problem.name)


def each_client(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a client as a part of one alert about its region."""
    yield AlertSubject("", _region_label(problem), part=problem.name)


def clients(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the clients of a region as a whole."""
    yield AlertSubject()


def dependency(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield Vault, the registry or CSI."""
    fault = problem.kind.value.fault
    yield AlertSubject(fault, {"nomad_fault": fault})


def unread_jobs(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a region whose jobs are out of date, or cannot be read."""
    if any(each.kind is Kind.JOBS_UNREAD for each in problem.with_causes()):
        yield AlertSubject()


def job(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the job that a problem is about, with its severity, the part that is at fault, and its meta."""
    key = problem.about.job_key
    if key is None:
        return
    pending = context.all_clears.get(problem.key)
    labels = {
        "severity": Severity.CRITICAL if problem.is_urgent else Severity.WARNING,
        "nomad_fault": pending.fault if pending else fault_of(problem),
        "nomad_namespace": key.namespace,
        "nomad_job": key.id,
        **problem.about.meta_labels,
    }
    yield AlertSubject(problem.name, labels)
