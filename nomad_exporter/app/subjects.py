"""The subjects that the exporter reads from each region."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from nomad_exporter.config.model import Config
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.node_names import node_names
from nomad_exporter.metrics.families.nodes import NODE_METRICS
from nomad_exporter.metrics.subject_metrics import SubjectMetrics
from nomad_exporter.regions.nodes.model import with_names
from nomad_exporter.regions.nodes.source import NODES
from nomad_exporter.regions.subject import Subject


def subjects(config: Config, discoveries: Iterable[Discovery] = ()) -> list[Subject[Any, SubjectMetrics[Any, Any]]]:
    """Return all subjects under this configuration, including those that are switched off."""
    return [
        Subject(
            source=NODES,
            is_enabled=True,
            interval=config.poll.interval,
            timeout=config.poll.timeout,
            max_age=config.poll.max_age,
            metrics=NODE_METRICS,
            annotate=partial(with_names, node_names(discoveries)),
        ),
    ]
