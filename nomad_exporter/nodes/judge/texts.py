"""The pieces of which the texts about nodes are made, for the status page, the probes and ``check``."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nodes.read.node import Driver, Node
from nomad_exporter.reports.remedy import nomad_command

_CONCLUSIONS: Mapping[NodeCondition, str] = {
    NodeCondition.LOST: "It was not drained, and no new node is known to replace it.",
    NodeCondition.DISCONNECTED: "It has missed its heartbeats, and Nomad waits for it to return.",
    NodeCondition.DRAINED: "It was drained.",
    NodeCondition.REPLACED: "A new node has taken its place.",
    NodeCondition.DRAINING: "It is being drained.",
    NodeCondition.INELIGIBLE: "It is ineligible for new allocations.",
}
"""What a condition adds to the status that the servers report."""


def describe_node(judged: JudgedNode) -> str:
    """Return sentences that say how the servers list a client, and what the exporter concludes from that."""
    node = judged.node
    listing = f"as {node.status}" if node.status else "without a known status"
    conclusion = _CONCLUSIONS.get(judged.condition, "")
    return f"The servers list the client {node.name} {listing}. {conclusion}".rstrip()


def describe_driver(driver: Driver) -> str:
    """Return the name of a driver with Nomad's description of its health, as in ``docker: Failed to connect``."""
    return f"{driver.name}: {driver.description}" if driver.description else driver.name


def node_command(subcommand: str, node: Node, region: str = "") -> str:
    """Return ``nomad node SUBCOMMAND`` for a node, quoted for a shell. Name the ``region`` if it is given."""
    return nomad_command(f"node {subcommand}", node.id, region=region)
