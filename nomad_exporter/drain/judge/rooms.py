"""The resources that allocations need, and how much of them is free on a client."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.drain.judge.arithmetic import Free
from nomad_exporter.drain.judge.requirements import is_distinct_hosts
from nomad_exporter.drain.read.allocations import Allocation, TaskLifecycle, TaskResources
from nomad_exporter.drain.read.nodes import Client
from nomad_exporter.drain.read.services import Group, Service


class Amount(NamedTuple):
    """A resource of which allocations take a share."""

    subject: str


class StaticPort(NamedTuple):
    """A static port. New versions of Nomad hand it out once for each address of a client, and old ones only once."""

    number: int

    @property
    def subject(self) -> str:
        """The resource in a message."""
        return f"the static port {self.number}"


class Exclusive(NamedTuple):
    """The one place that each client has for a job, or for a task ``group``, with ``distinct_hosts``."""

    namespace: str
    job_id: str
    group: str | None

    @property
    def subject(self) -> str:
        """The resource in a message."""
        return "distinct_hosts"


Resource = Amount | StaticPort | Exclusive

CPU = Amount("a lack of CPU")
MEMORY = Amount("a lack of memory")
DISK = Amount("a lack of disk space")
PORTS = Amount("a lack of dynamic ports")

_PORTS_OF_ADDRESS = 65_536
_PHASES = ("prestart", "main", "poststop")


def size_of(allocation: Allocation) -> Mapping[Resource, int]:
    """Return the amounts that an allocation holds. Its tasks run in phases, and the largest phase counts."""
    cpu = dict.fromkeys(_PHASES, 0)
    memory = dict.fromkeys(_PHASES, 0)
    lifecycles = allocation.resources.task_lifecycles or {}
    for name, task in allocation.resources.tasks.items():
        phases = _phases_of(lifecycles.get(name))
        for phase in phases:
            memory[phase] += task.memory.megabytes
        for phase in _PHASES if _has_cores(task) else phases:
            cpu[phase] += task.cpu.cpu_shares
    return {
        CPU: max(cpu.values()),
        MEMORY: max(memory.values()),
        DISK: allocation.resources.shared.disk_megabytes,
        PORTS: len(allocation.ports),
    }


def _phases_of(lifecycle: TaskLifecycle | None) -> tuple[str, ...]:
    if lifecycle is None or lifecycle.hook not in _PHASES:
        return ("main",)
    if lifecycle.hook == "prestart" and lifecycle.sidecar:
        return ("prestart", "main")
    return (lifecycle.hook,)


def _has_cores(task: TaskResources) -> bool:
    """Return whether a task has cores of its own, which it keeps through all phases."""
    return bool(task.cpu.reserved_cores)


def need_of_service(allocation: Allocation, service: Service, group: Group) -> Mapping[Resource, int]:
    """Return what the replacement of an allocation of a service's newest version needs."""
    ports = (port.value for network in group.networks for port in network.reserved_ports or ())
    need = _need(allocation, ports)
    if any(map(is_distinct_hosts, service.constraints or ())):
        need[Exclusive(allocation.namespace, allocation.job_id, None)] = 1
    if any(map(is_distinct_hosts, group.constraints or ())):
        need[Exclusive(allocation.namespace, allocation.job_id, group.name)] = 1
    return need


def need_of_batch(allocation: Allocation) -> Mapping[Resource, int]:
    """Return what the replacement of a batch allocation can take at most. Any of its ports may be static."""
    return _need(allocation, (number for _, number in allocation.ports))


def _need(allocation: Allocation, static_ports: Iterable[int]) -> dict[Resource, int]:
    need = {resource: amount for resource, amount in size_of(allocation).items() if amount > 0}
    need.update((StaticPort(number), 1) for number in static_ports)
    return need


def room_of(
    client: Client, allocations: Sequence[Allocation], resources: Collection[Resource], *, may_try_all_addresses: bool
) -> Mapping[Resource, Free]:
    """Return how much of the ``resources`` is free on a client with these ``allocations``.

    An allocation that is stopping may or may not have ended when Nomad looks for room.
    """
    room = _free_amounts(client, allocations)
    addresses = client.addresses
    if not may_try_all_addresses:
        addresses = list({address.alias: address for address in reversed(addresses)}.values())
    held = {number for allocation in allocations for _, number in allocation.ports}
    kept = {port for allocation in allocations if allocation.is_wanted for port in allocation.ports}
    for resource in resources:
        if isinstance(resource, StaticPort):
            number = resource.number
            is_unused = number not in held and not any(client.reserves(each, number) for each in addresses)
            free = [
                each for each in addresses if (each.address, number) not in kept and not client.reserves(each, number)
            ]
            room[resource] = Free(1, max(1, len(free))) if is_unused else Free(0, len(free))
        elif isinstance(resource, Exclusive):
            room[resource] = _free_place(resource, allocations)
    return room


def _free_amounts(client: Client, allocations: Sequence[Allocation]) -> dict[Resource, Free]:
    capacity = client.capacity
    reserved = client.reserved
    usable = {
        CPU: capacity.cpu.cpu_shares - reserved.cpu.cpu_shares,
        MEMORY: capacity.memory.megabytes - reserved.memory.megabytes,
        DISK: capacity.disk.megabytes - reserved.disk.megabytes,
    }
    held: Counter[Resource] = Counter()
    kept: Counter[Resource] = Counter()
    for allocation in allocations:
        size = size_of(allocation)
        held.update(size)
        if allocation.is_wanted:
            kept.update(size)
    room: dict[Resource, Free] = {
        resource: Free(amount - held[resource], max(0, amount - kept[resource])) for resource, amount in usable.items()
    }
    # Static ports are counted here, too, although they may lie outside the range. So a no must not rest on the range.
    room[PORTS] = Free(_count_dynamic_ports(client) - held[PORTS], _PORTS_OF_ADDRESS * max(1, len(client.addresses)))
    return room


def _count_dynamic_ports(client: Client) -> int:
    """Return how many dynamic ports each address of a client has at least."""
    dynamic = client.dynamic_ports
    reserved = {ports for address in client.addresses for ports in client.reserved_ports(address)}
    overlaps = (range(max(ports.start, dynamic.start), min(ports.stop, dynamic.stop)) for ports in reserved)
    return len(dynamic) - sum(map(len, overlaps))


def _free_place(place: Exclusive, allocations: Sequence[Allocation]) -> Free:
    # Old versions of Nomad compare only the IDs of the jobs, and not their namespaces.
    similar = [each for each in allocations if each.job_id == place.job_id and place.group in (None, each.task_group)]
    is_taken = any(each.is_wanted and each.namespace == place.namespace for each in similar)
    return Free(int(not similar), int(not is_taken))
