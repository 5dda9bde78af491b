"""The causes of broken jobs, a closed list: what each cause means, and what to do about it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.judge.errors import ERRORS
from nomad_exporter.jobs.read.model import Group, PlacementReason
from nomad_exporter.jobs.read.troubles import CONSUL_KEY, CONSUL_SERVICE, Cause, Origin, Trouble


class WhereToLook(Enum):
    """Where Nomad shows more about a cause."""

    LOGS = auto()
    ALLOCATION = auto()
    CHECKS = auto()
    NODE = auto()


@dataclass(frozen=True, slots=True)
class CauseRow:
    """How a cause is told, and what to do about it."""

    text: str
    """A fragment, in which ``{task}``, ``{detail}`` and ``{node}`` stand for the values of a ``Trouble``.

    A cause that concerns the start of a task names the client, because the fault may lie there.
    """
    advice: str = ""
    """Replaces the advice of the job's state. It names no task, so that equal faults can share it."""
    look: WhereToLook = WhereToLook.ALLOCATION
    """It applies if an allocation shows the cause. Otherwise the first look is at the job."""


_READ_LOGS = "Read the task's stderr and stdout."
_KILLED_FOR_MEMORY = "often means that the task or the client has run out of memory."

SIGKILL_CODE = "137"
"""The exit code with which Docker reports signal 9."""

SIGKILL_ADVICE = f"{_READ_LOGS} Code {SIGKILL_CODE} {_KILLED_FOR_MEMORY}"

_CONSUL_ADVICE = (
    "Check Consul from the client (consul catalog nodes). If Consul works, create the missing entry, or let the task "
    "read it."
)

_ADVICE_BY_DETAIL: Mapping[tuple[Cause, str], str] = {
    (Cause.EXITED, SIGKILL_CODE): SIGKILL_ADVICE,
    (Cause.TEMPLATE_WAITING, CONSUL_KEY): _CONSUL_ADVICE,
    (Cause.TEMPLATE_WAITING, CONSUL_SERVICE): _CONSUL_ADVICE,
}

