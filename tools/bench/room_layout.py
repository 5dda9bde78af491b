"""A region with ten allocations on each client, and what a server answers to a read of its room.

One service in ten has a static port, one in ten has ``distinct_hosts``, and one in three has a constraint on an
attribute. Each job has ``VERSIONS`` versions of 5 kB, and each service has a successful deployment.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from functools import cache
from urllib.parse import parse_qsl

from tests.support.recordings import FOLDER
from tools.bench import job_bodies
from tools.bench.job_allocations import Body, allocations
from tools.bench.job_model import Job, Kind, Task, make_job
from tools.bench.jobs import JobsAPI, Query, encode

ALLOCATIONS_PER_CLIENT = 10
VERSIONS = 4

_CPU_MHZ = 100
_DISK_MB = 300
_FIRST_PORT = 1000

_ON_LINUX = {"LTarget": "${attr.kernel.name}", "Operand": "=", "RTarget": "linux"}
_DISTINCT_HOSTS = {"LTarget": "", "Operand": "distinct_hosts", "RTarget": "true"}


@dataclass(frozen=True)
class Layout:
    """The clients of a region, and the allocations of each service. With more than one, a system job runs, too."""

    clients: int
    count: int = 3
    is_nearly_full: bool = False
    """Whether the allocations hold 94 % of each client's memory instead of 69 %, so that the largest cannot move."""

    @property
    def system_jobs(self) -> int:
        """The number of system jobs."""
        return int(self.count > 1)

    @property
    def services(self) -> int:
        """The number of services."""
        return self.clients * (ALLOCATIONS_PER_CLIENT - self.system_jobs) // self.count

    def __str__(self) -> str:
        name = f"{self.clients} clients, {self.services + self.system_jobs:,} jobs"
        return f"{name}, nearly full" if self.is_nearly_full else name


class RoomAPI(JobsAPI):
    """The answers about the jobs of a layout, including their resources and their versions."""

    def __init__(self, layout: Layout, now: float) -> None:
        self._layout = layout
        super().__init__(layout.services + layout.system_jobs, now, self._make_job)

    def body(self, target: str) -> bytes:
        """Return the body of the response to ``GET target``. Raise LookupError for an unknown target."""
        path, _, query_text = target.partition("?")
        if not path.endswith("/versions"):
            return super().body(target)
        job = self._jobs[dict(parse_qsl(query_text))["namespace"], path.split("/")[3]]
        return encode({"Diffs": None, "Versions": [self._version(job, each) for each in reversed(range(VERSIONS))]})

    def _make_job(self, number: int, now: float) -> Job:
        layout = self._layout
        job = make_job(number, now)
        return replace(
            job,
            kind=Kind.SERVICE if number < layout.services else Kind.SYSTEM,
            groups=job.groups[:1],
            count=layout.count,
            create_index=number * layout.count,  # It decides the first client, so the clients are filled in turn.
            launches=0,
            version=VERSIONS - 1,
            nodes=layout.clients,
        )

    def _deployments(self, query: Query) -> list[object]:
        if query.keys() & {"filter", "per_page", "prefix"}:
            return super()._deployments(query)
        return [job_bodies.deployment(self._jobs[key]) for key in self._services]

    def _listed_allocations(self, query: Query) -> list[object]:
        if "resources" not in query:
            return super()._listed_allocations(query)
        return [
            {**allocation, "AllocatedResources": self._resources(job)}
            for job in self._jobs.values()
            for allocation in allocations(job, has_tasks=False)
        ]

    def _memory(self, job: Job) -> int:
        """Return the MB of one allocation. Each client gets four small, three medium and three large allocations."""
        smallest = 350 if self._layout.is_nearly_full else 256
        return smallest * (1, 2, 4)[job.create_index // job.nodes % 3]

    def _ports(self, job: Job) -> list[Body]:
        number = job.create_index // self._layout.count
        return [{"HostIP": "127.0.0.1", "Label": "http", "Value": _FIRST_PORT + number}] if number % 10 == 2 else []

    def _resources(self, job: Job) -> Body:
        task = {"Cpu": {"CpuShares": _CPU_MHZ}, "Memory": {"MemoryMB": self._memory(job)}, "Networks": None}
        shared = {"DiskMB": _DISK_MB, "Networks": None, "Ports": self._ports(job)}
        return {"Shared": shared, "TaskLifecycles": {Task.MAIN: None}, "Tasks": {Task.MAIN: task}}

    def _version(self, job: Job, version: int) -> Body:
        """Return a recorded job with the demands of ``job``, and with the template of its specification."""
        number = job.create_index // self._layout.count
        own = job_bodies.specification(job)
        body: Body = json.loads(_recorded_job())
        [group] = body["TaskGroups"]
        [task] = group["Tasks"]
        task |= own["TaskGroups"][0]["Tasks"][0]
        task["Resources"] |= {"CPU": _CPU_MHZ, "MemoryMB": self._memory(job)}
        group |= {"Name": job.groups[0], "Count": job.count, "Networks": [{"ReservedPorts": self._ports(job)}]}
        group["Constraints"] = [_DISTINCT_HOSTS] * (number % 10 == 1) + [_ON_LINUX] * (number % 3 == 0)
        body |= {**own, "TaskGroups": [group], "Type": job.type, "Version": version}
        body["JobModifyIndex"] -= job.version - version
        return body


@cache
def _recorded_job() -> bytes:
    recording = json.loads((FOLDER.parent / "job_recordings" / "1.11.3-one-read.json").read_text())
    return encode(recording["responses"]["/v1/job/backup?namespace=default&stale"]["body"])
