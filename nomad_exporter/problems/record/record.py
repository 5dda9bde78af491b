"""The record of problems: what is wrong now, what is confirmed, and what has ended. Every output reads it.

A *case* is one fault of one subject, from its first symptom to its last. The record follows cases, so that a server
which is first silent and then not ready has had one problem. All is pure, and ``recorder.py`` keeps the newest record.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.jobs.read.troubles import Cause
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.kinds import BLIND, REBOOT, Kind
from nomad_exporter.problems.problem import Problem, ProblemKey, TopicKey
from nomad_exporter.problems.record.all_clear import Told, ended_findings, follow_told
from nomad_exporter.problems.record.confirmation import confirm
from nomad_exporter.problems.record.findings import Finding, to_findings
from nomad_exporter.problems.record.recurrence import Courses, follow, with_courses
from nomad_exporter.problems.traits import Severity

KEEP_SECONDS = 24 * 3600.0
"""For how long an ended problem is kept."""

MAX_ENDED = 1000
"""How many ended problems are kept. Those that were never confirmed make room first."""

FIRST_LOOK_SECONDS = 600.0
"""The longest time after its start for which the exporter expects to find faults that are older than itself."""


class Case(NamedTuple):
    """One fault of one subject."""

    problem: Problem
    """The sighting that tells most about the fault. It is confirmed if any sighting was."""

    began: Instant
    is_old: bool
    """Whether the exporter's first look has found the fault, so that it may have been confirmed before a restart."""

    is_announced: bool = False
    """Whether a step has reported the fault as confirmed, and so must report its end."""

    paused_at: Instant | None = None
    """When a recurring fault, or its effect, went away for the last time. None while the fault is present."""


class EndedProblem(NamedTuple):
    """A problem that is over."""

    problem: Problem
    began: Instant
    ended: Instant
    is_start_exact: bool

    @property
    def seconds(self) -> float:
        """How long the problem has lasted."""
        return max(0.0, self.ended.since(self.began))


@dataclass(frozen=True, kw_only=True, eq=False)
class Record:
    """The problems at the instant ``at``, and all that the next record needs to remember."""

    at: Instant
    problems: Sequence[Problem] = ()
    """The present problems, the worst first. Neither their ``since`` nor their ``is_confirmed`` is None."""

    ended: Sequence[EndedProblem] = ()
    """The problems that have ended within ``KEEP_SECONDS``, the oldest first."""

    cases: Mapping[TopicKey, Case] = field(default_factory=dict)
    courses: Courses = field(default_factory=dict)
    told: Mapping[ProblemKey, Told] = field(default_factory=dict)

    findings: Sequence[Finding] = ()
    """The problems that ``/metrics`` exports, as ``exported`` returns them."""

    first_look_began: Instant | None = None
    """When the exporter started. None as soon as it has seen everything once, or after ``FIRST_LOOK_SECONDS``."""

    def is_in_doubt(self, problem: Problem) -> bool:
        """Return whether a problem forbids a yes, although it is not confirmed.

        That is so if the exporter is blind, or if the problem may continue a fault that was confirmed before.
        """
        case = self.cases.get(problem.topic_key)
        if problem.kind in BLIND:
            return True
        if case is None or problem.severity is Severity.NOTICE:
            return False
        if problem.severity is Severity.UNKNOWN and problem.since and self.at.wall - problem.since.time >= REBOOT:
            return True
        return case.is_old or bool(case.problem.is_confirmed)


class Step(NamedTuple):
    """A new record, and how it differs from the previous one."""

    record: Record
    confirmed: Sequence[Problem]
    ended: Sequence[EndedProblem]


def first_record(now: Instant) -> Record:
    """Return the record of an exporter that has just started."""
    return Record(at=now, first_look_began=now)


def next_step(before: Record, found: Sequence[Problem], now: Instant) -> Step:
    """Return the record after the problems that the finders have ``found`` now."""
    confirmed_keys = {problem.key for problem in before.problems if problem.is_confirmed}
    courses = follow(before.courses, found, confirmed_keys, now)
    problems = worst_first(confirm(with_courses(found, courses, now), now.wall, confirmed_keys))

    cases = {}
    confirmed = []
    closed = dict(before.cases)
    for key, problem in _leading_problems(problems).items():
        case = before.cases.get(key)
        if case is None or _is_superseded(case, problem):
            case = Case(problem, _start_of(problem, now), is_old=before.first_look_began is not None)
        else:
            case = _continued(closed.pop(key), problem, now)
        if problem.is_confirmed and not case.is_announced and not problem.repeats_its_cause:
            confirmed.append(problem)
            case = case._replace(is_announced=True)
        cases[key] = case

    absent = {key: case for key, case in closed.items() if key not in cases}
    for key, case in _left_open(absent, problems, now).items():
        cases[key] = case
        del closed[key]

    ended = [_end(case, now) for case in closed.values() if case.is_announced or _is_worth_keeping(case.problem)]
    old = {key for key, case in cases.items() if case.is_old}
    pausing = {key for key, case in cases.items() if case.paused_at}
    told = follow_told(before.told, problems, now, old=old, pausing=pausing)
    record = Record(
        at=now,
        problems=problems,
        ended=_next_ended(before.ended, ended, [*confirmed, *(each.problem for each in ended)], now),
        cases=cases,
        courses=courses,
        told=told,
        findings=exported(problems, told),
        first_look_began=before.first_look_began if _is_first_look_open(before, problems, now) else None,
    )
    return Step(record, confirmed, ended)


