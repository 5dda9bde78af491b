"""``/v1/jobs`` with a prefix: a few of the runs of one parameterized job, however many were dispatched."""

from __future__ import annotations

import re
from functools import partial

from msgspec import Struct

from nomad_exporter.jobs.read.endpoints.fields import escape
from nomad_exporter.jobs.read.endpoints.job_list import PATH, ListedJob, decode_entries
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply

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


def active_runs_request(job: ListedJob, previous: Page | None) -> JobRequest[Page]:
    """Return the request for the oldest runs that have not ended, which are the first to get a client."""
    paging = _ONE_PAGE if previous is None or previous.is_in_order else ""
    return _request(job, 'Status != "dead"', paging, slice(RUNS_LIMIT))


def ended_runs_request(job: ListedJob, previous: Page | None, *, can_reverse: bool) -> JobRequest[Page]:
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
