"""The problems of nodes: those that are missing, cannot start allocations or are in maintenance, and unread lists."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.verdict import in_brackets
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.jobs.errors import ErrorRow
from nomad_exporter.jobs.judge.remedy import SHORT_ID
from nomad_exporter.nodes.judge.conditions import MAINTENANCE, MISSING, RUNNING, NodeCondition
from nomad_exporter.nodes.judge.texts import (
    REMOVED,
    describe_driver,
    describe_listing,
    describe_node,
    driver_remedy,
    exclusion_advice,
    node_remedy,
)
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nodes.read.source import PATH as NODES_PATH
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import (
    MAX_NAME_LENGTH,
    About,
    Problem,
    Since,
    as_last_seen,
    as_read,
    since_last_change,
)
from nomad_exporter.problems.situation.cut_off_clients import CutOffClient
from nomad_exporter.problems.situation.region_nodes import FailingClient, NodesGap, find_failing_clients
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import ProblemState

MAINTENANCE_SECONDS = 2 * 3600.0
"""How long a maintenance may take before it counts towards ``MAINTENANCE_SHARE``."""

DRAIN_SECONDS = 600.0
"""For how long the maintenance of a further node is normal work, even if that of many others is overdue."""

MAINTENANCE_SHARE = 0.5
"""The share of the running nodes from which a long maintenance is a warning, as in ``NomadClientsIneligible``."""

OUTAGE_SHARE = 0.5
"""The share of lost and disconnected nodes above which they are critical, as in ``NomadClientsNotReady``."""

REBOOT_SECONDS = 180.0
"""How long a node may be missing until that is confirmed. The servers notice a loss only after some 20 seconds."""

REPLACEMENT_SECONDS = 600.0
"""How long a node may be missing if others of its group were replaced. An autoscaler needs longer than a reboot."""

REGISTRATION_SECONDS = 60.0
"""How long a client that has just started may need to register."""

GONE_DRIVER_SECONDS = 90.0
"""How long a ready node may lack a driver. After a boot, Nomad looks for Docker again every 30 seconds."""

_DETAILS: Mapping[NodeCondition, str] = {
    NodeCondition.LOST: "it is down, and was neither drained nor replaced.",
    NodeCondition.DISCONNECTED: "Nomad does not know whether its allocations still run.",
}

_KINDS: Mapping[NodeCondition, Kind] = {
    NodeCondition.LOST: Kind.NODE_LOST,
    NodeCondition.DISCONNECTED: Kind.NODE_DISCONNECTED,
    NodeCondition.UNKNOWN: Kind.NODE_UNKNOWN,
    NodeCondition.INELIGIBLE: Kind.NODE_INELIGIBLE,
    NodeCondition.DRAINING: Kind.NODE_DRAINING,
}

_MAY_RUN_TWICE = "Its tasks may still run beside their replacements."
_UNLISTED = "The servers do not list it. If it has tasks, they may still run beside their replacements."

_WAIT_FOR_LIST = "Wait a few seconds. If this lasts, check that a monitored server responds and reaches its leader."

_HANG = ErrorRow(
    "they hang without an error, as when Docker does not respond",
    "If the driver's service hangs (timeout 10 docker ps), restart it, which can stop its containers.",
)


class _Escalation(NamedTuple):
    """A state above the usual state of a kind, and the sentence that explains it."""

    state: ProblemState
    finding: str


_OUTAGE = _Escalation(ProblemState.CRITICAL, "Most nodes of the region are missing.")
_LONG_MAINTENANCE = _Escalation(
    ProblemState.WARNING, "At least half of the region's running nodes have been in maintenance for over two hours."
)


def problems_of_nodes(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of the nodes of each region. The newest fault and the oldest maintenance come first."""
    for region, known in situation.nodes.items():
        if isinstance(known, JudgedNodes):
            yield from _problems_of_list(region, known, situation, situation.now.wall)
            continue
        if known.outdated:
            yield from as_last_seen(_problems_of_list(region, known.outdated, situation, known.read_at), known.read_at)
        yield _gap_problem(region, known)


