"""The result of an allocation's checks, which follows from what a provider says now and from the earlier result."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from operator import attrgetter

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.allocations import CheckedAllocation
from nomad_exporter.jobs.checks.details import AllocationDetails, GroupDefinition
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.failures import Failure

MIN_RESTART_SECONDS = 90.0
"""How long an allocation may at least take to pass its checks again after a restart, within its deadline."""

RESTART_FACTOR = 2
"""A restart may take so many times as long as the allocation's first start."""

REGISTRATION_SECONDS = 25.0
"""By how many seconds the provider's list of checks may be ahead of the task's events, or behind them."""

RETURN_SECONDS = 300.0
"""For how long the result of an allocation is kept while the allocation does not run, as during a restart."""


class Target(Struct, frozen=True, gc=False):
    """An allocation whose checks are to be read."""

    allocation: CheckedAllocation
    definition: GroupDefinition

    def has_changed_lately(self, now: Instant) -> bool:
        """Return whether a task of the allocation may still be starting."""
        return now.wall - self.allocation.changed < self.definition.start_seconds

    def awaits_health(self, now: Instant) -> bool:
        """Return whether the allocation may be starting, and Nomad has not judged it by its checks."""
        if self.allocation.is_healthy is None:
            return self.has_changed_lately(now)
        is_young = now.wall - self.allocation.origin.created < self.definition.start_seconds
        return self.allocation.is_healthy and is_young and not self.definition.is_health_by_checks


@dataclass(frozen=True, slots=True, eq=False)
class Targets:
    """The allocations that are known to have checks of one provider."""

    by_id: Mapping[str, Target]
    last_changes: Mapping[JobKey, float]
    """The jobs of these allocations, each with the Unix time at which one of its allocations last changed."""

    @classmethod
    def of(cls, targets: Iterable[Target]) -> Targets:
        by_id = {target.allocation.id: target for target in targets}
        allocations = sorted((target.allocation for target in by_id.values()), key=attrgetter("changed"))
        return cls(by_id, {allocation.job: allocation.changed for allocation in allocations})


class FailedRun(Struct, frozen=True, kw_only=True, gc=False):
    """The newest run of a check, which has failed."""

    check_id: str
    service: str
    name: str
    time: float
    """When Nomad ran the check, or when the exporter saw the result in Consul. Only differences of times are used."""
    period: float = 0.0
    """Two failures whose times are further apart than this are different runs."""
    is_warning: bool = False


class ReportedChecks(Struct, frozen=True, gc=False):
    """What a provider says about the checks of an allocation. Checks can be pending, and neither fail nor pass."""

    failed: tuple[FailedRun, ...] = ()
    passed_at: float | None = None
    """The earliest Unix time at which the passing checks can have last run. None unless all checks pass."""
    is_in_maintenance: bool = False


class Absence(Struct, frozen=True, gc=False):
    """The provider answers, but lacks checks of the allocation. That is normal only during a start or a restart."""

    failure: Failure
    may_precede_restart: bool = False
    """Whether the provider can lose checks before any task shows a restart, as Consul does."""


Observation = ReportedChecks | Absence | Failure
"""The outcome of an attempt to see the checks of an allocation."""


class CheckStreak(Struct, frozen=True, kw_only=True, gc=False):
    """A check that has failed in every observation since it ``began``."""

    first: FailedRun
    newest: FailedRun
    began: Instant

    @property
    def is_repeated(self) -> bool:
        """Whether the check has failed more than once."""
        return self.newest.time - self.first.time > self.newest.period


class CheckOutcome(Enum):
    """What the checks of an allocation meant when they were last seen."""

    PASSING = auto()
    STARTING = auto()
    """The allocation starts or restarts. That is no fault, but it does not serve."""
    EXCUSED = auto()
    """The checks are in maintenance, only warn during a start, or are pending outside a start."""
    FAILED_ONCE = auto()
    FAILING = auto()
    UNDECIDED = auto()
    """The checks were never seen passing, and have not been seen failing twice. So their result is unknown."""


