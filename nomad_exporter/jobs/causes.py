"""The causes of broken jobs, a closed list: how each cause is told, what to do about it, and who is at fault."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from nomad_exporter.base.rows import RowEnum


class FaultyPart(StrEnum):
    """The part that is at fault. The value is the label ``nomad_fault``."""

    SERVERS = auto()
    CLIENTS = auto()
    DRIVERS = auto()
    CAPACITY = auto()
    """The clients work, but have no room."""
    SCHEDULER = auto()
    REGISTRY = auto()
    VAULT = auto()
    CSI = auto()
    JOB = auto()
    """Nothing shows a fault outside the job."""
    MONITORING = auto()


class WhereToLook(Enum):
    """Where Nomad shows more about a cause."""

    LOGS = auto()
    ALLOCATION = auto()
    CHECKS = auto()
    NODE = auto()


class StartWait(NamedTuple):
    """For how long a cause, such as a waiting template, may delay the start of an allocation."""

    normal: float
    """The seconds after which the job counts as not starting."""
    confirmation: float | None
    """The further seconds until the problem is confirmed. If it is None, the wait of the job's state applies."""
    is_outside: bool
    """Whether the wait is for something outside the job. Then it counts in a rolling update, and for batch jobs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CauseRow:
    """All that belongs to a cause."""

    text: str
    """A fragment, in which ``{task}``, ``{detail}`` and ``{node}`` stand for the values of a ``Trouble``.

    A cause that concerns the start of a task names the client, because the fault may lie there. The manual's table of
    causes is generated from these texts.
    """
    advice: str = ""
    """Replaces the advice of the job's state. It names no task, so that equal faults can share it."""
    advice_by_detail: Mapping[str, str] = field(default_factory=dict)
    """Better advice for a ``Trouble`` with one of these details."""
    look: WhereToLook = WhereToLook.ALLOCATION
    """It applies if an allocation shows the cause. Otherwise the first look is at the job."""
    fault: FaultyPart
    """With ``JOB``, each job gets a notification of its own."""
    start_wait: StartWait | None = None
    """Without it, an allocation may take as long to start as Nomad's default ``healthy_deadline`` allows."""
    is_eviction: bool = False
    """Whether the cause ends an allocation from outside, although its tasks have worked."""
    is_normal_work: bool = False
    """Whether jobs also have this cause when they are started, deployed, scaled or moved."""


CONSUL_KEY = "a Consul key"
CONSUL_SERVICE = "a service or node in Consul"
"""The details of a template that waits for Consul. Its event does not show whether Consul is down."""

_CONSUL_ADVICE = (
    "Check Consul from the client (consul catalog nodes). If Consul works, create the missing entry, or let the task "
    "read it."
)

_READ_LOGS = "Read the task's stderr and stdout."
_KILLED_FOR_MEMORY = "often means that the task or the client has run out of memory."


