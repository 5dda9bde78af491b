"""Steady state: the time in which the same problems lead to the same record, so that no step needs to be computed.

A thousand jobs can stay broken for days. If you add a rule that changes the record as time passes, also change this
module, so that a steady state ends when that rule is due.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.record import FIRST_LOOK_SECONDS, KEEP_SECONDS, Record

CLOCK_TOLERANCE = 0.5
"""If the wall clock is set by more seconds than this, the problems get new starts."""


class SteadyState(NamedTuple):
    """For so many ``seconds`` after it ``began``, the record stays the same if the same problems are ``found``."""

    found: Sequence[Problem]
    began: Instant
    seconds: float

    def lasts(self, found: Sequence[Problem], now: Instant) -> bool:
        """Return whether a step with the problems that were ``found`` now would change nothing."""
        passed = now.since(self.began)
        was_clock_set = abs(now.wall - self.began.wall - passed) > CLOCK_TOLERANCE
        return passed < self.seconds - CLOCK_TOLERANCE and not was_clock_set and found == self.found


def find_steady_state(before: Record, found: Sequence[Problem], after: Record) -> SteadyState:
    """Return the steady state that follows a step. It lasts for 0 seconds unless that step has changed nothing."""
    if after.problems != before.problems or _follows_the_past(after):
        return SteadyState(found, after.at, 0.0)
    waiting = [problem for problem in (*after.problems, *after.implied) if not problem.is_confirmed]
    deadlines = [_seconds_until_confirmed(problem, after.at) for problem in waiting]
    deadlines += [KEEP_SECONDS - after.at.since(oldest.ended) for oldest in after.ended[:1]]
    if after.first_look_began:
        deadlines.append(FIRST_LOOK_SECONDS - after.at.since(after.first_look_began))
    return SteadyState(found, after.at, min(deadlines, default=math.inf))


def _follows_the_past(record: Record) -> bool:
    """Return whether the record still waits for the return of a problem, or for an all-clear."""
    may_return = any(history.newest.ended or history.earlier for history in record.histories.values())
    return may_return or any(not pending.is_listed for pending in record.all_clears.values())


def _seconds_until_confirmed(problem: Problem, now: Instant) -> float:
    """Return the time until the wait of a problem's kind is over. If it is over, only new evidence can confirm it."""
    wait = problem.wait
    if wait is None or problem.since is None:
        return math.inf
    remaining = problem.since.time + wait - now.wall
    return remaining if remaining > 0 else math.inf
