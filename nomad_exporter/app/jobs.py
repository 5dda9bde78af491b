"""How the exporter reads the jobs of each region, their service checks, and the room for the loss of a client."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock
from nomad_exporter.config.jobs import JobsConfig
from nomad_exporter.config.model import Config
from nomad_exporter.drain.room.model import ROOM, ROOM_METRICS, Exemption, Room
from nomad_exporter.drain.room.read import find_exemption, find_fingerprint, is_calm, read_room
from nomad_exporter.jobs.checks.options import CheckOptions, may_have_acls
from nomad_exporter.jobs.checks.source import Checks, read_checks
from nomad_exporter.jobs.checks.summary import sum_checks
from nomad_exporter.jobs.judge.all_jobs import judge_jobs, shift_jobs
from nomad_exporter.jobs.judge.patterns import is_selected
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.metrics import CHECK_METRICS, job_metrics
from nomad_exporter.jobs.read.check_results import RegionChecks
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.options import EligibleNodes, JobOptions, SilentNodes
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session
from nomad_exporter.regions.lists import Listing, RegionList
from nomad_exporter.regions.metrics import RegionListMetrics
from nomad_exporter.regions.store import RegionStore

FindNodes = Callable[[RegionKey], Listing[Nodes, JudgedNodes] | None]
"""Returns the newest listing of the nodes of a region."""

FindJobs = Callable[[RegionKey], Listing[Jobs, JudgedJobs] | None]
"""Returns the newest listing of the jobs of a region."""

FindChecks = Callable[[RegionKey], RegionChecks]
"""Returns what is known now about the service checks of a region."""

FindSilentNodes = Callable[[RegionKey], SilentNodes]
"""Returns the nodes of a region whose death the leader may not have noticed yet."""

REFRESH_INTERVALS = 1.5
"""After how many intervals a client is asked again about passing checks. That is in every second read."""

LOOKS_PER_PAUSE = 15
"""How often in each pause the exporter looks whether a read is due. A look sends no request."""

ROOM_READ_SECONDS = 120.0
"""The time for a whole read, which sends a request for each client and each job, one after the other."""


def wire_jobs(
    config: Config,
    find_nodes: FindNodes = lambda _: None,
    find_checks: FindChecks = lambda _: RegionChecks(),
    consul: Send | None = None,
    find_jobs: FindJobs = lambda _: None,
    find_silent_nodes: FindSilentNodes | None = None,
    are_silent_nodes_known: Callable[[RegionKey], bool] = lambda _: True,
) -> list[RegionList[Any, Any, RegionListMetrics[Any, Any]]]:
    """Return the region lists of the jobs and of their service checks.

    ``consul`` sends a request to Consul, if Consul is configured.
    """
    jobs = RegionList(
        source=JOBS,
        read=partial(_read_jobs, config.jobs, find_nodes, find_jobs, find_silent_nodes),
        clusters=config.jobs.clusters,
        is_due=lambda region: find_jobs(region) is not None or are_silent_nodes_known(region),
        has_jobs_token=True,
        interval=config.jobs.interval,
        timeout=config.jobs.timeout,
        max_age=config.jobs.max_age,
        metrics=job_metrics(config.jobs.meta_keys),
        annotate=lambda region, answer: replace(answer, checks=find_checks(region)),
        annotates_from=CHECKS,
        judge=partial(judge_jobs, config.jobs.critical, muted=config.jobs.muted),
        shift=shift_jobs,
    )
    checks = RegionList(
        source=CHECKS,
        read=partial(_read_checks, config, consul),
        clusters=jobs.clusters,
        interval=config.checks.interval,
        timeout=config.checks.timeout,
        max_age=jobs.max_age,
        metrics=CHECK_METRICS,
        judge=lambda answer, previous, _now: sum_checks(answer, previous),
    )
    return [jobs, checks]


def _read_jobs(
    config: JobsConfig,
    find_nodes: FindNodes,
    find_jobs: FindJobs,
    find_silent_nodes: FindSilentNodes | None,
    session: Session,
    server: Snapshot,
    previous: Jobs | None,
) -> Jobs | Failure:
    """Read the jobs with the options that follow from the configuration, and from what is known about the server."""
    region = server.server_region
    nodes = _recent_nodes(find_nodes, server)
    jobs = find_jobs(region) if region else None
    options = replace(
        options_of(server),
        meta_keys=config.meta_keys,
        is_required=server.agent.cluster in config.required_clusters,
        eligible_nodes=nodes.answer.eligible if nodes else None,
        expected_nodes=nodes.judgement.expected if nodes else None,
        nodes_age=session.began.since(nodes.requested) if nodes else 0.0,
        read_eligible_nodes=partial(_read_eligible_nodes, session),
        faulty_namespaces=_faulty_namespaces(jobs),
        follows_outage=jobs is not None and not jobs.is_fresh(session.began),
    )
    if find_silent_nodes and region:
        options = replace(options, silent_nodes=find_silent_nodes(region))
    if nodes is None and previous is None:
        options = replace(options, nodes_age=math.inf)
    return read_jobs(session, options, previous)


def _faulty_namespaces(jobs: Listing[Jobs, JudgedJobs] | None) -> frozenset[str]:
    not_ok = jobs.judgement.not_ok if jobs else ()
    return frozenset(judged.job.key.namespace for judged in not_ok if judged.needs_access_check)


def _read_eligible_nodes(session: Session) -> EligibleNodes | None:
    nodes = read_node_list(session, None)
    return None if isinstance(nodes, Failure) else nodes.eligible


def _read_checks(
    config: Config, consul: Send | None, session: Session, server: Snapshot, previous: Checks | None
) -> Checks | Failure:
    options = CheckOptions(
        jobs=options_of(server),
        wants_nomad=config.checks.nomad,
        may_have_acls=may_have_acls(server.agent, server.server_answer),
        consul=consul,
        is_critical=partial(is_selected, patterns=config.jobs.critical),
        refresh_seconds=config.checks.interval * REFRESH_INTERVALS,
    )
    return read_checks(session, options, previous)


def options_of(server: Snapshot) -> JobOptions:
    """Return the options that follow from what is known about a server."""
    answer = server.server_answer
    return JobOptions(
        has_jobs_token=answer is not None and server.agent.credentials.jobs_token_file is not None,
        version=answer.version if answer else "",
    )


def _recent_nodes(find_nodes: FindNodes, server: Snapshot) -> Listing[Nodes, JudgedNodes] | None:
    """Return the nodes in the region of a server, or None if there is no recent list of nodes."""
    region = server.server_region
    nodes = find_nodes(region) if region else None
    # An outdated list lacks the nodes that have joined since, and would hide every failure on them.
    if nodes and server.last_poll_ended and nodes.is_fresh(server.last_poll_ended):
        return nodes
    return None


def wire_room(
    config: Config, regions: RegionStore[Any], clock: Clock, pause: float
) -> RegionList[Any, Any, RegionListMetrics[Any, Any]]:
    """Return the region list of the room. It is read wherever jobs are, at most once in ``pause`` seconds."""
    return RegionList(
        source=ROOM,
        read=partial(_read, regions),
        clusters=config.jobs.clusters,
        is_due=partial(_is_due, regions, clock, pause),
        interval=pause / LOOKS_PER_PAUSE,
        timeout=ROOM_READ_SECONDS,
        max_age=math.inf,
        metrics=ROOM_METRICS,
        annotate=partial(_with_changes, regions, clock),
        annotates_from=JOBS,
        judge=lambda room, _previous, _now: room,
    )


def _is_due(regions: RegionStore[Any], clock: Clock, pause: float, region: RegionKey) -> bool:
    now = clock()
    last = regions.get(region, ROOM)
    if last and (now.since(last.answered) < pause or last.answer.outdated_at is None):
        return False
    jobs = regions.get(region, JOBS)
    nodes = regions.get(region, NODES)
    if jobs is None or nodes is None or jobs.answer.obstacle or not (jobs.is_fresh(now) and nodes.is_fresh(now)):
        return False
    if find_exemption(nodes.judgement) is Exemption.TOO_LARGE:
        return True  # A large fleet is hardly ever calm.
    return is_calm(jobs.judgement, nodes.judgement, last.answer if last else Room(), now.wall + jobs.skew_at(now))


def _read(regions: RegionStore[Any], session: Session, server: Snapshot, previous: Room | None) -> Room:
    region = server.server_region
    jobs = regions.get(region, JOBS) if region else None
    nodes = regions.get(region, NODES) if region else None
    if jobs is None or nodes is None:
        return Room(outdated_at=session.began)  # A reload has removed the region.
    room = read_room(session, options_of(server), jobs.answer, nodes.judgement, previous or Room())
    return replace(room, server=server.agent.name)


def _with_changes(regions: RegionStore[Any], clock: Clock, region: RegionKey, room: Room) -> Room:
    jobs = regions.get(region, JOBS)
    nodes = regions.get(region, NODES)
    if (
        room.outdated_at
        or jobs is None
        or nodes is None
        or room.fingerprint == find_fingerprint(jobs.answer, nodes.judgement)
    ):
        return room
    return replace(room, outdated_at=clock())
