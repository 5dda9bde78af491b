"""A region with made-up jobs: how the jobs change, and what a server answers about them."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from urllib.parse import parse_qsl, unquote

import msgspec

from tools.bench import job_bodies
from tools.bench.job_allocations import allocations
from tools.bench.job_model import NANOSECONDS, Job, Kind, Loop, Task, dispatched_run, last_run, make_job

FIRST_INDEX = 2_000_000
"""The index of the lists before the first change, which is above the indexes of all jobs."""

_FIRST_CRASHES = 4
"""The crashes with which a loop begins. They fill the ten events that Nomad keeps of a task."""

Query = Mapping[str, str]


class JobsAPI:
    """What a server answers about ``size`` jobs, to a token with all capabilities. ``now`` is a Unix timestamp.

    ``make`` returns the job with a given number. No job has service checks.
    """

    def __init__(self, size: int, now: float, make: Callable[[int, float], Job] = make_job) -> None:
        self.size = size
        self._jobs: dict[tuple[str, str], Job] = {}
        self._list_items: dict[tuple[str, str], bytes] = {}
        jobs = [make(number, now) for number in range(size)]
        runs = [last_run(job) for job in jobs if job.kind is Kind.PERIODIC]
        for job in jobs + runs:
            self._put(job)
        self._services = [job.key for job in jobs if job.kind is Kind.SERVICE]
        self._indexes = dict.fromkeys(
            ("/v1/jobs", "/v1/deployments", "/v1/allocations", "/v1/evaluations"), FIRST_INDEX
        )
        self._raft_index = FIRST_INDEX
        self.changes = 0

    def change(self) -> None:
        """Scale the next service by one allocation. That moves the indexes of all lists."""
        rounds, position = divmod(self.changes, len(self._services))
        self.changes += 1
        job = self._jobs[self._services[position]]
        step = -1 if rounds % 2 else 1
        self._put(replace(job, count=job.count + step, modify_index=self._write(*self._indexes)))

    def crash(self, number: int, now: float, task: Task = Task.MAIN) -> Sequence[tuple[str, str]]:
        """Let a task crash in all allocations of so many services, and return the keys of these services.

        The first call begins their crash loops.
        """
        keys = self._services[:number]
        moved = ["/v1/allocations", "/v1/jobs"] if task is Task.MAIN else ["/v1/allocations"]
        for key in keys:
            job = self._jobs[key]
            crashes = job.loop.crashes + 1 if job.loop else _FIRST_CRASHES
            loop = Loop(task=task, crashes=crashes, last_crash=int(now * NANOSECONDS), index=self._write(*moved))
            self._put(replace(job, loop=loop))
        return keys

    def dispatch(self, launches: Iterable[int], kind: Kind) -> None:
        """Add runs of this ``kind`` to one parameterized job. ``launches`` has the Unix time of each run."""
        job = next(job for job in self._jobs.values() if job.kind is Kind.PARAMETERIZED)
        for launch in launches:
            self._put(dispatched_run(job, kind, launch, self._write("/v1/jobs", "/v1/allocations")))
            queued_launches = job.queued_launches + (kind is Kind.QUEUED_BATCH)
            job = replace(job, launches=job.launches + 1, queued_launches=queued_launches)
        self._put(job)

    def index(self, target: str) -> int:
        """Return the header ``X-Nomad-Index`` of the response to ``GET target``."""
        return self._indexes.get(target.partition("?")[0], self._raft_index)

    def body(self, target: str) -> bytes:
        """Return the body of the response to ``GET target``. Raise LookupError for an unknown target."""
        path, _, query_text = target.partition("?")
        query = dict(parse_qsl(query_text))
        if "Checks" in query.get("filter", ""):
            return self._with_checks(path, query)
        if path == "/v1/jobs":
            return b"[%b]" % b",".join(self._list_items[job.key] for job in self._listed_jobs(query))
        lists = {
            "/v1/deployments": self._deployments,
            "/v1/allocations": self._listed_allocations,
            "/v1/evaluations": self._evaluations,
        }
        if path in lists:
            return encode(lists[path](query))
        found = re.fullmatch(r"/v1/job/([^/]+)(|/scale|/allocations)", path)
        if found is None:
            raise LookupError(f"unknown target {target}")
        job = self._jobs[query["namespace"], unquote(found[1])]
        if found[2] == "/allocations":
            return encode(list(allocations(job, has_tasks=True)))
        return encode(job_bodies.scale(job) if found[2] else job_bodies.specification(job))

    def _put(self, job: Job) -> None:
        self._jobs[job.key] = job
        self._list_items[job.key] = encode(job_bodies.list_item(job))

    def _write(self, *lists: str) -> int:
        """Return the index of a new Raft entry that changes these lists."""
        self._raft_index += 1
        self._indexes.update(dict.fromkeys(lists, self._raft_index))
        return self._raft_index

    def _listed_jobs(self, query: Query) -> list[Job]:
        keys = sorted(self._jobs, reverse="reverse" in query)
        jobs = [self._jobs[key] for key in keys if query["namespace"] in ("*", key[0])]
        jobs = [job for job in jobs if job.id.startswith(query.get("prefix", ""))]
        jobs = [job for job in jobs if ".".join(job.key) >= query.get("next_token", "")]
        jobs = [job for job in jobs if _matches(job, query.get("filter", ""))]
        return jobs[: int(query.get("per_page", len(jobs)))]

    def _deployments(self, query: Query) -> list[object]:
        if "per_page" in query:
            return [job_bodies.deployment(self._jobs[key]) for key in self._services[:1]]
        return []  # All deployments have succeeded.

    def _listed_allocations(self, query: Query) -> list[object]:
        if "prefix" in query:
            return []
        if "Restarts" in query["filter"]:
            return self._unstable_allocations()
        if 'DesiredStatus == "run" and ClientStatus == "running" and Job.Type' in query["filter"]:
            return self._placements()
        raise LookupError(f"unknown filter {query['filter']}")

    def _unstable_allocations(self) -> list[object]:
        looping = [job for job in self._jobs.values() if job.loop]
        return [allocation for job in looping for allocation in allocations(job, has_tasks=False)]

    def _placements(self) -> list[object]:
        """Return the running allocations of the services and system jobs."""
        lasting = [job for job in self._jobs.values() if job.type in ("service", "system")]
        placed = [allocation for job in lasting for allocation in allocations(job, has_tasks=False)]
        return [allocation for allocation in placed if allocation["ClientStatus"] == "running"]

    def _with_checks(self, _path: str, _query: Query) -> bytes:
        """Return the list of the jobs or of the allocations that have checks."""
        return b"[]"

    def _evaluations(self, query: Query) -> list[object]:
        if "prefix" in query or query.get("status") in ("pending", "failed"):
            return []  # The scheduler keeps up.
        queued = [job for job in self._jobs.values() if job.queued]
        if "filter" in query:
            # The filter leaves out the dispatched runs that it does not name.
            expression = query["filter"].encode().decode("unicode_escape")
            queued = [job for job in queued if not job.parent_id or f'JobID == "{job.id}"' in expression]
        return [job_bodies.blocked_evaluation(job) for job in queued]


def _matches(job: Job, expression: str) -> bool:
    """Return whether a filter selects a job. Raise LookupError for an unknown filter."""
    return {
        "": True,
        "Dispatched == false": "/dispatch-" not in job.id,
        'Status == "dead"': job.kind is Kind.ENDED_BATCH,
        'Status != "dead"': job.kind is not Kind.ENDED_BATCH,
    }[expression]


def encode(value: object) -> bytes:
    """Return JSON without white space, as Nomad and Consul send it."""
    return msgspec.json.encode(value)
