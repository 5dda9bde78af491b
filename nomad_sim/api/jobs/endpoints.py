"""The requests about jobs: their capabilities, the server that answers them, and the parameters of lists."""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

from nomad_sim.api.acl import ALL_NAMESPACES, LIST_JOBS, READ_JOB, READ_JOB_SCALING, Acl, check_namespace_token, grants
from nomad_sim.api.filters import matches
from nomad_sim.api.forwarding import NO_PATH_TO_NODE, RpcError, route_to, route_to_client
from nomad_sim.api.http import ApiRequest, ApiResponse, Pending, error_response, json_response, parse_bool
from nomad_sim.api.jobs import bodies, checks
from nomad_sim.api.jobs.task_states import Json
from nomad_sim.api.region import error_reply, query_headers
from nomad_sim.model.agents import Agent
from nomad_sim.model.jobs.specs import Key
from nomad_sim.model.jobs.state import Allocation, Job
from nomad_sim.model.jobs.store import JobStore
from nomad_sim.model.nodes import Nodes
from nomad_sim.model.world import World
from nomad_sim.versions import Version

JOB_PREFIX = "/v1/job/"
ALLOCATION_PREFIX = "/v1/allocation/"
CLIENT_ALLOCATION_PREFIX = "/v1/client/allocation/"


@dataclass(frozen=True, slots=True)
class Query:
    """A request that was allowed, on the server that answers it."""

    world: World
    server: Agent
    request: ApiRequest
    namespace: str
    can_read: Callable[[str], bool]
    """Whether the token has the capability of the request in a namespace."""

    @property
    def version(self) -> Version:
        return self.server.setup.version

    @property
    def store(self) -> JobStore:
        return self.world.jobs[self.server.setup.region].store

    @property
    def nodes(self) -> Nodes:
        return self.world.nodes[self.server.setup.region]

    def jobs(self) -> list[Job]:
        """Return the jobs in the requested namespaces, sorted. Those that the token may not read are left out."""
        keys = (key for key in self.store.by_key if self.namespace in (ALL_NAMESPACES, key.namespace))
        return [self.store.by_key[key] for key in sorted(keys) if self.can_read(key.namespace)]

    def whole_job(self, job: Job) -> Json:
        """Return a job with its specification, as the server has it."""
        return bodies.whole_job(job, self.server.setup.region, self.version, self.world.timing)

    def find_allocation(self, allocation_id: str) -> tuple[Job, Allocation] | None:
        """Return an allocation with its job, whatever its namespace is; None if it is unknown."""
        jobs = self.store.by_key.values()
        return next(((job, each) for job in jobs for each in job.allocations if each.id == allocation_id), None)

    def response(self, body: object, index: int) -> ApiResponse:
        """Return a body with the headers of a query."""
        return replace(json_response(body, self.request), headers=query_headers(self.world, self.server, index))


@dataclass(frozen=True, slots=True)
class Item:
    """An item of a list. Its fields are only built for a filter, and its body only if the item is on the page."""

    id: str
    token: str
    """The ``next_token`` of the page that begins with the item."""
    fields: Callable[[], Json]
    """The fields that a filter can test."""
    body: Callable[[], Json]


Answer = Callable[[Query], ApiResponse | Pending]


def _serve(
    answer: Answer, capabilities: tuple[str, ...], acl: Acl, world: World, agent: Agent, request: ApiRequest
) -> ApiResponse | Pending:
    """Forward a request and answer it, if the token has one of the capabilities in the requested namespace."""
    namespace = request.first("namespace") or "default"
    if denied := check_namespace_token(acl, world, agent, request, namespace, capabilities):
        return denied
    server = route_to(world, agent, request)
    if not isinstance(server, Agent):
        return error_reply(agent, server)
    held = acl.capabilities(request.token) or frozenset()

    def can_read(name: str) -> bool:
        return not agent.setup.acl or bool(grants(held, name, capabilities))

    return answer(Query(world, server, request, namespace, can_read))


# Lists.


