"""Sums up the runs of a job, and keeps their newest results after Nomad has collected the runs as garbage."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob, Summary
from nomad_exporter.jobs.read.evidence import of_whole_allocation, trouble_of
from nomad_exporter.jobs.read.facts import Facts
from nomad_exporter.jobs.read.model import UNSUCCESSFUL, Ending, JobKind, Outcome, Runs

_UNCLEAR = Ending(Outcome.UNCLEAR)

_RUN_ID = re.compile(r"/periodic-([0-9]{1,11})\Z")


class Earlier(NamedTuple):
    """A job with runs at the previous read."""

    job: ListedJob
    runs: Runs


def sum_up_runs(
    job: ListedJob,
    runs: Sequence[ListedJob],
    allocations: Facts[Allocations] | None,
    earlier: Earlier | None,
    now: float,
    *,
    blocks_launches: bool = False,
) -> Runs:
    """Return what the listed ``runs`` of a job and the ``earlier`` read show together, at the Unix time ``now``.

    ``allocations`` is None if the token may not read them. ``blocks_launches`` says that Nomad launches no run while
    another run is active.
    """
    endings = _remembered_endings(earlier)
    for run in runs:
        launch = launch_time(run)
        ending = ending_by_facts(run, allocations)
        if _adds_to(ending, endings.get(launch)):
            endings[launch] = ending
    active = [launch_time(run) for run in runs if not run.has_ended]
    last_launch = max(endings, default=None)

    idle_times = [job.submitted, last_launch or 0.0]
    if blocks_launches:
        idle_times.append(_end_of_newest_run(runs, allocations))
    if earlier:
        idle_times.append(earlier.runs.idle_since)
    if _has_gap_in_history(job, runs, earlier):
        idle_times.append(now)
    last_failure = _newest(endings, UNSUCCESSFUL)
    failure = _failure(endings, last_failure, runs)
    # Dispatched runs work side by side on different inputs, and those that fail usually end last.
    is_dispatched = job.kind is JobKind.PARAMETERIZED and not job.has_schedule
    return Runs(
        active=len(active),
        oldest_active=min(active, default=None),
        last_launch=last_launch,
        last_success=_newest(endings, {Outcome.SUCCESS}),
        last_failure=last_failure,
        failure=failure,
        overlap_until=failure.trouble.began if failure.trouble and is_dispatched else 0.0,
        last_unclear=_newest(endings, {Outcome.UNCLEAR}),
        idle_since=max(idle_times),
    )


def _failure(endings: Mapping[float, Ending | None], launch: float | None, runs: Sequence[ListedJob]) -> Ending:
    """Return the ending of the unsuccessful run that was launched at this time."""
    failure = None if launch is None else endings[launch]
    if failure is None:
        return Ending(Outcome.FAILURE)
    if failure.trouble is None or any(launch_time(run) == launch for run in runs):
        return failure
    # Nomad has collected the run, so no command can show its allocation any more.
    origin = replace(failure.trouble.origin, allocation_id="")
    return replace(failure, trouble=replace(failure.trouble, origin=origin))


def ending_by_facts(run: ListedJob, allocations: Facts[Allocations] | None) -> Ending | None:
    """Return how a batch job or a run has ended. ``allocations`` is None if the token may not read them."""
    if allocations is None:
        return _ending_of(run, None)
    own = allocations.of(run)
    ending = _ending_of(run, own)
    # Until the allocations are read, the run may have been killed, which must not end an earlier failure.
    if own is None and ending and ending.outcome is Outcome.SUCCESS:
        return _UNCLEAR
    return ending


def _adds_to(new: Ending | None, known: Ending | None) -> bool:
    """Return whether an ending says more. A known result stays when the run is stopped or its allocations are gone."""
    if new is None or known is None:
        return True
    if new.outcome is Outcome.UNCLEAR:
        return False
    has_same_evidence = new.trouble is not None or known.trouble is None
    return has_same_evidence or (known.outcome is Outcome.FAILURE and new.outcome is Outcome.SUCCESS)


def _remembered_endings(earlier: Earlier | None) -> dict[float, Ending | None]:
    """Return the endings that the previous read knew, by the time of the launch."""
    if earlier is None:
        return {}
    runs = earlier.runs
    known = (
        (runs.last_launch, _UNCLEAR),  # If this run was active and is gone now, nobody has seen its end.
        (runs.last_unclear, _UNCLEAR),
        (runs.last_failure, runs.failure),
        (runs.last_success, Ending(Outcome.SUCCESS)),
    )
    return {launch: ending for launch, ending in known if launch is not None}


def _newest(endings: Mapping[float, Ending | None], wanted: Collection[Outcome]) -> float | None:
    return max((launch for launch, ending in endings.items() if ending and ending.outcome in wanted), default=None)


def _end_of_newest_run(runs: Sequence[ListedJob], allocations: Facts[Allocations] | None) -> float:
    """Return the latest time at which the newest run can have ended, or 0 if its allocations were not read."""
    if not runs or allocations is None:
        return 0.0
    newest = max(runs, key=launch_time)
    fact = allocations.by_job.get(newest.key)
    if not newest.has_ended or fact is None or fact.value is None:
        return 0.0
    return max((allocation.changed for allocation in fact.value), default=fact.first_read.wall)


def _has_gap_in_history(job: ListedJob, runs: Sequence[ListedJob], earlier: Earlier | None) -> bool:
    """Return whether due times must count from now, because the exporter cannot tell if a launch was missed.

    That is so if Nomad may have collected a run that the exporter has never seen, or if the schedule may have been
    switched off until now.
    """
    if earlier is None:
        # ``nomad system reconcile summaries`` forgets the collected runs, and moves the index of the summary.
        is_count_reliable = bool(runs) or job.summary_index == job.create_index
        if job.launches <= len(runs) and is_count_reliable:
            return False
        # Nomad never collects an active run. If the newest listed run is active, later runs may already be gone.
        return not runs or not max(runs, key=launch_time).has_ended
    # A revert can switch the schedule on again, and keeps the submit time of the old version.
    if job.spec_index != earlier.job.spec_index and job.submitted <= earlier.job.submitted:
        return True
    last_launch = earlier.runs.last_launch or 0.0
    if any(launch_time(run) > last_launch for run in runs):
        return False
    was_active_run_collected = earlier.runs.active > 0 and not runs
    return job.launches > earlier.job.launches or was_active_run_collected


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


def _ending_of(job: ListedJob, allocations: Allocations | None) -> Ending | None:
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
