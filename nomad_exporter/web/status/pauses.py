"""How the status page words a recurring problem during a pause.

The record keeps the title and the remedy of the last occurrence, so that a pause changes no series and no alert. But
the status page shows the present state beside the problem, and must not call a job down that runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, with_causes_from
from nomad_exporter.problems.record.record import Record
from nomad_exporter.problems.situation.statuses import job_status
from nomad_exporter.problems.traits import Area, ProblemState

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


def shown_problems(record: Record, jobs: Sequence[RegionJobs]) -> Sequence[Problem]:
    """Return the problems of a record, the worst first. Only ``jobs`` can prove that a job runs during a pause."""
    pausing = {key for key, history in record.histories.items() if history.recurs_since and history.newest.ended}
    if not pausing:
        return record.problems
    reads = {entry.region: entry for entry in jobs}

    def as_shown(problem: Problem) -> Problem:
        return _as_pausing(problem, reads.get(problem.region)) if problem.key in pausing else problem

    problems = list(map(as_shown, record.problems))
    return worst_first(with_causes_from({problem.key: problem for problem in problems}, problems))


def _as_pausing(problem: Problem, read: RegionJobs | None) -> Problem:
    status = _status_when_read(problem.about.job_key, read)
    is_running = status is JobStatus.RUNNING and read is not None and read.outdated is None
    # If the last read showed no fault, the job stays amber, even if an outage of the servers has made that read old.
    is_mild = status is not None and status.tone in (Tone.OK, Tone.UNKNOWN)
    of_one, of_several = _OF_RUNNING_JOB if is_running else _titles(problem)
    remedy = problem.remedy
    return replace(
        problem,
        is_pausing=True,
        own_title=of_one,
        own_plural_title=of_several,
        own_state=ProblemState.WARNING if is_mild else problem.own_state,
        remedy=replace(remedy, advice=f"{_ADVICE} {remedy.advice}") if remedy else None,
    )


def _status_when_read(key: JobKey | None, read: RegionJobs | None) -> JobStatus | None:
    """Return the status of a job in the newest read, however old that is. None if that read has no such job."""
    known = read.last_known if read else None
    judged = known.by_key.get(key) if known and key else None
    return job_status(judged, is_outdated=False) if judged else None


def _titles(problem: Problem) -> tuple[str, str]:
    """Return the titles of one problem and of several. They say nothing about the present state."""
    if problem.kind in _DEPENDENCIES:
        title = f"jobs{{place}} keep failing because of {_DEPENDENCIES[problem.kind]}"
        return title, title
    if problem.about.job_key:
        return _OF_JOB
    return _OF_CLIENT if Area.CLIENTS in problem.areas else _OF_AGENT
