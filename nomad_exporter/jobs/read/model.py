"""Jobs as values: the facts that the servers report. A fact that was not read is None, and never 0.

All times are Unix timestamps in seconds. The values are msgspec structs, because a region can have tens of thousands of
jobs, and structs are small and quick to compare.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple

from msgspec import Struct

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.check_results import Provider, RegionChecks
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, StartsByNode
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.nomad.failures import Failure

Meta = tuple[tuple[str, str], ...]
"""Keys of a job's ``meta``, each with its value."""


class Capability(StrEnum):
    """The ACL capabilities with which jobs are read."""

    LIST_JOBS = "list-jobs"
    READ_JOB_SCALING = "read-job-scaling"
    """Adds the wanted and the running allocations of services and system jobs."""
    READ_JOB = "read-job"
    """Adds allocations and their tasks, deployments, schedules, and reasons for failed placements."""


class JobKey(NamedTuple):
    """What identifies a job in its region."""

    namespace: str
    id: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.id}"


class JobKind(StrEnum):
    """What a job is expected to do, which decides how it is judged."""

    SERVICE = "service"
    SYSTEM = "system"
    BATCH = "batch"
    """A job of the type ``batch`` or ``sysbatch`` that runs once."""
    PERIODIC = "periodic"
    PARAMETERIZED = "parameterized"


class Group(Struct, frozen=True, kw_only=True, gc=False):
    """The allocations of a task group. The group of a job with runs has the sums of its active runs."""

    name: str
    wanted: int | None = None
    """The group's count, even if the job is stopped. A system job has one only if it is scaled to 0."""
    running: int | None = None
    """The allocations whose main tasks and sidecars run, without ``canaries``. None if the counts were not read."""
    canaries: int = 0
    """The canaries whose main tasks and sidecars run. Those of a system job count as ordinary allocations instead."""
    starting: int = 0
    """The allocations that have a client and do not run yet, or that wait for the restart of a task."""
    queued: int = 0
    """The allocations for which Nomad has found no client."""
    disconnected: int = 0
    """The allocations on disconnected clients. They may still run."""
    unhealthy: int = 0
    """The live allocations that did not become healthy when they started. Later failures of checks do not count."""
    recovered: int = 0
    """The ``unhealthy`` allocations whose tasks run by now, if nothing but the tasks decides the group's health."""
    check_providers: frozenset[Provider] = frozenset()
    """Who runs the checks of the job's newest version. This is read while the group runs nowhere, or begins to run."""
    placement_reason: PlacementReason | None = None
    """Why allocations are queued. None if none are queued, or if the reason was not read."""
    placement_error: TaskError | None = None
    """What Nomad's text adds to that reason."""
    csi_plugin: str = ""
    """The ID of the plugin that the ``placement_error`` is about."""
    drivers: tuple[str, ...] = ()
    """The drivers of the group's tasks. They are read only while allocations are queued for lack of a driver."""
    former_nodes: tuple[str, ...] = ()
    """The IDs of the nodes on which the queued allocations ran before. They are kept while no node is available."""
    troubles: tuple[Trouble, ...] = ()
    """Why allocations do not work. An allocation that has ended stays here until something takes its place."""
    is_drained: bool = False
    """Whether the group of a system job runs nowhere only because its clients were drained."""

    @property
    def placement_trouble(self) -> Trouble:
        """Why Nomad finds no client for the queued allocations."""
        cause = self.placement_reason.row if self.placement_reason else Cause.UNKNOWN
        return Trouble(cause=cause, group=self.name, error=self.placement_error, detail=self.csi_plugin)


class DeploymentStatus(StrEnum):
    """The status of a deployment that has not succeeded."""

    RUNNING = "running"
    AWAITING_PROMOTION = "awaiting_promotion"
    """All canaries are healthy, and somebody must promote them."""
    PAUSED = "paused"
    WAITING_FOR_REGION = "waiting_for_region"
    """The deployment of a multiregion job waits for another region."""
    FAILED = "failed"
    ROLLED_BACK = "rolled_back"
    """The deployment has failed, and the job's current version is the result of the automatic revert."""


