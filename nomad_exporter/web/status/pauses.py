"""How the status page words a recurring problem during a pause.

The record keeps the title and the remedy of the last occurrence, so that a pause changes no series and no alert. But
the status page shows the present state beside the problem, and must not call a job down that runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from nomad_exporter.cluster.jobs.judge.region import RegionJobs
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, with_causes_from
from nomad_exporter.problems.record.record import Record
from nomad_exporter.problems.situation.fleet_state import FleetState
from nomad_exporter.problems.situation.region_timelines import job_statuses
from nomad_exporter.problems.situation.statuses import JobStatus
from nomad_exporter.problems.traits import Area, Severity

_ADVICE = "Find out why the fault keeps coming back. If it is back:"

_OF_RUNNING_JOB = ("job {names} runs now{place}, but keeps failing", "jobs {names} run now{place}, but keep failing")
_OF_JOB = ("job {names} keeps failing{place}", "jobs {names} keep failing{place}")
_OF_CLIENT = ("client {names} keeps failing{place}", "{count} clients keep failing{place}")
_OF_AGENT = ("{names} keeps failing{place}", "{names} keep failing{place}")

_DEPENDENCIES: Mapping[Kind, str] = {
    Kind.VAULT_FAILING: "Vault",
    Kind.REGISTRY_FAILING: "their registry",
    Kind.CSI_FAILING: "their volumes",
}


def shown_problems(record: Record, jobs: Sequence[RegionJobs], fleet_state: FleetState) -> Sequence[Problem]:
    """Return the problems of a record, the worst first. Only ``jobs`` can prove that a job runs during a pause."""
    pausing = {key for key, history in record.histories.items() if history.recurs_since and history.newest.ended}
    if not pausing:
        return record.problems
    statuses = {entry.region: job_statuses(fleet_state, entry) for entry in jobs}

    def as_shown(problem: Problem) -> Problem:
        if problem.key not in pausing:
            return problem
        job_key = problem.about.job_key
        is_running = job_key is not None and statuses.get(problem.region, {}).get(job_key) is JobStatus.RUNNING
        return _as_pausing(problem, is_running=is_running)

    problems = list(map(as_shown, record.problems))
    return worst_first(with_causes_from({problem.key: problem for problem in problems}, problems))


def _as_pausing(problem: Problem, *, is_running: bool) -> Problem:
    of_one, of_several = _OF_RUNNING_JOB if is_running else _titles(problem)
    remedy = problem.remedy
    return replace(
        problem,
        is_pausing=True,
        own_title=of_one,
        own_plural_title=of_several,
        own_severity=Severity.WARNING if is_running else problem.own_severity,
        remedy=replace(remedy, advice=f"{_ADVICE} {remedy.advice}") if remedy else None,
    )


def _titles(problem: Problem) -> tuple[str, str]:
    """Return the titles of one problem and of several. They say nothing about the present state."""
    if problem.kind in _DEPENDENCIES:
        title = f"jobs{{place}} keep failing because of {_DEPENDENCIES[problem.kind]}"
        return title, title
    if problem.about.job_key:
        return _OF_JOB
    return _OF_CLIENT if Area.CLIENTS in problem.areas else _OF_AGENT
