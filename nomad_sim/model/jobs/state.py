"""A job as the servers know it, with its allocations and deployments. Times are on the cluster's clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple
from uuid import UUID, uuid5

from nomad_sim.model.jobs.specs import SYSTEM, Behavior, Restart, Spec, TaskKind

PENDING, RUNNING, COMPLETE, FAILED, LOST = "pending", "running", "complete", "failed", "lost"
"""The client statuses of an allocation. Tasks, jobs and deployments share some of these words."""

DEAD = "dead"
SUCCESSFUL, CANCELLED = "successful", "cancelled"

Place = tuple[str, str]
"""The name of a group, and a slot in it: the number of an allocation, or the ID of a node for a system job."""


class Happening(Enum):
    """What an event of a task reports."""

    RECEIVED = auto()
    SET_UP = auto()
    TEMPLATE_WAITS = auto()
    STARTED = auto()
    FINISHED = auto()
    CRASHED = auto()
    OUT_OF_MEMORY = auto()
    INTERRUPTED = auto()
    """The task has exited on the signal with which its client kills it."""
    RESTARTING = auto()
    NO_RESTARTS_ALLOWED = auto()
    RESTARTS_USED_UP = auto()
    SIBLING_FAILED = auto()
    KILLING = auto()
    KILLED = auto()
    UNHEALTHY = auto()


class Event(NamedTuple):
    """An event of a task."""

    happening: Happening
    time: float


@dataclass(frozen=True, slots=True)
class Task:
    """A task of an allocation."""

    kind: TaskKind
    behavior: Behavior = field(compare=False)
    """Nomad does not know it, so a change of the behavior alone moves no index."""
    state: str = PENDING
    since: float = 0.0
    """When ``state`` last changed."""
    has_failed: bool = False
    started: float | None = None
    restarted: float | None = None
    restarts: int = 0
    memory_kills: int = 0
    events: tuple[Event, ...] = ()
    """The newest events; none until the client has reported the task."""


@dataclass(frozen=True, slots=True)
class Allocation:
    """An allocation of a task group on a node."""

    id: str
    group: str
    slot: str
    node_id: str
    version: int
    release: int
    tasks: tuple[Task, ...]
    restart: Restart = field(compare=False)
    created: float
    changed: float
    """When the client last reported a change, or the servers stopped the allocation."""
    watched_since: float
    """When the time in which the allocation must become healthy began."""
    status: str = PENDING
    is_stopped: bool = False
    """Whether the servers want the allocation to stop."""
    is_migrated: bool = False
    """Whether a drain has stopped the allocation."""
    is_replacement_planned: bool = False
    """Whether the allocation has failed, and the scheduler has noted that it is replaced later."""
    is_healthy: bool | None = None
    """The verdict about the start; None until there is one. Only a new version of the job can change it."""
    judged: float | None = None
    """When the client last gave that verdict."""
    is_canary: bool = False
    node_name: str = ""
    next_id: str = ""
    """The ID of the allocation that has replaced this one."""
    create_index: int = 0
    modify_index: int = 0

    @property
    def place(self) -> Place:
        return self.group, self.slot

    @property
    def is_live(self) -> bool:
        return self.status in (PENDING, RUNNING)


@dataclass(frozen=True, slots=True)
class Deployment:
    """The deployment of one version of a service."""

    id: str
    spec: Spec
    version: int
    spec_index: int
    """The job's ``spec_index`` in this version."""
    created: float
    changed: float
    status: str = RUNNING
    description: str = "Deployment is running"
    deadline: float | None = None
    """When the deployment fails unless another allocation becomes healthy; None until one is placed."""
    verdicts: tuple[tuple[str, bool | None], ...] = ()
    """The group and ``is_healthy`` of each allocation that was placed."""
    canary_ids: tuple[str, ...] = ()
    is_promoted: bool = False
    create_index: int = 0
    modify_index: int = 0

    @property
    def healthy(self) -> int:
        """The number of healthy allocations in all groups."""
        return sum(is_healthy is True for _, is_healthy in self.verdicts)

    @property
    def needs_promotion(self) -> bool:
        return self.spec.has_canary and not self.is_promoted


