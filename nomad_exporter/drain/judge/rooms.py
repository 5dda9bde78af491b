"""The resources that allocations hold, and how much of them is free on a client."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.drain.judge.arithmetic import Rooms, Span
from nomad_exporter.drain.read.allocations import LASTING_ROLES, PlacedAllocation
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.jobs.read.endpoints.node import Client, ClientAddress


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


def size_of(allocation: PlacedAllocation) -> Mapping[Resource, Span]:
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
    all_cpu = largest_phase(cpu)
    disk = allocation.resources.shared.disk_megabytes
    ports = len(allocation.ports)
    return {
        CPU: Span(all_cpu.at_least, all_cpu.at_most + cores),
        MEMORY: largest_phase(memory),
        DISK: Span(disk, disk),
        PORTS: Span(ports, ports),
    }


def largest_phase(by_role: Counter[str]) -> Span:
    """Return what the tasks need together, whichever version of Nomad adds them up.

    Before 1.9.2, poststart tasks did not count. Before 1.9.4, sidecars also counted beside poststop tasks.
    """
    sidecars = by_role["sidecar"]
    least = max(sidecars + by_role["prestart"], sidecars + by_role["main"], by_role["poststop"])
    most = sidecars + max(by_role["prestart"], by_role["main"] + by_role["poststart"], by_role["poststop"])
    return Span(least, most)


def find_rooms(layout: Layout, resources: Collection[Resource], ending: Collection[str]) -> Rooms[Resource]:
    """Return how much of the ``resources`` is free on each of the other clients.

    An allocation that is stopping, or whose ID is in ``ending``, may or may not have ended when Nomad looks for room.
    """
    by_client: dict[str, list[PlacedAllocation]] = defaultdict(list)
    for allocation in layout.allocations:
        by_client[allocation.node_id].append(allocation)
    rooms = {}
    for client in layout.others:
        allocations = by_client[client.id]
        staying = [each for each in allocations if each.is_wanted and each.id not in ending]
        addresses = client.addresses if layout.may_try_all_addresses else _first_of_each_network(client.addresses)
        rooms[client.id] = _room_of(client, addresses, allocations, staying, resources)
    return rooms


def _room_of(
    client: Client,
    addresses: Sequence[ClientAddress],
    allocations: Sequence[PlacedAllocation],
    staying: Sequence[PlacedAllocation],
    resources: Collection[Resource],
) -> Mapping[Resource, Span]:
    room = _free_amounts(client, allocations, staying)
    held = {number for allocation in allocations for _, number in allocation.ports}
    kept = {port for allocation in staying for port in allocation.ports}
    for resource in resources:
        if isinstance(resource, StaticPort):
            unreserved = [each for each in addresses if not client.reserves(each, resource.number)]
            free_addresses = sum((each.address, resource.number) not in kept for each in unreserved)
            is_free_everywhere = resource.number not in held and len(unreserved) == len(addresses)
            room[resource] = Span(1, max(1, free_addresses)) if is_free_everywhere else Span(0, free_addresses)
        elif isinstance(resource, Exclusive):
            room[resource] = _free_place(resource, allocations, staying)
    return room


def _first_of_each_network(addresses: Sequence[ClientAddress]) -> list[ClientAddress]:
    first: dict[str, ClientAddress] = {}
    for address in addresses:
        first.setdefault(address.alias, address)
    return list(first.values())


def _free_amounts(
    client: Client, allocations: Sequence[PlacedAllocation], staying: Sequence[PlacedAllocation]
) -> dict[Resource, Span]:
    capacity = client.capacity
    reserved = client.reserved
    usable = {
        CPU: capacity.cpu.cpu_shares - reserved.cpu.cpu_shares,
        MEMORY: capacity.memory.megabytes - reserved.memory.megabytes,
        DISK: capacity.disk.megabytes - reserved.disk.megabytes,
    }
    held: Counter[Resource] = Counter()
    kept: Counter[Resource] = Counter()
    staying_ids = {each.id for each in staying}
    for allocation in allocations:
        for resource, size in size_of(allocation).items():
            held[resource] += size.at_most
            kept[resource] += size.at_least if allocation.id in staying_ids else 0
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


def _free_place(place: Exclusive, allocations: Sequence[PlacedAllocation], staying: Sequence[PlacedAllocation]) -> Span:
    # Old versions of Nomad compare only the IDs of the jobs, and not their namespaces.
    similar = [each for each in allocations if each.job_id == place.job_id and place.group in (None, each.task_group)]
    is_taken = any(each in staying and each.namespace == place.namespace for each in similar)
    return Span(int(not similar), int(not is_taken))
