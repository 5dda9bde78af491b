"""Jobs and their parts as Nomad's JSON. Lists have all fields; a specification has only the main ones."""

from __future__ import annotations

from nomad_sim import go
from nomad_sim.api.jobs import checks
from nomad_sim.api.jobs.task_states import SECRET, Json, task_states
from nomad_sim.model.jobs.specs import (
    BATCH,
    LARGE_MEMORY,
    SERVICE,
    TASK_CPU,
    TASK_MEMORY,
    Group,
    Schedule,
    Spec,
    TaskKind,
)
from nomad_sim.model.jobs.state import COMPLETE, DEAD, FAILED, LOST, PENDING, RUNNING, Allocation, Deployment, Job
from nomad_sim.model.nodes import Nodes
from nomad_sim.model.timing import Timing
from nomad_sim.versions import Version

PRIORITY = 50

NODE_POOL = "all"
"""The built-in pool of all nodes, because the scheduler of the model ignores pools."""

_NEVER = "0001-01-01T00:00:00Z"

_SUMMARY_FIELDS = {
    "Queued": "queued",
    "Starting": PENDING,
    "Running": RUNNING,
    "Complete": COMPLETE,
    "Failed": FAILED,
    "Lost": LOST,
}

_CLIENT_DESCRIPTIONS = {
    PENDING: "No tasks have started",
    RUNNING: "Tasks are running",
    COMPLETE: "All tasks have completed",
    FAILED: "Failed tasks",
    LOST: "",
}

_LIFECYCLES = {
    TaskKind.PRESTART: {"Hook": "prestart", "Sidecar": False},
    TaskKind.SIDECAR: {"Hook": "prestart", "Sidecar": True},
    TaskKind.MAIN: None,
}

_TRANSITIONS = ("ForceReschedule", "Migrate", "MigrateDisablePlacement", "NoShutdownDelay", "Reschedule")


def job_stub(job: Job, version: Version, *, has_meta: bool = False) -> Json:
    """Return a job as ``/v1/jobs`` lists it."""
    spec = job.spec
    stub = {
        **_common_job_fields(job, version),
        "Periodic": spec.schedule is not None,
        "ParameterizedJob": spec.is_parameterized,
        "JobSummary": _summary(job, version),
    }
    return {**stub, "Meta": _meta(spec)} if has_meta and spec.team and version.lists_job_meta else stub


def filterable_job(job: Job, version: Version) -> Json:
    """Return the fields that a filter of ``/v1/jobs`` can test. Nomad filters the jobs, and not their stubs."""
    return {**_common_job_fields(job, version), "Dispatched": job.spec.is_dispatched}


def whole_job(job: Job, region: str, version: Version, timing: Timing) -> Json:
    """Return a job with its specification."""
    spec = job.spec
    parameters = {"MetaOptional": None, "MetaRequired": None, "Payload": "optional"}
    return {
        **filterable_job(job, version),
        "Region": region,
        "Version": job.version,
        "Stable": job.stable is not None and job.stable[0] == job.version,
        "Meta": _meta(spec),
        "Periodic": _periodic(spec.schedule, version) if spec.schedule else None,
        "ParameterizedJob": parameters if spec.is_parameterized or spec.is_dispatched else None,
        "TaskGroups": [_task_group(spec, group, version, timing) for group in spec.groups],
    }


def _common_job_fields(job: Job, version: Version) -> Json:
    spec = job.spec
    fields = {
        "ID": spec.key.id,
        "Name": spec.key.id,
        "Namespace": spec.key.namespace,
        "ParentID": spec.parent_id,
        "Type": spec.type,
        "Priority": PRIORITY,
        "Datacenters": ["dc1"],
        "Multiregion": None,
        "Stop": spec.is_stopped,
        "Status": job.status if version.unplaced_job_is_running else job.older_status,
        "StatusDescription": "",
        "SubmitTime": go.nanoseconds(job.submitted),
        "CreateIndex": job.create_index,
        "ModifyIndex": job.modify_index,
        "JobModifyIndex": job.spec_index,
    }
    return {**fields, "NodePool": NODE_POOL} if version.node_pools else fields


def _meta(spec: Spec) -> Json | None:
    return {"team": spec.team, "repository": f"git.example.com/{spec.team}"} if spec.team else None


def _summary(job: Job, version: Version) -> Json:
    counts = job.summary
    fields = {**_SUMMARY_FIELDS, "Unknown": "unknown"} if version.disconnects else _SUMMARY_FIELDS
    return {
        "JobID": job.spec.key.id,
        "Namespace": job.spec.key.namespace,
        "Summary": {
            group.name: {name: counts[group.name, status] for name, status in fields.items()}
            for group in job.spec.groups
        },
        "Children": {status.title(): job.runs.get(status, 0) for status in (PENDING, RUNNING, DEAD)},
        "CreateIndex": job.create_index,
        "ModifyIndex": job.summary_index,
    }


