"""The events about nodes, and how they follow from two reads of a region."""

from __future__ import annotations

import logging
from collections.abc import Container, Iterator, Mapping

from nomad_exporter.nodes.judge.conditions import GONE, MISSING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind

_NODES = Category("node", is_always_combined=True)
"""A lost datacenter takes one line."""

KnownNodes = Mapping[RegionKey, JudgedNodes]
"""The newest judged nodes of each region."""


class NodeChange:
    """The kinds of events between two reads of a node."""

    LOST = EventKind("node_lost", "node lost", logging.WARNING)
    DISCONNECTED = EventKind("node_disconnected", "node disconnected", logging.WARNING)
    REPLACED = EventKind("node_replaced", "node replaced")
    VANISHED = EventKind("node_vanished", "ephemeral node vanished")
    BACK = EventKind("node_back", "node back")
    """A node that was lost, disconnected, replaced or vanished sends heartbeats again."""
    DRIVER_UNHEALTHY = EventKind("driver_unhealthy", "driver unhealthy", logging.WARNING)
    DRIVER_HEALTHY = EventKind("driver_healthy", "driver healthy again")


_ABSENCES: Mapping[NodeCondition, EventKind] = {
    NodeCondition.LOST: NodeChange.LOST,
    NodeCondition.DISCONNECTED: NodeChange.DISCONNECTED,
    NodeCondition.REPLACED: NodeChange.REPLACED,
    NodeCondition.VANISHED: NodeChange.VANISHED,
}
"""The kind of event with which a node enters each condition that is logged."""


def node_event(kind: EventKind, region: RegionKey, name: str, driver: str = "") -> Event:
    """Return an event of the node ``name``. Give a ``driver`` if the event is about a task driver of the node."""
    # The line of a single node has the same fields as a combined line.
    node = Entity(_NODES, name, (("nodes", "1"), ("names", name)), agent=(region.cluster, name), region=region)
    fields = {"driver": driver} if driver else {}
    return Event(kind, node, fields, summary=driver)


def compare_nodes(
    before: KnownNodes, fresh: KnownNodes, regions: Container[tuple[str, str]]
) -> tuple[KnownNodes, list[Event]]:
    """Return what is known about the nodes of the monitored ``regions``, and what has happened since ``before``.

    The first read of a region has no events. A region without ``fresh`` nodes keeps its old nodes, so that its next
    read shows what has changed in the meantime. A region at rest costs nothing for each node.
    """
    events: list[Event] = []
    for region, new in fresh.items():
        old = before.get(region)
        if old and new is not old:
            events += _region_events(region, old, new)
    kept = {region: nodes for region, nodes in before.items() if region in regions}
    return {**kept, **fresh}, events


def _region_events(region: RegionKey, old: JudgedNodes, new: JudgedNodes) -> Iterator[Event]:
    old_by_id = {judged.node.id: judged for judged in old.nodes}
    for judged in new.nodes:
        previous = old_by_id.get(judged.node.id)
        if judged is previous:
            continue
        kind = _condition_change(previous.condition if previous else None, judged.condition)
        if kind:
            yield node_event(kind, region, judged.node.name)
        for kind, driver in _driver_changes(previous, judged):
            yield node_event(kind, region, judged.node.name, driver)
    # A dead node leaves the judged nodes if its successor has the same name.
    for judged in old.with_condition(*MISSING):
        if judged.node.id in new.answer.successors:
            yield node_event(NodeChange.REPLACED, region, judged.node.name)


def _condition_change(old: NodeCondition | None, new: NodeCondition) -> EventKind | None:
    if new is old:
        return None
    if old in _ABSENCES and new not in GONE and new is not NodeCondition.UNKNOWN:
        return NodeChange.BACK
    return _ABSENCES.get(new)


def _driver_changes(old: JudgedNode | None, new: JudgedNode) -> Iterator[tuple[EventKind, str]]:
    """Yield each driver whose health has changed. A driver that is no longer detected has not recovered."""
    old_drivers = old.node.drivers if old else ()
    unhealthy_before = {driver.name for driver in old_drivers if not driver.is_healthy}
    for driver in new.drivers:
        if driver.is_healthy and driver.name in unhealthy_before:
            yield NodeChange.DRIVER_HEALTHY, driver.name
        elif not driver.is_healthy and driver.name not in unhealthy_before:
            yield NodeChange.DRIVER_UNHEALTHY, driver.name
