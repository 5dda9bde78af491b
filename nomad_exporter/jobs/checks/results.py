"""The result of an allocation's checks, which follows from what a provider says now and from the earlier result."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import Enum, auto
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.allocations import CheckedAllocation
from nomad_exporter.jobs.checks.details import GroupDefinition, KnownDetails
from nomad_exporter.nomad.failures import Failure


class Target(NamedTuple):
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


class Sighting(Struct, frozen=True, gc=False):
    """What a provider says about the checks of an allocation. Checks can be pending, and neither fail nor pass."""

    failed: tuple[FailedRun, ...] = ()
    passed_at: float | None = None
    """The earliest Unix time at which the passing checks can have last run. None unless all checks pass."""


class Absence(Struct, frozen=True, gc=False):
    """The provider answers, but lacks checks of the allocation. That is normal only right after a start."""

    failure: Failure


Observation = Sighting | Absence | Failure
"""The outcome of an attempt to see the checks of an allocation."""


class CheckStreak(Struct, frozen=True, kw_only=True, gc=False):
    """A check that has failed in every sighting since it ``began``."""

    first: FailedRun
    newest: FailedRun
    began: Instant

    @property
    def is_repeated(self) -> bool:
        """Whether the check has failed more than once."""
        return self.newest.time - self.first.time > self.newest.period


class Standing(Enum):
    """What the checks of an allocation meant when they were last seen."""

    PASSING = auto()
    EXCUSED = auto()
    """The allocation is starting, or its checks are pending or in maintenance."""
    FAILED_ONCE = auto()
    FAILING = auto()
    UNDECIDED = auto()
    """The checks were never seen passing, and have not been seen failing twice. So their result is unknown."""


class Result(Struct, frozen=True, kw_only=True, gc=False):
    """What is known about the checks that one provider runs for one allocation."""

    asked: Instant
    answered: Instant | None = None
    standing: Standing = Standing.UNDECIDED
    streaks: tuple[CheckStreak, ...] = ()
    passed_at: float = 0.0
    """The Unix time at which all checks were last known to pass. 0 if they were never seen passing."""
    failure: Failure | None = None
    """Why the newest attempt has given no sighting. The other fields are then those of an earlier sighting."""


Results = Mapping[str, Result]
"""The results of one provider, by the ID of the allocation."""


class _Start(Enum):
    UNDER_WAY = auto()
    OVER = auto()
    UNKNOWN = auto()


def next_result(
    target: Target, observation: Observation, previous: Result | None, details: KnownDetails, now: Instant
) -> Result:
    """Return the result of an allocation after an attempt to see its checks."""
    before = previous or Result(asked=now)
    if isinstance(observation, Absence):
        is_normal = target.awaits_health(now) and before.standing is not Standing.FAILING
        observation = Sighting() if is_normal else observation.failure
    if isinstance(observation, Failure):
        return replace(before, asked=now, failure=observation)
    if observation.passed_at is not None:
        return Result(asked=now, answered=now, standing=Standing.PASSING, passed_at=observation.passed_at)
    streaks = _next_streaks(before, observation.failed, now)
    standing = _standing(streaks, before, _find_start(target, before, details, now))
    return Result(asked=now, answered=now, standing=standing, streaks=streaks, passed_at=before.passed_at)


def _next_streaks(before: Result, failed: Iterable[FailedRun], now: Instant) -> tuple[CheckStreak, ...]:
    # After a failed read, the check may have passed unseen. So failures are counted anew, unless the allocation was
    # already failing.
    is_continued = before.failure is None or before.standing is Standing.FAILING
    earlier = {streak.first.check_id: streak for streak in before.streaks} if is_continued else {}
    streaks = []
    for run in failed:
        streak = earlier.get(run.check_id)
        streaks.append(replace(streak, newest=run) if streak else CheckStreak(first=run, newest=run, began=now))
    return tuple(streaks)


def _standing(streaks: tuple[CheckStreak, ...], before: Result, start: _Start) -> Standing:
    """Return the standing of an allocation whose checks do not all pass."""
    is_repeated = any(streak.is_repeated for streak in streaks)
    # A restart does not end a fault, until the checks pass.
    if is_repeated and (start is _Start.OVER or before.standing is Standing.FAILING):
        return Standing.FAILING
    if not streaks or start is _Start.UNDER_WAY:
        return Standing.EXCUSED
    return Standing.FAILED_ONCE if before.passed_at else Standing.UNDECIDED


def needs_details(target: Target, result: Result, now: Instant) -> bool:
    """Return whether only the details of an allocation can show if its failing checks are part of a start."""
    is_open = bool(result.streaks) and result.standing is not Standing.FAILING
    return is_open and target.has_changed_lately(now)


def _find_start(target: Target, before: Result, known: KnownDetails, now: Instant) -> _Start:
    """Return whether an allocation is still starting. A start ends when the checks pass, or at its deadline."""
    if not target.has_changed_lately(now):
        return _Start.OVER
    details = known.current(target.allocation)
    if details is None:
        return _Start.UNDER_WAY if target.awaits_health(now) else _Start.UNKNOWN
    has_passed = before.passed_at > details.last_start
    is_overdue = now.wall - details.last_start >= target.definition.start_seconds
    return _Start.OVER if has_passed or is_overdue or details.is_start_judged else _Start.UNDER_WAY
