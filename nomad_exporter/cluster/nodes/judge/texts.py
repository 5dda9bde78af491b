"""What is said about a node and what to do about it, on the status page, by the probes and by ``check``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.agents.judge.live import DISCONNECTED_REMEDY
from nomad_exporter.cluster.nodes.judge.conditions import NodeCondition
from nomad_exporter.cluster.nodes.judge.verdict import KEPT_SECONDS, JudgedNode
from nomad_exporter.cluster.nodes.read.node import Driver, Node
from nomad_exporter.output.reports.remedy import Remedy, nomad_command

NO_REPAIR = "The client needs no repair."

REMOVED = f"Nomad has removed the node, so the exporter forgets it {KEPT_SECONDS / 60:g} minutes after the loss."


class _Texts(NamedTuple):
    """What a condition adds to the status that the servers report, and what to do about the node."""

    conclusion: str
    advice: str
    action: str = ""
    """The subcommand that carries out the advice. Empty if the remedy only shows the node's status."""


_TEXTS: Mapping[NodeCondition, _Texts] = {
    NodeCondition.LOST: _Texts(
        "It was not drained, and no new node is known to replace it.",
        "Check the machine and its Nomad process (systemctl status nomad). If the machine is gone, add a client.",
    ),
    NodeCondition.DISCONNECTED: _Texts(
        "It has missed its heartbeats, and Nomad waits for it to return.",
        DISCONNECTED_REMEDY.advice,
    ),
    NodeCondition.DRAINED: _Texts("It was drained.", NO_REPAIR),
    NodeCondition.REPLACED: _Texts("A new node has taken its place.", NO_REPAIR),
    NodeCondition.DRAINING: _Texts(
        "It is being drained.", "If the drain does not end, look at the allocations that are left on the node."
    ),
    NodeCondition.INELIGIBLE: _Texts(
        "It is ineligible for new allocations.",
        "When the maintenance is over, make the node eligible again.",
        action="node eligibility -enable",
    ),
}

_NO_CONCLUSION = _Texts("", "Ask Nomad about the node.")

_DRIVER_ADVICE = (
    "Nomad places no task that needs an unhealthy driver on the node. Check the service behind the driver, such as "
    "the Docker daemon."
)

_GONE_DRIVER_ADVICE = (
    "Start the service behind the driver, such as the Docker daemon, and let it start at boot. The client's system "
    "jobs that need the driver are missing until then."
)


def describe_node(judged: JudgedNode) -> str:
    """Return sentences that say how the servers list a client, and what the exporter concludes from that."""
    node = judged.node
    listing = f"as {node.status}" if node.status else "without a known status"
    conclusion = _TEXTS.get(judged.condition, _NO_CONCLUSION).conclusion
    if judged.is_removed:
        return f"The servers have last listed the client {node.name} {listing}. {conclusion} {REMOVED}"
    return f"The servers list the client {node.name} {listing}. {conclusion}".rstrip()


def node_remedy(judged: JudgedNode, region: str) -> Remedy:
    """Return what to do about the condition of a node."""
    texts = _TEXTS.get(judged.condition, _NO_CONCLUSION)
    node_id = "" if judged.is_removed else judged.node.id
    command = nomad_command(texts.action or "node status", node_id, region=region)
    return Remedy(texts.advice, command, is_action=bool(texts.action))


def describe_driver(driver: Driver) -> str:
    """Return the name of a driver with Nomad's description of its health, as in ``docker: Failed to connect``."""
    return f"{driver.name}: {driver.description}" if driver.description else driver.name


def driver_remedy(judged: JudgedNode, region: str) -> Remedy:
    """Return what to do about the unhealthy drivers of a node."""
    advice = exclusion_advice(judged.node, region, _GONE_DRIVER_ADVICE) if judged.gone_drivers else _DRIVER_ADVICE
    return Remedy(advice, nomad_command("node status -verbose", judged.node.id, region=region))


def exclusion_advice(node: Node, region: str, repair: str) -> str:
    """Return the advice to keep new allocations off a node during its ``repair``, which is whole sentences."""
    command = nomad_command("node eligibility -disable", node.id, region=region)
    exclusion = f"Make the client ineligible first ({command}), so that Nomad places nothing more there."
    return f"{exclusion} {repair} After the repair, repeat the first command with -enable."
