"""The source under which the stores keep the nodes of a region and their judgement."""

from __future__ import annotations

from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.regions.lists import RegionSource

NODES: RegionSource[Nodes, JudgedNodes] = RegionSource(name="nodes", permission="node:read")
