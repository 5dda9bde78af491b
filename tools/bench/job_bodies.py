"""What Nomad reports about a made-up job, with the fields of recorded jobs and as hard to compress."""

from __future__ import annotations

import random
from datetime import UTC, datetime
from hashlib import blake2b
from typing import Any
from uuid import UUID

from tools.bench.job_model import NANOSECONDS, Job, Kind, Task

_STATUSES = {Kind.ENDED_BATCH: "dead", Kind.QUEUED_BATCH: "pending", Kind.QUEUED_SERVICE: "pending"}


def list_item(job: Job) -> dict[str, Any]:
    """Return a job as an item of ``GET /v1/jobs``."""
    complete = {Kind.ENDED_BATCH: 1, Kind.QUEUED_BATCH: 0}.get(job.kind, job.create_index % 40)
    summary_index = job.modify_index + 10 + job.create_index % 20 + job.launches
    if job.loop and job.is_main_task_looping:
        summary_index = job.loop.index
    counts = {
        "Complete": complete,
        "Failed": int(job.kind is Kind.DEGRADED_SERVICE),
        "Lost": 0,
        "Queued": job.queued,
        "Running": job.running,
        "Starting": job.placed - job.running,
        "Unknown": 0,
    }
    return {
        "CreateIndex": job.create_index,
        "Datacenters": ["*"],
        "ID": job.id,
        "JobModifyIndex": job.modify_index,
        "JobSummary": {
            "Children": {"Dead": job.launches - job.queued_launches, "Pending": job.queued_launches, "Running": 0},
            "CreateIndex": job.create_index,
            "JobID": job.id,
            "ModifyIndex": summary_index,
            "Namespace": job.namespace,
            "Summary": dict.fromkeys(job.groups, counts),
        },
        "ModifyIndex": job.modify_index + 30 + job.create_index % 50,
        "Multiregion": None,
        "Name": job.id,
        "Namespace": job.namespace,
        "NodePool": "default",
        "ParameterizedJob": job.kind is Kind.PARAMETERIZED,
        "ParentID": job.parent_id,
        "Periodic": job.kind is Kind.PERIODIC,
        "Priority": 50,
        "Status": _STATUSES.get(job.kind, "running"),
        "StatusDescription": "",
        "Stop": False,
        "SubmitTime": job.submit_time,
        "Type": job.type,
    }


def scale(job: Job) -> dict[str, Any]:
    """Return the body of ``GET /v1/job/ID/scale``."""
    counts = {
        "Desired": 1 if job.kind is Kind.SYSTEM else job.count,
        "Events": None,
        "Healthy": job.placed,
        "Placed": job.placed,
        "Running": job.running,
        "Unhealthy": 0,
    }
    return {
        "JobCreateIndex": job.create_index,
        "JobID": job.id,
        "JobModifyIndex": job.modify_index,
        "JobStopped": False,
        "Namespace": job.namespace,
        "TaskGroups": dict.fromkeys(job.groups, counts),
    }


def specification(job: Job) -> dict[str, Any]:
    """Return the body of ``GET /v1/job/ID``. A template stands in for the 2.5 kB of a task that the exporter skips."""
    template = random.Random(job.id).randbytes(1250).hex()  # noqa: S311  # Made-up data, not a secret.
    main_task: dict[str, Any] = {"Lifecycle": None, "Name": Task.MAIN, "Templates": [{"EmbeddedTmpl": template}]}
    tasks = [main_task]
    if job.loop and job.loop.task is Task.SIDECAR:
        tasks.append({**main_task, "Lifecycle": {"Hook": "prestart", "Sidecar": True}, "Name": Task.SIDECAR})
    return {
        "ID": job.id,
        "JobModifyIndex": job.modify_index,
        "Namespace": job.namespace,
        "Periodic": _schedule(job) if job.kind is Kind.PERIODIC else None,
        "TaskGroups": [{"Name": name, "Tasks": tasks} for name in job.groups],
    }


def _schedule(job: Job) -> dict[str, Any]:
    launch = datetime.fromtimestamp(job.launch, UTC)
    return {
        "Enabled": True,
        "ProhibitOverlap": False,
        "Spec": "",
        "SpecType": "cron",
        "Specs": [f"{launch.minute} {launch.hour} * * *"],
        "TimeZone": "UTC",
    }


def deployment(job: Job) -> dict[str, Any]:
    """Return the successful deployment of a service."""
    state = {
        "AutoPromote": False,
        "AutoRevert": False,
        "DesiredCanaries": 0,
        "DesiredTotal": job.count,
        "HealthyAllocs": job.count,
        "PlacedAllocs": job.count,
        "PlacedCanaries": None,
        "ProgressDeadline": 600 * NANOSECONDS,
        "Promoted": False,
        "RequireProgressBy": format_time(job.submit_time),
        "UnhealthyAllocs": 0,
    }
    return {
        "CreateIndex": job.modify_index + 1,
        "CreateTime": job.submit_time,
        "EvalPriority": 50,
        "ID": random_id(job.id),
        "IsMultiregion": False,
        "JobCreateIndex": job.create_index,
        "JobID": job.id,
        "JobModifyIndex": job.modify_index,
        "JobSpecModifyIndex": job.modify_index,
        "JobVersion": job.version,
        "ModifyIndex": job.modify_index + 6,
        "ModifyTime": job.submit_time + job.create_index,
        "Namespace": job.namespace,
        "Status": "successful",
        "StatusDescription": "Deployment completed successfully",
        "TaskGroups": dict.fromkeys(job.groups, state),
    }


def blocked_evaluation(job: Job) -> dict[str, Any]:
    """Return the evaluation of a queued job for which no client has enough memory."""
    placement = {
        "AllocationTime": job.create_index % 90_000,
        "ClassExhausted": None,
        "ClassFiltered": None,
        "CoalescedFailures": 0,
        "ConstraintFiltered": None,
        "DimensionExhausted": {"memory": 50},
        "NodesAvailable": {"dc1": 50},
        "NodesEvaluated": 50,
        "NodesExhausted": 50,
        "NodesFiltered": 0,
        "QuotaExhausted": None,
    }
    return {
        "CreateIndex": job.create_index + 1,
        "CreateTime": job.submit_time,
        "FailedTGAllocs": dict.fromkeys(job.groups, placement),
        "ID": random_id(f"blocked {job.id}"),
        "JobID": job.id,
        "ModifyIndex": job.create_index + 1,
        "ModifyTime": job.submit_time,
        "Namespace": job.namespace,
        "PreviousEval": random_id(job.id),
        "Priority": 50,
        "Status": "blocked",
        "StatusDescription": "created to place remaining allocations",
        "TriggeredBy": "queued-allocs",
        "Type": job.type,
    }


def random_id(seed: str) -> str:
    """Return a UUID that is the same for the same seed."""
    return str(UUID(bytes=blake2b(seed.encode(), digest_size=16).digest()))


def format_time(nanoseconds: int) -> str:
    """Return a Unix time as Go writes it."""
    seconds, fraction = divmod(nanoseconds, NANOSECONDS)
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S}.{fraction:09d}Z"