class Result(Struct, frozen=True, kw_only=True, gc=False):
    """What is known about the checks that one provider runs for one allocation."""

    asked: Instant
    answered: Instant | None = None
    outcome: CheckOutcome = CheckOutcome.UNDECIDED
    streaks: tuple[CheckStreak, ...] = ()
    passed_at: float = 0.0
    """The Unix time at which all checks were last known to pass. 0 if they were never seen passing."""
    first_passed_at: float = math.inf
    """The Unix time at which all checks were first seen passing."""
    has_recovered: bool = False
    """Whether all checks were seen passing after Nomad had marked the allocation as unhealthy."""
    start_deadline: float = math.inf
    """The Unix time by which the present start must be over. Only passing checks can move it to a later time."""
    absent_since: Instant | None = None
    """Since when the provider has lacked checks of the allocation."""
    failure: Failure | None = None
    """Why the newest attempt has given no observation. The other fields are then those of an earlier observation."""

    @property
    def is_plain(self) -> bool:
        """Whether the checks have passed in the newest attempt, and there is nothing else to say."""
        return self.outcome is CheckOutcome.PASSING and self.failure is None and not self.has_recovered


@dataclass(frozen=True, slots=True, eq=False)
class Results:
    """The results of one provider, by the ID of the allocation. A read need not look at the many plain results."""

    by_id: Mapping[str, Result] = field(default_factory=dict)
    """All results, beginning with the one that was asked for longest ago."""
    notable: Mapping[str, Result] = field(default_factory=dict)
    """The results that are not plain."""

    def with_answers(self, answers: Mapping[str, Result]) -> Results:
        """Return these results with the newer ``answers``."""
        by_id = dict(self.by_id)
        for id_ in answers:
            by_id.pop(id_, None)  # So that the answer goes to the end.
        by_id.update(answers)
        notable = {id_: result for id_, result in self.notable.items() if id_ not in answers}
        notable.update((id_, result) for id_, result in answers.items() if not result.is_plain)
        return Results(by_id, notable)

    def with_stopped(self, stopped: Iterable[str], now: Instant) -> Results:
        """Return the results after the allocations with the IDs in ``stopped`` have stopped running.

        Such an allocation counts as starting until its result is ``RETURN_SECONDS`` old. Then the result is dropped.
        """
        by_id = dict(self.by_id)
        notable = dict(self.notable)
        for id_ in stopped:
            if now.since(by_id[id_].asked) < RETURN_SECONDS:
                by_id[id_] = as_starting(by_id[id_])
                notable[id_] = by_id[id_]
            else:
                del by_id[id_]
                notable.pop(id_, None)
        return Results(by_id, notable)


NO_RESULTS = Results()


class _Start(Enum):
    UNDER_WAY = auto()
    OVER = auto()
    UNKNOWN = auto()


def next_result(
    target: Target, observation: Observation, previous: Result | None, details: AllocationDetails | None, now: Instant
) -> Result:
    """Return the result of an allocation after an attempt to see its checks. ``details`` must be current."""
    if isinstance(observation, ReportedChecks) and observation.passed_at is not None:
        return Result(
            asked=now,
            answered=now,
            outcome=CheckOutcome.PASSING,
            passed_at=observation.passed_at,
            first_passed_at=min(previous.first_passed_at, now.wall) if previous else now.wall,
            has_recovered=target.allocation.is_healthy is False,
        )
    before = replace(previous, asked=now) if previous else Result(asked=now)
    if isinstance(observation, Failure):
        return replace(before, failure=observation)
    if isinstance(observation, Absence):
        return _after_absence(target, observation, before, details, now)
    seen = replace(before, answered=now, failure=None, absent_since=None)
    if observation.failed:
        streaks = _next_streaks(before, observation.failed, now)
        start, deadline = _find_start(target, before, details, now)
        return replace(seen, outcome=_outcome(streaks, before, start), streaks=streaks, start_deadline=deadline)
    has_not_served = before.outcome not in (CheckOutcome.PASSING, CheckOutcome.EXCUSED) or target.awaits_health(now)
    if has_not_served and target.has_changed_lately(now) and not observation.is_in_maintenance:
        return as_starting(seen)
    return replace(seen, outcome=CheckOutcome.EXCUSED, streaks=())


