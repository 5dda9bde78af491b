"""How the exporter finds out whether each region has room for the loss of a client."""

from __future__ import annotations

import math
from dataclasses import replace
from functools import partial
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.app.job_subjects import options_of
from nomad_exporter.base.clock import Clock
from nomad_exporter.config.model import Config
from nomad_exporter.drain.room.read import read_room
from nomad_exporter.drain.room.subject import ROOM, ROOM_METRICS, Exemption, Room
from nomad_exporter.drain.room.timing import find_exemption, find_marks, is_calm
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.session import Session
from nomad_exporter.regions.metrics import SubjectMetrics
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.regions.subject import Subject

LOOKS_PER_PAUSE = 15
"""How often in each pause the exporter looks whether a read is due. A look sends no request."""

READ_SECONDS = 120.0
"""The time for a whole read, which sends a request for each client and each job, one after the other."""


def room_subject(
    config: Config, regions: RegionStore[Any], clock: Clock, pause: float
) -> Subject[Any, Any, SubjectMetrics[Any, Any]]:
    """Return the subject of the room. It is read wherever jobs are, at most once in ``pause`` seconds."""
    return Subject(
        source=ROOM,
        read=partial(_read, regions),
        clusters=config.jobs.clusters,
        is_due=partial(_is_due, regions, clock, pause),
        interval=pause / LOOKS_PER_PAUSE,
        timeout=READ_SECONDS,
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
    if room.outdated_at or jobs is None or nodes is None or room.marks == find_marks(jobs.answer, nodes.judgement):
        return room
    return replace(room, outdated_at=clock())
