"""The headline of the status page, and the titles of problems: what an operator must know first, in one line."""

from __future__ import annotations

from collections.abc import Sequence

from nomad_exporter.base.text import format_count, format_list, truncate
from nomad_exporter.conclusions.problems.kinds import NOT_MONITORED, Severity
from nomad_exporter.conclusions.problems.problem import Problem
from nomad_exporter.web.status.names import region_name

MAX_CLAUSES = 2
"""How many kinds of problems the headline names. The other problems are only counted."""

MAX_NAMES = 3
"""How many agents, nodes or jobs a title names. The others are only counted."""

MAX_NAME_LENGTH = 60
"""The maximum length of the name of an agent, a node or a job in a title."""


def headline(problems: Sequence[Problem], if_fine: str, *, has_several_regions: bool) -> str:
    """Return the worst of the ``problems`` with their causes, or else ``if_fine``. End with what is not monitored."""
    clauses: list[str] = []
    unnamed = [problem for problem in problems if problem.severity is not Severity.NOTICE]
    while unnamed and len(clauses) < MAX_CLAUSES:
        alike = [problem for problem in unnamed if problem.kind is unnamed[0].kind]
        causes = _causes_of(alike, problems)
        titles = [
            title(part, has_several_regions=has_several_regions, is_first=not clauses and part is alike)
            for part in (alike, causes)
            if part
        ]
        clauses.append(": ".join(titles))
        named = {*alike, *causes}
        unnamed = [problem for problem in unnamed if named.isdisjoint(problem.with_causes())]
    others = sum(problem.cause is None for problem in unnamed)  # An effect counts with its cause.
    if others:
        clauses.append(format_count(others, "more problem"))
    if not clauses:
        clauses.append(if_fine)

    for kind in NOT_MONITORED:
        gaps = [problem for problem in problems if problem.kind is kind]
        if gaps:
            clauses.append(title(gaps, has_several_regions=has_several_regions, is_first=False))
    return "; ".join(clauses)


def _causes_of(effects: Sequence[Problem], problems: Sequence[Problem]) -> list[Problem]:
    """Return the causes of the ``effects``, if all have a cause and one title can name them all."""
    causes = [effect.cause for effect in effects if effect.cause]
    if len(causes) < len(effects) or len({cause.kind for cause in causes}) > 1:
        return []
    if effects[0].name:
        return causes
    # The problem of a cluster has only the first of its dead servers as its cause, but the reader needs all of them.
    likenesses = {_likeness(cause) for cause in causes}
    return [problem for problem in problems if _likeness(problem) in likenesses]


def _likeness(problem: Problem) -> tuple[object, ...]:
    return problem.kind, problem.region, problem.reason


def title(problems: Sequence[Problem], *, has_several_regions: bool, is_first: bool = True) -> str:
    """Return the title of some problems of one kind. ``is_first`` says that the title begins a sentence."""
    subjects = dict.fromkeys((problem.region, problem.name) for problem in problems)
    template = problems[0].kind.value.template(is_plural=len(subjects) > 1, is_first=is_first)
    regions = format_list([region_name(region) for region in dict.fromkeys(region for region, _ in subjects)])
    return template.format(
        names=format_list([truncate(name, MAX_NAME_LENGTH) for _, name in subjects], limit=MAX_NAMES),
        count=len(subjects),
        regions=regions,
        place=f" in {regions}" if has_several_regions else "",
    )
