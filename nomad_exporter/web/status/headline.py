"""The headline of the status page, and the titles of problems: what an operator must know first."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list, truncate
from nomad_exporter.jobs.judge.texts import describe_trouble
from nomad_exporter.problems.kinds import NOT_MONITORED, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.confirmation import AGAIN
from nomad_exporter.problems.selection import causes_of_region
from nomad_exporter.problems.traits import ProblemState

MAX_NAMES = 3
"""How many agents, nodes or jobs a title names. The others are only counted."""

MAX_NAME_LENGTH = 60
"""The maximum length of the name of an agent, a node or a job in a title."""

JUST_CHANGED = "Something has just changed"
"""The headline if a row shows a fault that the record of problems does not have yet."""


class Headline(NamedTuple):
    """The worst problem, and what a reader must know beside it. All parts but the first are clauses in lower case."""

    main: str
    cause: str = ""
    remarks: Sequence[str] = ()
    """How many other problems there are, and what is not monitored."""

    def __str__(self) -> str:
        first = f"{self.main}: {self.cause}" if self.cause else self.main
        return "; ".join([first, *self.remarks])


def headline(problems: Sequence[Problem], if_fine: str, *, has_several_regions: bool) -> Headline:
    """Return the worst kind of the ``problems`` with its cause, or else ``if_fine``."""

    def clause(alike: Sequence[Problem]) -> str:
        return title(alike, has_several_regions=has_several_regions, is_first=False) if alike else ""

    gaps = [[problem for problem in problems if problem.kind is kind] for kind in NOT_MONITORED]
    remarks = [clause(gap) for gap in gaps if gap]
    faults = [problem for problem in problems if problem.state is not ProblemState.NOTICE]
    if not faults:
        return Headline(if_fine, remarks=remarks)

    first = faults[0]
    if first.state is ProblemState.UNKNOWN and first.cause:
        # "The state is unknown" helps less than its cause, such as a missing token file. So lead with the cause.
        first = first.cause
    worst = [problem for problem in faults if title_key(problem) == title_key(first)]
    causes = _causes_of(worst, problems)
    named = {problem.key for problem in (*worst, *causes)}
    # An effect counts with its cause.
    others = [problem for problem in faults if problem.cause is None and problem.key not in named]
    if others:
        remarks.insert(0, _count_others(others))
    cause = clause(causes) or cause_within_job(worst)
    return Headline(title(worst, has_several_regions=has_several_regions), cause, remarks)


def _count_others(problems: Sequence[Problem]) -> str:
    count = format_count(len(problems), "more problem")
    critical = sum(problem.is_urgent for problem in problems)
    return f"{count} ({critical} critical)" if critical else count


def cause_within_job(problems: Sequence[Problem]) -> str:
    """Return what an allocation shows, such as an exit code, if the ``problems`` are about a single job."""
    judged = problems[0].about.job
    return describe_trouble(judged.verdict.trouble) if judged and len(problems) == 1 else ""


def _causes_of(effects: Sequence[Problem], problems: Sequence[Problem]) -> list[Problem]:
    """Return the causes of the ``effects``, if all have a cause and one title can name them all."""
    causes = [effect.cause for effect in effects if effect.cause]
    if len(causes) < len(effects) or len(set(map(title_key, causes))) > 1:
        return []
    if effects[0].name:
        return causes
    keys = {cause.key for effect in effects for cause in causes_of_region(effect, problems)}
    return [problem for problem in problems if problem.key in keys]


def title_key(problem: Problem) -> Hashable:
    """Return what problems must have in common to share a title."""
    # The usual title would claim elections in a region whose servers only lose contact with their leader.
    needs_own_title = problem.is_pausing or problem.kind is Kind.LEADER_FLAPPING
    # One title cannot name both agents and a region, as with the certificates of agents and that of their CA.
    return problem.kind, bool(problem.name), problem.own_title if needs_own_title else ""


def title(
    problems: Sequence[Problem], *, has_several_regions: bool, is_first: bool = True, cuts_names: bool = True
) -> str:
    """Return the title of some problems of one kind. ``is_first`` says that the title begins a sentence."""
    subjects = dict.fromkeys((problem.region, problem.name) for problem in problems)
    # The usual title of the kind fits all problems, so it wins unless each of them has a title of its own.
    model = next((problem for problem in problems if not problem.own_plural_title), problems[0])
    template = model.title_template(is_plural=len(subjects) > 1, is_first=is_first)
    regions = format_list([region.place for region in dict.fromkeys(region for region, _ in subjects)])
    names = [truncate(name, MAX_NAME_LENGTH) if cuts_names else name for _, name in subjects]
    clause = template.format(
        names=format_list(names, limit=MAX_NAMES),
        count=len(subjects),
        regions=regions,
        place=f" in {regions}" if has_several_regions else "",
    )
    needs_suffix = all(problem.returns and not problem.is_pausing for problem in problems)
    return clause + AGAIN if needs_suffix else clause
