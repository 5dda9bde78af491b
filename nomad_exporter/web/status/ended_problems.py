"""The table "Ended problems": what was wrong within the last day, for how long, and why."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import groupby
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.ended import EndedProblem
from nomad_exporter.problems.record.recurrence import tell_returns
from nomad_exporter.web.status.ended_incidents import EndedIncident, find_incidents
from nomad_exporter.web.status.headline import MAX_NAMES, cause_within_job, title
from nomad_exporter.web.status.times import Moment, age_text, moment, span_text

MAX_CONFIRMED = 20
"""How many of the newest confirmed incidents get a row."""

MAX_UNCONFIRMED = 6
"""How many of the newest other incidents get a row. A day of reboots must not push out the fault of last night."""

PRECISE_SECONDS = 3600
"""Durations below this limit are shown with their seconds. Otherwise, 95 seconds would be shown as "1m"."""

_title = partial(title, cuts_names=False)
"""Titles in this table keep long names whole, because the rest of a row does not repeat the name."""


class EndedEffect(NamedTuple):
    """The effects of one kind."""

    title: str
    duration: str


class EndedRow(NamedTuple):
    """The row of an incident. Its times and its duration are those of its causes."""

    began: Moment
    ended: Moment
    title: str
    duration: str
    details: str
    effects: Sequence[EndedEffect]

    @property
    def period(self) -> str:
        """The start and the end, as in ``2026-11-30 12:00:00Z to 12:05:00Z``. The same date is not repeated."""
        date, _ = self.began.time.split()
        return f"{self.began.time} to {self.ended.time.removeprefix(date).lstrip()}"


class EndedList(NamedTuple):
    """The rows, the newest first, and the number of incidents without a row."""

    rows: Sequence[EndedRow]
    omitted: int


def list_ended(
    ended: Iterable[EndedProblem], now: Instant, *, has_several_regions: bool, has_all_rows: bool
) -> EndedList:
    """Return the table of some ``ended`` problems."""

    def age(incident: EndedIncident) -> float:
        return now.since(incident.ended)

    newest_first = sorted(find_incidents(ended), key=age)
    shown = newest_first
    if not has_all_rows:
        confirmed = [incident for incident in newest_first if incident.is_confirmed]
        others = [incident for incident in newest_first if not incident.is_confirmed]
        shown = sorted([*confirmed[:MAX_CONFIRMED], *others[:MAX_UNCONFIRMED]], key=age)
    rows = [_row(each, now, has_several_regions=has_several_regions, has_all_rows=has_all_rows) for each in shown]
    return EndedList(rows, omitted=len(newest_first) - len(shown))


def _row(incident: EndedIncident, now: Instant, *, has_several_regions: bool, has_all_rows: bool) -> EndedRow:
    causes = sorted(incident.causes, key=lambda each: each.problem.name)
    details = _describe(causes[0].problem)
    if len(causes) > 1:
        described = causes if has_all_rows else causes[:MAX_NAMES]
        details = " ".join(f"{each.problem.name} {_duration([each])}: {_describe(each.problem)}" for each in described)
    if not incident.may_have_notified:
        # The rules for Nomad's telemetry can still have reported a part of it, such as a lack of memory.
        details += " It ended too soon for an alert, so nobody was notified by the exporter."
    return EndedRow(
        began=moment(incident.began, now),
        ended=moment(incident.ended, now),
        title=_title([each.problem for each in causes], has_several_regions=has_several_regions),
        duration=_duration(causes),
        details=details,
        effects=_list_effects(incident.effects, has_all_rows=has_all_rows),
    )


def _describe(problem: Problem) -> str:
    cause = cause_within_job([problem])
    # The problem of a cluster has only the first of its dead servers as its cause, but its message names them all.
    if problem.cause and problem.name:
        cause = _title([problem.cause], has_several_regions=False, is_first=False)
    if not cause:
        return problem.message
    if problem.returns:
        return f"Cause: {cause}. The fault has {tell_returns(problem.returns)}."
    return f"Cause: {cause}."


def _list_effects(effects: Iterable[EndedProblem], *, has_all_rows: bool) -> list[EndedEffect]:
    """Return a line for each kind of effect, the worst first. With ``has_all_rows``, each effect has its own line."""
    worst_first = sorted(effects, key=lambda each: (each.problem.kind.rank, each.problem.name))
    if has_all_rows:
        groups = [[each] for each in worst_first]
    else:
        groups = [list(alike) for _, alike in groupby(worst_first, key=lambda each: each.problem.kind)]
    return [
        EndedEffect(_title([each.problem for each in group], has_several_regions=False), _duration(group))
        for group in groups
    ]


def _duration(problems: Sequence[EndedProblem]) -> str:
    """Return for how long at least one of the problems was present, as in ``for 4m``."""
    first, *later = sorted(problems, key=lambda each: each.began.monotonic)
    seconds = first.seconds
    counted_until = first.ended.monotonic
    for each in later:
        start = max(each.began.monotonic, counted_until)
        counted_until = max(each.ended.monotonic, start)
        seconds += min(counted_until - start, each.seconds)
    span = age_text(seconds) if seconds < PRECISE_SECONDS else span_text(seconds)
    return f"for {span}" if first.is_start_exact else f"for at least {span}"
