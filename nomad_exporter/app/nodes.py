"""How the exporter reads the nodes of each region."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from nomad_exporter.config.model import Config
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.fleet import node_names
from nomad_exporter.nodes.judge.all_nodes import judge_nodes, shift_nodes
from nomad_exporter.nodes.metrics import MINIMAL_NODE_METRICS, NODE_METRICS
from nomad_exporter.nodes.read.history_source import read_nodes
from nomad_exporter.nodes.read.model import with_names
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.regions.lists import RegionList
from nomad_exporter.regions.metrics import RegionListMetrics


def wire_nodes(
    config: Config, discoveries: Iterable[Discovery] = ()
) -> RegionList[Any, Any, RegionListMetrics[Any, Any]]:
    """Return the region list of the nodes, which get the names that these ``discoveries`` have given to clients."""
    return RegionList(
        source=NODES,
        read=lambda session, _server, previous: read_nodes(session, previous),
        interval=config.poll.interval,
        timeout=config.poll.timeout,
        max_age=config.poll.max_age,
        metrics=MINIMAL_NODE_METRICS if config.settings.minimal_client_metrics else NODE_METRICS,
        annotate=partial(with_names, node_names(discoveries)),
        judge=partial(judge_nodes, ephemeral=config.ephemeral_nodes),
        shift=shift_nodes,
    )
