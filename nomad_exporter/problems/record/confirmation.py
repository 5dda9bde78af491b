"""Confirmation: which problems normal work cannot explain, so that somebody should be notified.

The status page shows every problem at once, even a server that only reboots. Such a server looks like a dead server,
so its problem is confirmed only if it lasts longer than a reboot.

A fault that keeps coming back is one problem, although no single occurrence outlasts its wait.
An *occurrence* is a time in which a problem is present without a pause. A problem becomes *recurring* in three cases:

- It has started more often within ``STARTS_WINDOW`` than the ``normal_starts`` of its kind.
- It has started ``LONG_STARTS`` times within ``STARTS_WINDOW``, and these occurrences add up to ``LONG_SECONDS``.
- It was confirmed, and has come back within ``LEAST_HOLD``.

A recurring problem is confirmed, and stays in the list during its pauses. All is pure.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from heapq import nlargest
from itertools import pairwise
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.jobs.errors import CLIENT_ERRORS
from nomad_exporter.jobs.read.troubles import Phase
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import (
    Problem,
    ProblemKey,
    SymptomGroupKey,
    fault_of,
    since_instant,
    with_causes_from,
)
from nomad_exporter.problems.traits import ANY_NUMBER, STARTS_WINDOW, ProblemState

TOGETHER = 60.0
"""Problems with the same fault that begin within so many seconds are one incident, such as the loss of a rack."""

_SHARED_FAULTS = frozenset({FaultyPart.CLIENTS, FaultyPart.DRIVERS, FaultyPart.CAPACITY})

_Incident = tuple[RegionKey, FaultyPart]

LONG_STARTS = 3
"""Two rolling restarts start a problem only twice for each agent, however long the reboots take."""

LONG_SECONDS = 300.0
"""Somebody who restarts an agent a few times to try a setting does not keep the agent down for so long."""

FLICKER = 10.0
"""A shorter pause does not end an occurrence. The symptoms of one restart can alternate from one poll to the next."""

LEAST_HOLD = 120.0
MOST_HOLD = 600.0
"""A recurring problem ends when it has stayed away for twice its longest recent pause, but within these bounds."""

MAX_ABSENT = 5000
"""How many problems are remembered while they are absent. Beyond that number, the longest absent are forgotten."""

AGAIN = ", again and again"
"""What follows the title of a recurring problem. Without it, the title would be false during a pause."""


def confirm(problems: Sequence[Problem], now: float, before: Container[ProblemKey] = ()) -> list[Problem]:
    """Return the problems in the same order, each with ``is_confirmed`` decided at the Unix time ``now``.

    A cause and its effects are confirmed together, because they would otherwise be two notifications. The problem of a
    muted job confirms no other problem. The problem of a job that was confirmed ``before`` stays confirmed, also if its
    cause has ended or the job has another state.
    """
    confirmed = {problem.key for problem in problems if _has_outlasted_wait(problem, now)}
    confirmed |= {problem.key for problem in problems if _is_broken_job(problem) and problem.key in before}
    unmuted = [problem for problem in problems if not problem.about.is_muted]
    effects = [problem for problem in unmuted if problem.key in confirmed and _confirms_its_cause(problem)]
    confirmed |= {effect.cause.key for effect in effects if effect.cause}
    confirmed |= _begun_together(unmuted, confirmed)
    return [_decided(problem, is_confirmed=_is_among(confirmed, problem)) for problem in problems]


def _confirms_its_cause(problem: Problem) -> bool:
    """Return whether confirming this problem also confirms its cause.

    That holds for a broken job, because it no longer matters then whether the job's client only reboots. It also holds
    for a client that does not respond. While the list of nodes is out of date, the client's silence is the only
    evidence that its node is still lost. An implied problem is not listed, so its cause must stand for its alert.
    """
    return problem.about.job is not None or problem.repeats_its_cause or problem.is_implied


def _is_among(confirmed: Container[ProblemKey], problem: Problem) -> bool:
    if problem.is_implied or _may_recover_elsewhere(problem):
        return problem.key in confirmed
    return any(each.key in confirmed for each in problem.with_causes())


def _may_recover_elsewhere(problem: Problem) -> bool:
    """Return whether Nomad may be moving a job off a failing client, so that the job gets its usual wait.

    Such a client attracts every placement. Each deployment would otherwise add an alert, and end it a minute later.
    """
    trouble = problem.about.job.trouble if problem.about.job else None
    if trouble is None or trouble.error not in CLIENT_ERRORS or trouble.phase is Phase.GONE:
        return False
    return trouble.phase is Phase.RUNNING or not trouble.has_failed_in_replacement


def _is_broken_job(problem: Problem) -> bool:
    return problem.about.job_key is not None and problem.state is not ProblemState.NOTICE


def _decided(problem: Problem, *, is_confirmed: bool) -> Problem:
    if is_confirmed and problem.state is ProblemState.NOTICE:
        # Somebody is notified, so the status page must not be ok.
        return replace(problem, is_confirmed=True, own_state=ProblemState.WARNING)
    if problem.is_confirmed is is_confirmed:
        return problem
    return replace(problem, is_confirmed=is_confirmed)


def _has_outlasted_wait(problem: Problem, now: float) -> bool:
    if problem.is_confirmed is not None:
        return problem.is_confirmed
    if problem.repeats_its_cause and problem.cause and problem.cause.last_seen is None:
        return False  # Only its node shows whether a replacement can be expected.
    wait = problem.wait
    if wait is None or problem.since is None:
        raise ValueError(f"the finder of {problem.kind.label} must decide whether its problem is confirmed")
    seen_until = now if problem.last_seen is None else problem.last_seen
    return seen_until - problem.since.time >= wait


def _begun_together(problems: Sequence[Problem], confirmed: set[ProblemKey]) -> set[ProblemKey]:
    """Return the problems that began together with a confirmed one that has the same fault."""
    starts: dict[_Incident, dict[ProblemKey, float]] = defaultdict(dict)
    for problem in problems:
        # A restarted exporter dates all problems at its own start, so only exact starts are compared.
        if _can_share_incident(problem) and problem.since and problem.since.is_exact:
            starts[problem.region, fault_of(problem)][problem.key] = problem.since.time

    together = set()
    for by_key in starts.values():
        certain = sorted(start for key, start in by_key.items() if key in confirmed)
        together |= {key for key, start in by_key.items() if _has_near(certain, start)}
    return together


def _can_share_incident(problem: Problem) -> bool:
    if problem.state is ProblemState.NOTICE or _may_recover_elsewhere(problem):
        return False
    if problem.about.node or problem.about.job:
        return fault_of(problem) in _SHARED_FAULTS
    return problem.kind is Kind.AGENT_SILENT


def _has_near(times: Sequence[float], time: float) -> bool:
    """Return whether one of the sorted ``times`` is within ``TOGETHER`` of a ``time``."""
    index = bisect_left(times, time - TOGETHER)
    return index < len(times) and times[index] <= time + TOGETHER


class Occurrence(NamedTuple):
    """A time in which a problem was present."""

    began: Instant
    ended: Instant | None = None
    """None while the occurrence lasts."""

    is_excused: bool = True
    """Whether the problem was excused during the whole occurrence."""

    is_effect: bool = False
    """Whether the problem had a cause at any time. The starts of that cause are counted instead."""

    was_confirmed: bool = False
    """Whether the problem was confirmed when the occurrence ended."""

    @property
    def is_counted(self) -> bool:
        """Whether the occurrence counts as a start of its problem."""
        return not self.is_excused and not self.is_effect


class ProblemHistory(NamedTuple):
    """The recent past of one problem."""

    problem: Problem
    """The problem as it was last found."""

    newest: Occurrence
    """The newest occurrence."""

    earlier: tuple[Occurrence, ...] = ()
    """The counted occurrences that began within ``STARTS_WINDOW`` before the newest, and at least the last one."""

    recurs_since: Instant | None = None
    """When the first occurrence of a recurring problem began. None for any other problem."""

    forgotten: int = 0
    """The number of occurrences of a recurring problem that have left ``earlier``."""

    @property
    def returns(self) -> int:
        """How often the problem has come back."""
        occurrences = self.forgotten + len(self.earlier) + self.newest.is_counted
        return max(occurrences - 1, 1)  # The occurrence that has made a problem recurring can turn out to be an effect.


ProblemHistories = Mapping[ProblemKey, ProblemHistory]
"""The histories of the present problems, and of those that may still come back."""


def follow(
    before: ProblemHistories, found: Iterable[Problem], confirmed: Container[ProblemKey], now: Instant
) -> dict[ProblemKey, ProblemHistory]:
    """Return the histories after the problems that were ``found`` now. ``confirmed`` were confirmed until now."""
    histories = {}
    for problem in found:
        key = problem.key
        histories[key] = _present(before.get(key), problem, now)

    absent = {}
    for key, old in before.items():
        if key in histories:
            continue
        history = _absent(old, now, was_confirmed=key in confirmed)
        if _may_come_back(history, now):
            absent[key] = history
    # If a milder symptom outlasted the problem that stands for it, it would be reported after the repair.
    worst = _worst_recurring([*histories.values(), *absent.values()])
    kept = [key for key, history in absent.items() if not _is_covered(history.problem, worst)]
    if len(kept) > MAX_ABSENT:
        kept = nlargest(MAX_ABSENT, kept, key=lambda key: _worth(absent[key], now))
    return histories | {key: absent[key] for key in kept}


def _present(history: ProblemHistory | None, problem: Problem, now: Instant) -> ProblemHistory:
    if history is None:
        history = ProblemHistory(problem, Occurrence(now))
    elif history.newest.ended and (history.newest.was_confirmed or now.since(history.newest.ended) >= FLICKER):
        history = _with_new_occurrence(history, now)
    occurrence = Occurrence(
        history.newest.began,
        is_excused=history.newest.is_excused and problem.is_excused,
        is_effect=history.newest.is_effect or problem.cause is not None,
    )
    history = ProblemHistory(problem, occurrence, history.earlier, history.recurs_since, history.forgotten)
    if history.recurs_since is None and _has_become_recurring(history, now):
        return history._replace(recurs_since=history.earlier[0].began)
    return history


def _with_new_occurrence(history: ProblemHistory, now: Instant) -> ProblemHistory:
    counted = [*history.earlier, history.newest] if history.newest.is_counted else history.earlier
    recent = [occurrence for occurrence in counted if now.since(occurrence.began) <= STARTS_WINDOW] or counted[-1:]
    forgotten = history.forgotten + len(counted) - len(recent) if history.recurs_since else 0
    return history._replace(newest=Occurrence(now), earlier=tuple(recent), forgotten=forgotten)


def _has_become_recurring(history: ProblemHistory, now: Instant) -> bool:
    if not history.earlier or not history.newest.is_counted:
        return False
    previous = history.earlier[-1]
    if previous.was_confirmed and _pause(previous, history.newest) <= LEAST_HOLD:
        return True
    occurrences = [*history.earlier, history.newest]
    seconds = sum((occurrence.ended or now).since(occurrence.began) for occurrence in occurrences)
    is_frequent = len(occurrences) > history.problem.kind.value.normal_starts
    return is_frequent or (len(occurrences) >= LONG_STARTS and seconds >= LONG_SECONDS)


def _pause(occurrence: Occurrence, following: Occurrence) -> float:
    return following.began.since(occurrence.ended or following.began)


def _absent(history: ProblemHistory, now: Instant, *, was_confirmed: bool) -> ProblemHistory:
    if history.newest.ended:
        return history
    return history._replace(newest=history.newest._replace(ended=now, was_confirmed=was_confirmed))


def _may_come_back(history: ProblemHistory, now: Instant) -> bool:
    """Return whether an absent problem is worth remembering."""
    if history.problem.kind.value.normal_starts == ANY_NUMBER:
        return False
    pause = _seconds_absent(history, now)
    if history.recurs_since:
        return pause < _hold(history)
    return pause < (STARTS_WINDOW if history.earlier or history.newest.is_counted else FLICKER)


def _seconds_absent(history: ProblemHistory, now: Instant) -> float:
    return now.since(history.newest.ended or now)


def _hold(history: ProblemHistory) -> float:
    longest = max(_pause(*pair) for pair in pairwise([*history.earlier, history.newest]))
    return min(max(2 * longest, LEAST_HOLD), MOST_HOLD)


def _worth(history: ProblemHistory, now: Instant) -> tuple[bool, float]:
    return history.recurs_since is not None, -_seconds_absent(history, now)


def _worst_recurring(histories: Iterable[ProblemHistory]) -> Mapping[SymptomGroupKey, Problem]:
    """Return the worst recurring problem of each symptom group that has one."""
    recurring = [history.problem for history in histories if history.recurs_since]
    recurring.sort(key=lambda problem: problem.kind.rank, reverse=True)
    return {problem.symptom_group_key: problem for problem in recurring}


def _is_covered(problem: Problem, worst: Mapping[SymptomGroupKey, Problem]) -> bool:
    """Return whether a problem is only a milder symptom of a recurring problem."""
    if not worst or problem.state is ProblemState.NOTICE:
        return False
    recurring = worst.get(problem.symptom_group_key)
    return recurring is not None and recurring.kind.rank < problem.kind.rank


def with_histories(found: Sequence[Problem], histories: ProblemHistories, now: Instant) -> list[Problem]:
    """Return the ``found`` problems, each with a start, and the recurring problems that pause at the moment.

    A recurring problem takes the place of its milder symptoms.
    """
    problems = [_as_present(problem, histories[problem.key], now) for problem in found]
    worst = _worst_recurring(histories.values())
    if not worst:
        return problems

    problems += [
        _as_pausing(history, now) for history in histories.values() if history.recurs_since and history.newest.ended
    ]
    by_key = {problem.key: problem for problem in problems}
    covered = {key for key, problem in by_key.items() if _is_covered(problem, worst)}
    by_key |= {key: by_key[worst[by_key[key].symptom_group_key].key] for key in covered}
    return with_causes_from(by_key, [problem for problem in problems if problem.key not in covered])


def _as_present(problem: Problem, history: ProblemHistory, now: Instant) -> Problem:
    if history.recurs_since:
        return _as_recurring(problem, history, now, f"{problem.message} The fault has {tell_returns(history.returns)}.")
    began = since_instant(history.newest.began, now, is_exact=False)
    if problem.since is None:
        return replace(problem, since=began)
    # After a pause that was too short to end the occurrence, the finder dates the problem anew.
    if problem.kind.value.normal_starts != ANY_NUMBER and problem.since.time > began.time + FLICKER:
        return replace(problem, since=began)
    return problem


def _as_pausing(history: ProblemHistory, now: Instant) -> Problem:
    problem = history.problem
    message = (
        f"The fault is gone at the moment, but has {tell_returns(history.returns)}. The last time: {problem.message}"
    )
    last_seen = now.wall - _seconds_absent(history, now)
    return replace(_as_recurring(problem, history, now, message), cause=None, last_seen=last_seen)


def _as_recurring(problem: Problem, history: ProblemHistory, now: Instant, message: str) -> Problem:
    since = since_instant(history.recurs_since or now, now)
    return replace(problem, since=since, message=message, returns=history.returns, is_confirmed=True)


def tell_returns(returns: int) -> str:
    """Return the words that follow "has" in a sentence about a recurring fault."""
    return f"come back {returns} times" if returns > 1 else "come back once"
