"""The problems of registries, Vault and CSI plugins. The exporter knows them only by the errors of jobs.

A missing new image, a missing secret and a request that Vault denies stay faults of each job. So does the failure of a
shared database, because Nomad does not know that dependency.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.jobs.errors import REGISTRY_ERRORS, VAULT_ERRORS, TaskError, describe_error, retry_advice
from nomad_exporter.jobs.read.client_symptoms import SEVERAL_JOBS
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, Problem, ProblemKey

MAX_REASONS = 6
"""The maximum number of errors that a problem names. Each CSI plugin counts as one."""

_KINDS: Mapping[TaskError, Kind] = {
    **dict.fromkeys(VAULT_ERRORS, Kind.VAULT_FAILING),
    **dict.fromkeys(REGISTRY_ERRORS, Kind.REGISTRY_FAILING),
    TaskError.CSI_PLUGIN_UNHEALTHY: Kind.CSI_FAILING,
    TaskError.CSI_PLUGIN_MISSING: Kind.CSI_FAILING,
    TaskError.VOLUME_UNSCHEDULABLE: Kind.CSI_FAILING,
}

_PROVEN_BY_ONE_JOB = frozenset({*VAULT_ERRORS, TaskError.CSI_PLUGIN_UNHEALTHY})


class _AffectedJob(NamedTuple):
    """The problem of a job, and the error of a dependency with which the job has failed."""

    problem: Problem
    trouble: Trouble
    error: TaskError

    @property
    def dependency(self) -> tuple[RegionKey, Kind, int | None, str]:
        """What tells one dependency from another. One outage can have several errors."""
        return self.problem.region, _KINDS[self.error], self.trouble.registry, self.trouble.detail


def with_dependencies(problems: Sequence[Problem]) -> list[Problem]:
    """Return the ``problems``, together with a problem for each dependency because of which jobs have failed.

    A region gets at most one problem of each kind, which becomes the cause of these jobs' problems.
    That problem lasts as long as its effects, because only the next attempt of a job can show a repair.
    """
    affected_jobs = list(_find_affected_jobs(problems))
    if not affected_jobs:
        return list(problems)
    jobs_by_dependency = Counter(affected.dependency for affected in affected_jobs)
    by_fault: dict[tuple[RegionKey, Kind], list[_AffectedJob]] = defaultdict(list)
    for affected in affected_jobs:
        if affected.error in _PROVEN_BY_ONE_JOB or jobs_by_dependency[affected.dependency] >= SEVERAL_JOBS:
            by_fault[affected.problem.region, _KINDS[affected.error]].append(affected)

    faults = []
    cause_by_effect: dict[ProblemKey, Problem] = {}
    for (region, kind), own in by_fault.items():
        fault = _problem(region, kind, own)
        faults.append(fault)
        cause_by_effect |= {affected.problem.key: fault for affected in own}
    return [*faults, *(_with_cause(problem, cause_by_effect.get(problem.key)) for problem in problems)]


def _with_cause(problem: Problem, cause: Problem | None) -> Problem:
    return replace(problem, cause=cause) if cause else problem


def _find_affected_jobs(problems: Sequence[Problem]) -> Iterator[_AffectedJob]:
    for problem in problems:
        judged = problem.about.job
        trouble = judged.trouble.to_repair if judged and judged.trouble else None
        if trouble is None or trouble.error is None or trouble.error not in _KINDS:
            continue
        is_of_docker_itself = trouble.error in REGISTRY_ERRORS and trouble.registry is None
        if not is_of_docker_itself:
            yield _AffectedJob(problem, trouble, trouble.error)


def _problem(region: RegionKey, kind: Kind, affected_jobs: Sequence[_AffectedJob]) -> Problem:
    clauses = {describe_error(affected.error, affected.trouble.detail) for affected in affected_jobs}
    reasons = printable(", or ".join(sorted(clauses)[:MAX_REASONS]))
    names = sorted(truncate(affected.problem.name, MAX_NAME_LENGTH) for affected in affected_jobs)
    # Vault is first unreachable and then sealed when it restarts, so the newest error has the right advice.
    newest = max(affected_jobs, key=lambda affected: affected.trouble.last_failure)
    example = min(
        (affected.problem for affected in affected_jobs if affected.error is newest.error), key=lambda each: each.name
    )
    of_example = example.remedy or NO_REMEDY
    advice = f"{newest.error.row.advice} {retry_advice(newest.error)}".rstrip()
    return Problem(
        kind=kind,
        region=region,
        message=f"At the last attempt of {format_list(names)}, {reasons}.",
        details=f"{reasons} at their last attempt.",
        remedy=Remedy(advice, of_example.command, stable_command=of_example.stable_command),
        is_confirmed=False,  # A confirmed effect confirms it.
        is_excused=all(affected.problem.is_excused for affected in affected_jobs),
    )
