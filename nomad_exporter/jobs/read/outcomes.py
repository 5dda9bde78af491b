"""What the list of jobs says about a batch job or a periodic run: when it was launched, and how it has ended."""

from __future__ import annotations

import re

from nomad_exporter.jobs.read.endpoints.allocations import Ending
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Outcome

_RUN_ID = re.compile(r"/periodic-([0-9]{1,11})\Z")


def launch_time(run: ListedJob) -> float:
    """Return the Unix time for which a periodic run was scheduled. It is the end of the run's ID."""
    found = _RUN_ID.search(run.id)
    return float(found[1]) if found else run.submitted


def has_mixed_results(job: ListedJob) -> bool:
    """Return whether a job has ended with both failed and completed allocations.

    The completed allocations may be successful retries, or the failed ones may have been given up.
    """
    if not job.has_ended or job.is_stopped:
        return False
    summaries = job.summaries.values()
    has_failures = any(summary.failed + summary.lost > 0 for summary in summaries)
    return has_failures and any(summary.complete > 0 for summary in summaries)


def outcome_of(job: ListedJob, ending: Ending | None) -> Outcome | None:
    """Return how a batch job or a run has ended, or None if it has not ended.

    ``ending`` is what its allocations show, if they were read.
    """
    if not job.has_ended:
        return None
    # The allocations of a stopped job count as complete.
    if job.is_stopped:
        return Outcome.UNCLEAR
    if ending and ending.ended is not None:
        return ending.outcome
    summaries = job.summaries.values()
    if any(summary.failed + summary.lost > 0 and summary.complete <= 0 for summary in summaries):
        return Outcome.FAILURE
    if has_mixed_results(job) or not any(summary.complete > 0 for summary in summaries):
        return Outcome.UNCLEAR
    return Outcome.SUCCESS