def _periodic(schedule: Schedule, version: Version) -> Json:
    crons = {"Spec": "", "Specs": [schedule.cron]} if version.several_crons else {"Spec": schedule.cron}
    return {
        **crons,
        "SpecType": "cron",
        "Enabled": schedule.is_enabled,
        "ProhibitOverlap": schedule.prohibits_overlap,
        "TimeZone": "UTC",
    }


def _task_group(spec: Spec, group: Group, version: Version, timing: Timing) -> Json:
    environment = {"VERSION": str(spec.release), "DATABASE_PASSWORD": SECRET}
    common = {
        "Driver": "raw_exec",
        "Config": {"command": "/usr/local/bin/app"},
        "Env": environment,
        "Resources": {"CPU": TASK_CPU, "MemoryMB": _memory_of_task(group)},
    }
    tasks = [{"Name": kind.value, "Lifecycle": _LIFECYCLES[kind], "Services": None, **common} for kind in group.tasks]
    update = {"HealthCheck": "checks", "HealthyDeadline": go.nanoseconds(timing.healthy_deadline)}
    return {
        "Name": group.name,
        "Count": group.count,
        "Meta": None,
        "Update": update if spec.type == SERVICE else None,
        "Services": checks.services(group, timing) if version.runs_checks else None,
        "Tasks": tasks,
    }


def _memory_of_task(group: Group) -> int:
    return LARGE_MEMORY if group.is_large else TASK_MEMORY


def scale_status(job: Job) -> Json:
    """Return the counts of ``/v1/job/:job_id/scale``, which leave out canaries."""

    def counts(group: Group) -> Json:
        placed = [each for each in job.live if each.group == group.name and not each.is_canary]
        return {
            "Desired": group.count,
            "Placed": len(placed),
            "Running": sum(each.status == RUNNING for each in placed),
            "Healthy": sum(each.is_healthy is True for each in placed),
            "Unhealthy": sum(each.is_healthy is False for each in placed),
            "Events": None,
        }

    return {
        "JobID": job.spec.key.id,
        "Namespace": job.spec.key.namespace,
        "JobCreateIndex": job.create_index,
        "JobModifyIndex": job.modify_index,  # Unlike in the list of jobs, this is not the index of the version.
        "JobStopped": job.spec.is_stopped,
        "TaskGroups": {group.name: counts(group) for group in job.spec.groups},
    }


def allocation_stub(job: Job, allocation: Allocation, *, has_task_states: bool) -> Json:
    """Return an allocation as the lists have it."""
    common = _common_allocation_fields(job, allocation, has_task_states=has_task_states)
    return {**common, "JobType": job.spec.type, "JobVersion": allocation.version}


def allocated_resources(job: Job, allocation: Allocation) -> Json:
    """Return what an allocation holds on its client."""
    memory = _memory_of_task(job.spec.group(allocation.group))
    of_task = {"Cpu": {"CpuShares": TASK_CPU}, "Memory": {"MemoryMB": memory}}
    return {
        "Tasks": {task.kind.value: of_task for task in allocation.tasks},
        "TaskLifecycles": {task.kind.value: _LIFECYCLES[task.kind] for task in allocation.tasks},
        "Shared": {"DiskMB": 300},
    }


def whole_allocation(job: Job, allocation: Allocation, job_body: Json) -> Json:
    """Return an allocation as a filter sees it, and as ``/v1/allocation/:alloc_id`` has it.

    ``job_body`` is the result of ``whole_job``. The model keeps no older versions, so only their number differs.
    """
    common = _common_allocation_fields(job, allocation, has_task_states=True)
    return {**common, "Job": {**job_body, "Version": allocation.version}}


def _common_allocation_fields(job: Job, allocation: Allocation, *, has_task_states: bool) -> Json:
    spec = job.spec
    follow_up = job.uuid(f"follow-up of {allocation.id}") if allocation.is_replacement_planned else ""
    return {
        "ID": allocation.id,
        "Name": job.name_of(allocation),
        "Namespace": spec.key.namespace,
        "JobID": spec.key.id,
        "TaskGroup": allocation.group,
        "NodeID": allocation.node_id,
        "NodeName": allocation.node_name,
        "EvalID": job.uuid(f"evaluation {allocation.create_index}"),
        "FollowupEvalID": follow_up,
        "NextAllocation": allocation.next_id,
        "DesiredStatus": "stop" if allocation.is_stopped else "run",
        "DesiredDescription": "",
        "DesiredTransition": {**dict.fromkeys(_TRANSITIONS), "Migrate": allocation.is_migrated or None},
        "ClientStatus": allocation.status,
        "ClientDescription": _CLIENT_DESCRIPTIONS[allocation.status],
        "DeploymentStatus": None if spec.type == BATCH else _deployment_status(allocation),
        "TaskStates": task_states(allocation) if has_task_states else None,
        "RescheduleTracker": None,
        "PreemptedAllocations": None,
        "PreemptedByAllocation": "",
        "CreateIndex": allocation.create_index,
        "ModifyIndex": allocation.modify_index,
        "CreateTime": go.nanoseconds(allocation.created),
        "ModifyTime": go.nanoseconds(allocation.changed),
    }