class Deployment(Struct, frozen=True, kw_only=True, gc=False):
    """The deployment of a job's current version, or the deployment from which the job was rolled back."""

    id: str = ""
    status: DeploymentStatus
    version: int
    """The version of the job that is deployed."""
    wanted: int
    """The allocations that the deployment must make healthy, in all groups."""
    healthy: int
    last_change: float
    """When the deployment last changed. Before Nomad 1.9.2, this is when the exporter first saw the change."""
    progress_deadline: float
    """The longest ``progress_deadline`` of its groups, in seconds. 0 if the job has switched the deadline off."""
    trouble: Trouble | None = None
    """Why a version that was rolled back has failed, if its allocations show that."""
    is_only_late: bool = False
    """Whether the deployment has failed at its progress deadline, although Nomad has found no allocation unhealthy."""
    is_rolled_out: bool = False
    """Whether the deployment has failed, but all allocations now have its version, and Nomad has judged them."""
    has_caught_up: bool = False
    """Whether it ``is_rolled_out``, and all these allocations have become healthy."""


class UnfinishedUpdate(Struct, frozen=True, kw_only=True, gc=False):
    """A version of a system job that has no deployment, and has not reached all clients."""

    version: int
    waiting_nodes: tuple[str, ...]
    """The names of the nodes that still have an older version."""
    next_step: float
    """When Nomad should update the next client."""
    may_be_intended: bool = False
    """Whether these nodes may be ineligible, and no failed deployment points to a fault. Nomad skips such nodes."""


class Outcome(StrEnum):
    """How a batch job, or a run, has ended."""

    SUCCESS = "success"
    FAILURE = "failure"
    INTERRUPTED = "interrupted"
    """Nomad has stopped an allocation before its work was done, and has not replaced it."""
    UNPLACED = "unplaced"
    """No client has matched a sysbatch job."""
    UNCLEAR = "unclear"
    """The job was stopped, or it has both failed and completed allocations, which were not read."""


UNSUCCESSFUL = frozenset({Outcome.FAILURE, Outcome.INTERRUPTED, Outcome.UNPLACED})
"""The outcomes that are a fault, because work was left undone."""


class Ending(Struct, frozen=True, gc=False):
    """How a batch job or a run has ended."""

    outcome: Outcome
    trouble: Trouble | None = None
    """Why it went wrong, if its allocations show that."""


class PeriodicSchedule(Struct, frozen=True, kw_only=True, gc=False):
    """The block ``periodic`` of a job."""

    crons: tuple[str, ...]
    """The cron expressions, in Nomad's dialect. Empty if the schedule is of another type."""
    time_zone: str = "UTC"
    is_enabled: bool = True
    prohibits_overlap: bool = False


class Runs(Struct, frozen=True, kw_only=True, gc=False):
    """The runs of a periodic or parameterized job. A run is identified by the time of its launch.

    The newest launches stay known after Nomad has collected the runs as garbage.
    """

    active: int = 0
    """The number of runs that have not ended."""
    oldest_active: float | None = None
    last_launch: float | None = None
    last_success: float | None = None
    last_failure: float | None = None
    """The newest run with one of the ``UNSUCCESSFUL`` outcomes."""
    failure: Ending = Ending(Outcome.FAILURE)
    """How the run of ``last_failure`` has ended."""
    overlap_until: float = 0.0
    """A run that was launched before this time has run beside the failed run, and does not make up for it."""
    last_unclear: float | None = None
    idle_since: float
    """A time after which certainly no run was launched. The next launch is the first that is due after this time.

    This is the newest launch, or a later time if launches may have been skipped or not seen until then.
    """

    @property
    def is_failing(self) -> bool:
        """Whether a run was unsuccessful, and no later run has succeeded."""
        if self.last_failure is None:
            return False
        return max(self.last_failure, self.overlap_until) > (self.last_success or -math.inf)


class SilentAllocations(Struct, frozen=True, gc=False):
    """The running allocations of a job on clients that may have died without Nomad noticing."""

    clients: tuple[str, ...]
    """The names of these clients, sorted."""
    by_group: tuple[tuple[str, int], ...]
    """The names of task groups, each with the number of these allocations."""
    is_assumed: bool = False
    """Whether the allocations could not be listed, so that the numbers are the highest possible ones."""


