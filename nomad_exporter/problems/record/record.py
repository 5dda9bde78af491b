"""The record of problems: what is wrong now, what is confirmed, and what has ended. Every output reads it.

The record follows each fault from its first symptom to its last, so that a server which is first silent and then not
ready has had one problem. All is pure, and the recorder keeps the newest record.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.kinds import BLIND, OUTAGES, REBOOT, Kind
from nomad_exporter.problems.problem import ExportedProblem, PendingAllClear, Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.record.confirmation import ProblemHistories, confirm, follow, with_histories
from nomad_exporter.problems.record.exported import export_ended, next_all_clears, to_exported
from nomad_exporter.problems.traits import Impact, ProblemState

DOWN = frozenset(kind for kind in Kind if kind.value.impact is Impact.DOWN)
"""The kinds that make up a ``Downtime``."""

KEEP_SECONDS = 24 * 3600.0
"""For how long an ended problem is kept."""

MAX_ENDED = 1000
"""How many ended problems are kept. Those that were never confirmed make room first."""

FIRST_LOOK_SECONDS = 600.0
"""The longest time after its start for which the exporter expects to find faults that are older than itself."""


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


def _is_superseded(ongoing: OngoingProblem, problem: Problem) -> bool:
    """Return whether a problem is another fault than that of an ongoing problem. What cannot be seen ends nothing."""
    if ongoing.paused_at and problem.is_confirmed and not any(each.returns for each in problem.with_causes()):
        return True
    if ongoing.problem.kind in OUTAGES and problem.reason is VerdictReason.UNKNOWN:
        return False  # Without answers to self, a lost quorum looks like a missing leader.
    are_confirmed = bool(ongoing.problem.is_confirmed and problem.is_confirmed)
    return are_confirmed and problem.kind is not ongoing.problem.kind and problem.state is not ProblemState.UNKNOWN


def _continued(ongoing: OngoingProblem, problem: Problem, now: Instant) -> OngoingProblem:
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
    if problem.state is ProblemState.UNKNOWN:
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
    is_known = problem.state is not ProblemState.UNKNOWN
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
    return problem.state is not ProblemState.UNKNOWN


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


def _next_ended(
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
        if ongoing is None or problem.state is ProblemState.NOTICE:
            return False
        if problem.state is ProblemState.UNKNOWN and problem.since and self.at.wall - problem.since.time >= REBOOT:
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
        if ongoing is None or _is_superseded(ongoing, problem):
            was_hidden = problem.about.job_key is not None and problem.region in long_unread
            is_old = before.first_look_began is not None or was_hidden
            ongoing = begin(problem, now, is_old=is_old)
        else:
            ongoing = _continued(closed.pop(key), problem, now)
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
        ended=_next_ended(before.ended, ended, [*confirmed, *(each.problem for each in ended)], now),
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
    return any(problem.state is ProblemState.UNKNOWN for problem in problems)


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
        if problem.state is ProblemState.NOTICE:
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