def _deployment_status(allocation: Allocation) -> Json | None:
    if allocation.is_healthy is None and not allocation.is_canary:
        return None
    return {
        "Canary": allocation.is_canary,
        "Healthy": allocation.is_healthy,
        "Timestamp": _NEVER if allocation.judged is None else go.rfc3339(allocation.judged),
        "ModifyIndex": allocation.modify_index,
    }


def deployment_body(job: Job, deployment: Deployment, version: Version, timing: Timing) -> Json:
    """Return a deployment as ``/v1/deployments`` lists it."""
    body = {
        "ID": deployment.id,
        "Namespace": job.spec.key.namespace,
        "JobID": job.spec.key.id,
        "JobVersion": deployment.version,
        "JobCreateIndex": job.create_index,
        "JobModifyIndex": deployment.spec_index,
        "JobSpecModifyIndex": deployment.spec_index,
        "IsMultiregion": False,
        "EvalPriority": PRIORITY,
        "Status": deployment.status,
        "StatusDescription": deployment.description,
        "TaskGroups": {group.name: _deployment_state(deployment, group, timing) for group in deployment.spec.groups},
        "CreateIndex": deployment.create_index,
        "ModifyIndex": deployment.modify_index,
    }
    times = {"CreateTime": go.nanoseconds(deployment.created), "ModifyTime": go.nanoseconds(deployment.changed)}
    return {**body, **times} if version.deployment_times else body


def _deployment_state(deployment: Deployment, group: Group, timing: Timing) -> Json:
    verdicts = [is_healthy for name, is_healthy in deployment.verdicts if name == group.name]
    return {
        "AutoPromote": False,
        "AutoRevert": deployment.spec.has_auto_revert,
        "DesiredCanaries": int(deployment.spec.has_canary),
        "DesiredTotal": group.count,
        "PlacedAllocs": len(verdicts),
        "HealthyAllocs": verdicts.count(True),
        "UnhealthyAllocs": verdicts.count(False),
        "PlacedCanaries": list(deployment.canary_ids) or None,
        "Promoted": deployment.is_promoted,
        "ProgressDeadline": go.nanoseconds(timing.progress_deadline),
        "RequireProgressBy": _NEVER if deployment.deadline is None else go.rfc3339(deployment.deadline),
    }


def blocked_evaluation(job: Job, nodes: Nodes) -> Json:
    """Return the evaluation that waits for room for the queued allocations of a job."""
    available = sum(node.is_schedulable for node in nodes.values())
    return {
        "ID": job.uuid(f"blocked evaluation {job.version}"),
        "Namespace": job.spec.key.namespace,
        "JobID": job.spec.key.id,
        "Type": job.spec.type,
        "Priority": PRIORITY,
        "Status": "blocked",
        "StatusDescription": "created to place remaining allocations",
        "TriggeredBy": "queued-allocs",
        "PreviousEval": job.uuid(f"evaluation {job.spec_index}"),
        "FailedTGAllocs": {name: _placement_metrics(job, name, available) for name in job.queued},
        "SnapshotIndex": job.summary_index,
        "CreateIndex": job.summary_index,
        "ModifyIndex": job.summary_index,
        "CreateTime": go.nanoseconds(job.submitted),
        "ModifyTime": go.nanoseconds(job.submitted),
    }


def pending_evaluation(job: Job, created: float) -> Json:
    """Return the evaluation of a job that has waited for the scheduler since ``created``."""
    return {
        "ID": job.uuid(f"pending evaluation at {created}"),
        "Namespace": job.spec.key.namespace,
        "JobID": job.spec.key.id,
        "Type": job.spec.type,
        "Priority": PRIORITY,
        "Status": PENDING,
        "TriggeredBy": "periodic-job" if job.spec.parent_id and not job.spec.is_dispatched else "job-register",
        "JobModifyIndex": job.spec_index,
        "CreateIndex": job.spec_index,
        "ModifyIndex": job.spec_index,
        "CreateTime": go.nanoseconds(created),
        "ModifyTime": go.nanoseconds(created),
    }


def _placement_metrics(job: Job, group: str, available: int) -> Json:
    """Return why a group was not placed: all ``available`` nodes lack CPU or memory, or there is no node."""
    dimension = "memory" if job.spec.group(group).is_large else "cpu"
    unused = ("ClassExhausted", "ClassFiltered", "ConstraintFiltered", "QuotaExhausted", "ResourcesExhausted")
    return {
        **dict.fromkeys((*unused, "ScoreMetaData", "Scores")),
        "AllocationTime": 15000,
        "CoalescedFailures": job.queued.count(group) - 1,
        "DimensionExhausted": {dimension: available} if available else None,
        "NodePool": NODE_POOL,
        "NodesAvailable": {"dc1": available} if available else {},
        "NodesInPool": available,
        "NodesEvaluated": available,
        "NodesExhausted": available,
        "NodesFiltered": 0,
    }