class Job(Struct, frozen=True, kw_only=True, gc=False):
    """A job that a user has registered. The runs of periodic and parameterized jobs are no jobs of their own."""

    key: JobKey
    name: str = ""
    """The job's ``name``, if that differs from its ID. Several jobs can have the same name."""
    kind: JobKind
    type: str
    """Nomad's scheduler: ``service``, ``system``, ``batch`` or ``sysbatch``."""
    status: str
    """Nomad's status: ``pending``, ``running`` or ``dead``."""
    is_stopped: bool = False
    is_scaled_to_zero: bool = False
    """Whether a batch job, or a job with runs, has the count 0 in every task group. Other jobs have ``wanted``."""
    submitted: float = 0.0
    """When the newest version was submitted, if that is not the job's first version. Otherwise 0."""
    has_failures: bool = False
    """Whether an allocation of the job has ever failed or was lost."""
    node_pool: str = ""
    meta: Meta = ()
    """The chosen keys of the job's ``meta`` that have a value, with these values."""
    groups: tuple[Group, ...] = ()
    is_read: bool = True
    """False if a request that the job needs was denied, has failed or had to wait, so that facts are missing.

    Facts that are missing only because the token lacks ``read-job`` do not count.
    """
    has_details: bool = False
    """Whether the facts that need ``read-job`` were read. If not, a ``deployment`` of None means nothing."""
    is_access_unknown: bool = False
    """Whether those facts are missing only because the check of ``read-job`` has failed or had to wait."""
    is_access_check_postponed: bool = False
    """Whether the token may have lost ``read-job`` unnoticed in a namespace that has a fault."""
    deployment: Deployment | None = None
    missing_nodes: tuple[str, ...] | None = None
    """The names of the nodes on which the allocation of a system job has ended and was not replaced."""
    unfinished_update: UnfinishedUpdate | None = None
    ending: Ending | None = None
    """How a batch job has ended. None while it has not ended."""
    old_runs: tuple[Job, ...] = ()
    """The active runs that keep an older version, oldest first. Each is this job with the run's key and groups."""
    runs: Runs | None = None
    """The runs of a periodic or parameterized job."""
    has_schedule: bool = False
    """Whether the job has the block ``periodic``. Each dispatch of such a parameterized job registers a schedule."""
    schedule: PeriodicSchedule | None = None
    client_symptoms: tuple[ClientSymptom, ...] = ()
    """What the allocations of the job or of its runs have met on their clients, even if they were replaced since."""
    silent_allocations: SilentAllocations | None = None
    """None if the job is neither a service nor a system job, or has no such allocations."""

    @property
    def is_read_job_denied(self) -> bool:
        """Whether the token is known to lack ``read-job`` in the job's namespace."""
        return not self.has_details and not self.is_access_unknown


class Obstacle(StrEnum):
    """Why no job of a region can be read, although nothing has failed."""

    PERMISSION = "permission"
    """No valid token has ``list-jobs``."""
    VERSION = "version"
    """Nomad is older than 1.4."""


EVALUATIONS_LIMIT = 1000
"""How many pending evaluations are read, beginning with the oldest."""

STALL_SECONDS = 55.0
"""How long work may wait until a short pause cannot explain that. It is a little less than two default intervals."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Backlog:
    """Work that waits for Nomad's scheduler in a queue that does not move, or because its evaluations have failed."""

    since: float
    """When the oldest of these evaluations became due, or when a stalled queue last moved if that was later."""
    evaluations: int
    """The number of failed evaluations, or else of those that are due among the oldest ``EVALUATIONS_LIMIT``."""
    jobs: frozenset[JobKey]
    """The jobs for which, or for whose runs, these evaluations are. A job may have been purged since."""
    is_paused: bool | None = None
    """Whether the evaluation broker is paused. None if that was not read."""
    has_failed: bool = False
    keeps_failing: bool = False
    """Whether a later attempt has failed, too."""
    are_plans_rejected: bool = False
    """Whether all of these evaluations have failed because the leader rejected their plans."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Jobs:
    """The jobs of a region. It equals only itself, because comparing thousands of jobs is slow."""

    by_key: Mapping[JobKey, Job] = field(default_factory=dict)
    """The jobs, sorted by their keys. An unchanged job stays the same object, and so does an unchanged mapping."""
    namespaces: Mapping[str, frozenset[Capability]] = field(default_factory=dict)
    """The namespaces in which jobs were seen, each with the capabilities that were denied there."""
    backlog: Backlog | None = None
    """None if no work has waited for long, or if the token lacks ``read-job``."""
    starts: StartsByNode = field(default_factory=dict)
    """The last starts on the clients on which several jobs have failed, by the ID of the node."""
    by_node: Mapping[str, frozenset[JobKey]] = field(default_factory=dict)
    """The services and system jobs that run on each node, by its ID. A large region has only its silent nodes here."""
    checks: RegionChecks = field(default_factory=RegionChecks)
    """The results of service checks. They are a region list of their own, and are added after the read of jobs."""
    resumed_at: float = 0.0
    """When the reads last resumed after a pause, such as an outage of the servers. 0 if they never paused."""
    obstacle: Obstacle | None = None
    failure: Failure | None = None
    """The first failure of a request after the list of jobs. The facts of that request are missing."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)
    memory: Any = None
    """What the next read needs to ask only for changes. Only the package ``jobs.read`` reads this field."""