def _list_jobs(query: Query) -> ApiResponse:
    has_meta = parse_bool(query.request.first("meta")) is True

    def fields(job: Job) -> Json:
        # Most filters do not test the task groups, and would take much longer with them.
        if "TaskGroups" in query.request.first("filter"):
            return query.whole_job(job)
        return bodies.filterable_job(job, query.version)

    items = (
        Item(
            job.spec.key.id,
            ".".join(job.spec.key),
            partial(fields, job),
            partial(bodies.job_stub, job, query.version, has_meta=has_meta),
        )
        for job in query.jobs()
    )
    return _page(query, items, query.store.indexes.jobs, order=str, can_reverse=query.version.reverses_jobs)


def _list_allocations(query: Query) -> ApiResponse:
    has_task_states = parse_bool(query.request.first("task_states")) is not False
    has_resources = parse_bool(query.request.first("resources")) is True

    def body(job: Job, allocation: Allocation) -> Json:
        stub = bodies.allocation_stub(job, allocation, has_task_states=has_task_states)
        return {**stub, "AllocatedResources": bodies.allocated_resources(job, allocation)} if has_resources else stub

    @cache
    def whole_job(key: Key) -> Json:
        # Most filters do not test the job, and would take much longer with it.
        return query.whole_job(query.store.by_key[key]) if "Job." in query.request.first("filter") else {}

    def item(job: Job, allocation: Allocation) -> Item:
        # A filter sees the job and the tasks, even if the answer leaves them out.
        return Item(
            allocation.id,
            f"{allocation.create_index}.{allocation.id}",
            fields=lambda: bodies.whole_allocation(job, allocation, whole_job(job.spec.key)),
            body=partial(body, job, allocation),
        )

    items = (item(job, allocation) for job in query.jobs() for allocation in job.allocations)
    return _page(query, items, query.store.indexes.allocations)


def _list_deployments(query: Query) -> ApiResponse:
    found = (
        bodies.deployment_body(job, deployment, query.version, query.world.timing)
        for job in query.jobs()
        for deployment in job.begun_deployments
    )
    return _page(query, map(_item, found), query.store.indexes.deployments)


def _list_evaluations(query: Query) -> ApiResponse:
    """Return the blocked evaluations, and those that wait for a paused scheduler. The model has no others."""
    jobs = query.jobs()
    blocked = [bodies.blocked_evaluation(job, query.nodes) for job in jobs if job.queued]
    pending = [bodies.pending_evaluation(job, job.waits_since) for job in jobs if job.waits_since is not None]
    found = (each for each in blocked + pending if query.request.first("status") in ("", each["Status"]))
    return _page(query, map(_item, found), query.store.indexes.evaluations)


def _item(body: Json) -> Item:
    return Item(body["ID"], f"{body['CreateIndex']}.{body['ID']}", body.copy, body.copy)


def _order_of_creation(token: str) -> tuple[int, str]:
    """Return what sorts tokens by the index with which they begin. The IDs after it have the same length."""
    return len(token), token


def _page(
    query: Query,
    items: Iterable[Item],
    index: int,
    *,
    order: Callable[[str], Any] = _order_of_creation,
    can_reverse: bool = True,
) -> ApiResponse:
    """Return the items that match ``prefix`` and ``filter``; with ``per_page``, one page of them.

    ``order`` returns the sort key of a token. A page begins at ``next_token``, even if no item has that token.
    """
    request = query.request
    selected = [item for item in items if item.id.startswith(request.first("prefix"))]
    selected.sort(key=lambda item: order(item.token))
    if not query.version.pages:
        return query.response([item.body() for item in selected], index)
    is_reversed = can_reverse and parse_bool(request.first("reverse")) is True
    if is_reversed:
        selected.reverse()
    if start := request.first("next_token"):
        is_earlier = operator.gt if is_reversed else operator.lt
        selected = [item for item in selected if not is_earlier(order(item.token), order(start))]
    if expression := request.first("filter"):
        try:
            selected = [item for item in selected if matches(expression, item.fields())]
        except ValueError as error:
            return error_response(query.version, 400, f"failed to read filter expression: {error}")
    size = request.first("per_page")
    end = int(size) if size.isdecimal() and int(size) else len(selected)
    response = query.response([item.body() for item in selected[:end]], index)
    token = {"X-Nomad-Nexttoken": selected[end].token} if end < len(selected) else {}
    return replace(response, headers={**response.headers, **token})


