"""The table "Ended problems": what was wrong within the last day, for how long, and why."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.record.record import EndedProblem
from nomad_exporter.problems.record.recurrence import tell_returns
from nomad_exporter.web.status.headline import cause_within_job, title
from nomad_exporter.web.status.times import Moment, duration_text, moment

MAX_CONFIRMED = 20
"""How many of the newest confirmed problems get a row."""

MAX_UNCONFIRMED = 6
"""How many of the newest other problems get a row. A day of reboots must not push out the fault of last night."""


class EndedRow(NamedTuple):
    """The row of an ended problem."""

    at: Moment
    title: str
    duration: str
    details: str


class EndedList(NamedTuple):
    """The rows, the newest first, and the number of ended problems without a row."""

    rows: Sequence[EndedRow]
    omitted: int


def list_ended(
    ended: Iterable[EndedProblem], now: Instant, *, has_several_regions: bool, has_all_rows: bool
) -> EndedList:
    """Return the table of some ``ended`` problems, which are sorted with the oldest first."""
    newest_first = list(ended)[::-1]
    shown = newest_first
    if not has_all_rows:
        confirmed = [each for each in newest_first if each.problem.is_confirmed]
        others = [each for each in newest_first if not each.problem.is_confirmed]
        shown = [*confirmed[:MAX_CONFIRMED], *others[:MAX_UNCONFIRMED]]
        shown.sort(key=lambda each: now.since(each.ended))
    rows = [_row(each, now, has_several_regions=has_several_regions) for each in shown]
    return EndedList(rows, omitted=len(newest_first) - len(shown))


def _row(ended: EndedProblem, now: Instant, *, has_several_regions: bool) -> EndedRow:
    problem = ended.problem
    cause = cause_within_job([problem])
    if problem.cause:
        cause = title([problem.cause], has_several_regions=False, is_first=False)
    sentences = [f"Cause: {cause}." if cause else problem.message]
    if cause and problem.returns:
        sentences.append(f"The fault has {tell_returns(problem.returns)}.")
    if not problem.is_confirmed:
        sentences.append("It ended before it was confirmed.")
    return EndedRow(
        at=moment(ended.ended, now),
        title=title([problem], has_several_regions=has_several_regions),
        duration=duration_text(ended.seconds, is_exact=ended.is_start_exact),
        details=" ".join(sentences),
    )
