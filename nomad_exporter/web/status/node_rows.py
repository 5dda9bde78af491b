"""The rows of single nodes on the status page, in groups that have the same finding and the same remedy."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nodes.judge.texts import describe_driver, node_command
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.times import duration_text


class Finding(StrEnum):
    """Why a node has a row, the worst first."""

    LOST = "lost"
    DISCONNECTED = "disconnected"
    UNHEALTHY_DRIVER = "unhealthy driver"
    UNKNOWN = "unknown"
    INELIGIBLE = "ineligible"
    DRAINING = "draining"


class FindingKind(NamedTuple):
    """Which nodes have a finding, and what the page says about them."""

    select: Callable[[JudgedNodes], Sequence[JudgedNode]]
    tone: Tone | None
    """None for maintenance, which is no fault in itself."""
    subcommand: str
    """The subcommand of ``nomad node`` that each row offers."""
    remedy: str


FINDINGS: Mapping[Finding, FindingKind] = {
    Finding.LOST: FindingKind(
        lambda nodes: nodes.with_condition(NodeCondition.LOST),
        Tone.WARN,
        "status",
        "The servers list these nodes as down. They were not drained, and no new nodes are known to replace them. "
        "Check each machine and its Nomad process (systemctl status nomad), or add clients.",
    ),
    Finding.DISCONNECTED: FindingKind(
        lambda nodes: nodes.with_condition(NodeCondition.DISCONNECTED),
        Tone.WARN,
        "status",
        "These nodes have missed their heartbeats, and Nomad waits for them to return. Whether their allocations "
        "still run is not known. Check each machine and its connection to the servers.",
    ),
    Finding.UNHEALTHY_DRIVER: FindingKind(
        lambda nodes: nodes.with_unhealthy_drivers,
        Tone.WARN,
        "status -verbose",
        "Nomad places no task that needs an unhealthy driver on these nodes. "
        "Check the service behind the driver on each machine, such as the Docker daemon.",
    ),
    Finding.UNKNOWN: FindingKind(
        lambda nodes: nodes.with_condition(NodeCondition.UNKNOWN),
        Tone.UNKNOWN,
        "status",
        "The servers report no status or eligibility that the exporter knows. Ask Nomad about each node.",
    ),
    Finding.INELIGIBLE: FindingKind(
        lambda nodes: nodes.with_condition(NodeCondition.INELIGIBLE),
        None,
        "eligibility -enable",
        "These nodes send heartbeats, but get no new allocations. "
        "When the maintenance of a node is over, make the node eligible again.",
    ),
    Finding.DRAINING: FindingKind(
        lambda nodes: nodes.with_condition(NodeCondition.DRAINING),
        None,
        "status",
        "These nodes are being drained, and get no new allocations. "
        "If a drain does not end, look at the allocations that are left on the node.",
    ),
}


class RegionalNode(NamedTuple):
    """A node, and how its row names its region."""

    judged: JudgedNode
    region: str
    """The name of the region on the page. Empty if the page has only one region."""
    nomad_region: str
    """The value of ``-region`` in commands. Empty if the cluster has only one region."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRow:
    """The row of a node."""

    name: str
    region: str
    """The name of the node's region. Empty if the page has only one region."""
    duration: str
    """How long the finding has lasted, as in ``for 4m``. Empty if that is not known."""
    placement: str
    """The datacenter, the node pool and the class, as in ``datacenter dc1, pool gpu``."""
    details: str
    """The unhealthy drivers with Nomad's descriptions, if they are the finding."""
    command: str

    @property
    def full_name(self) -> str:
        """The name, followed by the region if the page has several regions."""
        return f"{self.name} in {self.region}" if self.region else self.name


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeGroup:
    """The nodes that have the same finding."""

    finding: Finding
    tone: Tone | None
    """None if the finding is no fault."""
    total: int
    rows: tuple[NodeRow, ...]
    """The rows of the first nodes. There may be fewer rows than ``total``."""

    @property
    def remedy(self) -> str:
        """What the finding means, and what to do about it."""
        return FINDINGS[self.finding].remedy

    @property
    def omitted(self) -> int:
        """The number of nodes without a row."""
        return self.total - len(self.rows)


def node_row(regional: RegionalNode, finding: Finding, now: Instant) -> NodeRow:
    """Return the row of a node in the group of a ``finding``."""
    judged = regional.judged
    if finding is Finding.UNHEALTHY_DRIVER:
        duration = ""
        details = "; ".join(describe_driver(driver) for driver in judged.unhealthy_drivers)
    else:
        duration = duration_text(now.wall - judged.since, is_exact=judged.is_since_exact)
        details = ""
    return NodeRow(
        name=judged.node.name,
        region=regional.region,
        duration=duration,
        placement=_placement(judged.node),
        details=details,
        command=node_command(FINDINGS[finding].subcommand, judged.node, regional.nomad_region),
    )


def _placement(node: Node) -> str:
    parts = {"datacenter": node.datacenter, "pool": node.pool, "class": node.node_class}
    return ", ".join(f"{label} {value}" for label, value in parts.items() if value)
