"""The jobs of all regions with their statuses, as the status page lists them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.fleet_state import FleetState
from nomad_exporter.problems.situation.region_timelines import job_statuses
from nomad_exporter.web.status.strips import JOB_LABELS, Strip, build_strip

_TONES = (*Tone, None)


class ShownJob(NamedTuple):
    """A job in the newest read of its region."""

    read: RegionJobs
    judged: JudgedJob
    status: JobStatus

    @property
    def region(self) -> RegionKey:
        """The region of the job."""
        return self.read.region

    @property
    def is_outdated(self) -> bool:
        """Whether the read is too old to tell the present state of the job."""
        return self.read.outdated is not None

    @property
    def name(self) -> str:
        """The namespace and the ID, as in ``shop/payments``."""
        return str(self.judged.job.key)

    @property
    def summary(self) -> str:
        """What was measured, as a fragment."""
        summary = self.judged.verdict.summary
        return f"when it was last read: {summary}" if self.is_outdated else summary


class JobRow(NamedTuple):
    """The row of a job."""

    job: ShownJob
    strip: Strip


def find_jobs(
    regions: Sequence[RegionJobs], fleet_state: FleetState, limit: int | None = None, namespace: str = ""
) -> list[ShownJob]:
    """Return the jobs of these regions: by the tone of their status, the worst first, then by region and name.

    With a ``limit``, return only the first so many jobs. With a ``namespace``, return only its jobs.
    """
    return list(islice(_worst_first(regions, fleet_state, namespace), limit))


def _worst_first(regions: Sequence[RegionJobs], fleet_state: FleetState, namespace: str) -> Iterator[ShownJob]:
    statuses = [job_statuses(fleet_state, entry) for entry in regions]
    if namespace:
        statuses = [{key: each[key] for key in each if key.namespace == namespace} for each in statuses]
    for tone in _TONES:
        for entry, by_key in zip(regions, statuses, strict=True):
            jobs = entry.last_known.by_key if entry.last_known else {}
            yield from (ShownJob(entry, jobs[key], status) for key, status in by_key.items() if status.tone is tone)


def job_row(job: ShownJob, fleet_state: FleetState, now: Instant) -> JobRow:
    """Return the row of a job, whose status may have changed since the check that made ``fleet_state``."""
    timeline = fleet_state.timeline_of(job.region, JOBS, job.judged.job.key)
    timeline = timeline.after(job.status.text, job.status.tone, now)
    return JobRow(job, build_strip([timeline], JOB_LABELS, now))
