"""Reads the layout: all allocations of the region, the services on the client, and the other eligible clients."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TypeVar

from nomad_exporter.cluster.drain.read.allocations import (
    ACCESS_TO_ALL_NAMESPACES,
    ALLOCATIONS,
    LASTING_ROLES,
    Allocation,
)
from nomad_exporter.cluster.drain.read.nodes import Client, client_request
from nomad_exporter.cluster.drain.read.services import Service, service_request
from nomad_exporter.cluster.drain.read.tasks import IdleTasks, idle_tasks_request
from nomad_exporter.cluster.jobs.read.model import JobKey
from nomad_exporter.cluster.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.cluster.nodes.read.model import Nodes
from nomad_exporter.cluster.nodes.read.node import Node
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT
from nomad_exporter.nomad.versions import major_and_minor

T = TypeVar("T")

CONNECTIONS = 8
"""How many clients are read at the same time. With a distant server, reading them one by one would take too long."""

_NARROW_TOKEN = Failure(
    FailureReason.UNAUTHORIZED,
    "no valid token has the capability read-job in all namespaces",
    remedy='Set --nomad.jobs-token-file to a file with a token that has read-job in the namespace "*", because the '
    "jobs of any namespace can take up room. The exporter sends that token only to servers, so give the address of a "
    f"server, or add --nomad.discover. {RUN_INIT}",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """What runs where in a region, as far as the drain of one client depends on it."""

    drained: Node
    """The client that the question is about."""
    others: Sequence[Client]
    """The other clients that are ready and eligible. They are not read if no service runs on ``drained``."""
    draining: Sequence[str]
    """The names of the clients whose drain is under way."""
    allocations: Sequence[Allocation]
    on_drained: Sequence[Allocation]
    """The ``allocations`` on ``drained`` that are not stopping anyway."""
    services: Mapping[JobKey, Service]
    """The services that have an allocation on ``drained``."""
    idle_tasks: IdleTasks
    """The tasks of these services that do not run. They are read only for services with several tasks in a group."""
    may_try_all_addresses: bool
    """Whether Nomad may look for a static port beyond the first address of a host network, as 1.8.4 and later do."""

    def is_working(self, allocation: Allocation) -> bool:
        """Return whether an allocation of one of the ``services`` runs its main tasks and its prestart sidecars."""
        idle_roles = map(allocation.role_of, self.idle_tasks.get(allocation.id, ()))
        return allocation.client_status == "running" and not any(role in LASTING_ROLES for role in idle_roles)


def read_layout(sessions: Sequence[JobSession], nodes: Nodes, drained: Node, version: str) -> Layout | Failure:
    """Read the layout around one of the ``nodes``. Each of the ``sessions`` must have a connection of its own.

    ``version`` is that of the server, or empty if it is not known.
    """
    session = sessions[0]
    access = session.get(ACCESS_TO_ALL_NAMESPACES)
    if isinstance(access, Failure):
        return _NARROW_TOKEN if is_denied(access) and not access.has_foreign_body else access
    allocations = session.get(ALLOCATIONS)
    if isinstance(allocations, Failure):
        return allocations
    on_drained = [each for each in allocations if each.node_id == drained.id and each.is_wanted]
    leaving = [each for each in on_drained if each.job_type == "service"]
    services = _read_for_each_job(session, leaving, service_request)
    if isinstance(services, Failure):
        return services
    tasks = _read_for_each_job(session, [each for each in leaving if len(each.resources.tasks) > 1], idle_tasks_request)
    if isinstance(tasks, Failure):
        return tasks
    others = _read_clients(sessions, sorted(nodes.eligible_ids - {drained.id}) if services else [])
    if isinstance(others, Failure):
        return others
    release = major_and_minor(version)
    return Layout(
        drained=drained,
        others=others,
        draining=[node.name for node in nodes.listed if node.draining],
        allocations=allocations,
        on_drained=on_drained,
        services=services,
        idle_tasks={allocation_id: names for of_job in tasks.values() for allocation_id, names in of_job.items()},
        may_try_all_addresses=len(release) < 2 or release >= (1, 8),
    )


def _read_for_each_job(
    session: JobSession, allocations: Sequence[Allocation], request: Callable[[str, str], JobRequest[T]]
) -> dict[JobKey, T] | Failure:
    answers = {}
    for key, allocation in {allocation.job: allocation for allocation in allocations}.items():
        answer = session.get(request(allocation.namespace, allocation.job_id))
        if isinstance(answer, Failure):
            return answer
        answers[key] = answer
    return answers


def _read_clients(sessions: Sequence[JobSession], node_ids: Sequence[str]) -> list[Client] | Failure:
    shares = [node_ids[position :: len(sessions)] for position in range(len(sessions))]
    with ThreadPoolExecutor(len(sessions)) as threads:
        outcomes = list(threads.map(_read_in_turn, sessions, shares))
    clients = []
    for outcome in outcomes:
        if isinstance(outcome, Failure):
            return outcome
        clients += outcome
    return clients


def _read_in_turn(session: JobSession, node_ids: Sequence[str]) -> list[Client] | Failure:
    clients = []
    for node_id in node_ids:
        client = session.get_with_usual_token(client_request(node_id))
        if isinstance(client, Failure):
            return client
        clients.append(client)
    return clients
