"""Recurrence: a fault that keeps coming back is one problem, although no single spell outlasts its wait.

A *spell* is a time in which a problem is present without a pause. A problem becomes *recurring* in three cases:

- It has started more often within ``WINDOW`` than the ``normal_starts`` of its kind.
- It has started ``LONG_STARTS`` times within ``WINDOW``, and these spells add up to ``LONG_SECONDS``.
- It was confirmed, and has come back within ``LEAST_HOLD``.

A recurring problem is confirmed, and stays in the list during its pauses. All is pure.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from heapq import nlargest
from itertools import pairwise
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.problem import Problem, ProblemKey, TopicKey, since_instant, with_causes_from
from nomad_exporter.problems.traits import ANY_NUMBER, Severity

WINDOW = 900.0
"""The seconds within which the starts of a problem are counted."""

LONG_STARTS = 3
"""Two rolling restarts start a problem only twice for each agent, however long the reboots take."""

LONG_SECONDS = 300.0
"""Somebody who restarts an agent a few times to try a setting does not keep the agent down for so long."""

FLICKER = 10.0
"""A shorter pause does not end a spell. The symptoms of one restart can alternate from one poll to the next."""

LEAST_HOLD = 120.0
MOST_HOLD = 600.0
"""A recurring problem ends when it has stayed away for twice its longest recent pause, but within these bounds."""

MAX_ABSENT = 5000
"""How many problems are remembered while they are absent. Beyond that number, the longest absent are forgotten."""

AGAIN = ", again and again"
"""What follows the title of a recurring problem. Without it, the title would be false during a pause."""


class Spell(NamedTuple):
    """A time in which a problem was present."""

    began: Instant
    ended: Instant | None = None
    """None while the spell lasts."""

    is_excused: bool = True
    """Whether the problem was excused during the whole spell."""

    is_effect: bool = False
    """Whether the problem had a cause at any time. The starts of that cause are counted instead."""

    was_confirmed: bool = False
    """Whether the problem was confirmed when the spell ended."""

    @property
    def is_counted(self) -> bool:
        """Whether the spell counts as a start of its problem."""
        return not self.is_excused and not self.is_effect


class Course(NamedTuple):
    """The recent past of one problem."""

    problem: Problem
    """The problem as it was last found."""

    spell: Spell
    """The newest spell."""

    earlier: tuple[Spell, ...] = ()
    """The counted spells that began within ``WINDOW`` before the newest spell, and at least the last counted one."""

    recurs_since: Instant | None = None
    """When the first spell of a recurring problem began. None for any other problem."""

    forgotten: int = 0
    """The number of spells of a recurring problem that have left ``earlier``."""

    @property
    def returns(self) -> int:
        """How often the problem has come back."""
        spells = self.forgotten + len(self.earlier) + self.spell.is_counted
        return max(spells - 1, 1)  # The spell that has made a problem recurring can turn out to be an effect.


Courses = Mapping[ProblemKey, Course]
"""The courses of the present problems, and of those that may still come back."""


def follow(
    before: Courses, found: Iterable[Problem], confirmed: Container[ProblemKey], now: Instant
) -> dict[ProblemKey, Course]:
    """Return the courses after the problems that were ``found`` now. ``confirmed`` were confirmed until now."""
    courses = {}
    for problem in found:
        key = problem.key
        courses[key] = _present(before.get(key), problem, now)

    absent = {}
    for key, old in before.items():
        if key in courses:
            continue
        course = _absent(old, now, was_confirmed=key in confirmed)
        if _may_come_back(course, now):
            absent[key] = course
    # If a milder symptom outlasted the problem that stands for it, it would be reported after the repair.
    worst = _worst_recurring([*courses.values(), *absent.values()])
    kept = [key for key, course in absent.items() if not _is_covered(course.problem, worst)]
    if len(kept) > MAX_ABSENT:
        kept = nlargest(MAX_ABSENT, kept, key=lambda key: _worth(absent[key], now))
    return courses | {key: absent[key] for key in kept}


def _present(course: Course | None, problem: Problem, now: Instant) -> Course:
    if course is None:
        course = Course(problem, Spell(now))
    elif course.spell.ended and (course.spell.was_confirmed or now.since(course.spell.ended) >= FLICKER):
        course = _with_new_spell(course, now)
    spell = Spell(
        course.spell.began,
        is_excused=course.spell.is_excused and problem.is_excused,
        is_effect=course.spell.is_effect or problem.cause is not None,
    )
    course = Course(problem, spell, course.earlier, course.recurs_since, course.forgotten)
    if course.recurs_since is None and _has_become_recurring(course, now):
        return course._replace(recurs_since=course.earlier[0].began)
    return course


def _with_new_spell(course: Course, now: Instant) -> Course:
    counted = [*course.earlier, course.spell] if course.spell.is_counted else course.earlier
    recent = [spell for spell in counted if now.since(spell.began) <= WINDOW] or counted[-1:]
    forgotten = course.forgotten + len(counted) - len(recent) if course.recurs_since else 0
    return course._replace(spell=Spell(now), earlier=tuple(recent), forgotten=forgotten)


def _has_become_recurring(course: Course, now: Instant) -> bool:
    if not course.earlier or not course.spell.is_counted:
        return False
    previous = course.earlier[-1]
    if previous.was_confirmed and _pause(previous, course.spell) <= LEAST_HOLD:
        return True
    spells = [*course.earlier, course.spell]
    seconds = sum((spell.ended or now).since(spell.began) for spell in spells)
    is_frequent = len(spells) > course.problem.kind.value.normal_starts
    return is_frequent or (len(spells) >= LONG_STARTS and seconds >= LONG_SECONDS)


def _pause(spell: Spell, following: Spell) -> float:
    return following.began.since(spell.ended or following.began)


def _absent(course: Course, now: Instant, *, was_confirmed: bool) -> Course:
    if course.spell.ended:
        return course
    return course._replace(spell=course.spell._replace(ended=now, was_confirmed=was_confirmed))


def _may_come_back(course: Course, now: Instant) -> bool:
    """Return whether an absent problem is worth remembering."""
    if course.problem.kind.value.normal_starts == ANY_NUMBER:
        return False
    pause = _seconds_absent(course, now)
    if course.recurs_since:
        return pause < _hold(course)
    return pause < (WINDOW if course.earlier or course.spell.is_counted else FLICKER)


def _seconds_absent(course: Course, now: Instant) -> float:
    return now.since(course.spell.ended or now)


def _hold(course: Course) -> float:
    longest = max(_pause(*pair) for pair in pairwise([*course.earlier, course.spell]))
    return min(max(2 * longest, LEAST_HOLD), MOST_HOLD)


def _worth(course: Course, now: Instant) -> tuple[bool, float]:
    return course.recurs_since is not None, -_seconds_absent(course, now)


def _worst_recurring(courses: Iterable[Course]) -> Mapping[TopicKey, Problem]:
    """Return the worst recurring problem of each topic that has one."""
    recurring = [course.problem for course in courses if course.recurs_since]
    recurring.sort(key=lambda problem: problem.kind.rank, reverse=True)
    return {problem.topic_key: problem for problem in recurring}


def _is_covered(problem: Problem, worst: Mapping[TopicKey, Problem]) -> bool:
    """Return whether a problem is only a milder symptom of a recurring problem."""
    if not worst or problem.severity is Severity.NOTICE:
        return False
    recurring = worst.get(problem.topic_key)
    return recurring is not None and recurring.kind.rank < problem.kind.rank


def with_courses(found: Sequence[Problem], courses: Courses, now: Instant) -> list[Problem]:
    """Return the ``found`` problems, each with a start, and the recurring problems that pause at the moment.

    A recurring problem takes the place of its milder symptoms.
    """
    problems = [_as_present(problem, courses[problem.key], now) for problem in found]
    worst = _worst_recurring(courses.values())
    if not worst:
        return problems

    problems += [_as_pausing(course, now) for course in courses.values() if course.recurs_since and course.spell.ended]
    by_key = {problem.key: problem for problem in problems}
    covered = {key for key, problem in by_key.items() if _is_covered(problem, worst)}
    by_key |= {key: by_key[worst[by_key[key].topic_key].key] for key in covered}
    return with_causes_from(by_key, [problem for problem in problems if problem.key not in covered])


def _as_present(problem: Problem, course: Course, now: Instant) -> Problem:
    if course.recurs_since:
        return _as_recurring(problem, course, now, f"{problem.message} The fault has {tell_returns(course.returns)}.")
    began = since_instant(course.spell.began, now, is_exact=False)
    if problem.since is None:
        return replace(problem, since=began)
    # After a pause that was too short to end the spell, the finder dates the problem anew.
    if problem.kind.value.normal_starts != ANY_NUMBER and problem.since.time > began.time + FLICKER:
        return replace(problem, since=began)
    return problem


def _as_pausing(course: Course, now: Instant) -> Problem:
    problem = course.problem
    message = (
        f"The fault is gone at the moment, but has {tell_returns(course.returns)}. The last time: {problem.message}"
    )
    last_seen = now.wall - _seconds_absent(course, now)
    return replace(_as_recurring(problem, course, now, message), cause=None, last_seen=last_seen)


def _as_recurring(problem: Problem, course: Course, now: Instant, message: str) -> Problem:
    since = since_instant(course.recurs_since or now, now)
    return replace(problem, since=since, message=message, returns=course.returns, is_confirmed=True)


def tell_returns(returns: int) -> str:
    """Return the words that follow "has" in a sentence about a recurring fault."""
    return f"come back {returns} times" if returns > 1 else "come back once"
