"""All sources and metric families that the exporter declares, for the documents, the dashboards and the tests."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from nomad_exporter.agents.metrics.polls import OMITTED_FAMILIES
from nomad_exporter.agents.metrics.render import CATALOGUE
from nomad_exporter.agents.metrics.verdicts import CLUSTERS
from nomad_exporter.app.jobs import wire_jobs, wire_room
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.base.clock import now
from nomad_exporter.config.model import build_config
from nomad_exporter.discovery.metrics import DISCOVERY, OMITTED_TARGETS
from nomad_exporter.drain.room.model import ROOM
from nomad_exporter.jobs.checks import allocations
from nomad_exporter.jobs.metrics import JOB_LABELS, job_metrics
from nomad_exporter.jobs.read.endpoints import job_list
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.session import NomadRequest
from nomad_exporter.nomad.sources import SOURCES, Source
from nomad_exporter.output.metrics.family import Family
from nomad_exporter.problems.metrics import BESIDE_DUE, DUE, PROBLEMS
from nomad_exporter.regions.metrics import render_listing
from nomad_exporter.regions.store import RegionStore
from tests.support.settings import settings

_CONFIG = build_config(settings(), agents=())
_SUBJECTS = [wire_nodes(_CONFIG), *wire_jobs(_CONFIG), wire_room(_CONFIG, RegionStore(render_listing), now, 1)]
_JOB_METRICS = job_metrics(())
_SUBJECT_METRICS = [region_list.metrics for region_list in _SUBJECTS]

ALL_SOURCES: tuple[Source[Any], ...] = (*SOURCES, *(each.source for each in _SUBJECTS if each.source is not ROOM))
"""The sources about an agent, followed by those about a region, except the room, whose failures are only notices."""

MAIN_REQUESTS: Mapping[Source[Any], NomadRequest[Any]] = {
    **{source: source for source in SOURCES},
    NODES: NODE_LIST,
    JOBS: replace(job_list.job_list_request((), now(), None), path=job_list.PATH),
    CHECKS: replace(allocations.list_request("", frozenset(), JobOptions()), path="/v1/allocations"),
}
"""The request for the main endpoint of each source, without its query."""

ONE_ENDPOINT_SOURCES = tuple(source for source in ALL_SOURCES if source not in (JOBS, CHECKS))
"""The sources whose answers are decoded from one kind of reply. Jobs and checks are joined from several endpoints."""

FAMILIES: tuple[Family[Any], ...] = (
    *(family for table in CATALOGUE for family in table),
    *DISCOVERY,
    OMITTED_TARGETS,
    PROBLEMS,
    DUE,
    *BESIDE_DUE,
    *(family for metrics in _SUBJECT_METRICS for family in metrics.families),
)
"""The families about agents, clusters, discovery and problems, followed by the families of the region lists."""

FAMILY_NAMES = frozenset(family.name for family in FAMILIES)

_NOT_ABOUT_AN_AGENT = (
    *CLUSTERS,
    *DISCOVERY,
    OMITTED_FAMILIES,
    OMITTED_TARGETS,
    PROBLEMS,
    DUE,
    *BESIDE_DUE,
    *(family for metrics in _SUBJECT_METRICS for family in metrics.region_families),
)


def all_labels(family: Family[Any]) -> tuple[str, ...]:
    """Return the names of all labels of a family, including those of the agent, node or job that it is about."""
    if family in _NOT_ABOUT_AN_AGENT:
        return family.labels
    if family in _JOB_METRICS.item_families:
        return (*JOB_LABELS, *family.labels)
    return ("agent", "nomad_cluster", *family.labels)