class Cause(RowEnum):
    """Why a job is broken. The value is the label ``cause`` of ``nomad_job_cause``."""

    row: CauseRow

    # fmt: off
    # Docker reports signal 9 as the exit code 137.
    EXITED = "exited", CauseRow(
        text="{task} exited with code {detail}",
        advice=_READ_LOGS,
        advice_by_detail={"137": f"{_READ_LOGS} Code 137 {_KILLED_FOR_MEMORY}"},
        look=WhereToLook.LOGS,
        fault=FaultyPart.JOB,
    )
    KILLED = "killed", CauseRow(
        text="{task} was ended by signal {detail}",
        advice=f"{_READ_LOGS} Signal 9 {_KILLED_FOR_MEMORY}",
        look=WhereToLook.LOGS,
        fault=FaultyPart.JOB,
    )
    OUT_OF_MEMORY = "out_of_memory", CauseRow(
        text="{task} ran out of memory",
        advice="Raise memory or memory_max in the resources of the task, or find out why the task needs more.",
        fault=FaultyPart.JOB,
    )
    CHECK_RESTART = "check_restart", CauseRow(
        text="{task} was restarted because a check failed",
        advice=f"{_READ_LOGS} If the task only starts slowly, raise the grace in its check_restart.",
        look=WhereToLook.LOGS,
        fault=FaultyPart.JOB,
    )
    UNHEALTHY = "unhealthy", CauseRow(
        text="an allocation on {node} was not healthy in time",
        advice="Read the checks and the events of the allocation. If it only starts slowly, raise its "
        "healthy_deadline.",
        fault=FaultyPart.JOB,
    )
    NOMAD_CHECK = "nomad_check", CauseRow(
        text="a service check that Nomad runs keeps failing",
        advice="Read the output of the check, and then the log of the task.",
        look=WhereToLook.CHECKS,
        fault=FaultyPart.JOB,
    )
    CONSUL_CHECK = "consul_check", CauseRow(
        text="a service check that Consul runs keeps failing",
        advice="Read the output of the check in Consul (consul watch -type=checks), and then the log of the task.",
        fault=FaultyPart.JOB,
    )
    DRIVER = "driver", CauseRow(
        text="the driver could not start {task} on {node}",
        advice="Check the command and the rest of the task's config. The events of the allocation have the driver's "
        "error.",
        fault=FaultyPart.JOB,
    )
    IMAGE = "image", CauseRow(
        text="the image of {task} could not be pulled on {node}",
        advice="Check the name and the tag of the image, and the client's access to the registry.",
        fault=FaultyPart.JOB,
    )
    ARTIFACT = "artifact", CauseRow(
        text="{task} could not download an artifact on {node}",
        advice="Check the source and the checksum of the artifact, and whether the client can reach the source.",
        fault=FaultyPart.JOB,
    )
    INVALID_CONFIG = "invalid_config", CauseRow(
        text="the driver rejected the config of {task} on {node}",
        advice="Correct the config of the task. The events of the allocation name the mistake.",
        fault=FaultyPart.JOB,
    )
    SETUP = "setup", CauseRow(
        text="{task} could not be set up on {node}",
        advice="Read the events of the allocation. They name the step that failed, such as a volume or the network.",
        fault=FaultyPart.JOB,
    )
    VAULT = "vault", CauseRow(
        text="{task} on {node} got no token from Vault",
        advice="Check that the client can reach Vault, and that the role or the policies of the task exist there.",
        fault=FaultyPart.JOB,
    )
    # Nomad uses a template to read a secret block from Vault or from a variable, so its events do not tell them apart.
    TEMPLATE_ERROR = "template_error", CauseRow(
        text="a template or secret of {task} failed on {node}",
        advice="Correct the template, the secret block, the task's permissions or the client's secret plugin. The "
        "allocation's events have the error.",
        fault=FaultyPart.JOB,
    )
    TEMPLATE_WAITING = "template_waiting", CauseRow(
        text="{task} on {node} waits for {detail}",
        advice="Create what the template or secret block needs, or let the task read it. The allocation's events name "
        "it.",
        advice_by_detail={CONSUL_KEY: _CONSUL_ADVICE, CONSUL_SERVICE: _CONSUL_ADVICE},
        fault=FaultyPart.JOB,
        start_wait=StartWait(normal=60.0, confirmation=0.0, is_outside=True),
    )
    # A prestart task may migrate a database, so it gets about five minutes in all.
    PRESTART_WAITING = "prestart_waiting", CauseRow(
        text="the prestart {task} on {node} has not ended",
        advice="The main tasks start when the prestart task has ended. Read its log to see what it waits for.",
        look=WhereToLook.LOGS,
        fault=FaultyPart.JOB,
        start_wait=StartWait(normal=120.0, confirmation=145.0, is_outside=False),
        is_normal_work=True,
    )
    VOLUME_WAITING = "volume_waiting", CauseRow(
        text="an allocation on {node} seems to wait for a CSI volume",
        advice="Check whether another client still holds the volume (nomad volume status). Otherwise read the log of "
        "the CSI plugin.",
        fault=FaultyPart.JOB,
        start_wait=StartWait(normal=120.0, confirmation=85.0, is_outside=True),
        is_normal_work=True,
    )
    PREVIOUS_ALLOCATION = "previous_allocation", CauseRow(
        text="{task} of the previous allocation on {node} has not ended",
        advice="Check the previous allocation for a poststop task or a Docker that hangs, or for a long "
        "shutdown_delay or kill_timeout.",
        fault=FaultyPart.JOB,
        start_wait=StartWait(normal=120.0, confirmation=None, is_outside=False),
        is_normal_work=True,
    )
    TIMED_OUT = "timed_out", CauseRow(
        text="an allocation was killed at its max_run_duration",
        advice="Find out why the work took so long, or raise the max_run_duration.",
        fault=FaultyPart.JOB,
    )
    PREEMPTED = "preempted", CauseRow(
        text="an allocation on {node} was preempted by a job of higher priority",
        advice="Add capacity, or raise the priority of the job. The allocation shows what has preempted it.",
        fault=FaultyPart.CAPACITY,
        is_eviction=True,
    )
    STOPPED = "stopped", CauseRow(
        text="an allocation on {node} was stopped by a drain or by a user",
        advice="Check whether the client is still drained. Make it eligible again when it is ready, or add another "
        "client.",
        look=WhereToLook.NODE,
        fault=FaultyPart.JOB,
        is_eviction=True,
        is_normal_work=True,
    )
    NODE_LOST = "node_lost", CauseRow(
        text="an allocation was lost with the client {node}",
        advice="Bring the client back. If it is only cut off from the servers, the lost tasks may still run.",
        look=WhereToLook.NODE,
        fault=FaultyPart.CLIENTS,
        is_eviction=True,
    )
    NODE_DISCONNECTED = "node_disconnected", CauseRow(
        text="the client {node} is disconnected",
        advice="The allocations may still run. Check the network of the client first.",
        look=WhereToLook.NODE,
        fault=FaultyPart.CLIENTS,
    )
    NO_CPU = "no_cpu", CauseRow(
        text="no suitable client has enough free CPU",
        advice="Add or free a suitable client, or lower cpu or cores in the job.",
        fault=FaultyPart.CAPACITY,
    )
    NO_MEMORY = "no_memory", CauseRow(
        text="no suitable client has enough free memory",
        advice="Add or free a suitable client, or lower the memory of the job.",
        fault=FaultyPart.CAPACITY,
    )
    NO_DISK = "no_disk", CauseRow(
        text="no suitable client has enough free disk space",
        advice="Add or free a suitable client, or lower the ephemeral_disk of the job.",
        fault=FaultyPart.CAPACITY,
    )
    MAX_ALLOCS = "max_allocs", CauseRow(
        text="the suitable clients have reached their node_max_allocs",
        advice="Add or free a suitable client, or raise the node_max_allocs in the configuration of the clients.",
        fault=FaultyPart.CAPACITY,
    )
    NO_NETWORK = "no_network", CauseRow(
        text="no suitable client has the network or the free ports",
        advice="Check that a client has the job's network and free ports. The mode bridge needs the CNI plugins.",
        fault=FaultyPart.JOB,
    )
    NO_DEVICE = "no_device", CauseRow(
        text="no suitable client has the devices available",
        advice="Add a client with the devices, or free them.",
        fault=FaultyPart.JOB,
    )
    NO_QUOTA = "no_quota", CauseRow(
        text="the quota of the namespace is used up",
        advice="Raise the quota, or stop other jobs of the namespace.",
        fault=FaultyPart.JOB,
    )
    NO_DRIVER = "no_driver", CauseRow(
        text="no client has a healthy task driver for the job",
        advice="Install, enable or repair the driver on a suitable client.",
        fault=FaultyPart.DRIVERS,
    )
    NO_VOLUME = "no_volume", CauseRow(
        text="no client can provide the volumes",
        advice="Create the volumes, or free them if another allocation has claimed them.",
        fault=FaultyPart.JOB,
    )
    NO_FEATURE = "no_feature", CauseRow(
        text="no suitable client has the Vault, Consul or Nomad feature that the job uses",
        advice="The job's placement failure names what the clients lack. Configure that feature on a client, or "
        "upgrade the client.",
        fault=FaultyPart.JOB,
    )
    CONSTRAINT = "constraint", CauseRow(
        text="no available client meets the constraints",
        advice="Correct the constraints, or make a client that meets them ready and eligible.",
        fault=FaultyPart.JOB,
    )
    NO_NODES = "no_nodes", CauseRow(
        text="no client is available in the job's datacenters and node pool",
        advice="Correct the datacenters or the node pool of the job, or make a client there ready and eligible.",
        fault=FaultyPart.JOB,
    )
    NO_MATCH = "no_match", CauseRow(
        text="no available client matches the job",
        advice="Compare the eligible clients with the job's datacenters, node pool, task drivers, network and any "
        "constraints.",
        fault=FaultyPart.JOB,
    )
    BLOCKING_RUN = "blocking_run", CauseRow(
        text="an earlier run has not ended",
        fault=FaultyPart.JOB,
    )
    UNKNOWN = "unknown", CauseRow(
        text="the reason is not known",
        fault=FaultyPart.JOB,
        is_normal_work=True,
    )
    # fmt: on


class PlacementReason(RowEnum):
    """Why Nomad finds no client for an allocation, with the cause that a job gets from that.

    Nomad's own texts quote the job's constraints, and are not kept.
    """

    row: Cause

    CPU = "cpu", Cause.NO_CPU
    MEMORY = "memory", Cause.NO_MEMORY
    DISK = "disk", Cause.NO_DISK
    MAX_ALLOCS = "max_allocs", Cause.MAX_ALLOCS
    NETWORK = "network", Cause.NO_NETWORK
    DEVICE = "device", Cause.NO_DEVICE
    QUOTA = "quota", Cause.NO_QUOTA
    DRIVER = "driver", Cause.NO_DRIVER
    VOLUME = "volume", Cause.NO_VOLUME
    FEATURE = "feature", Cause.NO_FEATURE
    CONSTRAINT = "constraint", Cause.CONSTRAINT
    NO_NODES = "no_nodes", Cause.NO_NODES
    UNKNOWN = "unknown", Cause.UNKNOWN
