"""Selections of problems, for the outputs that are about only a part of what the exporter monitors."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from nomad_exporter.problems.problem import Problem, with_causes_from

IsSelected = Callable[[Problem], bool]


def only(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` in the same order. A problem loses a cause that is not selected."""
    selected = list(filter(is_selected, problems))
    return with_causes_from({problem.key: problem for problem in selected}, selected)


def with_causes_and_effects(problems: Sequence[Problem], is_selected: IsSelected) -> list[Problem]:
    """Return the selected ``problems`` together with their causes and their effects, in the same order."""
    related = [problem for problem in problems if any(map(is_selected, problem.with_causes()))]
    keys = {each.key for problem in related for each in problem.with_causes()}
    return [problem for problem in problems if problem.key in keys]
