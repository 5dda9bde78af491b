"""The runs of each job: those of periodic jobs from the list of jobs, and dispatched runs from their own lists."""

from __future__ import annotations

import re
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec import Struct

from nomad_exporter.jobs.read.endpoints.fields import escape
from nomad_exporter.jobs.read.endpoints.job_list import PATH, JobList, ListedJob, decode_entries
from nomad_exporter.jobs.read.facts import NO_FACTS, FactKind, Facts, read_missing_facts, refresh_facts
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.reply import Reply

KINDS_WITH_RUNS = (JobKind.PERIODIC, JobKind.PARAMETERIZED)

RUNS_LIMIT = 20
"""How many ended runs, and how many active runs, of a parameterized job are judged."""

REVERSE_VERSION = (1, 8)
"""The oldest Nomad that can list the newest jobs first."""

_PLAIN_ID = re.compile(r"/dispatch-[0-9]{10}-[0-9a-f]{8}\Z")
_ONE_PAGE = f"&per_page={RUNS_LIMIT + 1}"


class Page(Struct, frozen=True, kw_only=True, gc=False):
    """Some runs of a parameterized job, the oldest first."""

    runs: tuple[ListedJob, ...] = ()
    is_cut: bool = False
    """Whether the job has further runs of this kind."""
    is_in_order: bool = True
    """Whether Nomad's order of the IDs is that of time. It is not with ``-id-prefix-template``, or with a schedule."""
    is_usable: bool = True
    """False if only the first page was read, and it may lack the runs that matter. Then all runs must be read."""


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
        request=lambda job: _active_runs_request(job, before.active.last_known(job)),
        revision=revision,
        # The summary of an active run changes without that of its parent.
        is_unsettled=lambda _job, page, _seconds: bool(page.runs) or not page.is_usable,
        keeps_outdated=True,
    )
    ended_kind: FactKind[Page] = FactKind(
        request=lambda job: _ended_runs_request(job, before.ended.last_known(job), can_reverse=can_reverse),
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


def _active_runs_request(job: ListedJob, previous: Page | None) -> JobRequest[Page]:
    """Return the request for the oldest runs that have not ended, which are the first to get a client."""
    paging = _ONE_PAGE if previous is None or previous.is_in_order else ""
    return _request(job, 'Status != "dead"', paging, slice(RUNS_LIMIT))


def _ended_runs_request(job: ListedJob, previous: Page | None, *, can_reverse: bool) -> JobRequest[Page]:
    """Return the request for the newest runs that have ended."""
    paging = _newest_page(job, previous, can_reverse=can_reverse)
    return _request(job, 'Status == "dead"', paging, slice(-RUNS_LIMIT, None))


def _newest_page(job: ListedJob, previous: Page | None, *, can_reverse: bool) -> str:
    if previous and not previous.is_in_order:
        return ""
    if can_reverse:
        return f"&reverse=true{_ONE_PAGE}"
    if previous and len(previous.runs) == RUNS_LIMIT:
        # The list begins at this token. Only the first read of an older Nomad has to fetch all runs.
        return "&next_token=" + escape(f"{job.namespace}.{previous.runs[0].id}")
    return ""


def _request(job: ListedJob, condition: str, paging: str, kept: slice) -> JobRequest[Page]:
    prefix = escape(f"{job.id}/dispatch-")
    if job.has_schedule:
        condition += ' and ID contains "/periodic-"'  # The dispatched copies launch runs, but are none.
    path = f"{PATH}?namespace={escape(job.namespace)}&prefix={prefix}&filter={escape(condition)}{paging}"
    return JobRequest(path, partial(_decode, kept, is_paged=bool(paging)), accepts_gzip=True)


def _decode(kept: slice, reply: Reply, *, is_paged: bool) -> Page:
    # A user may register a job whose ID looks like that of a run.
    runs = [run for run in decode_entries(reply, ()) if run and run.parent_id]
    is_in_order = all(_PLAIN_ID.search(run.id) for run in runs)
    if is_paged and len(runs) > RUNS_LIMIT and not is_in_order:
        return Page(is_in_order=False, is_usable=False)
    # Each dispatched copy of a periodic job has runs of its own, which those of another copy must not hide.
    by_parent: dict[str, list[ListedJob]] = {}
    for run in sorted(runs, key=lambda run: run.submitted):
        by_parent.setdefault(run.parent_id, []).append(run)
    selected = tuple(run for own_runs in by_parent.values() for run in own_runs[kept])
    return Page(runs=selected, is_cut=len(selected) < len(runs), is_in_order=is_in_order)
