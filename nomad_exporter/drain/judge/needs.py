"""What a new allocation of a task group needs, whichever version of its job it gets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from nomad_exporter.drain.judge.arithmetic import NOTHING, Rooms, Span, may_fit
from nomad_exporter.drain.judge.groups import GroupState, Variant
from nomad_exporter.drain.judge.requirements import is_distinct_hosts
from nomad_exporter.drain.judge.rooms import (
    CPU,
    DISK,
    MEMORY,
    PORTS,
    Exclusive,
    Resource,
    StaticPort,
    largest_phase,
    size_of,
)
from nomad_exporter.drain.read.allocations import role_of_task
from nomad_exporter.drain.read.specifications import GroupDemand

Need = Mapping[Resource, Span]

_ONE = Span(1, 1)


def need_of(state: GroupState) -> Need:
    """Return the need of one allocation. It leaves out reserved cores, whose MHz depend on the client."""
    return _combine([_need_of_variant(state, variant) for variant in state.variants])


def need_beside_blocked_canary(state: GroupState, rooms: Rooms[Resource]) -> Need:
    """Return the need of one allocation, without the newest version if its canary fits in none of the ``rooms``."""
    newest, *older = (_need_of_variant(state, variant) for variant in state.variants)
    if older and not any(may_fit(newest, room) for room in rooms.values()):
        return _combine(older)
    return _combine([newest, *older])


def _combine(needs: Sequence[Need]) -> Need:
    combined = {}
    for resource in dict.fromkeys(resource for need in needs for resource in need):
        amounts = [need.get(resource, NOTHING) for need in needs]
        combined[resource] = Span(min(each.at_least for each in amounts), max(each.at_most for each in amounts))
    return combined


def _need_of_variant(state: GroupState, variant: Variant) -> Need:
    specification, group = variant
    sample = next(filter(specification.is_version_of, state.allocations), None)
    size = size_of(sample) if sample and not group.has_cores else _specified_size(group)
    need = {resource: amount for resource, amount in size.items() if amount.at_most > 0}
    for network in group.networks:
        for port in network.reserved_ports or ():
            need[StaticPort(port.value)] = Span(0, 1) if port.ignore_collision else _ONE
    if any(map(is_distinct_hosts, specification.constraints or ())):
        need[Exclusive(specification.namespace, specification.id, None)] = _ONE
    if any(map(is_distinct_hosts, group.constraints or ())):
        need[Exclusive(specification.namespace, specification.id, group.name)] = _ONE
    return need


def _specified_size(group: GroupDemand) -> Need:
    cpu: Counter[str] = Counter()
    memory: Counter[str] = Counter()
    for task in group.tasks:
        role = role_of_task(task.lifecycle)
        cpu[role] += task.resources.cpu
        memory[role] += task.resources.memory_megabytes + task.resources.secrets_megabytes
    disk = group.ephemeral_disk.megabytes
    ports = sum(len(network.ports) for network in group.networks)
    return {CPU: largest_phase(cpu), MEMORY: largest_phase(memory), DISK: Span(disk, disk), PORTS: Span(ports, ports)}
