"""What a check says about nodes, from the list that discovery has read. It never changes the state of the check."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.conditions import GONE, NodeCondition
from nomad_exporter.nodes.judge.texts import describe_driver, describe_node, node_command
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.reports.remedy import Remedy
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict

_NOTED = (NodeCondition.LOST, NodeCondition.DISCONNECTED, NodeCondition.INELIGIBLE, NodeCondition.DRAINING)
"""The conditions that get a note, the worst first."""

_START_THE_CLIENT = "If the client should run, check its machine and its process (systemctl status nomad)."


class ListedRegion(NamedTuple):
    """The nodes of a region, as the servers list them."""

    full_name: str
    nomad_region: str
    """The value of ``-region`` in commands. Empty if the cluster has only one region."""
    nodes: JudgedNodes
    is_current: bool
    """Whether the list was read in this attempt, from a server that knew a leader."""


def list_regions(discoveries: Iterable[Discovery], now: float) -> Iterator[ListedRegion]:
    """Yield the judged nodes of each region at the Unix time ``now``."""
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            listed = Nodes(region.inventory.clients.nodes, names=region.node_names)
            yield ListedRegion(
                full_name=f"{discovery.cluster}/{name}",
                nomad_region=name if len(discovery.regions) > 1 else "",
                nodes=judge_nodes(listed, None, now),
                is_current=region.inventory.is_current,
            )


def explain_unpolled(question: Question, regions: Iterable[ListedRegion], name: str) -> Verdict | None:
    """Return the verdict about the client with this name if it is not polled because it is gone. Otherwise None."""
    for region in regions:
        for judged in region.nodes.with_condition(*GONE):
            if judged.node.name == name:
                message = f"{describe_node(judged)} The client was not polled."
                remedy = Remedy(_START_THE_CLIENT, node_command("status", judged.node, region.nomad_region))
                return Verdict(question, VerdictReason.NOT_DISCOVERED, message, remedy)
    return None


def note_lines(regions: Iterable[ListedRegion], names: Collection[str]) -> Iterator[str]:
    """Yield a line for each kind of node that needs attention. With ``names``, only these nodes count."""
    for region in regions:
        if not region.is_current:
            continue
        for condition in _NOTED:
            nodes = _select(region.nodes.with_condition(condition), names)
            if nodes:
                yield _note(region, f"{condition} nodes", [judged.node.name for judged in nodes], nodes[0], "status")
        nodes = _select(region.nodes.with_unhealthy_drivers, names)
        if nodes:
            yield _note(region, "unhealthy drivers", list(map(_with_drivers, nodes)), nodes[0], "status -verbose")


def _select(nodes: Iterable[JudgedNode], names: Collection[str]) -> list[JudgedNode]:
    return [judged for judged in nodes if not names or judged.node.name in names]


def _with_drivers(judged: JudgedNode) -> str:
    return f"{judged.node.name} ({'; '.join(map(describe_driver, judged.unhealthy_drivers))})"


def _note(region: ListedRegion, title: str, items: Sequence[str], first: JudgedNode, subcommand: str) -> str:
    command = node_command(subcommand, first.node, region.nomad_region)
    return f"  Note: {title} in {region.full_name}: {format_list(items)}. First look: {command}"
