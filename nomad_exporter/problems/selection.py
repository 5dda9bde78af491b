"""Selections of problems, for the outputs that are about only a part of what the exporter monitors."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence

from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, ProblemKey, with_causes_from
from nomad_exporter.problems.traits import Area

IsSelected = Callable[[Problem], bool]

_CausesOfRegions = Mapping[ProblemKey, Sequence[Problem]]


def only(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` in the same order. A problem loses a cause that is not selected."""
    selected = list(filter(is_selected, problems))
    return with_causes_from({problem.key: problem for problem in selected}, selected)


def concerns_jobs(problem: Problem, jobs: JobSelection) -> bool:
    """Return whether a problem is about the selected jobs, or about all jobs of a region."""
    key = problem.about.job_key
    if key is None:
        return Area.JOBS in problem.areas
    return jobs.job in ("", key.id) and jobs.namespace in ("", key.namespace)


def with_causes(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` together with their causes, in the same order."""
    return _in_order(filter(is_selected, problems), problems, _causes_of_regions(problems))


def with_causes_and_effects(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` together with their causes and their effects, in the same order."""
    of_regions = _causes_of_regions(problems)
    related = [problem for problem in problems if any(map(is_selected, _with_all_causes(problem, of_regions)))]
    return _in_order(related, problems, of_regions)


def _in_order(chosen: Iterable[Problem], problems: Sequence[Problem], of_regions: _CausesOfRegions) -> list[Problem]:
    """Return the ``chosen`` problems and all their causes, in the order of the ``problems``."""
    keys = {each.key for problem in chosen for each in _with_all_causes(problem, of_regions)}
    return [problem for problem in problems if problem.key in keys]


def _causes_of_regions(problems: Sequence[Problem]) -> _CausesOfRegions:
    return {problem.key: causes_of_region(problem, problems) for problem in problems if not problem.name}


def _with_all_causes(problem: Problem, of_regions: _CausesOfRegions) -> Iterator[Problem]:
    for each in problem.with_causes():
        yield each
        yield from of_regions.get(each.key, ())


def causes_of_region(effect: Problem, problems: Sequence[Problem]) -> list[Problem]:
    """Return the cause of a problem that is about a whole region, and all ``problems`` that are like this cause.

    The problem of a cluster has only the first of its dead servers as its cause, but a reader needs all of them.
    """
    if effect.cause is None:
        return []
    likeness = _likeness(effect.cause)
    return [problem for problem in problems if _likeness(problem) == likeness]


def _likeness(problem: Problem) -> Hashable:
    # The reason of a silent server only tells how its polls fail, and for how long they have failed.
    reason = None if problem.kind is Kind.AGENT_SILENT else problem.reason
    return problem.kind, problem.region, reason, problem.about.is_only_client, problem.is_pausing
