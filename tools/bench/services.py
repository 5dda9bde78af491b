"""A region whose made-up jobs are all services with checks: what a server of Nomad, and Consul, answer about them."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import parse_qsl

from nomad_exporter.base.clock import Clock
from nomad_exporter.jobs.read.check_results import Provider
from tools.bench import check_bodies
from tools.bench.job_allocations import Body, allocations
from tools.bench.job_model import NANOSECONDS, Job, Kind, make_job
from tools.bench.jobs import JobsAPI, Query, encode
from tools.bench.nodes import node_name

ALLOCATIONS_PER_JOB = 5
ALLOCATIONS_PER_NODE = 20

_ALL_CONSUL_CHECKS = 'ServiceID matches "^_nomad-task-" or ServiceID == ""'
_SOME_CONSUL_CHECKS = re.compile(
    r'Status != "passing" or CheckID == "serfHealth"(?: or ServiceID matches "\^_nomad-task-\((.*)\)")?'
)


@dataclass(frozen=True, slots=True)
class _Allocation:
    """An allocation with the states of its tasks, and its encoded items in the lists of Nomad and of Consul."""

    job: Job
    body: Body
    list_item: bytes
    consul_items: bytes


class ServicesAPI(JobsAPI):
    """The answers about ``size`` running allocations. Their checks pass. Without a ``provider``, they have none."""

    def __init__(self, size: int, provider: Provider | None, clock: Clock) -> None:
        self._provider = provider
        self._clock = clock
        self._allocations: dict[str, _Allocation] = {}
        nodes = max(size // ALLOCATIONS_PER_NODE, 1)
        self._agent_checks = [encode(check_bodies.agent_check(node_name(number))) for number in range(nodes)]
        super().__init__(size // ALLOCATIONS_PER_JOB, clock().wall, partial(_make_service, nodes=nodes))

    def change(self) -> None:
        """Deploy a new version of the next service, which replaces all its allocations at once."""
        job = self._jobs[self._services[self.changes % len(self._services)]]
        self.changes += 1
        for allocation in allocations(job, has_tasks=False):
            del self._allocations[allocation["ID"]]
        submitted = int(self._clock().wall * NANOSECONDS)
        index = self._write(*self._indexes)
        self._put(replace(job, version=job.version + 1, submit_time=submitted, modify_index=index))

    def body(self, target: str) -> bytes:
        """Return the body of the response to ``GET target``. Raise LookupError for an unknown target."""
        path, _, query_text = target.partition("?")
        if path == "/v1/health/state/any":
            return self._consul_checks(dict(parse_qsl(query_text))["filter"])
        found = re.fullmatch(r"/v1/(client/)?allocation/([^/]+)(?(1)/checks)", path)
        if found is None or self._provider is None:
            return super().body(target)
        if found[1] and found[2] not in self._allocations:
            return b"{}"  # A deployment has replaced the allocation since the exporter listed it.
        allocation = self._allocations[found[2]]
        if found[1]:
            return encode(check_bodies.nomad_checks(allocation.body, self._clock().wall))
        return encode(check_bodies.with_job(allocation.body, allocation.job, self._provider))

    def _put(self, job: Job) -> None:
        super()._put(job)
        for body in allocations(job, has_tasks=True):
            list_item = encode({**body, "TaskStates": None})
            consul_items = b",".join(map(encode, check_bodies.consul_checks(body)))
            self._allocations[body["ID"]] = _Allocation(job, body, list_item, consul_items)

    def _with_checks(self, path: str, query: Query) -> bytes:
        other_provider = 's.Provider != "nomad"' if self._provider is Provider.NOMAD else 's.Provider == "nomad"'
        if self._provider is None or other_provider in query["filter"]:
            return b"[]"
        if path == "/v1/jobs":
            items = list(self._list_items.values())
        else:
            items = [allocation.list_item for _, allocation in sorted(self._allocations.items())]
        return b"[%b]" % b",".join(items[: int(query.get("per_page", len(items)))])

    def _consul_checks(self, expression: str) -> bytes:
        prefixes = _selected_prefixes(expression)
        items = [each.consul_items for name, each in self._allocations.items() if name.startswith(prefixes)]
        return b"[%b]" % b",".join(self._agent_checks + items)


def _selected_prefixes(expression: str) -> tuple[str, ...]:
    """Return how the IDs of the allocations begin that a filter for Consul selects. Raise LookupError if unknown."""
    if expression == _ALL_CONSUL_CHECKS:
        return ("",)
    found = _SOME_CONSUL_CHECKS.fullmatch(expression)
    if found is None:
        raise LookupError(f"unknown filter {expression}")
    return tuple(found[1].split("|")) if found[1] else ()


def _make_service(number: int, now: float, nodes: int) -> Job:
    job = make_job(number, now)
    return replace(job, kind=Kind.SERVICE, groups=job.groups[:1], count=ALLOCATIONS_PER_JOB, launches=0, nodes=nodes)
