"""A batch job or a run: when it was launched, and how it has ended."""

from __future__ import annotations

import re

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob, Summary
from nomad_exporter.jobs.read.evidence import of_whole_allocation, trouble_of
from nomad_exporter.jobs.read.model import Ending, Outcome

_RUN_ID = re.compile(r"/periodic-([0-9]{1,11})\Z")


def launch_time(run: ListedJob) -> float:
    """Return the Unix time for which a periodic run was scheduled, or at which a run was dispatched."""
    found = _RUN_ID.search(run.id)
    return float(found[1]) if found else run.submitted


def has_mixed_results(job: ListedJob) -> bool:
    """Return whether a job has ended with both failed and completed allocations.

    The completed allocations may be successful retries, or the failed ones may have been given up.
    """
    if not job.has_ended or job.is_stopped:
        return False
    return job.has_failures and any(summary.complete > 0 for summary in job.summaries.values())


def ending_of(job: ListedJob, allocations: Allocations | None) -> Ending | None:
    """Return how a batch job or a run has ended, or None if it has not ended.

    If the ``allocations`` were not read or are gone, the summary decides. It counts a stopped allocation as complete.
    """
    if not job.has_ended:
        return None
    if job.is_stopped:
        return Ending(Outcome.UNCLEAR)
    # What has failed in an older version may no longer be wanted.
    last_attempts = [allocation for allocation in allocations or () if not allocation.is_outdated]
    if last_attempts:
        return _by_allocations(last_attempts)
    return Ending(_by_summaries(job))


def _by_allocations(last_attempts: list[Allocation]) -> Ending:
    unfinished = [allocation for allocation in last_attempts if not allocation.has_finished]
    if not unfinished:
        return Ending(Outcome.SUCCESS)
    failed = [allocation for allocation in unfinished if allocation.status in ("failed", "lost")]
    if failed:
        return Ending(Outcome.FAILURE, trouble_of(max(failed, key=lambda allocation: allocation.changed)))
    stopped = [
        allocation for allocation in unfinished if allocation.status == "complete" or allocation.desired_status != "run"
    ]
    if not stopped:
        return Ending(Outcome.UNCLEAR)
    return Ending(Outcome.INTERRUPTED, trouble_of(stopped[0]) or of_whole_allocation(stopped[0], Cause.STOPPED))


def _by_summaries(job: ListedJob) -> Outcome:
    summaries = job.summaries.values()
    if any(summary.failed + summary.lost > 0 and summary.complete <= 0 for summary in summaries):
        return Outcome.FAILURE
    # A batch job waits for a client, but a sysbatch job ends at once if no client matches.
    if job.type == "sysbatch" and all(summary == Summary() for summary in summaries):
        return Outcome.UNPLACED
    if has_mixed_results(job) or not any(summary.complete > 0 for summary in summaries):
        return Outcome.UNCLEAR
    return Outcome.SUCCESS
