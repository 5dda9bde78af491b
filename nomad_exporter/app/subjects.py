"""The subjects that the exporter reads from each region."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.config.jobs import JobsConfig
from nomad_exporter.config.model import Config
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.node_names import node_names
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.source import JobOptions, read_jobs
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.metrics.families.jobs import job_metrics
from nomad_exporter.metrics.families.nodes import NODE_METRICS
from nomad_exporter.metrics.subject_metrics import SubjectMetrics
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.history_source import read_nodes
from nomad_exporter.nodes.read.model import Nodes, with_names
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session
from nomad_exporter.regions.listing import Listing
from nomad_exporter.regions.subject import Subject

FindNodes = Callable[[RegionKey], Listing[Nodes, JudgedNodes] | None]
"""Returns the newest listing of the nodes of a region."""


def subjects(
    config: Config, discoveries: Iterable[Discovery] = (), find_nodes: FindNodes = lambda _: None
) -> list[Subject[Any, Any, SubjectMetrics[Any, Any]]]:
    """Return all subjects under this configuration, including those that are switched off."""
    nodes = Subject(
        source=NODES,
        read=lambda session, _server, previous: read_nodes(session, previous),
        is_enabled=True,
        interval=config.poll.interval,
        timeout=config.poll.timeout,
        max_age=config.poll.max_age,
        metrics=NODE_METRICS,
        annotate=partial(with_names, node_names(discoveries)),
        judge=judge_nodes,
    )
    jobs = Subject(
        source=JOBS,
        read=partial(_read_jobs, config.jobs, find_nodes),
        is_enabled=bool(config.jobs.clusters),
        clusters=config.jobs.clusters,
        interval=config.jobs.interval,
        timeout=config.jobs.timeout,
        max_age=config.jobs.max_age,
        metrics=job_metrics(config.jobs.meta_keys),
        judge=partial(judge_jobs, config.jobs.critical, muted=config.jobs.muted),
    )
    return [nodes, jobs]


def _read_jobs(
    config: JobsConfig, find_nodes: FindNodes, session: Session, server: Snapshot, previous: Jobs | None
) -> Jobs | Failure:
    """Read the jobs with the options that follow from the configuration, and from what is known about the server."""
    answer = server.server_answer
    nodes = _recent_nodes(find_nodes, server)
    options = JobOptions(
        meta_keys=config.meta_keys,
        is_required=server.agent.cluster in config.required_clusters,
        eligible_nodes=nodes.eligible_ids if nodes else None,
        nodes_index=nodes.index if nodes else None,
        has_jobs_token=answer is not None and server.agent.credentials.jobs_token_file is not None,
        version=answer.version if answer else "",
    )
    return read_jobs(session, options, previous)


def _recent_nodes(find_nodes: FindNodes, server: Snapshot) -> Nodes | None:
    """Return the nodes in the region of a server, or None if there is no recent list of nodes."""
    region = server.server_region
    nodes = find_nodes(region) if region else None
    # An outdated list lacks the nodes that have joined since, and would hide every failure on them.
    if nodes and server.last_poll_ended and nodes.is_fresh(server.last_poll_ended):
        return nodes.answer
    return None
