"""Selections of problems, for the outputs that are about only a part of what the exporter monitors."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence

from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, with_causes_from

IsSelected = Callable[[Problem], bool]


def only(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` in the same order. A problem loses a cause that is not selected."""
    selected = list(filter(is_selected, problems))
    return with_causes_from({problem.key: problem for problem in selected}, selected)


def with_causes_and_effects(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` together with their causes and their effects, in the same order."""
    of_regions = {problem.key: causes_of_region(problem, problems) for problem in problems if not problem.name}

    def with_all_causes(problem: Problem) -> Iterator[Problem]:
        for each in problem.with_causes():
            yield each
            yield from of_regions.get(each.key, ())

    related = [problem for problem in problems if any(map(is_selected, with_all_causes(problem)))]
    keys = {each.key for problem in related for each in with_all_causes(problem)}
    return [problem for problem in problems if problem.key in keys]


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
