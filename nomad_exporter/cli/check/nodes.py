"""What a check says about nodes, from the list that discovery has read.

That list does not show when a node went down. So without the histories of the nodes, a node whose replacement
registered before the loss counts as lost.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.round import DiscoveryError, RoundContext
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.conditions import GONE, MISSING, NodeCondition
from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.nodes.judge.texts import describe_driver, describe_node, driver_remedy, node_remedy
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.history import HistorySearch, plan_search
from nomad_exporter.nodes.read.history_source import continue_search
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.output.reports.remedy import Remedy

_NOTED = (NodeCondition.LOST, NodeCondition.DISCONNECTED, NodeCondition.INELIGIBLE, NodeCondition.DRAINING)
"""The conditions that get a note, the worst first."""

_CUT_OFF_REMEDY = Remedy(
    "Their tasks may still run beside their replacements. Check their network to the RPC port (4647) of the servers, "
    "unless nomad-exporter check ready names another cause."
)

ListedNodes = Mapping[RegionKey, JudgedNodes]

Histories = Mapping[RegionKey, HistorySearch]


def read_histories(discoveries: Iterable[Discovery], nodes: ListedNodes, context: RoundContext) -> Histories:
    """Return the histories in each region with missing ``nodes``, as far as a seed tells them in time."""
    histories = {}
    for discovery in discoveries:
        for name in discovery.regions:
            region = RegionKey(discovery.cluster, name)
            seeds = [seed for seed in discovery.seeds_of(name) if seed.address not in discovery.failed_seeds]
            if not seeds or region not in nodes or not nodes[region].with_condition(*MISSING):
                continue
            search = plan_search(nodes[region].listed)
            with context.connect(seeds[0].seed.agent) as transport, suppress(DiscoveryError):
                histories[region] = context.ask(transport, partial(continue_search, search))
    return histories


def list_nodes(
    discoveries: Iterable[Discovery],
    histories: Histories,
    ephemeral: EphemeralNodes,
    now: float,
    *,
    only_current: bool = True,
) -> ListedNodes:
    """Return the judged nodes of each region at the Unix time ``now``.

    A list is current if it was read in this attempt, from a server that knew a leader.
    """
    nodes = {}
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            if region.inventory.is_current or not only_current:
                key = RegionKey(discovery.cluster, name)
                history = histories.get(key, HistorySearch())
                listed = Nodes(region.inventory.clients.nodes, names=region.node_names, history=history)
                nodes[key] = judge_nodes(listed, None, now, ephemeral)
    return nodes


def explain_unpolled(question: Question, nodes: ListedNodes, name: str) -> Verdict | None:
    """Return the verdict about the client with this name if it is not polled because it is gone. Otherwise None."""
    for region, listed in nodes.items():
        for judged in listed.with_condition(*GONE):
            if judged.node.name == name:
                message = f"{describe_node(judged)} The client was not polled."
                return Verdict(question, VerdictReason.NOT_DISCOVERED, message, node_remedy(judged, region.name))
    return None


def note_lines(nodes: ListedNodes, names: Collection[str], polled: Iterable[Snapshot] = ()) -> Iterator[str]:
    """Yield a line for each kind of node that needs attention. With ``names``, only these nodes count."""
    responding = {each.node_id for each in polled if each[HEALTH].answer and not each.other_agent}
    for region, listed in nodes.items():
        missing = _select(listed.with_condition(*MISSING, NodeCondition.VANISHED), names)
        cut_off = {judged.node.name for judged in missing if judged.node.id in responding}
        if cut_off:
            yield _note(region, "running clients that reach no server", sorted(cut_off), _CUT_OFF_REMEDY)
        for condition in _NOTED:
            selected = _select(listed.with_condition(condition), names)
            selected = [judged for judged in selected if judged.node.name not in cut_off]
            if selected:
                items = [judged.node.name for judged in selected]
                yield _note(region, f"{condition} nodes", items, node_remedy(selected[0], region.name))
        selected = _select(listed.with_unhealthy_drivers, names)
        if selected:
            items = [_with_drivers(judged) for judged in selected]
            yield _note(region, "unhealthy drivers", items, driver_remedy(selected[0], region.name))


def _select(nodes: Iterable[JudgedNode], names: Collection[str]) -> list[JudgedNode]:
    return [judged for judged in nodes if not names or judged.node.name in names]


def _with_drivers(judged: JudgedNode) -> str:
    return f"{judged.node.name} ({'; '.join(map(describe_driver, judged.unhealthy_drivers))})"


def _note(region: RegionKey, title: str, items: Sequence[str], remedy_for_first: Remedy) -> str:
    return f"  Note: {title} in {region.place}: {format_list(items)}. {remedy_for_first}"
