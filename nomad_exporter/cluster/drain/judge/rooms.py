"""The resources that allocations need, and how much of them is free on a client."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.cluster.drain.judge.arithmetic import Span
from nomad_exporter.cluster.drain.judge.requirements import is_distinct_hosts
from nomad_exporter.cluster.drain.read.allocations import LASTING_ROLES, Allocation
from nomad_exporter.cluster.drain.read.nodes import Address, Client
from nomad_exporter.cluster.drain.read.services import Group, Service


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
_ONE = Span(1, 1)


def size_of(allocation: Allocation) -> Mapping[Resource, Span]:
    """Return the amounts that an allocation holds."""
    cpu: Counter[str] = Counter()
    memory: Counter[str] = Counter()
    cores = 0
    for name, task in allocation.resources.tasks.items():
        role = allocation.role_of(name)
        cpu[role] += task.cpu.cpu_shares
        memory[role] += task.memory.megabytes
        if task.cpu.reserved_cores and role not in LASTING_ROLES:
            cores += task.cpu.cpu_shares  # New versions of Nomad keep such cores through all phases.
    all_cpu = _largest_phase(cpu)
    disk = allocation.resources.shared.disk_megabytes
    ports = len(allocation.ports)
    return {
        CPU: Span(all_cpu.at_least, all_cpu.at_most + cores),
        MEMORY: _largest_phase(memory),
        DISK: Span(disk, disk),
        PORTS: Span(ports, ports),
    }


def _largest_phase(by_role: Counter[str]) -> Span:
    """Return what the tasks need together, whichever version of Nomad adds them up.

    Before 1.9.2, poststart tasks did not count. Before 1.9.4, sidecars also counted beside poststop tasks.
    """
    sidecars = by_role["sidecar"]
    least = max(sidecars + by_role["prestart"], sidecars + by_role["main"], by_role["poststop"])
    most = sidecars + max(by_role["prestart"], by_role["main"] + by_role["poststart"], by_role["poststop"])
    return Span(least, most)


def need_of_service(allocation: Allocation, service: Service, group: Group) -> Mapping[Resource, Span]:
    """Return what the replacement of an allocation of a service's newest version needs."""
    ports = (port.value for network in group.networks for port in network.reserved_ports or ())
    need = _need(allocation, ports)
    if any(map(is_distinct_hosts, service.constraints or ())):
        need[Exclusive(allocation.namespace, allocation.job_id, None)] = _ONE
    if any(map(is_distinct_hosts, group.constraints or ())):
        need[Exclusive(allocation.namespace, allocation.job_id, group.name)] = _ONE
    return need


def need_of_batch(allocation: Allocation) -> Mapping[Resource, Span]:
    """Return what the replacement of a batch allocation can take at most. Any of its ports may be static."""
    return _need(allocation, (number for _, number in allocation.ports))


def _need(allocation: Allocation, static_ports: Iterable[int]) -> dict[Resource, Span]:
    need = {resource: amount for resource, amount in size_of(allocation).items() if amount.at_most > 0}
    need.update((StaticPort(number), _ONE) for number in static_ports)
    return need


def room_of(
    client: Client, allocations: Sequence[Allocation], resources: Collection[Resource], *, may_try_all_addresses: bool
) -> Mapping[Resource, Span]:
    """Return how much of the ``resources`` is free on a client with these ``allocations``.

    An allocation that is stopping may or may not have ended when Nomad looks for room.
    """
    room = _free_amounts(client, allocations)
    addresses = client.addresses if may_try_all_addresses else _first_of_each_network(client.addresses)
    held = {number for allocation in allocations for _, number in allocation.ports}
    kept = {port for allocation in allocations if allocation.is_wanted for port in allocation.ports}
    for resource in resources:
        if isinstance(resource, StaticPort):
            unreserved = [each for each in addresses if not client.reserves(each, resource.number)]
            free_addresses = sum((each.address, resource.number) not in kept for each in unreserved)
            is_free_everywhere = resource.number not in held and len(unreserved) == len(addresses)
            room[resource] = Span(1, max(1, free_addresses)) if is_free_everywhere else Span(0, free_addresses)
        elif isinstance(resource, Exclusive):
            room[resource] = _free_place(resource, allocations)
    return room


def _first_of_each_network(addresses: Sequence[Address]) -> list[Address]:
    first: dict[str, Address] = {}
    for address in addresses:
        first.setdefault(address.alias, address)
    return list(first.values())


def _free_amounts(client: Client, allocations: Sequence[Allocation]) -> dict[Resource, Span]:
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
        for resource, size in size_of(allocation).items():
            held[resource] += size.at_most
            kept[resource] += size.at_least if allocation.is_wanted else 0
    room: dict[Resource, Span] = {
        resource: Span(amount - held[resource], max(0, amount - kept[resource])) for resource, amount in usable.items()
    }
    # Static ports are counted here, too, although they may lie outside the range. So a no must not rest on the range.
    room[PORTS] = Span(_count_dynamic_ports(client) - held[PORTS], _PORTS_OF_ADDRESS * max(1, len(client.addresses)))
    return room


def _count_dynamic_ports(client: Client) -> int:
    """Return how many dynamic ports each address of a client has at least."""
    dynamic = client.dynamic_ports
    reserved = {ports for address in client.addresses for ports in client.reserved_ports(address)}
    overlaps = (range(max(ports.start, dynamic.start), min(ports.stop, dynamic.stop)) for ports in reserved)
    return len(dynamic) - sum(map(len, overlaps))


def _free_place(place: Exclusive, allocations: Sequence[Allocation]) -> Span:
    # Old versions of Nomad compare only the IDs of the jobs, and not their namespaces.
    similar = [each for each in allocations if each.job_id == place.job_id and place.group in (None, each.task_group)]
    is_taken = any(each.is_wanted and each.namespace == place.namespace for each in similar)
    return Span(int(not similar), int(not is_taken))
