"""The runs of each job: those of periodic jobs from the list of jobs, and dispatched runs from their own lists."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from nomad_exporter.jobs.read.endpoints.dispatched import Page, active_runs_request, ended_runs_request
from nomad_exporter.jobs.read.endpoints.job_list import JobList, ListedJob
from nomad_exporter.jobs.read.facts import NO_FACTS, FactKind, Facts, read_missing_facts, refresh_facts
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.session import JobSession

KINDS_WITH_RUNS = (JobKind.PERIODIC, JobKind.PARAMETERIZED)


@dataclass(frozen=True, slots=True)
class RunLists:
    """The known runs of the jobs in a list."""

    job_list: JobList
    active: Facts[Page] = NO_FACTS
    ended: Facts[Page] = NO_FACTS

    @property
    def has_changed(self) -> bool:
        """Whether a page of dispatched runs differs from the previous read."""
        return self.active.has_changed or self.ended.has_changed

    def of(self, job: ListedJob) -> Sequence[ListedJob]:
        """Return the known runs of a job."""
        if job.kind is not JobKind.PARAMETERIZED:
            return self.job_list.runs.get(job.key, ())
        pages = (self.active.of(job), self.ended.last_known(job))
        # A run can end between the two requests.
        return list({run.key: run for page in pages if page for run in page.runs}.values())

    def series_of(self, job: ListedJob) -> list[Sequence[ListedJob]]:
        """Return the runs of a job, divided by what has launched them. Each dispatched schedule has its own series."""
        by_parent: dict[str, list[ListedJob]] = {}
        for run in self.of(job):
            by_parent.setdefault(run.parent_id, []).append(run)
        return list(by_parent.values())

    def is_read(self, job: ListedJob) -> bool:
        """Return whether the runs that matter are known."""
        needed = []
        if _has_dispatched_runs(job):
            needed.append(self.ended.of(job))
        if _has_active_dispatched_runs(job):
            needed.append(self.active.of(job))
        return all(page is not None and page.is_usable for page in needed)


def read_run_lists(
    session: JobSession, jobs: Sequence[ListedJob], job_list: JobList, previous: RunLists | None, *, can_reverse: bool
) -> RunLists:
    """Return the runs of these ``jobs``. Request the dispatched runs of the jobs that have changed."""
    before = previous or RunLists(job_list)

    def revision(job: ListedJob) -> Hashable:
        # The runs of a dispatched schedule count in the summary of that schedule, which the list leaves out.
        # Such a copy keeps its schedule if a new version of the job has none.
        active = before.active.last_known(job)
        has_copies = job.has_schedule or (active is not None and any(run.has_schedule for run in active.runs))
        return job_list.index if has_copies else job.summary_index

    active_kind: FactKind[Page] = FactKind(
        request=lambda job: active_runs_request(job, before.active.last_known(job)),
        revision=revision,
        # The summary of an active run changes without that of its parent.
        is_unsettled=lambda _job, page, _seconds: bool(page.runs) or not page.is_usable,
        keeps_outdated=True,
    )
    ended_kind: FactKind[Page] = FactKind(
        request=lambda job: ended_runs_request(job, before.ended.last_known(job), can_reverse=can_reverse),
        revision=revision,
        is_unsettled=lambda _job, page, _seconds: not page.is_usable,
        keeps_outdated=True,
    )
    with_runs = list(filter(_has_dispatched_runs, jobs))
    with_active = list(filter(_has_active_dispatched_runs, with_runs))
    active = read_missing_facts(session, active_kind, with_active, before.active)
    active = refresh_facts(session, active_kind, with_active, active)
    ended = read_missing_facts(session, ended_kind, with_runs, before.ended)
    ended = refresh_facts(session, ended_kind, with_runs, ended)
    return RunLists(job_list, active, ended)


def _has_dispatched_runs(job: ListedJob) -> bool:
    return job.launches > 0 and job.kind is JobKind.PARAMETERIZED and not job.is_stopped


def _has_active_dispatched_runs(job: ListedJob) -> bool:
    return _has_dispatched_runs(job) and job.active_launches > 0
