"""Events about nodes: what happened to the nodes of a region between two reads, and how it is logged."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.agents.events import LineKind
from nomad_exporter.base.text import shorten
from nomad_exporter.nomad.agent import RegionKey


class NodeChange(StrEnum):
    """A kind of change of a node. The value is the field ``event`` of the log line."""

    LOST = "node_lost"
    DISCONNECTED = "node_disconnected"
    REPLACED = "node_replaced"
    BACK = "node_back"
    """A node that was lost, disconnected or replaced sends heartbeats again."""
    DRIVER_UNHEALTHY = "driver_unhealthy"
    DRIVER_HEALTHY = "driver_healthy"


NODE_LINES: Mapping[NodeChange, LineKind] = {
    NodeChange.LOST: LineKind("node lost", logging.WARNING),
    NodeChange.DISCONNECTED: LineKind("node disconnected", logging.WARNING),
    NodeChange.REPLACED: LineKind("node replaced"),
    NodeChange.BACK: LineKind("node back"),
    NodeChange.DRIVER_UNHEALTHY: LineKind("driver unhealthy", logging.WARNING),
    NodeChange.DRIVER_HEALTHY: LineKind("driver healthy again"),
}
"""The message and the level with which each change of a node is logged."""


@dataclass(frozen=True, slots=True)
class NodeEvent:
    """The same thing happened to one or more nodes of a region."""

    region: RegionKey
    change: NodeChange
    names: tuple[str, ...]
    driver: str = ""
    """The name of the task driver, if the change is about a driver."""


def node_fields(event: NodeEvent) -> dict[str, str]:
    """Return the fields of an event's log line, in the order in which they are written."""
    fields = {"event": str(event.change), "nodes": str(len(event.names)), "names": ",".join(shorten(event.names))}
    if event.driver:
        fields["driver"] = event.driver
    return fields | {"nomad_cluster": event.region.cluster, "nomad_region": event.region.name}
