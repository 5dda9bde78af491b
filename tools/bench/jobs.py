"""Made-up jobs as Nomad reports them, with the fields of recorded jobs and as hard to compress.

What differs between real jobs differs here, too: the ID, the namespace, the groups, the counts, the indexes and the
time of the submission.
"""

from __future__ import annotations

import json
import random
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from enum import Enum, auto
from functools import cached_property
from typing import Any
from urllib.parse import parse_qsl, unquote
from uuid import UUID

from tools.bench.nodes import node_id, node_name


class Kind(Enum):
    """What a made-up job is and does."""

    SERVICE = auto()
    DEGRADED_SERVICE = auto()
    SYSTEM = auto()
    ENDED_BATCH = auto()
    PERIODIC = auto()
    PARAMETERIZED = auto()


_KINDS = (
    *[Kind.SERVICE] * 79,
    *[Kind.DEGRADED_SERVICE] * 1,
    *[Kind.SYSTEM] * 1,
    *[Kind.ENDED_BATCH] * 7,
    *[Kind.PERIODIC] * 10,
    *[Kind.PARAMETERIZED] * 2,
)
"""The kinds of a hundred jobs. Each periodic job also has one ended run in the list."""

_TYPES = {Kind.SERVICE: "service", Kind.DEGRADED_SERVICE: "service", Kind.SYSTEM: "system"}
"""The scheduler of each kind that is no batch job."""

_NAMESPACES = ("default", "billing", "data", "platform", "shop")
_WORDS = ("api", "auth", "cache", "checkout", "gateway", "indexer", "mailer", "reports", "search", "worker")

SYSTEM_NODES = 50
"""The number of allocations of a system job."""

FIRST_INDEX = 2_000_000
"""The index of the lists before the first change, which is above the indexes of all jobs."""

_HOUR = 3600
_SUBMIT_SPREAD_SECONDS = 90 * 86400
_NANOSECONDS = 10**9


@dataclass(frozen=True, kw_only=True)
class _Job:
    id: str
    namespace: str
    kind: Kind
    groups: tuple[str, ...]
    count: int
    """The wanted allocations of each group."""
    create_index: int
    modify_index: int
    submit_time: int
    """In nanoseconds."""
    launch: int
    """When a periodic job, which runs daily, was last launched."""
    parent_id: str = ""

    @property
    def running(self) -> int:
        if self.kind is Kind.SERVICE:
            return self.count
        if self.kind is Kind.DEGRADED_SERVICE:
            return self.count - 1
        if self.kind is Kind.SYSTEM:
            return SYSTEM_NODES
        return 0

    @cached_property
    def listed(self) -> bytes:
        """The job as an item of ``GET /v1/jobs``."""
        return _encode(_list_item(self))


class JobsAPI:
    """What a server answers about ``size`` jobs, to a token with all capabilities. ``now`` is a Unix timestamp."""

    def __init__(self, size: int, now: float) -> None:
        jobs = [_make_job(number, now) for number in range(size)]
        runs = [_last_run(job) for job in jobs if job.kind is Kind.PERIODIC]
        self._jobs = dict(sorted(((job.namespace, job.id), job) for job in jobs + runs))
        self._services = [(job.namespace, job.id) for job in jobs if job.kind is Kind.SERVICE]
        self.changes = 0

    @property
    def index(self) -> int:
        """The value of the header ``X-Nomad-Index``."""
        return FIRST_INDEX + self.changes

    def change(self) -> None:
        """Scale the next service by one allocation. That moves the indexes of jobs and of deployments."""
        rounds, position = divmod(self.changes, len(self._services))
        self.changes += 1
        key = self._services[position]
        job = self._jobs[key]
        step = -1 if rounds % 2 else 1
        self._jobs[key] = replace(job, count=job.count + step, modify_index=self.index)

    def body(self, target: str) -> bytes:
        """Return the body of the response to ``GET target``. Raise LookupError for an unknown target."""
        path, _, query_text = target.partition("?")
        query = dict(parse_qsl(query_text))
        if path == "/v1/jobs":
            jobs = list(self._jobs.values())[: int(query.get("per_page", len(self._jobs)))]
            return b"[%b]" % b",".join(job.listed for job in jobs)
        if path == "/v1/deployments" and "per_page" in query:
            return _encode([_deployment(self._jobs[self._services[0]])])
        if path in ("/v1/deployments", "/v1/evaluations"):
            return b"[]"  # All deployments have succeeded, and no evaluation is blocked.
        if path == "/v1/allocations":
            job_id = query["filter"].split('"')[1].encode().decode("unicode_escape")
            return _encode(_allocations(self._jobs[query["namespace"], job_id]))
        found = re.fullmatch(r"/v1/job/([^/]+)(/scale)?", path)
        if found is None:
            raise LookupError(f"unknown target {target}")
        job = self._jobs[query["namespace"], unquote(found[1])]
        return _encode(_scale(job) if found[2] else _specification(job))