CAUSES: Mapping[Cause, CauseRow] = {
    Cause.EXITED: CauseRow("{task} exited with code {detail}", _READ_LOGS, WhereToLook.LOGS),
    Cause.KILLED: CauseRow(
        "{task} was ended by signal {detail}", f"{_READ_LOGS} Signal 9 {_KILLED_FOR_MEMORY}", WhereToLook.LOGS
    ),
    Cause.OUT_OF_MEMORY: CauseRow(
        "{task} ran out of memory",
        "Raise memory or memory_max in the resources of the task, or find out why the task needs more.",
    ),
    Cause.CHECK_RESTART: CauseRow(
        "{task} was restarted because a check failed",
        f"{_READ_LOGS} If the task only starts slowly, raise the grace in its check_restart.",
        WhereToLook.LOGS,
    ),
    Cause.UNHEALTHY: CauseRow(
        "an allocation on {node} was not healthy in time",
        "Read the checks and the events of the allocation. If it only starts slowly, raise its healthy_deadline.",
    ),
    Cause.NOMAD_CHECK: CauseRow(
        "a service check that Nomad runs keeps failing",
        "Read the output of the check, and then the log of the task.",
        WhereToLook.CHECKS,
    ),
    Cause.CONSUL_CHECK: CauseRow(
        "a service check that Consul runs keeps failing",
        "Read the output of the check in Consul (consul watch -type=checks), and then the log of the task.",
    ),
    Cause.DRIVER: CauseRow(
        "the driver could not start {task} on {node}",
        "Check the command and the rest of the task's config. The events of the allocation have the driver's error.",
    ),
    Cause.IMAGE: CauseRow(
        "the image of {task} could not be pulled on {node}",
        "Check the name and the tag of the image, and the client's access to the registry.",
    ),
    Cause.ARTIFACT: CauseRow(
        "{task} could not download an artifact on {node}",
        "Check the source and the checksum of the artifact, and whether the client can reach the source.",
    ),
    Cause.INVALID_CONFIG: CauseRow(
        "the driver rejected the config of {task} on {node}",
        "Correct the config of the task. The events of the allocation name the mistake.",
    ),
    Cause.SETUP: CauseRow(
        "{task} could not be set up on {node}",
        "Read the events of the allocation. They name the step that failed, such as a volume or the network.",
    ),
    Cause.VAULT: CauseRow(
        "{task} on {node} got no token from Vault",
        "Check that the client can reach Vault, and that the role or the policies of the task exist there.",
    ),
    # Nomad uses a template to read a secret block from Vault or from a variable, so its events do not tell them apart.
    Cause.TEMPLATE_ERROR: CauseRow(
        "a template or secret of {task} failed on {node}",
        "Correct the template, the secret block, the task's permissions or the client's secret plugin. The "
        "allocation's events have the error.",
    ),
    Cause.TEMPLATE_WAITING: CauseRow(
        "{task} on {node} waits for {detail}",
        "Create what the template or secret block needs, or let the task read it. The allocation's events name it.",
    ),
    Cause.PRESTART_WAITING: CauseRow(
        "the prestart {task} on {node} has not ended",
        "The main tasks start when the prestart task has ended. Read its log to see what it waits for.",
        WhereToLook.LOGS,
    ),
    Cause.VOLUME_WAITING: CauseRow(
        "an allocation on {node} seems to wait for a CSI volume",
        "Check whether another client still holds the volume (nomad volume status). Otherwise read the log of the "
        "CSI plugin.",
    ),
    Cause.PREVIOUS_ALLOCATION: CauseRow(
        "{task} of the previous allocation on {node} has not ended",
        "Check the previous allocation for a poststop task or a Docker that hangs, or for a long shutdown_delay or "
        "kill_timeout.",
    ),
    Cause.TIMED_OUT: CauseRow(
        "an allocation was killed at its max_run_duration",
        "Find out why the work took so long, or raise the max_run_duration.",
    ),
    Cause.PREEMPTED: CauseRow(
        "an allocation on {node} was preempted by a job of higher priority",
        "Add capacity, or raise the priority of the job. The allocation shows what has preempted it.",
    ),
    Cause.STOPPED: CauseRow(
        "an allocation on {node} was stopped by a drain or by a user",
        "Check whether the client is still drained. Make it eligible again when it is ready, or add another client.",
        WhereToLook.NODE,
    ),
    Cause.NODE_LOST: CauseRow(
        "an allocation was lost with the client {node}",
        "Bring the client back. If it is only cut off from the servers, the lost tasks may still run.",
        WhereToLook.NODE,
    ),
    Cause.NODE_DISCONNECTED: CauseRow(
        "the client {node} is disconnected",
        "The allocations may still run. Check the network of the client first.",
        WhereToLook.NODE,
    ),
    Cause.NO_CPU: CauseRow(
        "no suitable client has enough free CPU", "Add or free a suitable client, or lower cpu or cores in the job."
    ),
    Cause.NO_MEMORY: CauseRow(
        "no suitable client has enough free memory", "Add or free a suitable client, or lower the memory of the job."
    ),
    Cause.NO_DISK: CauseRow(
        "no suitable client has enough free disk space",
        "Add or free a suitable client, or lower the ephemeral_disk of the job.",
    ),
    Cause.MAX_ALLOCS: CauseRow(
        "the suitable clients have reached their node_max_allocs",
        "Add or free a suitable client, or raise the node_max_allocs in the configuration of the clients.",
    ),
    Cause.NO_NETWORK: CauseRow(
        "no suitable client has the network or the free ports",
        "Check that a client has the job's network and free ports. The mode bridge needs the CNI plugins.",
    ),
    Cause.NO_DEVICE: CauseRow(
        "no suitable client has the devices available", "Add a client with the devices, or free them."
    ),
    Cause.NO_QUOTA: CauseRow(
        "the quota of the namespace is used up", "Raise the quota, or stop other jobs of the namespace."
    ),
    Cause.NO_DRIVER: CauseRow(
        "no client has a healthy task driver for the job", "Install, enable or repair the driver on a suitable client."
    ),
    Cause.NO_VOLUME: CauseRow(
        "no client can provide the volumes", "Create the volumes, or free them if another allocation has claimed them."
    ),
    Cause.NO_FEATURE: CauseRow(
        "no suitable client has the Vault, Consul or Nomad feature that the job uses",
        "The job's placement failure names what the clients lack. Configure that feature on a client, or upgrade the "
        "client.",
    ),
    Cause.CONSTRAINT: CauseRow(
        "no available client meets the constraints",
        "Correct the constraints, or make a client that meets them ready and eligible.",
    ),
    Cause.NO_NODES: CauseRow(
        "no client is available in the job's datacenters and node pool",
        "Correct the datacenters or the node pool of the job, or make a client there ready and eligible.",
    ),
    Cause.NO_MATCH: CauseRow(
        "no available client matches the job",
        "Compare the eligible clients with the job's datacenters, node pool, task drivers, network and any "
        "constraints.",
    ),
    Cause.BLOCKING_RUN: CauseRow("an earlier run has not ended"),
    Cause.UNKNOWN: CauseRow("the reason is not known"),
}
"""The row of every cause. The documentation's table of causes is generated from it."""


