"""Tallies: what a report needs to know about many jobs. They are made once after a read, so that no probe counts."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from nomad_exporter.regions.jobs.model import JobKind
from nomad_exporter.verdicts.jobs.states import Condition, JobState

if TYPE_CHECKING:
    from nomad_exporter.verdicts.jobs.verdict import JudgedJob

IDLE_STATES = frozenset({JobState.STOPPED, JobState.SCALED_TO_ZERO, JobState.DISABLED})
"""The states of a job that does not run because somebody has decided so."""

_RANKS = {condition: rank for rank, condition in enumerate(Condition)}


@dataclass(frozen=True, slots=True, kw_only=True)
class Tally:
    """A summary of some jobs of one region."""

    counts: Mapping[Condition, int]
    """The number of jobs in each condition, zeros included."""
    idle: int
    """The number of jobs in one of the ``IDLE_STATES``. Their condition is ``OK``."""
    not_ok: tuple[JudgedJob, ...]
    """The jobs whose condition is not ``OK``, in the order of ``Condition`` and then of their keys."""
    with_deployment: tuple[JudgedJob, ...]
    """The jobs that should run, and have a deployment that has not succeeded."""
    kinds_without_details: frozenset[JobKind]
    """The kinds of the jobs that should run, and were judged without the facts that need ``read-job``."""


def severity_rank(judged: JudgedJob) -> int:
    """Return the position of a job's condition among all conditions. The worst condition has the rank 0."""
    return _RANKS[judged.verdict.condition]


def tally_jobs(jobs: Collection[JudgedJob]) -> Tally:
    """Return the tally of these jobs."""
    counts = Counter(judged.verdict.condition for judged in jobs)
    active = [judged for judged in jobs if judged.verdict.state not in IDLE_STATES]
    not_ok = [judged for judged in active if not judged.verdict.ok]
    not_ok.sort(key=lambda judged: (severity_rank(judged), judged.job.key))
    return Tally(
        counts={condition: counts[condition] for condition in Condition},
        idle=len(jobs) - len(active),
        not_ok=tuple(not_ok),
        with_deployment=tuple(judged for judged in active if judged.job.deployment),
        kinds_without_details=frozenset(judged.job.kind for judged in active if not judged.job.has_details),
    )


def tally_namespaces(jobs: Iterable[JudgedJob]) -> Mapping[str, Tally]:
    """Return the tally of each namespace that has one of these jobs."""
    by_namespace: dict[str, list[JudgedJob]] = defaultdict(list)
    for judged in jobs:
        by_namespace[judged.job.key.namespace].append(judged)
    return {namespace: tally_jobs(members) for namespace, members in by_namespace.items()}
