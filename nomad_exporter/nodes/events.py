"""The events about nodes: their kinds, and what their log lines and rows say."""

from __future__ import annotations

import logging

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind

_NODES = Category("node", is_always_combined=True)
"""A lost datacenter takes one line."""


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


def node_event(kind: EventKind, region: RegionKey, name: str, driver: str = "") -> Event:
    """Return an event of the node ``name``. Give a ``driver`` if the event is about a task driver of the node."""
    # The line of a single node has the same fields as a combined line.
    node = Entity(_NODES, name, (("nodes", "1"), ("names", name)), agent=(region.cluster, name), region=region)
    fields = {"driver": driver} if driver else {}
    return Event(kind, node, fields, summary=driver)