@dataclass(frozen=True, slots=True)
class Job:
    """A registered job."""

    spec: Spec
    submitted: float
    """When the current version was registered."""
    create_index: int
    spec_index: int
    """Nomad's ``JobModifyIndex``, which only a new version moves."""
    modify_index: int = 0
    summary_index: int = 0
    version: int = 0
    allocations: tuple[Allocation, ...] = ()
    deployments: tuple[Deployment, ...] = ()
    """The oldest first."""
    stable: tuple[int, Spec] | None = None
    """The newest version whose deployment has succeeded."""
    vacant_until: Mapping[Place, float] = field(default_factory=dict)
    """When a place whose allocation has ended gets a new allocation; infinity for never."""
    queued: tuple[str, ...] = ()
    """The group of each allocation for which there is no node."""
    waits_since: float | None = None
    """Since when the job has had a pending evaluation, because the scheduler is paused."""
    collected: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """The number of allocations that garbage collection has removed, by group and status."""
    last_launch: float = 0.0
    """When a launch of a periodic job was last due, whether it took place or not; at first, ``submitted``."""
    runs: Mapping[str, int] = field(default_factory=dict)
    """The number of runs by status, including those that were collected."""

    @property
    def live(self) -> list[Allocation]:
        """The allocations that have not ended."""
        return [allocation for allocation in self.allocations if allocation.is_live]

    @property
    def deployment(self) -> Deployment | None:
        """The deployment of the current version."""
        return next((each for each in self.deployments if each.version == self.version), None)

    @property
    def begun_deployments(self) -> list[Deployment]:
        """The deployments that Nomad has. It is the scheduler that creates them, so none begins during a pause."""
        return [each for each in self.deployments if self.waits_since is None or each.created < self.waits_since]

    @property
    def is_deploying(self) -> bool:
        """Whether the deployment of the current version has not ended."""
        return self.deployment is not None and self.deployment.status == RUNNING

    @property
    def awaits_replacement(self) -> bool:
        """Whether a failed allocation will be replaced later."""
        return any(time < float("inf") for time in self.vacant_until.values())

    @property
    def status(self) -> str:
        """Nomad's status of the job, which says little about its health."""
        return RUNNING if self.is_deploying and self.deployment in self.begun_deployments else self.older_status

    @property
    def older_status(self) -> str:
        """The status in the versions of Nomad in which a deployment does not keep a job running."""
        if self.spec.is_stopped:
            return DEAD
        if self.spec.is_template or self.spec.type == SYSTEM or self.live:
            return RUNNING
        # In a deployment, a failure gets its evaluation only a moment later. Until then, the job seems given up.
        is_planned = any(each.is_replacement_planned and not each.is_stopped for each in self.allocations)
        has_evaluation = self.awaits_replacement and (is_planned or not self.is_deploying)
        return PENDING if self.queued or has_evaluation or self.waits_since is not None else DEAD

    @property
    def summary(self) -> Counter[tuple[str, str]]:
        """The allocations by group and by status or ``queued``. Canaries and collected allocations count, too."""
        counts = Counter(self.collected)
        counts.update((allocation.group, allocation.status) for allocation in self.allocations)
        counts.update((group, "queued") for group in self.queued)
        return counts

    def name_of(self, allocation: Allocation) -> str:
        """Return Nomad's name for an allocation of this job, such as ``web.app[2]``."""
        number = "0" if self.spec.type == SYSTEM else allocation.slot
        return f"{self.spec.key.id}.{allocation.group}[{number}]"

    def uuid(self, purpose: str) -> str:
        """Return the ID of a part of this job, which is the same for the same purpose."""
        return str(uuid5(UUID(int=self.create_index), f"{self.spec.key} {purpose}"))
