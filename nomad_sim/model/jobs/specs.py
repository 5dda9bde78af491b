"""Job specifications: what a user submits, and what the tasks then do."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, NamedTuple

SERVICE, SYSTEM, BATCH = "service", "system", "batch"


class Key(NamedTuple):
    """What identifies a job in its region."""

    namespace: str
    id: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.id}"


class Behavior(Enum):
    """What the task of an allocation does."""

    WORKS = auto()
    """It runs and becomes healthy. The task of a batch job then ends well."""
    EXITS = auto()
    """It exits with an error and is not restarted, so its allocation fails."""
    CRASHES = auto()
    """It exits at each start. Its allocation is pending until the restarts are used up, and then fails."""
    RESTARTS = auto()
    """It exits at each start and is restarted for ever, so its allocation stays pending."""
    FAILS_CHECK = auto()
    """It runs, but never becomes healthy."""
    LEAKS = auto()
    """It runs and becomes healthy. Whenever it has filled its memory, it is killed and restarted at once."""
    HANGS = auto()
    """It runs and never ends."""


class Reschedule(Enum):
    """When Nomad replaces a failed allocation."""

    AT_ONCE = auto()
    LATER = auto()
    NEVER = auto()


@dataclass(frozen=True, slots=True)
class Group:
    """A task group with one task."""

    name: str = "app"
    count: int = 1
    behavior: Behavior = Behavior.WORKS
    only_in_slot: str = ""
    """If set, only the allocation in this slot has ``behavior``, and the others work."""
    reschedule: Reschedule = Reschedule.LATER
    is_too_big: bool = False
    """Whether the group needs more CPU than any client has."""

    def behavior_in(self, slot: str) -> Behavior:
        """Return what the task of the allocation in a slot does."""
        return self.behavior if self.only_in_slot in ("", slot) else Behavior.WORKS


@dataclass(frozen=True, slots=True)
class Schedule:
    """The block ``periodic``, in UTC."""

    cron: str
    period: int
    """The seconds between two launches, as ``cron`` has them. Launches are due at the multiples of the period."""
    is_enabled: bool = True
    prohibits_overlap: bool = False
    is_ignored: bool = False
    """Whether the leader misses the launches. This is a fault of Nomad, which no response shows."""


@dataclass(frozen=True, slots=True)
class Spec:
    """The specification of a job."""

    key: Key
    type: str = SERVICE
    groups: tuple[Group, ...] = (Group(),)
    team: str = ""
    """The value of ``team`` in the job's ``meta``."""
    release: int = 1
    """The version of the program. A deployment replaces the allocations of other releases."""
    has_canary: bool = False
    has_auto_revert: bool = False
    schedule: Schedule | None = None
    is_parameterized: bool = False
    parent_id: str = ""
    """The ID of the periodic or parameterized job of which this job is a run."""
    is_dispatched: bool = False
    is_stopped: bool = False

    @property
    def is_template(self) -> bool:
        """Whether the job has runs instead of allocations."""
        return self.schedule is not None or self.is_parameterized

    def group(self, name: str) -> Group:
        """Return the group with this name."""
        return next(group for group in self.groups if group.name == name)

    def with_groups(self, **changes: Any) -> Spec:
        """Return the specification with fields of all groups replaced."""
        return replace(self, groups=tuple(replace(group, **changes) for group in self.groups))

    def with_schedule(self, **changes: Any) -> Spec:
        """Return the specification with fields of its schedule replaced, if it has a schedule."""
        return replace(self, schedule=replace(self.schedule, **changes)) if self.schedule else self

    def run(self, suffix: str) -> Spec:
        """Return the specification of a run of this periodic or parameterized job."""
        return replace(
            self,
            key=Key(self.key.namespace, f"{self.key.id}/{suffix}"),
            parent_id=self.key.id,
            schedule=None,
            is_parameterized=False,
            is_dispatched=self.is_parameterized,
        )
