"""Made-up lists of nodes, and an app state that has read one."""

from __future__ import annotations

from typing import Any

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.ephemeral import NO_EPHEMERAL_NODES, EphemeralNodes
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Driver, Node
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.web.app_state import AppState
from tests.support.pages import NOW, app_state_of, recorded, store_of
from tests.support.regions import ANY_SERVER

REGION = RegionKey("default", "global")


def node(name: str, **fields: Any) -> Node:
    """Return a node that is ready and eligible, unless the ``fields`` say otherwise."""
    usual = {"id": f"id-{name}", "datacenter": "dc1", "status": "ready", "eligible": True, "has_drain_history": True}
    return Node(name=name, **{**usual, **fields})


def down(name: str, **fields: Any) -> Node:
    return node(name, status="down", **fields)


def with_docker_down(name: str, **fields: Any) -> Node:
    return node(name, drivers=(Driver("docker", False, "Failed to connect"), Driver("exec", True)), **fields)


def judged(
    *nodes: Node, after: JudgedNodes | None = None, ago: float = 0.0, ephemeral: EphemeralNodes = NO_EPHEMERAL_NODES
) -> JudgedNodes:
    """Return the judgement of a list that was read ``ago`` seconds before ``NOW``."""
    return judge_nodes(Nodes(nodes), after, NOW.wall - ago, ephemeral)


def app_state_with_nodes(*nodes: Node) -> AppState:
    """Return the app state of a cluster with one server that works, and that has just listed these nodes."""
    app_state = app_state_of(
        store_of(*(recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF, MEMBERS)))
    )
    app_state.regions.record(REGION, Reading(NODES, Nodes(nodes), NOW, 0.0), ANY_SERVER)
    return app_state
