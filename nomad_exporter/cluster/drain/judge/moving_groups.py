"""The task groups of services that must leave the client, each with the clients that could take it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.cluster.drain.judge.arithmetic import Demand, Rooms, Span
from nomad_exporter.cluster.drain.judge.requirements import Requirement, requirements_of
from nomad_exporter.cluster.drain.judge.rooms import Resource, need_of_batch, need_of_service, room_of
from nomad_exporter.cluster.drain.read.allocations import Allocation
from nomad_exporter.cluster.drain.read.layout import Layout
from nomad_exporter.cluster.drain.read.nodes import Client
from nomad_exporter.cluster.drain.read.services import Group, Service
from nomad_exporter.cluster.jobs.read.model import JobKey


class Leaving(NamedTuple):
    """A task group of a service, with its allocations on the client and on other clients."""

    job: JobKey
    service: Service
    here: Sequence[Allocation]
    elsewhere: Sequence[Allocation]
    working_here: int
    runs_elsewhere: bool
    """Whether the task group keeps working without the client."""

    @property
    def name(self) -> str:
        """The name of the task group."""
        return self.here[0].task_group


@dataclass(frozen=True, slots=True, kw_only=True)
class MovingGroup:
    """A task group whose needs are known."""

    leaving: Leaving
    group: Group
    demand: Demand[Resource]
    obstacles: Counter[str]
    """How many other clients each requirement or resource rules out. Only the first obstacle of a client counts."""
    doubts: Sequence[str]
    """Why some clients are possible, but not sure."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Move:
    """Everything that a drain would move, and the room for it."""

    moving_groups: Sequence[MovingGroup]
    unclear: Sequence[tuple[Leaving, str]]
    """The task groups whose needs are not known, each with the reason."""
    demands: Sequence[Demand[Resource]]
    """The demands of the moving groups, and those of batch work, which some versions of Nomad also move."""
    rooms: Rooms[Resource]


def find_move(layout: Layout) -> Move:
    """Return what a drain of the client would move."""
    clear = []
    unclear = []
    for leaving in _find_leaving(layout):
        group = _understand(leaving)
        if isinstance(group, str):
            unclear.append((leaving, group))
        else:
            clear.append((leaving, group, need_of_service(leaving.here[0], leaving.service, group)))
    rooms = _find_rooms(layout, {resource for _, _, need in clear for resource in need})
    moving_groups = [_moving_group(leaving, group, need, layout.others, rooms) for leaving, group, need in clear]
    everywhere = frozenset(rooms)
    batch = (each for each in layout.on_drained if each.job_type == "batch")
    batch_demands = [Demand(1, need_of_batch(each), frozenset(), everywhere) for each in batch]
    demands = [*(moving.demand for moving in moving_groups), *batch_demands]
    return Move(moving_groups=moving_groups, unclear=unclear, demands=demands, rooms=rooms)


def _find_leaving(layout: Layout) -> list[Leaving]:
    by_group: dict[tuple[JobKey, str], list[Allocation]] = defaultdict(list)
    for allocation in layout.allocations:
        if allocation.is_wanted and allocation.job in layout.services:
            by_group[allocation.job, allocation.task_group].append(allocation)
    found = []
    for (job, _), allocations in sorted(by_group.items()):
        here = [each for each in allocations if each.node_id == layout.drained.id]
        elsewhere = [each for each in allocations if each.node_id != layout.drained.id]
        if here:
            working_here = sum(map(layout.is_working, here))
            runs_elsewhere = any(map(layout.is_working, elsewhere))
            found.append(Leaving(job, layout.services[job], here, elsewhere, working_here, runs_elsewhere))
    return found


def _understand(leaving: Leaving) -> Group | str:
    """Return the specification of a task group, or why it does not show what the replacements will need."""
    group = next((group for group in leaving.service.task_groups if group.name == leaving.name), None)
    versions = {allocation.job_version for allocation in (*leaving.here, *leaving.elsewhere)}
    if group is None or versions != {leaving.service.version}:
        return "it does not run the newest version of its job, and after a failed deployment a drain can take it down"
    if any(task.resources.cores for task in group.tasks):
        return "it reserves cores"
    if any(port.ignore_collision for network in group.networks for port in network.ports):
        return "it has a port with ignore_collision"
    return group


def _find_rooms(layout: Layout, resources: set[Resource]) -> Rooms[Resource]:
    by_client: dict[str, list[Allocation]] = defaultdict(list)
    for allocation in layout.allocations:
        by_client[allocation.node_id].append(allocation)
    return {
        client.id: room_of(client, by_client[client.id], resources, may_try_all_addresses=layout.may_try_all_addresses)
        for client in layout.others
    }


def _moving_group(
    leaving: Leaving, group: Group, need: Mapping[Resource, Span], clients: Sequence[Client], rooms: Rooms[Resource]
) -> MovingGroup:
    requirements = requirements_of(leaving.service, group)
    obstacles: Counter[str] = Counter()
    doubts: set[str] = set()
    sure = set()
    possible = set()
    for client in clients:
        obstacle, own_doubts = _examine(client, rooms[client.id], requirements, need)
        if obstacle:
            obstacles[obstacle] += 1
            continue
        possible.add(client.id)
        doubts.update(own_doubts)
        if not own_doubts:
            sure.add(client.id)
    demand = Demand(len(leaving.here), need, frozenset(sure), frozenset(possible))
    return MovingGroup(leaving=leaving, group=group, demand=demand, obstacles=obstacles, doubts=sorted(doubts))


def _examine(
    client: Client, room: Mapping[Resource, Span], requirements: Sequence[Requirement], need: Mapping[Resource, Span]
) -> tuple[str, list[str]]:
    """Return the first obstacle that rules out a client for one allocation, and the doubts about that client.

    If there is an obstacle, the list of doubts is empty. If there is none, the obstacle is an empty text.
    """
    doubts = []
    for requirement in requirements:
        is_met = requirement.is_met(client)
        if is_met is None:
            doubts.append(requirement.subject)
        elif not is_met:
            return requirement.subject, []
    for resource, amount in need.items():
        if room[resource].at_most < amount.at_least:
            return resource.subject, []
        if room[resource].at_least < amount.at_most:
            doubts.append(resource.subject)
    return "", doubts
