"""The catalogue of the families about agents, clusters, discovery and problems.

The families about what is read from a region, such as its nodes, are in the ``SubjectMetrics`` of that subject.
"""

from __future__ import annotations

from typing import Any

from nomad_exporter.metrics.families import ANSWERS
from nomad_exporter.metrics.families.clusters import CLUSTERS
from nomad_exporter.metrics.families.discovery import DISCOVERY, OMITTED_TARGETS
from nomad_exporter.metrics.families.expiry import EXPIRY
from nomad_exporter.metrics.families.polls import AGENT_INFO, OMITTED, OMITTED_FAMILIES, POLLS
from nomad_exporter.metrics.families.problems import PROBLEMS
from nomad_exporter.metrics.families.transitions import TRANSITIONS
from nomad_exporter.metrics.families.verdicts import VERDICTS
from nomad_exporter.metrics.family import Family
from nomad_exporter.metrics.formats import Format, name_in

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
    DISCOVERY,
    (OMITTED_TARGETS,),
    (PROBLEMS,),
)
"""The tables of families, in the order of the exposition."""

NAMES = frozenset(name_in(form, family.header) for form in Format for table in CATALOGUE for family in table)
"""The names of these families in both formats. An unknown stat must not take one of these names."""
