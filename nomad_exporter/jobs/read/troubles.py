"""Troubles as values: why an allocation does not work, with a cause from a closed list. No value has Nomad's text."""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct
from msgspec.structs import replace

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.errors import TaskError

DEFAULT_HEALTHY_DEADLINE = 300.0
"""The seconds that Nomad gives an allocation to become healthy, unless the job sets a ``healthy_deadline``."""

PLANNING_GRACE = 30.0
"""The seconds for which a loop outlasts the failure of its allocation. Nomad takes a moment to plan the replacement."""


class Origin(Struct, frozen=True, kw_only=True, gc=False):
    """The allocation in which something has happened."""

    allocation_id: str = ""
    """Empty if no allocation is known, or if Nomad has collected it."""
    created: float = 0.0
    node_id: str = ""
    node_name: str = ""


class Phase(Enum):
    """What a troubled allocation is doing now."""

    RUNNING = auto()
    """Its main tasks and sidecars run."""
    STARTING = auto()
    """It waits for the start or the restart of a task."""
    AWAITING_REPLACEMENT = auto()
    """It has failed, and Nomad has planned to reschedule it."""
    GONE = auto()
    """It has ended or is disconnected, and nothing is known to take its place."""


class Trouble(Struct, frozen=True, kw_only=True, gc=False):
    """Why an allocation does not work, or has not worked a moment ago. Times are Unix timestamps."""

    cause: Cause
    group: str
    task: str = ""
    """Empty if the cause concerns the whole allocation."""
    detail: str = ""
    """The exit code, the signal, the kind of thing for which a template waits, or the ID of a CSI plugin."""
    error: TaskError | None = None
    registry: int | None = None
    """A checksum of the registry's host after a failed pull. None if no pull has failed, or if Docker is at fault."""
    origin: Origin = Origin()
    """After a failure and a replacement, this is the allocation that has failed, because it has the logs."""
    version: int = 0
    """The version of the job that the troubled allocation has."""
    phase: Phase = Phase.GONE
    is_canary: bool = False
    is_vital: bool = True
    """False if the allocation works without the task, as it does without a poststart task."""
    is_rescheduled: bool = False
    """Whether a task has failed, and Nomad has already replaced a failed allocation in this place."""
    began: float = 0.0
    """When the first known sign of the trouble appeared."""
    last_change: float = 0.0
    """When the allocation last made a step, such as a start, a failure or its end."""
    last_failure: float = 0.0
    """When a task last failed. 0 if the trouble is no failure of a task."""
    loop_until: float = 0.0
    """Until when the task counts as crash-looping: infinity while it does not run, and 0 if there is no loop."""
    postponed_until: float = 0.0
    """When Nomad will restart the task, if its restart policy makes it wait long. Otherwise 0."""
    is_client_ineligible: bool = False
    """Whether the allocation was stopped, and its client is known to take no allocations, as after a drain."""
    placement: Trouble | None = None
    """If the allocation was stopped and its replacement finds no client, the reason for that."""

    def with_placement(self, placement: Trouble) -> Trouble:
        return replace(self, placement=placement)

    def with_node_name(self, node_name: str) -> Trouble:
        return replace(self, origin=replace(self.origin, node_name=node_name))

    @property
    def to_repair(self) -> Trouble:
        """What is wrong now. Stopping an allocation is normal work, so the fault lies with its failed placement."""
        return self.placement or self

    @property
    def is_held_back(self) -> bool:
        """Whether Nomad does not even try to start the allocation at present."""
        return self.cause is Cause.PREVIOUS_ALLOCATION or self.postponed_until > 0

    @property
    def is_outside_wait(self) -> bool:
        """Whether the allocation waits for something outside the job."""
        wait = self.cause.row.start_wait
        return wait is not None and wait.is_outside

    @property
    def has_failed_in_replacement(self) -> bool:
        """Whether the failures began in an earlier allocation than the one that has failed last."""
        return self.origin.created > self.began

    @property
    def costs_an_allocation(self) -> bool:
        """Whether the trouble takes away one of the allocations that the job should run."""
        return self.is_vital and not self.is_canary
