"""The jobs on the status page: those that need attention, the worst first, then deployments, then each region."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count, format_list, truncate
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs
from nomad_exporter.jobs.judge.states import Condition, JobState
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs, severity_rank
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.headlines import MAX_HEADLINE_NAME
from nomad_exporter.web.status.job_regions import RegionRow, region_row
from nomad_exporter.web.status.job_rows import JobRow, job_row
from nomad_exporter.web.status.names import region_name

MAX_JOBS = 25
"""How many jobs that need attention get a row, and how many deployments. The rest are only counted."""

MAX_ALL_JOBS = 500
"""Replaces ``MAX_JOBS`` on the page with all rows. Ten thousand rows would take megabytes, and help nobody."""

_MENTIONED = (JobState.AWAITING_PROMOTION, JobState.DEPLOYMENT_PAUSED, JobState.ROLLED_BACK, JobState.DEPLOYING)
"""The states that get a row although they need no attention. Deployments that wait for a person come first."""

_HEADLINE_WORDS: Mapping[Condition, str] = {
    Condition.DOWN: "is down",
    Condition.STARTING: "does not run yet",
    Condition.DEGRADED: "is degraded",
    Condition.FAULTY: "needs attention",
}
"""What the headline says about a job that needs attention, the worst first."""


@dataclass(frozen=True, slots=True)
class JobList:
    """The rows of the first jobs of a list, and the number of the remaining jobs."""

    rows: tuple[JobRow, ...] = ()
    omitted: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class JobsOverview:
    """What the status page says about jobs. Without ``regions``, it says nothing."""

    regions: tuple[RegionRow, ...] = ()
    problems: JobList = JobList()
    """The jobs that need attention, the worst first."""
    deployments: JobList = JobList()
    unread: int = 0
    """The number of jobs whose condition is unknown."""

    @property
    def tone(self) -> Tone:
        """The worst tone of any job or region. Jobs that are not monitored are no fault."""
        tones = {row.tone for row in self.problems.rows}
        tones.update(note.tone for region in self.regions for note in region.notes if note.tone)
        if any(region.is_unknown for region in self.regions):
            tones.add(Tone.UNKNOWN)
        return next((tone for tone in Tone if tone in tones), Tone.OK)

    @property
    def problem(self) -> str:
        """A clause about the worst job, which also counts the others. Empty if no job needs attention."""
        if not self.problems.rows:
            return ""
        worst = self.problems.rows[0]
        clause = f"{truncate(worst.name, MAX_HEADLINE_NAME)} {_HEADLINE_WORDS[worst.condition]}"
        if worst.region:
            clause += f" in {worst.region}"
        others = len(self.problems.rows) + self.problems.omitted - 1
        if others == 1:
            return f"{clause}; 1 more job needs attention"
        return f"{clause}; {others} more jobs need attention" if others else clause

    @property
    def doubt(self) -> str:
        """A clause about what should be known about jobs, and is not. It never begins with a name, and may be empty."""
        unknown = [region for region in self.regions if region.is_unknown]
        if unknown:
            return f"the state of jobs{self._where(unknown)} is unknown"
        if self.unread:
            return f"the state of {format_count(self.unread, 'job')} is unknown"
        incomplete = [region for region in self.regions if any(note.tone for note in region.notes)]
        if incomplete:
            return f"jobs{self._where(incomplete)} are read only in part"
        return ""

    @property
    def unmonitored(self) -> str:
        """A clause about the regions whose jobs are not monitored. Empty if there are none."""
        regions = [region for region in self.regions if region.gap is GapReason.NOT_MONITORED]
        if not regions:
            return ""
        return f"jobs{self._where(regions)} are not monitored"

    def _where(self, regions: Sequence[RegionRow]) -> str:
        if len(regions) == len(self.regions):
            return ""
        return f" in {format_list([region.name for region in regions])}"


NO_JOBS = JobsOverview()
"""The jobs of a page that is not about jobs."""


class _RegionalJob(NamedTuple):
    """A job, and the names that its row and its commands give to its region. An empty name is left out."""

    judged: JudgedJob
    region: str
    region_option: str


def build_jobs_overview(regions: Sequence[RegionJobs], now: Instant, *, has_all_rows: bool = False) -> JobsOverview:
    """Build what the page says about the jobs of the ``regions``. ``has_all_rows`` raises the limit of rows."""
    problems: list[_RegionalJob] = []
    deployments: list[_RegionalJob] = []
    unread = 0
    has_several_names = len({entry.region.name for entry in regions}) > 1
    for entry in regions:
        known = entry.known
        if not isinstance(known, JudgedJobs):
            continue
        name = region_name(entry.region) if len(regions) > 1 else ""
        option = entry.region.name if has_several_names else ""
        needing_attention = (job for job in known.not_ok if job.verdict.condition in _HEADLINE_WORDS)
        problems += [_RegionalJob(job, name, option) for job in needing_attention]
        deployments += [_RegionalJob(job, name, option) for job in _find_deployments(known)]
        unread += known.counts[Condition.UNKNOWN]
    limit = MAX_ALL_JOBS if has_all_rows else MAX_JOBS
    return JobsOverview(
        regions=tuple(region_row(entry) for entry in regions),
        problems=_job_list(heapq.nsmallest(limit, problems, key=_problem_rank), len(problems), now),
        deployments=_job_list(heapq.nsmallest(limit, deployments, key=_deployment_rank), len(deployments), now),
        unread=unread,
    )


def _find_deployments(known: JudgedJobs) -> Iterable[JudgedJob]:
    return (job for job in known.tally.with_deployment if job.verdict.state in _MENTIONED and job.verdict.ok)


def _problem_rank(job: _RegionalJob) -> tuple[int, bool]:
    """Return a sort key that puts the worst condition first, and within a condition the critical jobs."""
    return severity_rank(job.judged), not job.judged.is_critical


def _deployment_rank(job: _RegionalJob) -> int:
    return _MENTIONED.index(job.judged.verdict.state)


def _job_list(shown: Sequence[_RegionalJob], total: int, now: Instant) -> JobList:
    rows = tuple(job_row(job.judged, job.region, job.region_option, now) for job in shown)
    return JobList(rows, omitted=total - len(shown))
