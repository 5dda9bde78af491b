"""Reads the layout: all allocations of the region, the jobs that may get new ones, and the other eligible clients."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TypeVar

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.drain.read.activity import Activity, read_activity
from nomad_exporter.drain.read.allocations import (
    ACCESS_TO_ALL_NAMESPACES,
    ALLOCATIONS,
    BATCH_TYPES,
    LASTING_ROLES,
    IdleTasks,
    OfJob,
    PlacedAllocation,
    crashed_jobs_request,
    idle_tasks_request,
)
from nomad_exporter.drain.read.deployments import DEPLOYMENTS
from nomad_exporter.drain.read.specifications import JobDemand, versions_request
from nomad_exporter.jobs.read.endpoints.fields import Name, shown
from nomad_exporter.jobs.read.endpoints.node import Client, client_request
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import BODY_LIMIT, MAX_SINGLE_REQUESTS, JobRequest, JobSession
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.versions import major_and_minor

K = TypeVar("K")
T = TypeVar("T")

BUSY_JOBS_LIMIT = 1000
"""How many jobs may be busy. Each is read, and compared with every client."""

_TOO_BUSY = Failure(
    FailureReason.TOO_LARGE,
    f"more than {BUSY_JOBS_LIMIT:,} jobs wait for a place, are being deployed or have crashed",
    remedy="Ask again when the region has calmed down (nomad eval list -namespace '*' -status blocked).",
)

_TOO_MANY_JOBS = Failure(
    FailureReason.TOO_LARGE,
    f"more than {MAX_SINGLE_REQUESTS:,} services and system jobs run",
    remedy="To judge a single client, run nomad-exporter check drain.",
)

_NO_NODE = Node("", "")

_NARROW_TOKEN = Failure(
    FailureReason.UNAUTHORIZED,
    "no valid token has the capability read-job in all namespaces",
    remedy='Set --nomad.jobs-token-file to a file with a token that has read-job in the namespace "*". Only servers '
    "receive that token, so if you have given the address of a client, give that of a server.",
)


class _Namespace(Struct, gc=False, rename="pascal"):
    name: Name
    quota: str = ""


_NAMESPACES = BoundedDecoder(Decoder(list[_Namespace]))

NAMESPACES_WITH_QUOTA = JobRequest(
    "/v1/namespaces?prefix=",
    lambda reply: frozenset(shown(each.name) for each in _NAMESPACES.decode(reply.body) if each.quota),
)
"""The names of these namespaces. Nomad lists every namespace in which the token has any capability."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """What runs where in a region, as far as the drain of one client depends on it."""

    drained: Node
    """The client that the question is about. Its ID is empty if the question is about all clients."""
    others: Sequence[Client]
    """The other clients that are ready and eligible. They are read only if a service must move, or a job returns."""
    itself: Client | None
    """What ``drained`` offers. It is read only if it is eligible, and a job returns."""
    draining: Sequence[str]
    """The names of the clients whose drain is under way."""
    silent_ids: frozenset[str]
    """The IDs of the clients that are down or disconnected."""
    unproven: Mapping[str, str] = field(default_factory=dict)
    """The names by ID of the clients that may have died without a new leader noticing."""
    activity: Activity
    allocations: Sequence[PlacedAllocation]
    on_drained: Sequence[PlacedAllocation]
    """The ``allocations`` on ``drained`` that are not stopping anyway."""
    crashed_on_drained: frozenset[JobKey] = frozenset()
    """The jobs with a failed allocation on ``drained``. They are read only if a job returns."""
    jobs: Mapping[JobKey, Sequence[JobDemand]]
    """The versions of the jobs that are on ``drained``, busy or periodic. They are read only if ``others`` are."""
    namespaces_with_quota: frozenset[str]
    idle_tasks: IdleTasks
    """The tasks that do not run. They are read only for the services on ``drained`` with several tasks in a group."""
    may_try_all_addresses: bool
    """Whether Nomad may look for a static port beyond the first address of a host network, as 1.8.4 and later do."""

    @property
    def leaving(self) -> list[PlacedAllocation]:
        """The allocations of services among those ``on_drained``."""
        return [each for each in self.on_drained if each.job_type == "service"]

    def is_connected(self, allocation: PlacedAllocation) -> bool:
        """Return whether the servers hear from an allocation. Otherwise they may replace it."""
        return not allocation.is_unknown and allocation.node_id not in self.silent_ids

    def is_working(self, allocation: PlacedAllocation) -> bool:
        """Return whether an allocation of a service on ``drained`` runs its main tasks and its prestart sidecars."""
        idle_roles = map(allocation.role_of, self.idle_tasks.get(allocation.id, ()))
        return allocation.client_status == "running" and not any(role in LASTING_ROLES for role in idle_roles)


def read_layout(session: JobSession, nodes: Nodes, drained: Node, version: str) -> Layout | Failure:
    """Read the layout around one of the ``nodes``. ``version`` is that of the server, or empty if it is not known."""
    denial = _check_access(session)
    if denial:
        return denial
    # In this order, work that Nomad places between two requests is seen in at least one of them.
    activity = read_activity(session)
    if isinstance(activity, Failure):
        return activity
    allocations = session.get(ALLOCATIONS)
    if isinstance(allocations, Failure):
        return allocations
    layout = _without_details(nodes, drained, version, activity, allocations)
    if activity.returning:
        crashed = session.get(crashed_jobs_request(drained.id))
        if isinstance(crashed, Failure):
            return crashed
        return _with_details(session, replace(layout, crashed_on_drained=crashed), frozenset(nodes.eligible))
    return _with_details(session, layout, frozenset(nodes.eligible) - {drained.id}) if layout.leaving else layout


def read_whole_layout(
    session: JobSession, nodes: Nodes, version: str, known: dict[JobKey, Sequence[JobDemand]]
) -> Layout | Failure:
    """Read a layout in which no client is drained, with all eligible clients and all services and system jobs that run.

    The versions of the ``known`` jobs are not read again. Those of other jobs are added to ``known``, even if the read
    fails later. Of the activity, only the deployments are read. The lists have the usual limit of the running exporter.
    """
    denial = _check_access(session)
    if denial:
        return denial
    allocations = session.get(replace(ALLOCATIONS, body_limit=BODY_LIMIT))
    if isinstance(allocations, Failure):
        return allocations
    lasting = {each.job: each for each in allocations if each.is_wanted and each.job_type not in BATCH_TYPES}
    if len(lasting) > MAX_SINGLE_REQUESTS:
        return _TOO_MANY_JOBS
    for job in sorted(lasting.keys() - known.keys()):
        versions = session.get(versions_request(lasting[job].namespace, lasting[job].job_id))
        if isinstance(versions, Failure):
            return versions
        known[job] = versions
    clients = _read_clients(session, nodes.eligible)
    if isinstance(clients, Failure):
        return clients
    # They come last, so that they show a deployment that has begun during the read.
    deployments = session.get(replace(DEPLOYMENTS, body_limit=BODY_LIMIT))
    if isinstance(deployments, Failure):
        return deployments
    activity = Activity(now=session.began.wall, evaluations=(), deployments=deployments, restarts={}, periodic=())
    layout = _without_details(nodes, _NO_NODE, version, activity, allocations)
    return replace(layout, others=[*clients.values()], jobs={job: known[job] for job in lasting})


def _check_access(session: JobSession) -> Failure | None:
    access = session.get(ACCESS_TO_ALL_NAMESPACES)
    if not isinstance(access, Failure):
        return None
    return _NARROW_TOKEN if access.is_denied_by_nomad else access


def _without_details(
    nodes: Nodes, drained: Node, version: str, activity: Activity, allocations: Sequence[PlacedAllocation]
) -> Layout:
    release = major_and_minor(version)
    return Layout(
        drained=drained,
        others=(),
        itself=None,
        draining=[node.name for node in nodes.listed if node.draining],
        silent_ids=frozenset(node.id for node in nodes.listed if node.is_silent),
        activity=activity,
        allocations=allocations,
        on_drained=[each for each in allocations if each.node_id == drained.id and each.is_wanted],
        jobs={},
        namespaces_with_quota=frozenset(),
        idle_tasks={},
        may_try_all_addresses=len(release) < 2 or release >= (1, 8),
    )


def _with_details(session: JobSession, layout: Layout, node_ids: frozenset[str]) -> Layout | Failure:
    """Add to a layout what matters only if an allocation needs a place."""
    busy = list(layout.activity.busy_jobs(layout.allocations))
    if len({each.job for each in busy}) > BUSY_JOBS_LIMIT:
        return _TOO_BUSY
    jobs = _read_for_each_job(session, [*layout.on_drained, *busy, *layout.activity.periodic], versions_request)
    if isinstance(jobs, Failure):
        return jobs
    with_several_tasks = [each for each in layout.leaving if len(each.resources.tasks) > 1]
    tasks = _read_for_each_job(session, with_several_tasks, idle_tasks_request)
    if isinstance(tasks, Failure):
        return tasks
    with_quota = session.get(NAMESPACES_WITH_QUOTA)
    if isinstance(with_quota, Failure):
        return with_quota
    clients = _read_clients(session, node_ids)
    if isinstance(clients, Failure):
        return clients
    itself = clients.pop(layout.drained.id, None)
    idle_tasks = {allocation_id: names for of_job in tasks.values() for allocation_id, names in of_job.items()}
    return replace(
        layout,
        others=[*clients.values()],
        itself=itself,
        jobs=jobs,
        namespaces_with_quota=with_quota,
        idle_tasks=idle_tasks,
    )


def _read_clients(session: JobSession, node_ids: Iterable[str]) -> dict[str, Client] | Failure:
    return _read_each(session, sorted(node_ids), lambda branch, each: branch.get_with_agent_token(client_request(each)))


def _read_for_each_job(
    session: JobSession, parts: Iterable[OfJob], request: Callable[[str, str], JobRequest[T]]
) -> dict[JobKey, T] | Failure:
    requests = {each.job: request(each.namespace, each.job_id) for each in parts}
    return _read_each(session, requests, lambda branch, job: branch.get(requests[job]))


def _read_each(
    session: JobSession, keys: Iterable[K], get: Callable[[JobSession, K], T | Failure]
) -> dict[K, T] | Failure:
    """Return the answer for each key, or else the first failure."""
    answers = {}
    for key, answer in session.get_each(keys, get):
        if isinstance(answer, Failure):
            return answer
        answers[key] = answer
    return answers
