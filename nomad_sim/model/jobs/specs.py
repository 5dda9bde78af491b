"""Job specifications: what a user submits, and what the tasks then do."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, NamedTuple

SERVICE, SYSTEM, BATCH = "service", "system", "batch"

NODE_CPU, NODE_MEMORY = 8000, 16384
"""What each client offers, in MHz and MB."""

TASK_CPU, TASK_MEMORY = 500, 512
"""What each task reserves."""

LARGE_MEMORY = 9000
"""What a task of a large group reserves instead. All standard jobs still fit beside it."""


class Key(NamedTuple):
    """What identifies a job in its region."""

    namespace: str
    id: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.id}"


class TaskKind(Enum):
    """When a task runs. The value is the name of the task."""

    PRESTART = "prepare"
    """It must end before the main task starts."""
    SIDECAR = "proxy"
    """It runs beside the main task of a service."""
    MAIN = "main"


class Behavior(Enum):
    """What a task does."""

    WORKS = auto()
    """It runs and becomes healthy. A prestart task and the task of a batch job end well."""
    EXITS = auto()
    """It exits with an error right after each start."""
    FAILS_CHECK = auto()
    """It runs, but fails the checks of its group, and so never becomes healthy."""
    LEAKS = auto()
    """It runs and becomes healthy. Whenever it has filled its memory, it is killed."""
    HANGS = auto()
    """It runs and never ends."""
    WAITS_FOR_TEMPLATE = auto()
    """It does not start, because its template needs a variable that does not exist."""


class Restart(Enum):
    """How often the client restarts a task that has failed, before the allocation fails."""

    NEVER = 0
    TWICE = 2
    FOR_EVER = math.inf


class Reschedule(Enum):
    """When Nomad replaces a failed allocation."""

    AT_ONCE = auto()
    LATER = auto()
    NEVER = auto()


@dataclass(frozen=True, slots=True)
class Check:
    """An HTTP check of a service, which the client runs."""

    name: str
    is_readiness: bool = False
    """Whether the check has ``on_update = "ignore"``."""


@dataclass(frozen=True, slots=True)
class Service:
    """The block ``service`` of a group, with the provider ``nomad``."""

    name: str
    checks: tuple[Check, ...] = ()


@dataclass(frozen=True, slots=True)
class Group:
    """A task group, and the behavior of one of its tasks. Its other tasks work."""

    name: str = "app"
    count: int = 1
    tasks: tuple[TaskKind, ...] = (TaskKind.MAIN,)
    behavior: Behavior = Behavior.WORKS
    only_in_task: TaskKind = TaskKind.MAIN
    only_in_slot: str = ""
    """If set, only the allocation in this slot has ``behavior``, and the others work."""
    restart: Restart = Restart.NEVER
    reschedule: Reschedule = Reschedule.LATER
    is_too_big: bool = False
    """Whether the group needs more CPU than any client has."""
    is_large: bool = False
    """Whether the group needs so much memory that a client has room for only one of its allocations."""
    service: Service | None = None

    def behavior_in(self, slot: str, task: TaskKind) -> Behavior:
        """Return what a task of the allocation in a slot does."""
        is_affected = self.only_in_slot in ("", slot) and task is self.only_in_task
        return self.behavior if is_affected else Behavior.WORKS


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

    def launch(self, due: float) -> Spec:
        """Return the specification of the run of this periodic job that is due at a time."""
        return replace(self._child(f"periodic-{due:.0f}"), schedule=None)

    def dispatch(self, now: float, number: int) -> Spec:
        """Return the specification of a dispatched copy of this parameterized job. A copy keeps the schedule."""
        # A real time has ten digits, so that the order of the IDs is that of time.
        copy = self._child(f"dispatch-{int(now):010}-{number:08x}")
        return replace(copy, is_parameterized=False, is_dispatched=True)

    def _child(self, suffix: str) -> Spec:
        return replace(self, key=Key(self.key.namespace, f"{self.key.id}/{suffix}"), parent_id=self.key.id)