def as_starting(result: Result) -> Result:
    """Return the result of an allocation that starts or restarts. That does not end a fault."""
    return result if result.outcome is CheckOutcome.FAILING else replace(result, outcome=CheckOutcome.STARTING)


def _after_absence(
    target: Target, absence: Absence, before: Result, details: AllocationDetails | None, now: Instant
) -> Result:
    """Return the result of an allocation that lacks checks. Nomad takes a task's services away while it restarts."""
    absent_since = before.absent_since or now
    result = replace(before, absent_since=absent_since)
    is_recent = now.since(absent_since) < target.definition.shutdown_delay + REGISTRATION_SECONDS
    was_known = before.answered is not None and before.failure is None
    may_be_stopping = absence.may_precede_restart and was_known and is_recent
    is_restarting = details and (details.is_restarting or now.wall - details.last_start < REGISTRATION_SECONDS)
    if may_be_stopping or is_restarting or target.awaits_health(now):
        return as_starting(replace(result, answered=now, failure=None))
    return replace(result, failure=absence.failure)


def _next_streaks(before: Result, failed: Iterable[FailedRun], now: Instant) -> tuple[CheckStreak, ...]:
    # After a failed read, the check may have passed unseen. So failures are counted anew, unless the allocation was
    # already failing.
    is_continued = before.failure is None or before.outcome is CheckOutcome.FAILING
    earlier = {streak.first.check_id: streak for streak in before.streaks} if is_continued else {}
    streaks = []
    for run in failed:
        streak = earlier.get(run.check_id)
        streaks.append(replace(streak, newest=run) if streak else CheckStreak(first=run, newest=run, began=now))
    return tuple(streaks)


def _outcome(streaks: tuple[CheckStreak, ...], before: Result, start: _Start) -> CheckOutcome:
    """Return the outcome of an allocation in which a check has failed."""
    is_repeated = any(streak.is_repeated for streak in streaks)
    # A restart does not end a fault, until the checks pass.
    if is_repeated and (start is _Start.OVER or before.outcome is CheckOutcome.FAILING):
        return CheckOutcome.FAILING
    if start is _Start.UNDER_WAY or before.outcome is CheckOutcome.STARTING:
        gets_requests = all(streak.newest.is_warning for streak in streaks)
        return CheckOutcome.EXCUSED if gets_requests else CheckOutcome.STARTING
    return CheckOutcome.FAILED_ONCE if before.passed_at else CheckOutcome.UNDECIDED


def needs_details(target: Target, result: Result, now: Instant) -> bool:
    """Return whether only the details of an allocation can show if its failing or absent checks are part of a start."""
    is_open = bool(result.streaks) and result.outcome is not CheckOutcome.FAILING
    return result.absent_since is not None or (is_open and target.has_changed_lately(now))


def _find_start(
    target: Target, before: Result, details: AllocationDetails | None, now: Instant
) -> tuple[_Start, float]:
    """Return whether an allocation is still starting, and the deadline of that start."""
    deadline = before.start_deadline
    if now.wall >= deadline or not target.has_changed_lately(now):
        return _Start.OVER, deadline
    if details is None:
        return (_Start.UNDER_WAY if target.awaits_health(now) else _Start.UNKNOWN), deadline
    has_passed = before.passed_at > details.last_start and not details.is_restarting
    if has_passed or details.is_start_judged:
        return _Start.OVER, deadline
    own_deadline = details.last_start + _seconds_to_start(target, before, details)
    if now.wall >= own_deadline:
        return _Start.OVER, deadline
    return _Start.UNDER_WAY, min(deadline, own_deadline)


def _seconds_to_start(target: Target, before: Result, details: AllocationDetails) -> float:
    """Return how long a start may take. An allocation that has passed before has shown how long it needs."""
    longest = target.definition.start_seconds
    if details.is_restarting:
        return longest  # It has not shown how long it needs to stop.
    first_start = min(before.first_passed_at, details.healthy_at) - target.allocation.origin.created
    return min(longest, max(MIN_RESTART_SECONDS, RESTART_FACTOR * first_start))
