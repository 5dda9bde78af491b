"""The result of an allocation's checks, which follows from what a provider says now and from the earlier result."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.allocations import Allocation
from nomad_exporter.jobs.checks.details import GroupDefinition, KnownDetails
from nomad_exporter.nomad.failures import Failure


class Target(NamedTuple):
    """An allocation whose checks are to be read."""

    allocation: Allocation
    definition: GroupDefinition

    def has_changed_lately(self, now: Instant) -> bool:
        """Return whether a task of the allocation may still be starting."""
        return now.wall - self.allocation.changed < self.definition.start_seconds

    def is_new(self, now: Instant) -> bool:
        """Return whether it is normal that the provider does not know the allocation's checks yet."""
        return not self.allocation.has_health and self.has_changed_lately(now)


class FailedRun(Struct, frozen=True, kw_only=True, gc=False):
    """The newest run of a check, which has failed."""

    check_id: str
    service: str
    name: str
    time: float
    """When the run took place, or else when it was seen, in seconds on any steady clock."""
    period: float = 0.0
    """Two failures whose times are further apart than this are different runs."""
    is_warning: bool = False


class Sighting(Struct, frozen=True, gc=False):
    """What a provider says about the checks of an allocation. Checks can be pending, and neither fail nor pass."""

    failed: tuple[FailedRun, ...] = ()
    passed_at: float | None = None
    """If all checks pass, a Unix time before which none of their newest runs took place."""


NOTHING_TO_SEE = Sighting()
"""The checks are pending or in maintenance, or the allocation is new or gone."""


class Streak(Struct, frozen=True, kw_only=True, gc=False):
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
    """Nothing was seen yet, or only a failure that may be the first or the hundredth."""


class Result(Struct, frozen=True, kw_only=True, gc=False):
    """What is known about the checks that one provider runs for one allocation."""

    asked: Instant
    answered: Instant | None = None
    standing: Standing = Standing.UNDECIDED
    streaks: tuple[Streak, ...] = ()
    passed_at: float = 0.0
    """The Unix time at which all checks were last known to pass. 0 if they were never seen passing."""
    failure: Failure | None = None
    """Why the newest attempt has given no sighting. The other fields are then those of an earlier sighting."""


Results = Mapping[str, Result]
"""The results of one provider, by the ID of the allocation."""


def next_result(
    target: Target, sighting: Sighting | Failure, previous: Result | None, details: KnownDetails, now: Instant
) -> Result:
    """Return the result of an allocation after an attempt to see its checks."""
    if isinstance(sighting, Failure):
        return replace(previous or Result(asked=now), asked=now, failure=sighting)
    if sighting.passed_at is not None:
        return Result(asked=now, answered=now, standing=Standing.PASSING, passed_at=sighting.passed_at)
    before = previous or Result(asked=now)
    earlier = {streak.first.check_id: streak for streak in before.streaks}
    streaks = tuple(_next_streak(earlier.get(run.check_id), run, now) for run in sighting.failed)
    standing = _standing(target, streaks, before, details, now)
    return Result(asked=now, answered=now, standing=standing, streaks=streaks, passed_at=before.passed_at)


def _next_streak(earlier: Streak | None, run: FailedRun, now: Instant) -> Streak:
    if earlier is None:
        return Streak(first=run, newest=run, began=now)
    return replace(earlier, newest=run)


def _standing(
    target: Target, streaks: tuple[Streak, ...], before: Result, details: KnownDetails, now: Instant
) -> Standing:
    """Return the standing of an allocation whose checks do not all pass."""
    if not streaks:
        return Standing.EXCUSED
    is_repeated = any(streak.is_repeated for streak in streaks)
    if is_repeated and before.standing is Standing.FAILING:
        return Standing.FAILING  # A restart does not end a fault, until the checks pass.
    is_starting = _is_starting(target, before, details, now)
    if is_starting:
        return Standing.EXCUSED
    if is_repeated and is_starting is False:
        return Standing.FAILING
    return Standing.FAILED_ONCE if before.passed_at else Standing.UNDECIDED


def needs_details(target: Target, result: Result, now: Instant) -> bool:
    """Return whether only the details of an allocation can show if its failing checks are part of a start."""
    is_open = bool(result.streaks) and result.standing is not Standing.FAILING
    return is_open and _may_be_starting(target, result, now)


def _may_be_starting(target: Target, result: Result, now: Instant) -> bool:
    return target.has_changed_lately(now) and result.passed_at <= target.allocation.changed


def _is_starting(target: Target, before: Result, known: KnownDetails, now: Instant) -> bool | None:
    """Return whether an allocation is still starting, or None if that is not known yet."""
    if not _may_be_starting(target, before, now):
        return False
    details = known.current(target.allocation)
    if details is None:
        return True if target.is_new(now) else None
    if details.has_started or before.passed_at > details.last_start:
        return False
    return now.wall - details.last_start < target.definition.start_seconds