def _problems_of_list(region: RegionKey, nodes: JudgedNodes, situation: Situation, read_at: float) -> Iterator[Problem]:
    skew = situation.node_skews.get(region, 0)
    escalations = _find_escalations(nodes, situation.now.skewed(skew))
    cut_off = {each.judged.node.id: each for each in _cut_off_in(region, situation) if each.judged}
    for judged in sorted(nodes.with_condition(*_KINDS), key=_interest):
        client = cut_off.get(judged.node.id) if judged.condition in MISSING else None
        message = describe_node(judged)
        details = _DETAILS.get(judged.condition, "")
        if client:
            details = f"it {_tell_cut_off(client)} {_MAY_RUN_TWICE}"
            message = f"{describe_listing(judged)} It {_tell_cut_off(client)} {_MAY_RUN_TWICE}"
        elif judged.is_removed:
            details += f" {REMOVED}"
        message = _with_placement(message, judged.node)
        escalation = escalations.get(judged.condition)
        yield Problem(
            kind=_KINDS[judged.condition],
            region=region,
            name=judged.node.name,
            about=About(node=judged.node),
            since=Since(judged.since - skew, judged.is_since_exact),
            message=f"{message} {escalation.finding}" if escalation else message,
            details=details,
            remedy=client.remedy if client else node_remedy(judged, region.name),
            reason=VerdictReason.SERVERS_UNREACHABLE if client else None,
            is_confirmed=_is_confirmed(judged, nodes, read_at + skew, is_escalated=escalation is not None),
            own_state=escalation.state if escalation else None,
        )
    yield from _unlisted_clients(region, situation, read_at)
    for judged in nodes.with_unhealthy_drivers:
        gone_since = {driver.name: max(driver.since, judged.since) for driver in judged.gone_drivers}
        for driver in judged.unhealthy_drivers:
            since = gone_since.get(driver.name)
            finding = "Nomad reports an unhealthy driver" if since is None else "A driver has gone"
            yield Problem(
                kind=Kind.DRIVER_UNHEALTHY,
                region=region,
                name=judged.node.name,
                about=About(node=judged.node, driver=driver.name),
                message=_with_placement(f"{finding} ({describe_driver(driver)}).", judged.node),
                details=f"{driver.name}." if since is None else f"{driver.name}, which Nomad no longer detects.",
                remedy=driver_remedy(judged, region.name),
                is_confirmed=True if since is not None and read_at + skew - since >= GONE_DRIVER_SECONDS else None,
            )


def _unlisted_clients(region: RegionKey, situation: Situation, read_at: float) -> Iterator[Problem]:
    """Yield the loss of each cut-off client without a node. It has never registered, or Nomad has removed the node."""
    for client in _cut_off_in(region, situation):
        snapshot = client.judged_agent.snapshot
        node_id = snapshot.node_id
        if client.judged or not node_id or snapshot.may_be_server:
            continue
        since = since_last_change(situation.timeline_of_agent(client.judged_agent), situation.now)
        seconds = read_at - since.time if since else 0.0
        if seconds < REGISTRATION_SECONDS:
            continue
        yield Problem(
            kind=Kind.NODE_LOST,
            region=region,
            name=snapshot.agent.name,
            about=About(node=Node(node_id, snapshot.agent.name)),
            since=since,
            message=f"The client {_tell_cut_off(client)} {_UNLISTED}",
            details=f"it {_tell_cut_off(client)} {_UNLISTED}",
            remedy=client.remedy,
            reason=VerdictReason.SERVERS_UNREACHABLE,
            is_confirmed=seconds >= REBOOT_SECONDS,
        )


def _cut_off_in(region: RegionKey, situation: Situation) -> list[CutOffClient]:
    return [client for client in situation.cut_off_clients.values() if client.region == region]


def _tell_cut_off(client: CutOffClient) -> str:
    """Return the words that follow the subject in the description of a client that is cut off."""
    unreached = "leader" if client.judged_agent.snapshot.may_be_server else "server"
    return f"runs, but reaches no {unreached}. {client.finding}".rstrip()


