"""The jobs of all regions with their statuses, as the status page lists and counts them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.check_results import GroupChecks, RegionChecks
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.fleet_state import FleetState
from nomad_exporter.problems.situation.statuses import job_statuses
from nomad_exporter.web.status.strips import JOB_LABELS, Strip, build_strip
from nomad_exporter.web.status.words import age_text

_TONES = (*Tone, None)

_GAPS = {
    GapReason.UNREAD: "the jobs have not been read",
    GapReason.OUTDATED: "the last read of the jobs is out of date",
}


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


def describe_jobs(entry: RegionJobs, numbers: Mapping[JobStatus, int], namespace: str = "") -> str:
    """Return the ``numbers`` of a region's jobs, and then the numbers of allocations by the result of their checks.

    If the numbers are those of one ``namespace``, leave out the checks, which are counted for the whole region.
    """
    jobs = _count_jobs(entry.known, numbers, namespace)
    if namespace or isinstance(entry.known, JobsGap) or not entry.known.jobs.checks.by_job:
        return jobs
    return f"{jobs}. {_count_checks(entry.known.jobs.checks, entry.checks_age)}"


def list_numbers(numbers: Mapping[str, int]) -> str:
    """Return the numbers that are not 0, each with its words, as in ``1 failing, 2 passing``."""
    return ", ".join(f"{number} {words}" for words, number in numbers.items() if number)


def count_check_results(groups: Sequence[GroupChecks]) -> str:
    """Return how many allocations of these task groups fail, start, pass or have no known result of their checks."""
    numbers = {
        "failing": sum(group.failing for group in groups),
        "unknown": sum(group.unknown for group in groups),
        "starting": sum(group.starting for group in groups),
        "passing": sum(group.passing for group in groups),
    }
    return list_numbers(numbers) or "no result yet"


def _count_checks(checks: RegionChecks, age: float | None) -> str:
    groups = [group for job in checks.by_job.values() for group in job.groups]
    allocations = format_count(sum(group.allocations for group in groups), "allocation")
    fragments = [f"Service checks of {allocations}: {count_check_results(groups)}"]
    if age is not None:
        fragments.append(f"the oldest result is {age_text(age)} old")
    if checks.is_token_passed_on:
        fragments.append("clients receive the jobs token")
    return "; ".join(fragments)


def _count_jobs(known: JudgedJobs | JobsGap, numbers: Mapping[JobStatus, int], namespace: str) -> str:
    """Return the numbers of jobs, as in ``3 jobs in the namespace shop: 1 down, 2 running``, or the gap."""
    if isinstance(known, JobsGap):
        return _GAPS.get(known.reason, known.reason.replace("_", " "))
    total = sum(numbers.values())
    if namespace and not total:
        return f"No jobs found in {name_namespaces([namespace])}"
    if not total:
        return "No jobs found. With ACLs, check what the jobs token may list"
    parts = list_numbers({status.text: numbers.get(status, 0) for status in JobStatus})
    namespaces = [namespace] if namespace else sorted(known.jobs.namespaces)
    return f"{format_count(total, 'job')} in {name_namespaces(namespaces)}: {parts}"
