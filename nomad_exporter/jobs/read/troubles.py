"""Troubles as values: why an allocation does not work, with a cause from a closed list. No value has Nomad's text."""

from __future__ import annotations

from enum import Enum, StrEnum, auto

from msgspec import Struct
from msgspec.structs import replace

DEFAULT_HEALTHY_DEADLINE = 300.0
"""The seconds that Nomad gives an allocation to become healthy, unless the job sets a ``healthy_deadline``."""

PLANNING_GRACE = 30.0
"""The seconds for which a loop outlasts the failure of its allocation. Nomad takes a moment to plan the replacement."""


class Cause(StrEnum):
    """Why a job is broken. The value is the label ``cause`` of ``nomad_job_cause``."""

    EXITED = "exited"
    KILLED = "killed"
    OUT_OF_MEMORY = "out_of_memory"
    CHECK_RESTART = "check_restart"
    UNHEALTHY = "unhealthy"
    NOMAD_CHECK = "nomad_check"
    CONSUL_CHECK = "consul_check"

    DRIVER = "driver"
    IMAGE = "image"
    ARTIFACT = "artifact"
    INVALID_CONFIG = "invalid_config"
    SETUP = "setup"
    VAULT = "vault"
    TEMPLATE_ERROR = "template_error"
    TEMPLATE_WAITING = "template_waiting"
    PRESTART_WAITING = "prestart_waiting"
    VOLUME_WAITING = "volume_waiting"
    PREVIOUS_ALLOCATION = "previous_allocation"

    TIMED_OUT = "timed_out"
    PREEMPTED = "preempted"
    STOPPED = "stopped"
    NODE_LOST = "node_lost"
    NODE_DISCONNECTED = "node_disconnected"

    NO_CPU = "no_cpu"
    NO_MEMORY = "no_memory"
    NO_DISK = "no_disk"
    MAX_ALLOCS = "max_allocs"
    NO_NETWORK = "no_network"
    NO_DEVICE = "no_device"
    NO_QUOTA = "no_quota"
    NO_DRIVER = "no_driver"
    NO_VOLUME = "no_volume"
    NO_FEATURE = "no_feature"
    CONSTRAINT = "constraint"
    NO_NODES = "no_nodes"
    NO_MATCH = "no_match"

    BLOCKING_RUN = "blocking_run"
    UNKNOWN = "unknown"


EVICTIONS = frozenset({Cause.PREEMPTED, Cause.STOPPED, Cause.NODE_LOST})
"""The causes that end an allocation from outside, although its tasks have worked."""


class TaskError(StrEnum):
    """What Nomad's error adds to the cause of a failed start or placement. Each value needs a different remedy."""

    IMAGE_MISSING = auto()
    WRONG_PLATFORM = auto()
    IMAGE_REMOVED = auto()
    KNOWN_IMAGE_FAILED = auto()
    PULL_TIMED_OUT = auto()
    LOGIN_REFUSED = auto()
    PULLS_LIMITED = auto()
    REGISTRY_UNREACHABLE = auto()

    SECRET_MISSING = auto()
    ROLE_MISSING = auto()
    VAULT_DENIED = auto()
    VAULT_SEALED = auto()
    VAULT_UNREACHABLE = auto()

    SERVERS_UNREACHABLE = auto()
    CONSUL_UNREACHABLE = auto()

    DISK_FULL = auto()
    OUT_OF_FILES = auto()
    CNI_PLUGIN_MISSING = auto()
    STATE_NOT_SAVED = auto()

    CSI_PLUGIN_UNHEALTHY = auto()
    CSI_PLUGIN_MISSING = auto()
    CSI_PLUGIN_FULL = auto()
    VOLUME_UNSCHEDULABLE = auto()
    VOLUME_CLAIMED = auto()
    VOLUME_OUT_OF_REACH = auto()
    VOLUME_NOT_MOUNTED = auto()

    STATIC_PORT_TAKEN = auto()
    DYNAMIC_PORTS_TAKEN = auto()
    HOST_NETWORK_MISSING = auto()
    BANDWIDTH_TAKEN = auto()
    NOT_DISTINCT = auto()


REGISTRY_ERRORS = frozenset(
    {
        TaskError.IMAGE_REMOVED,
        TaskError.KNOWN_IMAGE_FAILED,
        TaskError.PULL_TIMED_OUT,
        TaskError.LOGIN_REFUSED,
        TaskError.PULLS_LIMITED,
        TaskError.REGISTRY_UNREACHABLE,
    }
)
"""The errors that point to a registry if several jobs have them. A single job may be at fault itself."""

VAULT_ERRORS = frozenset({TaskError.VAULT_SEALED, TaskError.VAULT_UNREACHABLE})
"""The errors that no job can cause."""

TEMPLATE_OUTAGES = frozenset({TaskError.SERVERS_UNREACHABLE, TaskError.CONSUL_UNREACHABLE})
"""The errors with which a correct template gives up, by default after five minutes."""

CONSUL_KEY = "a Consul key"
CONSUL_SERVICE = "a service or node in Consul"
"""The details of a template that waits for Consul. Its event does not show whether Consul is down."""

CLIENT_ERRORS = (TaskError.DISK_FULL, TaskError.OUT_OF_FILES, TaskError.CNI_PLUGIN_MISSING, TaskError.STATE_NOT_SAVED)
"""The errors that point to the machine on which they happen, beginning with the clearest."""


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
    def has_failed_in_replacement(self) -> bool:
        """Whether the failures began in an earlier allocation than the one that has failed last."""
        return self.origin.created > self.began

    @property
    def costs_an_allocation(self) -> bool:
        """Whether the trouble takes away one of the allocations that the job should run."""
        return self.is_vital and not self.is_canary
