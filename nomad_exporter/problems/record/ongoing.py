"""An ongoing problem: one fault from its first symptom to its last. All is pure."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import Impact, Severity

DOWN = frozenset(kind for kind in Kind if kind.value.impact is Impact.DOWN)
"""The kinds that make up a ``Downtime``."""


class Downtime(NamedTuple):
    """The part of a fault in which its subject has not worked at all.

    A cluster has a problem for longer than it has no leader, and a server for longer than it is dead.
    """

    problem: Problem
    """The observation that tells most about this part."""

    began: Instant
    ended: Instant | None = None
    paused_seconds: float = 0.0
    """For how long the subject has worked in between."""


class OngoingProblem(NamedTuple):
    """One fault of one subject, whose symptoms may change. When it is over, it becomes an ``EndedProblem``."""

    problem: Problem
    """The observation that tells most about the fault. It is confirmed if any observation was."""

    began: Instant
    is_old: bool
    """Whether the fault may be much older than its first sight, and so may have been confirmed before a restart.

    That holds for the exporter's first look, and for a job whose region has been unread for long.
    """

    is_announced: bool = False
    """Whether a step has reported the fault as confirmed, and so must report its end."""

    paused_at: Instant | None = None
    """When a recurring fault, or its effect, went away for the last time. None while the fault is present."""

    downtime: Downtime | None = None

    has_alerted: bool = False
    """Whether an alert has reported the fault. Some alerts begin before their problems are confirmed."""


def begin(problem: Problem, now: Instant, *, is_old: bool) -> OngoingProblem:
    """Return the fault whose first symptom is the ``problem``."""
    downtime = _next_downtime(None, problem, now)
    return OngoingProblem(problem, _start_of(problem, now), is_old=is_old, downtime=downtime)


def is_superseded(ongoing: OngoingProblem, problem: Problem) -> bool:
    """Return whether a problem is another fault than that of an ongoing problem. What cannot be seen ends nothing."""
    if ongoing.paused_at and problem.is_confirmed and not any(each.returns for each in problem.with_causes()):
        return True
    if ongoing.problem.kind in OUTAGES and problem.reason is VerdictReason.UNKNOWN:
        return False  # Without answers to self, a lost quorum looks like a missing leader.
    are_confirmed = bool(ongoing.problem.is_confirmed and problem.is_confirmed)
    return are_confirmed and problem.kind is not ongoing.problem.kind and problem.severity is not Severity.UNKNOWN


def continued(ongoing: OngoingProblem, problem: Problem, now: Instant) -> OngoingProblem:
    """Return the fault whose present symptom is the ``problem``."""
    if ongoing.paused_at and not problem.is_confirmed:
        return ongoing  # It is not known yet whether this is the next occurrence, or another fault.
    clearest = max(ongoing.problem, problem, key=_informativeness)
    began = ongoing.began
    if problem.returns:
        began = min(began, _start_of(problem, now), key=lambda at: at.monotonic)
    paused_at = _instant_of(problem.last_seen, now) if problem.returns and problem.last_seen else None
    downtime = _next_downtime(ongoing.downtime, problem, now)
    return ongoing._replace(problem=clearest, began=began, paused_at=paused_at, downtime=downtime)


def _next_downtime(downtime: Downtime | None, problem: Problem, now: Instant) -> Downtime | None:
    if downtime is None:
        return Downtime(problem, _start_of(problem, now)) if problem.kind in DOWN else None
    if problem.severity is Severity.UNKNOWN:
        return downtime  # The subject may still not work.
    if problem.kind not in DOWN:
        return downtime._replace(ended=downtime.ended or now)
    clearest = max(downtime.problem, problem, key=_informativeness)
    pause = now.since(downtime.ended or now)
    return Downtime(clearest, downtime.began, paused_seconds=downtime.paused_seconds + pause)


def _informativeness(problem: Problem) -> tuple[int, ...]:
    """Return a sort key, which is greatest for the problem that says best what a fault was, and why."""
    judged = problem.about.job
    has_cause_in_job = judged is not None and judged.verdict.cause not in (None, Cause.UNKNOWN)
    is_known = problem.severity is not Severity.UNKNOWN
    is_fault = not problem.is_excused
    has_cause = problem.cause is not None
    has_fault_as_cause = problem.cause is not None and not problem.cause.is_excused
    return (
        bool(problem.is_confirmed),
        is_known,
        -problem.kind.rank,
        problem.returns,
        is_fault,
        has_cause,
        has_fault_as_cause,
        has_cause_in_job,
    )


def _start_of(problem: Problem, now: Instant) -> Instant:
    return _instant_of(problem.since.time, now) if problem.since else now


def _instant_of(wall: float, now: Instant) -> Instant:
    return now + (wall - now.wall)
