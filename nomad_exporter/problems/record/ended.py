"""The ended problems: what the record keeps of a fault that is over. All is pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.problem import Problem, SymptomGroupKey
from nomad_exporter.problems.record.ongoing import DOWN, Downtime, OngoingProblem
from nomad_exporter.problems.traits import Severity

KEEP_SECONDS = 24 * 3600.0
"""For how long an ended problem is kept."""

MAX_ENDED = 1000
"""How many ended problems are kept. Those that were never confirmed make room first."""


class EndedProblem(NamedTuple):
    """A problem that is over."""

    problem: Problem
    began: Instant
    ended: Instant
    is_start_exact: bool
    paused_seconds: float = 0.0
    may_have_notified: bool = True
    """False if neither this exporter nor its predecessor can have raised an alert or confirmed the problem."""

    @property
    def seconds(self) -> float:
        """How long the problem has lasted, without its pauses."""
        return max(0.0, self.ended.since(self.began) - self.paused_seconds)


def _is_worth_keeping(problem: Problem) -> bool:
    """Return whether a problem says more than its cause, and was neither normal work nor a moment of doubt."""
    if problem.repeats_its_cause or problem.is_excused:
        return False
    return problem.severity is not Severity.UNKNOWN


def end(ongoing: OngoingProblem, now: Instant, *, has_successor: bool) -> Iterator[EndedProblem]:
    """Yield what is worth keeping of a fault. ``has_successor`` says that another fault of the subject goes on.

    A problem in which the subject is down lasts only for the fault's downtime. If a milder symptom stands for the
    fault, because only that symptom was confirmed, the downtime is a second ended problem.
    """
    problem = ongoing.problem
    since = problem.since
    whole = EndedProblem(
        replace(problem, remedy=None),
        ongoing.began,
        ongoing.paused_at or now,
        is_start_exact=not ongoing.is_old or (since is not None and since.is_exact),
        may_have_notified=ongoing.is_old or ongoing.has_alerted or bool(problem.is_confirmed),
    )
    downtime = None if problem.returns else ongoing.downtime
    if ongoing.is_announced or _is_worth_keeping(problem):
        yield _during(downtime, whole) if downtime and problem.kind in DOWN else whole
    if downtime is None or problem.kind in DOWN:
        return
    goes_on = has_successor and downtime.ended is None
    if not goes_on and _is_worth_keeping(downtime.problem):
        yield _during(downtime, whole)._replace(problem=replace(downtime.problem, remedy=None))


def _during(downtime: Downtime, whole: EndedProblem) -> EndedProblem:
    return whole._replace(
        began=downtime.began,
        ended=downtime.ended or whole.ended,
        paused_seconds=downtime.paused_seconds,
    )


def next_ended(
    before: Sequence[EndedProblem], new: Sequence[EndedProblem], changed: Iterable[Problem], now: Instant
) -> Sequence[EndedProblem]:
    """Return the ended problems with the ``new`` ones. ``changed`` were confirmed or have ended just now."""
    recurring_since = _recurring_since(changed)
    has_expired = bool(before) and now.since(before[0].ended) > KEEP_SECONDS
    if not (new or recurring_since or has_expired):
        return before

    def is_kept(ended: EndedProblem) -> bool:
        since = recurring_since.get(ended.problem.symptom_group_key)
        is_earlier_occurrence = since is not None and now.wall - now.since(ended.ended) >= since
        return not is_earlier_occurrence and now.since(ended.ended) <= KEEP_SECONDS

    kept = [*filter(is_kept, before), *new]
    kept.sort(key=lambda ended: (bool(ended.problem.is_confirmed), ended.ended.monotonic))
    return sorted(kept[-MAX_ENDED:], key=lambda ended: ended.ended.monotonic)


def _recurring_since(problems: Iterable[Problem]) -> Mapping[SymptomGroupKey, float]:
    """Return the start of each recurring fault by its symptom group, and by the symptom groups of its effects."""
    return {
        problem.symptom_group_key: each.since.time
        for problem in problems
        for each in problem.with_causes()
        if each.returns and each.since
    }
