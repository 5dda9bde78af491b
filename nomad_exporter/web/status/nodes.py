"""The nodes on the status page: those that need attention, the worst first. All other nodes are only counted."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.headlines import MAX_HEADLINE_NAME
from nomad_exporter.web.status.names import region_name
from nomad_exporter.web.status.node_regions import (
    MAINTENANCE_SECONDS,
    NodesGap,
    RegionNodes,
    count_overdue,
    has_lost_most,
)
from nomad_exporter.web.status.node_rows import FINDINGS, Finding, NodeGroup, RegionalNode, node_row
from nomad_exporter.web.status.times import span_text

MAX_NODES = 10
"""How many nodes with the same finding get a row. The rest are only counted."""

MAX_ALL_NODES = 500
"""Replaces ``MAX_NODES`` on the page with all rows."""

_HEADLINE_WORDS: Mapping[Finding, tuple[str, str]] = {
    Finding.LOST: ("is lost", "are lost"),
    Finding.DISCONNECTED: ("is disconnected", "are disconnected"),
    Finding.UNHEALTHY_DRIVER: ("has an unhealthy driver", "have an unhealthy driver"),
    Finding.UNKNOWN: ("has an unknown status", "have an unknown status"),
}
"""What the headline says about one node and about several nodes with a finding."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodesOverview:
    """What the status page says about nodes. By default, it says nothing."""

    regions: Sequence[RegionNodes] = ()
    groups: Sequence[NodeGroup] = ()
    """The nodes that need attention or are in maintenance, the worst first."""
    overdue: int = 0
    """The number of nodes in a long maintenance, in the regions in which they are a large share."""
    has_outage: bool = False
    """Whether a region has lost most of its nodes."""

    @property
    def tone(self) -> Tone:
        """The worst tone of any node or region. Nodes that are not monitored are no fault."""
        if self.has_outage:
            return Tone.BAD
        tones = {group.tone for group in self.groups}
        if self.doubt:
            tones.add(Tone.UNKNOWN)
        return next((tone for tone in Tone if tone in tones), Tone.OK)

    @property
    def problems(self) -> list[str]:
        """A clause about each fault, the worst first."""
        clauses = [_describe(group) for group in self.groups if group.finding in _HEADLINE_WORDS]
        if self.overdue:
            subject = "1 node has" if self.overdue == 1 else f"{self.overdue} nodes have"
            clauses.append(f"{subject} been ineligible for over {span_text(MAINTENANCE_SECONDS)}")
        return clauses

    @property
    def doubt(self) -> str:
        """A clause about the regions whose nodes should be known, and are not. Empty if there are none."""
        regions = self._with_gap(NodesGap.UNKNOWN)
        return f"the state of nodes{self._where(regions)} is unknown" if regions else ""

    @property
    def unmonitored(self) -> str:
        """A clause about the regions whose nodes are not monitored. Empty if there are none."""
        regions = self._with_gap(NodesGap.NOT_MONITORED)
        return f"nodes{self._where(regions)} are not monitored" if regions else ""

    @property
    def by_region(self) -> Mapping[RegionKey, RegionNodes]:
        """What is known about the nodes of each region in which a server is monitored."""
        return {entry.region: entry for entry in self.regions}

    def _with_gap(self, gap: NodesGap) -> list[RegionKey]:
        return [entry.region for entry in self.regions if entry.known is gap]

    def _where(self, regions: Sequence[RegionKey]) -> str:
        if len(regions) == len(self.regions):
            return ""
        return f" in {format_list([region_name(region) for region in regions])}"


NO_NODES = NodesOverview()
"""The nodes of a page that is not about nodes."""


def _describe(group: NodeGroup) -> str:
    of_one, of_several = _HEADLINE_WORDS[group.finding]
    if group.total > 1:
        return f"{group.total} nodes {of_several}"
    return f"node {truncate(group.rows[0].full_name, MAX_HEADLINE_NAME)} {of_one}"


def build_nodes_overview(regions: Sequence[RegionNodes], now: Instant, *, has_all_rows: bool = False) -> NodesOverview:
    """Build what the page says about the nodes of the ``regions``. ``has_all_rows`` raises the limit of rows."""
    known = [entry.known for entry in regions if isinstance(entry.known, JudgedNodes)]
    overdue = sum(count_overdue(nodes, now) for nodes in known)
    limit = MAX_ALL_NODES if has_all_rows else MAX_NODES
    groups = []
    for finding, kind in FINDINGS.items():
        members = _find_nodes(regions, finding)
        if members:
            maintenance_tone = Tone.WARN if overdue else None
            groups.append(_group(finding, kind.tone or maintenance_tone, members, limit, now))
    return NodesOverview(regions=regions, groups=groups, overdue=overdue, has_outage=any(map(has_lost_most, known)))


def build_overview_of_named(regions: Sequence[RegionNodes], node_ids: Container[str], now: Instant) -> NodesOverview:
    """Build what the page of named agents says about their nodes. It says nothing about whole regions."""
    groups = []
    for finding, kind in FINDINGS.items():
        members = [member for member in _find_nodes(regions, finding) if member.judged.node.id in node_ids]
        if members:
            groups.append(_group(finding, kind.tone, members, MAX_ALL_NODES, now))
    return NodesOverview(groups=groups)


def _find_nodes(regions: Sequence[RegionNodes], finding: Finding) -> list[RegionalNode]:
    """Return the nodes of all regions that have a finding."""
    regions_by_cluster = Counter(entry.region.cluster for entry in regions)
    found = []
    for entry in regions:
        if isinstance(entry.known, NodesGap):
            continue
        name = region_name(entry.region) if len(regions) > 1 else ""
        nomad_region = entry.region.name if regions_by_cluster[entry.region.cluster] > 1 else ""
        found += [RegionalNode(judged, name, nomad_region) for judged in FINDINGS[finding].select(entry.known)]
    return found


def _group(finding: Finding, tone: Tone | None, members: Sequence[RegionalNode], limit: int, now: Instant) -> NodeGroup:
    # The newest fault is the likely reason for a look at the page. The oldest maintenance may be forgotten.
    is_maintenance = FINDINGS[finding].tone is None
    select = heapq.nsmallest if is_maintenance else heapq.nlargest
    shown = select(limit, members, key=lambda member: member.judged.since)
    rows = tuple(node_row(member, finding, now) for member in shown)
    return NodeGroup(finding=finding, tone=tone, total=len(members), rows=rows)