def _make_job(number: int, now: float) -> _Job:
    rng = random.Random(number)  # noqa: S311  # Made-up data, not a secret.
    kind = _KINDS[number % len(_KINDS)]
    has_second_group = kind is Kind.SERVICE and number % 10 == 0
    create_index = rng.randrange(1_000_000)
    submitted = int(now) - 86400 - rng.randrange(_SUBMIT_SPREAD_SECONDS)
    return _Job(
        id=f"{rng.choice(_WORDS)}-{rng.choice(_WORDS)}-{number}",
        namespace=rng.choice(_NAMESPACES),
        kind=kind,
        groups=tuple(rng.sample(_WORDS, 2 if has_second_group else 1)),
        count=rng.randint(2, 9),
        create_index=create_index,
        modify_index=create_index + rng.randrange(900_000),
        submit_time=submitted * _NANOSECONDS + rng.randrange(_NANOSECONDS),
        launch=(int(now) - rng.randrange(_HOUR, 4 * _HOUR)) // 60 * 60,
    )


def _last_run(job: _Job) -> _Job:
    return replace(
        job,
        id=f"{job.id}/periodic-{job.launch}",
        parent_id=job.id,
        kind=Kind.ENDED_BATCH,
        create_index=job.modify_index + 1000,
        modify_index=job.modify_index + 1000,
        submit_time=job.launch * _NANOSECONDS + job.create_index,
    )


