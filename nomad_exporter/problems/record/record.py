"""The record of problems: what is wrong now, what is confirmed, and what has ended. Every output reads it.

The record follows each fault from its first symptom to its last, so that a server which is first silent and then not
ready has had one problem. All is pure, and the recorder keeps the newest record.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.kinds import BLIND, REBOOT, Kind
from nomad_exporter.problems.problem import ExportedProblem, PendingAllClear, Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.record.all_clear import export_ended, next_all_clears
from nomad_exporter.problems.record.confirmation import confirm
from nomad_exporter.problems.record.ended import EndedProblem, end, next_ended
from nomad_exporter.problems.record.exported import to_exported
from nomad_exporter.problems.record.ongoing import OngoingProblem, begin, continued, is_superseded
from nomad_exporter.problems.record.recurrence import ProblemHistories, follow, with_histories
from nomad_exporter.problems.traits import Severity

FIRST_LOOK_SECONDS = 600.0
"""The longest time after its start for which the exporter expects to find faults that are older than itself."""


@dataclass(frozen=True, kw_only=True, eq=False)
class Record:
    """The problems at the instant ``at``, and all that the next record needs to remember."""

    at: Instant
    problems: Sequence[Problem] = ()
    """The present problems, the worst first. Neither their ``since`` nor their ``is_confirmed`` is None."""

    implied: Sequence[Problem] = ()
    """The present problems that are not listed, because one of the ``problems`` says the same."""

    ended: Sequence[EndedProblem] = ()
    """The problems that have ended within ``KEEP_SECONDS``, the oldest first."""

    ongoing_problems: Mapping[SymptomGroupKey, OngoingProblem] = field(default_factory=dict)
    histories: ProblemHistories = field(default_factory=dict)
    all_clears: Mapping[ProblemKey, PendingAllClear] = field(default_factory=dict)

    exported: Sequence[ExportedProblem] = ()
    """The problems that ``/metrics`` exports, as ``all_exported`` returns them."""

    first_look_began: Instant | None = None
    """When the exporter started. None as soon as it has seen everything once, or after ``FIRST_LOOK_SECONDS``."""

    def is_in_doubt(self, problem: Problem) -> bool:
        """Return whether a problem forbids a yes, although it is not confirmed.

        That is so if the exporter is blind, or if the problem may continue a fault that was confirmed before.
        """
        ongoing = self.ongoing_problems.get(problem.symptom_group_key)
        if problem.kind in BLIND:
            return True
        if ongoing is None or problem.severity is Severity.NOTICE:
            return False
        if problem.severity is Severity.UNKNOWN and problem.since and self.at.wall - problem.since.time >= REBOOT:
            return True
        return ongoing.is_old or bool(ongoing.problem.is_confirmed)


class Step(NamedTuple):
    """A new record, and how it differs from the previous one."""

    record: Record
    confirmed: Sequence[Problem]
    ended: Sequence[EndedProblem]


def first_record(now: Instant) -> Record:
    """Return the record of an exporter that has just started."""
    return Record(at=now, first_look_began=now)


def next_step(
    before: Record, found: Sequence[Problem], now: Instant, reported: Container[SymptomGroupKey] = ()
) -> Step:
    """Return the record after the problems that the finders have ``found`` now.

    ``reported`` has the faults of the record ``before`` about which an alert has begun.
    """
    confirmed_keys = {problem.key for problem in before.problems if problem.is_confirmed}
    found = [_still_listed(problem) if problem.key in confirmed_keys else problem for problem in found]
    histories = follow(before.histories, found, confirmed_keys, now)
    decided = worst_first(confirm(with_histories(found, histories, now), now.wall, confirmed_keys))
    problems = [problem for problem in decided if not problem.is_implied]

    long_unread = {region for kind, region, *_ in confirmed_keys if kind is Kind.JOBS_UNREAD}
    ongoing_problems = {}
    confirmed = []
    closed = _note_reported(before, reported)
    for key, problem in _leading_problems(problems).items():
        ongoing = closed.get(key)
        if ongoing is None or is_superseded(ongoing, problem):
            was_hidden = problem.about.job_key is not None and problem.region in long_unread
            is_old = before.first_look_began is not None or was_hidden
            ongoing = begin(problem, now, is_old=is_old)
        else:
            ongoing = continued(closed.pop(key), problem, now)
        if problem.is_confirmed and not ongoing.is_announced and not problem.repeats_its_cause:
            confirmed.append(problem)
            ongoing = ongoing._replace(is_announced=True)
        ongoing_problems[key] = ongoing

    absent = {key: ongoing for key, ongoing in closed.items() if key not in ongoing_problems}
    for key, ongoing in _left_open(absent, problems, now).items():
        ongoing_problems[key] = ongoing
        del closed[key]

    ended: list[EndedProblem] = []
    for key, ongoing in closed.items():
        ended += end(ongoing, now, has_successor=key in ongoing_problems)
    old = {key for key, ongoing in ongoing_problems.items() if ongoing.is_old}
    pausing = {key for key, ongoing in ongoing_problems.items() if ongoing.paused_at}
    all_clears = next_all_clears(before.all_clears, problems, now, old=old, pausing=pausing)
    record = Record(
        at=now,
        problems=problems,
        implied=[problem for problem in decided if problem.is_implied],
        ended=next_ended(before.ended, ended, [*confirmed, *(each.problem for each in ended)], now),
        ongoing_problems=ongoing_problems,
        histories=histories,
        all_clears=all_clears,
        exported=all_exported(problems, all_clears),
        first_look_began=before.first_look_began if _is_first_look_open(before, problems, now) else None,
    )
    return Step(record, confirmed, ended)


def all_exported(
    problems: Sequence[Problem], all_clears: Mapping[ProblemKey, PendingAllClear]
) -> list[ExportedProblem]:
    """Return the problems that ``/metrics`` exports. An ended problem is among them until its all-clear is due."""
    return [*to_exported(problems), *export_ended(all_clears.values())]


def _is_first_look_open(before: Record, problems: Iterable[Problem], now: Instant) -> bool:
    if before.first_look_began is None or now.since(before.first_look_began) >= FIRST_LOOK_SECONDS:
        return False
    return any(problem.severity is Severity.UNKNOWN for problem in problems)


def _note_reported(record: Record, reported: Container[SymptomGroupKey]) -> dict[SymptomGroupKey, OngoingProblem]:
    """Return the ongoing problems of a record, and note in each whether an alert reports it."""
    return {
        key: ongoing._replace(has_alerted=True) if key in reported and not ongoing.has_alerted else ongoing
        for key, ongoing in record.ongoing_problems.items()
    }


def _still_listed(confirmed: Problem) -> Problem:
    """Return a confirmed problem without ``is_implied``, unless it has a cause that is listed in its place."""
    if confirmed.is_implied and confirmed.cause is None:
        return replace(confirmed, is_implied=False)
    return confirmed


def _leading_problems(problems: Iterable[Problem]) -> Mapping[SymptomGroupKey, Problem]:
    """Return the worst confirmed problem of each symptom group, or else its worst problem. Ignore notices."""
    leading: dict[SymptomGroupKey, Problem] = {}
    for problem in problems:
        if problem.severity is Severity.NOTICE:
            continue
        key = problem.symptom_group_key
        if key not in leading or (problem.is_confirmed and not leading[key].is_confirmed):
            leading[key] = problem
    return leading


def _left_open(
    absent: Mapping[SymptomGroupKey, OngoingProblem], problems: Sequence[Problem], now: Instant
) -> Mapping[SymptomGroupKey, OngoingProblem]:
    """Return the ``absent`` problems that have not ended, although no finder reports them now."""
    unread = {problem.region for problem in problems if problem.kind is Kind.JOBS_UNREAD}
    recurring = {problem.symptom_group_key for problem in problems if problem.returns}
    present = {problem.symptom_group_key for problem in problems}
    left_open = {}
    for key, ongoing in absent.items():
        cause = ongoing.problem.cause
        if ongoing.problem.about.job_key and ongoing.problem.region in unread:
            left_open[key] = ongoing  # The fault of a job does not end because its region cannot be read.
        elif cause and cause.symptom_group_key in recurring:
            left_open[key] = ongoing._replace(paused_at=ongoing.paused_at or now)  # It comes back with its cause.
        elif ongoing.problem.repeats_one_of(present):
            left_open[key] = ongoing  # The fault of a lost client does not end because discovery stops its polls.
    return left_open
