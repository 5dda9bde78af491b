"""The task drivers that a node has lost. If Docker is stopped while a client starts, Nomad lists no driver for it."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.nodes.read.node import Node

MEMORY_SECONDS = 24 * 3600.0
"""For how long a driver is missed. After that time, somebody is assumed to have removed it on purpose."""


class LostDriver(NamedTuple):
    """A driver that the exporter has seen healthy on a node, and that is unhealthy or undetected by now."""

    name: str
    since: float
    """The Unix time of the first list in which the driver was not healthy."""

    @property
    def forgotten_at(self) -> float:
        """The Unix time from which the driver is no longer missed."""
        return self.since + MEMORY_SECONDS


def follow_drivers(node: Node, before: Node, lost: tuple[LostDriver, ...], now: float) -> tuple[LostDriver, ...]:
    """Return the lost drivers of a ``node``, given the node and its ``lost`` drivers in the previous list."""
    healthy = {driver.name for driver in node.drivers if driver.is_healthy}
    newly_lost = [LostDriver(driver.name, now) for driver in before.drivers if driver.is_healthy]
    return tuple(each for each in (*lost, *newly_lost) if each.name not in healthy and now < each.forgotten_at)