def _list_item(job: _Job) -> dict[str, Any]:
    has_ended = job.kind is Kind.ENDED_BATCH
    counts = {
        "Complete": 1 if has_ended else job.create_index % 40,
        "Failed": int(job.kind is Kind.DEGRADED_SERVICE),
        "Lost": 0,
        "Queued": 0,
        "Running": job.running,
        "Starting": 0,
        "Unknown": 0,
    }
    return {
        "CreateIndex": job.create_index,
        "Datacenters": ["*"],
        "ID": job.id,
        "JobModifyIndex": job.modify_index,
        "JobSummary": {
            "Children": {"Dead": int(job.kind is Kind.PERIODIC), "Pending": 0, "Running": 0},
            "CreateIndex": job.create_index,
            "JobID": job.id,
            "ModifyIndex": job.modify_index + 10 + job.create_index % 20,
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
        "Status": "dead" if has_ended else "running",
        "StatusDescription": "",
        "Stop": False,
        "SubmitTime": job.submit_time,
        "Type": _TYPES.get(job.kind, "batch"),
    }


def _scale(job: _Job) -> dict[str, Any]:
    counts = {
        "Desired": 1 if job.kind is Kind.SYSTEM else job.count,
        "Events": None,
        "Healthy": job.running,
        "Placed": job.running,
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


def _specification(job: _Job) -> dict[str, Any]:
    """Return the specification of a periodic job. A template stands in for the 2.5 kB that the exporter skips."""
    launch = datetime.fromtimestamp(job.launch, UTC)
    template = random.Random(job.id).randbytes(1250).hex()  # noqa: S311  # Made-up data, not a secret.
    return {
        "ID": job.id,
        "JobModifyIndex": job.modify_index,
        "Namespace": job.namespace,
        "Periodic": {
            "Enabled": True,
            "ProhibitOverlap": False,
            "Spec": "",
            "SpecType": "cron",
            "Specs": [f"{launch.minute} {launch.hour} * * *"],
            "TimeZone": "UTC",
        },
        "TaskGroups": [{"Name": name, "Tasks": [{"Templates": [{"EmbeddedTmpl": template}]}]} for name in job.groups],
    }


def _deployment(job: _Job) -> dict[str, Any]:
    state = {
        "AutoPromote": False,
        "AutoRevert": False,
        "DesiredCanaries": 0,
        "DesiredTotal": job.count,
        "HealthyAllocs": job.count,
        "PlacedAllocs": job.count,
        "PlacedCanaries": None,
        "ProgressDeadline": 600 * _NANOSECONDS,
        "Promoted": False,
        "RequireProgressBy": _format_time(job.submit_time),
        "UnhealthyAllocs": 0,
    }
    return {
        "CreateIndex": job.modify_index + 1,
        "CreateTime": job.submit_time,
        "EvalPriority": 50,
        "ID": _random_id(job.id),
        "IsMultiregion": False,
        "JobCreateIndex": job.create_index,
        "JobID": job.id,
        "JobModifyIndex": job.modify_index,
        "JobSpecModifyIndex": job.modify_index,
        "JobVersion": 0,
        "ModifyIndex": job.modify_index + 6,
        "ModifyTime": job.submit_time + job.create_index,
        "Namespace": job.namespace,
        "Status": "successful",
        "StatusDescription": "Deployment completed successfully",
        "TaskGroups": dict.fromkeys(job.groups, state),
    }


def _allocations(job: _Job) -> Sequence[dict[str, Any]]:
    """Return the allocations of a system job, without the states of their tasks."""
    transitions = ("ForceReschedule", "Migrate", "MigrateDisablePlacement", "NoShutdownDelay", "Reschedule")
    return [
        {
            "ClientDescription": "Tasks are running",
            "ClientStatus": "running",
            "CreateIndex": job.modify_index + 1,
            "CreateTime": job.submit_time,
            "DeploymentStatus": {
                "Canary": False,
                "Healthy": True,
                "ModifyIndex": job.modify_index + node,
                "Timestamp": _format_time(job.submit_time + node * job.create_index),
            },
            "DesiredDescription": "",
            "DesiredStatus": "run",
            "DesiredTransition": dict.fromkeys(transitions),
            "EvalID": _random_id(job.id),
            "FollowupEvalID": "",
            "ID": _random_id(f"{job.id} {node}"),
            "JobID": job.id,
            "JobType": "system",
            "JobVersion": 0,
            "ModifyIndex": job.modify_index + node,
            "ModifyTime": job.submit_time + node * job.create_index,
            "Name": f"{job.id}.{job.groups[0]}[0]",
            "Namespace": job.namespace,
            "NextAllocation": "",
            "NodeID": node_id(node),
            "NodeName": node_name(node),
            "PreemptedAllocations": None,
            "PreemptedByAllocation": "",
            "RescheduleTracker": None,
            "TaskGroup": job.groups[0],
            "TaskStates": None,
        }
        for node in range(SYSTEM_NODES)
    ]


def _random_id(seed: str) -> str:
    return str(UUID(bytes=random.Random(seed).randbytes(16)))  # noqa: S311  # Made-up data, not a secret.


def _format_time(nanoseconds: int) -> str:
    seconds, fraction = divmod(nanoseconds, _NANOSECONDS)
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S}.{fraction:09d}Z"


def _encode(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()
