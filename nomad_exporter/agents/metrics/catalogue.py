"""The catalogue of the families that the polls of agents fill."""

from __future__ import annotations

from typing import Any

from nomad_exporter.agents.metrics import ANSWERS
from nomad_exporter.agents.metrics.clusters import CLUSTERS
from nomad_exporter.agents.metrics.expiry import EXPIRY
from nomad_exporter.agents.metrics.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS
from nomad_exporter.agents.metrics.transitions import TRANSITIONS
from nomad_exporter.agents.metrics.verdicts import VERDICTS
from nomad_exporter.output.metrics.family import Family

CATALOGUE: tuple[tuple[Family[Any], ...], ...] = (
    (AGENT_INFO,),
    CLUSTERS,
    VERDICTS,
    EXPIRY,
    POLLS,
    (OMITTED,),
    TRANSITIONS,
    *ANSWERS.values(),
    (OMITTED_FAMILIES,),
)
"""The tables of families, in the order of the exposition."""

_FULL_NAMES = frozenset(family.name for table in CATALOGUE for family in table)

NAMES = _FULL_NAMES | {name.removesuffix("_total") for name in _FULL_NAMES}
"""The names that an unknown stat must not take. OpenMetrics names a counter without the suffix of its samples."""