list_jobs = partial(_serve, _list_jobs, (LIST_JOBS,))
list_allocations = partial(_serve, _list_allocations, (READ_JOB,))
list_deployments = partial(_serve, _list_deployments, (READ_JOB,))
list_evaluations = partial(_serve, _list_evaluations, (READ_JOB,))


# Single jobs.


def _specification(job: Job | None, query: Query) -> ApiResponse:
    if job is None:
        return error_response(query.version, 404, "job not found")
    return query.response(query.whole_job(job), job.modify_index)


def _versions(job: Job | None, query: Query) -> ApiResponse:
    if job is None:
        return error_response(query.version, 404, "job versions not found")
    return query.response({"Versions": [query.whole_job(job)], "Diffs": None}, job.modify_index)


def _scale(job: Job | None, query: Query) -> ApiResponse:
    if job is None:
        return error_response(query.version, 404, "job not found")
    index = max((job.modify_index, *(each.modify_index for each in job.live if not each.is_canary)))
    return query.response(bodies.scale_status(job), index)


def _allocations(job: Job | None, query: Query) -> ApiResponse:
    """Return the allocations of a job. For an unknown job, the list is empty."""
    stub = partial(bodies.allocation_stub, has_task_states=True)
    found = [stub(job, allocation) for allocation in job.allocations] if job else []
    return query.response(found, query.store.indexes.allocations)


_BY_SUFFIX: Mapping[str, tuple[Callable[[Job | None, Query], ApiResponse], tuple[str, ...]]] = {
    "/scale": (_scale, (READ_JOB_SCALING, READ_JOB)),
    "/allocations": (_allocations, (READ_JOB,)),
    "/versions": (_versions, (READ_JOB,)),
    "": (_specification, (READ_JOB,)),
}
"""The answer and the sufficient capabilities, by the end of the path."""


def read_job(acl: Acl, world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Answer a request about the job whose ID follows ``JOB_PREFIX``. The ID may contain slashes."""
    path = request.path.removeprefix(JOB_PREFIX)
    suffix = next(suffix for suffix in _BY_SUFFIX if path.endswith(suffix))
    answer, capabilities = _BY_SUFFIX[suffix]

    def answer_about_job(query: Query) -> ApiResponse:
        return answer(query.store.by_key.get(Key(query.namespace, path.removesuffix(suffix))), query)

    return _serve(answer_about_job, capabilities, acl, world, agent, request)


# Single allocations.


def _allocation(query: Query) -> ApiResponse:
    found = query.find_allocation(query.request.path.removeprefix(ALLOCATION_PREFIX))
    if found is None:
        return error_response(query.version, 404, "alloc not found")
    job, allocation = found
    if not query.can_read(job.spec.key.namespace):
        return error_response(query.version, 403, "Permission denied")
    return query.response(bodies.whole_allocation(job, allocation, query.whole_job(job)), allocation.modify_index)


def _check_results(query: Query) -> ApiResponse | Pending:
    """Return the results of an allocation's checks, for which the server asks the client."""
    allocation_id, _, resource = query.request.path.removeprefix(CLIENT_ALLOCATION_PREFIX).partition("/")
    if resource != "checks" or not query.version.runs_checks:
        return error_response(query.version, 404, "resource not found")
    found = query.find_allocation(allocation_id)
    if found is None:
        return error_response(query.version, 404, f'Unknown allocation "{allocation_id}"')
    job, allocation = found
    if not query.can_read(job.spec.key.namespace):
        return error_response(query.version, 403, "Permission denied")
    world = query.world
    client = route_to_client(world, query.server, allocation.node_id, query.request)
    if isinstance(client, RpcError):
        return error_response(query.version, 404 if client is NO_PATH_TO_NODE else 500, client.text)
    if isinstance(client, Pending):
        return client
    return json_response(checks.results(job, allocation, world.now, world.timing), query.request)


read_allocation = partial(_serve, _allocation, (READ_JOB,))


def read_checks(acl: Acl, world: World, agent: Agent, request: ApiRequest) -> ApiResponse | Pending:
    """Answer a request about the allocation whose ID follows ``CLIENT_ALLOCATION_PREFIX``. It needs no leader."""
    stale = replace(request, parameters={**request.parameters, "stale": [""]})
    return _serve(_check_results, (READ_JOB,), acl, world, agent, stale)