def exported(problems: Sequence[Problem], told: Mapping[ProblemKey, Told]) -> list[Finding]:
    """Return the findings among the present ``problems``, and among those whose all-clear is not due yet."""
    return [*to_findings(problems), *ended_findings(told.values())]


def _is_first_look_open(before: Record, problems: Iterable[Problem], now: Instant) -> bool:
    if before.first_look_began is None or now.since(before.first_look_began) >= FIRST_LOOK_SECONDS:
        return False
    return any(problem.severity is Severity.UNKNOWN for problem in problems)


# Cases.


def _leading_problems(problems: Iterable[Problem]) -> Mapping[TopicKey, Problem]:
    """Return the worst confirmed problem of each topic, or else its worst problem. A notice opens no case."""
    leading: dict[TopicKey, Problem] = {}
    for problem in problems:
        if problem.severity is Severity.NOTICE:
            continue
        key = problem.topic_key
        if key not in leading or (problem.is_confirmed and not leading[key].is_confirmed):
            leading[key] = problem
    return leading


def _left_open(absent: Mapping[TopicKey, Case], problems: Sequence[Problem], now: Instant) -> Mapping[TopicKey, Case]:
    """Return those of the cases without a present problem that have not ended."""
    unread = {problem.region for problem in problems if problem.kind is Kind.JOBS_UNREAD}
    recurring = {problem.topic_key for problem in problems if problem.returns}
    left_open = {}
    for key, case in absent.items():
        cause = case.problem.cause
        if case.problem.about.job_key and case.problem.region in unread:
            left_open[key] = case  # The fault of a job does not end because its region cannot be read.
        elif cause and cause.topic_key in recurring:
            left_open[key] = case._replace(paused_at=case.paused_at or now)  # It comes back with its cause.
    return left_open


def _is_superseded(case: Case, problem: Problem) -> bool:
    """Return whether a problem is another fault than that of a case. What cannot be seen ends nothing."""
    if case.paused_at and problem.is_confirmed and not any(each.returns for each in problem.with_causes()):
        return True
    are_confirmed = bool(case.problem.is_confirmed and problem.is_confirmed)
    return are_confirmed and problem.kind is not case.problem.kind and problem.severity is not Severity.UNKNOWN


def _continued(case: Case, problem: Problem, now: Instant) -> Case:
    if case.paused_at and not problem.is_confirmed:
        return case  # It is not known yet whether this is the next spell, or another fault.
    told = problem if _informativeness(problem) > _informativeness(case.problem) else case.problem
    began = min(case.began, _start_of(problem, now), key=lambda at: at.monotonic) if problem.returns else case.began
    paused_at = _instant_of(problem.last_seen, now) if problem.returns and problem.last_seen else None
    return Case(told, began, case.is_old, case.is_announced, paused_at)


def _informativeness(problem: Problem) -> tuple[int, ...]:
    """Return the key by which the sighting is greatest that says best what a fault was, and why."""
    judged = problem.about.job
    has_cause_in_job = judged is not None and judged.verdict.cause not in (None, Cause.UNKNOWN)
    is_known = problem.severity is not Severity.UNKNOWN
    is_fault = not problem.is_excused
    has_cause = problem.cause is not None
    return (
        bool(problem.is_confirmed),
        is_known,
        -problem.kind.rank,
        problem.returns,
        is_fault,
        has_cause,
        has_cause_in_job,
    )


def _start_of(problem: Problem, now: Instant) -> Instant:
    return _instant_of(problem.since.time, now) if problem.since else now


def _instant_of(wall: float, now: Instant) -> Instant:
    return now + (wall - now.wall)


# Ended problems.


def _is_worth_keeping(problem: Problem) -> bool:
    """Return whether a problem says more than its cause, and was neither normal work nor a moment of doubt."""
    if problem.repeats_its_cause or problem.is_excused:
        return False
    return problem.severity is not Severity.UNKNOWN


def _end(case: Case, now: Instant) -> EndedProblem:
    since = case.problem.since
    is_start_exact = not case.is_old or (since is not None and since.is_exact)
    problem = replace(case.problem, remedy=None)
    return EndedProblem(problem, case.began, case.paused_at or now, is_start_exact)


def _next_ended(
    before: Sequence[EndedProblem], new: Sequence[EndedProblem], changed: Iterable[Problem], now: Instant
) -> Sequence[EndedProblem]:
    """Return the ended problems with the ``new`` ones. ``changed`` were confirmed or have ended just now."""
    recurring_since = _recurring_since(changed)
    has_expired = bool(before) and now.since(before[0].ended) > KEEP_SECONDS
    if not (new or recurring_since or has_expired):
        return before

    def is_kept(ended: EndedProblem) -> bool:
        since = recurring_since.get(ended.problem.topic_key)
        is_earlier_spell = since is not None and now.wall - now.since(ended.ended) >= since
        return not is_earlier_spell and now.since(ended.ended) <= KEEP_SECONDS

    kept = [*filter(is_kept, before), *new]
    kept.sort(key=lambda ended: (bool(ended.problem.is_confirmed), ended.ended.monotonic))
    return sorted(kept[-MAX_ENDED:], key=lambda ended: ended.ended.monotonic)


def _recurring_since(problems: Iterable[Problem]) -> Mapping[TopicKey, float]:
    """Return the start of each recurring fault by its topic, and by the topics of its effects."""
    return {
        problem.topic_key: each.since.time
        for problem in problems
        for each in problem.with_causes()
        if each.returns and each.since
    }
