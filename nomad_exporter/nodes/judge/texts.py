"""What is said about a node and what to do about it, on the status page, by the probes and by ``check``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.agents.judge.live import DISCONNECTED_REMEDY
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.verdict import KEPT_SECONDS, JudgedNode
from nomad_exporter.nodes.read.node import Driver, Node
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
        "Check the machine and its Nomad process (systemctl status nomad). If Nomad runs, check its network to the "
        "servers. If the machine is gone, add a client.",
    ),
    NodeCondition.DISCONNECTED: _Texts(
        "It has missed its heartbeats, and Nomad waits for it to return.",
        DISCONNECTED_REMEDY.advice,
    ),
    NodeCondition.DRAINED: _Texts("It was drained.", NO_REPAIR),
    NodeCondition.REPLACED: _Texts("A new node has taken its place.", NO_REPAIR),
    NodeCondition.VANISHED: _Texts("Its pool or class is ephemeral, so it is expected to vanish.", NO_REPAIR),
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

_CUT_OFF_ADVICE = (
    "Check the network from the client to the RPC port (4647) of the servers, and the addresses that the client tries."
)

_REFUSED_ADVICE = (
    "If the error is Permission denied, restart the client, which stops the tasks that the servers do not know. "
    "If it has an introduction token, follow the runbook of NomadNodeDown."
)

_DRIVER_ADVICE = (
    "Check the service behind the driver, such as the Docker daemon. Until the repair, Nomad places no task that "
    "needs the driver on the node. Do not restart Nomad, because that can hide the fault."
)

_GONE_DRIVER_ADVICE = "Start the service behind the driver, such as the Docker daemon, and let it start at boot."


def describe_node(judged: JudgedNode) -> str:
    """Return sentences that say how the servers list a client, and what the exporter concludes from that."""
    conclusion = _TEXTS.get(judged.condition, _NO_CONCLUSION).conclusion
    description = f"{describe_listing(judged)} {conclusion}".rstrip()
    return f"{description} {REMOVED}" if judged.is_removed else description


def describe_listing(judged: JudgedNode) -> str:
    """Return a sentence that says how the servers list a client."""
    node = judged.node
    verb = "have last listed" if judged.is_removed else "list"
    status = f"as {node.status}" if node.status else "without a known status"
    return f"The servers {verb} the client {node.name} {status}."


def node_remedy(judged: JudgedNode, region: str) -> Remedy:
    """Return what to do about the condition of a node."""
    texts = _TEXTS.get(judged.condition, _NO_CONCLUSION)
    node_id = "" if judged.is_removed else judged.node.id
    command = nomad_command(texts.action or "node status", node_id, region=region)
    return Remedy(texts.advice, command, is_action=bool(texts.action))


def cut_off_remedy(advice_about_cause: str) -> Remedy:
    """Return what to do about a client that runs and reaches no server. The advice is empty if no cause is known."""
    advice = f"{advice_about_cause or _CUT_OFF_ADVICE} The log on the client's machine has the error."
    if not advice_about_cause:
        advice = f"{advice} {_REFUSED_ADVICE}"
    # With ACLs, such a client cannot validate the token of nomad monitor.
    return Remedy(advice, "journalctl -u nomad -e")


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
    exclusion = f"Make the client ineligible first ({command})."
    return f"{exclusion} {repair} Afterwards, repeat the first command with -enable."
