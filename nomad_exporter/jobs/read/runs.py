"""Sums up the runs of a periodic job, and keeps their newest results after Nomad has collected the runs as garbage."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.jobs.read.endpoints.allocations import Ending
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.facts import Facts
from nomad_exporter.jobs.read.model import Outcome, Runs
from nomad_exporter.jobs.read.outcomes import launch_time, outcome_of


class Earlier(NamedTuple):
    """A periodic job at the previous read."""

    job: ListedJob
    runs: Runs


def sum_up_runs(
    job: ListedJob, runs: Sequence[ListedJob], endings: Facts[Ending], earlier: Earlier | None, now: float
) -> Runs:
    """Return what the listed ``runs`` of a job and the ``earlier`` read show together, at the Unix time ``now``."""
    outcomes = _remembered_outcomes(earlier)
    for run in runs:
        launch = launch_time(run)
        outcome = outcome_of(run, endings.of(run))
        # A result that was known does not become unclear when the run is stopped or its allocations are gone.
        if outcome is not Outcome.UNCLEAR or launch not in outcomes:
            outcomes[launch] = outcome
    active = [launch_time(run) for run in runs if not run.has_ended]
    last_launch = max(outcomes, default=None)

    idle_times = [job.submitted, last_launch or 0.0, _end_of_newest_run(runs, endings)]
    if earlier:
        idle_times.append(earlier.runs.idle_since)
    if _has_gap_in_history(job, runs, earlier):
        idle_times.append(now)
    return Runs(
        active=len(active),
        oldest_active=min(active, default=None),
        last_launch=last_launch,
        last_success=_newest(outcomes, Outcome.SUCCESS),
        last_failure=_newest(outcomes, Outcome.FAILURE),
        last_unclear=_newest(outcomes, Outcome.UNCLEAR),
        idle_since=max(idle_times),
    )


def _remembered_outcomes(earlier: Earlier | None) -> dict[float, Outcome | None]:
    """Return the outcomes that the previous read knew, by the time of the launch."""
    if earlier is None:
        return {}
    runs = earlier.runs
    known = (
        (runs.last_launch, Outcome.UNCLEAR),  # If this run was active and is gone now, nobody has seen its end.
        (runs.last_unclear, Outcome.UNCLEAR),
        (runs.last_failure, Outcome.FAILURE),
        (runs.last_success, Outcome.SUCCESS),
    )
    return {launch: outcome for launch, outcome in known if launch is not None}


def _newest(outcomes: Mapping[float, Outcome | None], wanted: Outcome) -> float | None:
    return max((launch for launch, outcome in outcomes.items() if outcome is wanted), default=None)


def _end_of_newest_run(runs: Sequence[ListedJob], endings: Facts[Ending]) -> float:
    """Return the latest time at which the newest run can have ended, or 0 if its allocations were not read."""
    if not runs:
        return 0.0
    fact = endings.by_job.get(max(runs, key=launch_time).key)
    if fact is None or fact.value is None:
        return 0.0
    return fact.value.ended or fact.first_read.wall


def _has_gap_in_history(job: ListedJob, runs: Sequence[ListedJob], earlier: Earlier | None) -> bool:
    """Return whether due times must count from now, because the exporter cannot tell if a launch was missed.

    That is so if Nomad may have collected a run that the exporter has never seen, or if the schedule may have been
    switched off until now.
    """
    if earlier is None:
        if job.launches <= len(runs):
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