PLACEMENT_CAUSES: Mapping[PlacementReason, Cause] = {
    PlacementReason.CPU: Cause.NO_CPU,
    PlacementReason.MEMORY: Cause.NO_MEMORY,
    PlacementReason.DISK: Cause.NO_DISK,
    PlacementReason.MAX_ALLOCS: Cause.MAX_ALLOCS,
    PlacementReason.NETWORK: Cause.NO_NETWORK,
    PlacementReason.DEVICE: Cause.NO_DEVICE,
    PlacementReason.QUOTA: Cause.NO_QUOTA,
    PlacementReason.DRIVER: Cause.NO_DRIVER,
    PlacementReason.VOLUME: Cause.NO_VOLUME,
    PlacementReason.FEATURE: Cause.NO_FEATURE,
    PlacementReason.CONSTRAINT: Cause.CONSTRAINT,
    PlacementReason.NO_NODES: Cause.NO_NODES,
    PlacementReason.UNKNOWN: Cause.UNKNOWN,
}


def placement_trouble(group: Group) -> Trouble:
    """Return why Nomad finds no client for the queued allocations of a group."""
    cause = PLACEMENT_CAUSES[group.placement_reason or PlacementReason.UNKNOWN]
    return Trouble(cause=cause, group=group.name, error=group.placement_error, detail=group.csi_plugin)


def describe_trouble(trouble: Trouble | None) -> str:
    """Return a fragment such as ``task app exited with code 1``, or an empty text if no allocation shows a cause."""
    if trouble is None or trouble.cause is Cause.UNKNOWN or trouble.origin == Origin():
        return ""
    return describe_cause(trouble)


def describe_cause(trouble: Trouble) -> str:
    """Return the text of a trouble's cause, together with its error."""
    task = f"task {trouble.task}" if trouble.task else "an allocation"
    text = CAUSES[trouble.cause].text
    if trouble.error:
        row = ERRORS[trouble.error]
        text = row.text if row.is_whole_cause else f"{text}, because {row.text}"
    return printable(text.format(task=task, detail=trouble.detail, node=trouble.origin.node_name))


def advice_about(trouble: Trouble) -> str:
    """Return what to do about a trouble, or an empty text if its cause has no advice."""
    if trouble.error:
        return ERRORS[trouble.error].advice
    return _ADVICE_BY_DETAIL.get((trouble.cause, trouble.detail), CAUSES[trouble.cause].advice)