def _is_confirmed(judged: JudgedNode, nodes: JudgedNodes, read_at: float, *, is_escalated: bool) -> bool | None:
    """Return whether a node has had its condition for longer than normal work explains. None if its kind decides."""
    if judged.condition in MAINTENANCE:
        return is_escalated and read_at - judged.since >= DRAIN_SECONDS
    if judged.condition not in MISSING:
        return None
    wait = REPLACEMENT_SECONDS if judged.node.group in nodes.autoscaled_groups else REBOOT_SECONDS
    return read_at - judged.since >= wait


def _interest(judged: JudgedNode) -> float:
    # The newest fault is the likely reason for a look at the list. The oldest maintenance may be forgotten.
    return judged.since if judged.condition in MAINTENANCE else -judged.since


def _with_placement(message: str, node: Node) -> str:
    parts = {"datacenter": node.datacenter, "pool": node.pool, "class": node.node_class}
    placement = ", ".join(f"{label} {value}" for label, value in parts.items() if value)
    return f"{message} The node is in {placement}." if placement else message


def _find_escalations(nodes: JudgedNodes, now: Instant) -> Mapping[NodeCondition, _Escalation]:
    """Return the conditions that are worse than usual, because so many nodes of the region have them."""
    escalations = {}
    if _has_lost_most(nodes):
        escalations.update(dict.fromkeys(MISSING, _OUTAGE))
    if _is_maintenance_overdue(nodes, now):
        escalations.update(dict.fromkeys(MAINTENANCE, _LONG_MAINTENANCE))
    return escalations


def _has_lost_most(nodes: JudgedNodes) -> bool:
    """Return whether most of the nodes that should work are lost or disconnected, and at least two."""
    missing = count_nodes(nodes, MISSING)
    return missing > 1 and missing > OUTAGE_SHARE * (missing + count_nodes(nodes, RUNNING))


def _is_maintenance_overdue(nodes: JudgedNodes, now: Instant) -> bool:
    """Return whether a large share of the running nodes has been in maintenance for hours."""
    overdue = sum(now.wall - judged.since > MAINTENANCE_SECONDS for judged in nodes.with_condition(*MAINTENANCE))
    return overdue > 0 and overdue >= MAINTENANCE_SHARE * count_nodes(nodes, RUNNING)


def count_nodes(nodes: JudgedNodes, conditions: Iterable[NodeCondition]) -> int:
    """Return how many nodes have one of these conditions."""
    return sum(nodes.counts[condition] for condition in conditions)


def _gap_problem(region: RegionKey, gap: NodesGap) -> Problem:
    kind = Kind.NODES_UNREAD if gap.is_monitored else Kind.NODES_NOT_MONITORED
    failure = gap.failure
    return Problem(
        kind=kind,
        region=region,
        message=f"The exporter has no current list of nodes from {NODES_PATH}{in_brackets(failure)}.",
        remedy=Remedy(failure_remedy(failure) if failure else _WAIT_FOR_LIST),
        reason=failure.reason if failure else None,
    )


def problems_of_failing_clients(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each failing client."""
    for client in find_failing_clients(situation.jobs, situation.nodes, situation.now):
        yield from as_read(_problem(client), [client.evidence], situation.now)


def _problem(client: FailingClient) -> Problem:
    region = client.evidence.region
    node = client.judged.node
    fault = client.fault
    row = fault.error.row if fault.error else _HANG
    jobs = format_list([truncate(str(key), MAX_NAME_LENGTH) for key in fault.jobs])
    evidence = f"Nomad calls the client ready, but allocations of {jobs} have had this fault there."
    key, origin = fault.example
    options = {"namespace": key.namespace}
    command = nomad_command("alloc status", origin.allocation_id[:SHORT_ID], region=region.name, options=options)
    stable_command = nomad_command("node status", origin.node_id[:SHORT_ID], region=region.name)
    return Problem(
        kind=Kind.NODE_FAILING,
        region=region,
        name=node.name,
        about=About(node=node, affected_jobs=frozenset(fault.jobs)),
        message=f"Allocations do not start: {row.text}. {evidence}",
        details=f"{row.text}. {evidence}",
        remedy=Remedy(exclusion_advice(node, region.name, row.advice), command, stable_command=stable_command),
        is_confirmed=True if fault.is_lasting else None,
    )
