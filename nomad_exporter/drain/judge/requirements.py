"""What a task group requires of a client, and how much room a new allocation needs, whichever version it gets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from nomad_exporter.base.text import truncate
from nomad_exporter.drain.judge.arithmetic import NOTHING, Rooms, Span, may_fit
from nomad_exporter.drain.judge.groups import GroupState, Variant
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
from nomad_exporter.drain.read.specifications import GroupDemand, JobDemand, TaskDemand, Volume
from nomad_exporter.jobs.read.constraints import DISTINCT_HOSTS, DISTINCT_PROPERTY, is_in_datacenters, is_in_pool, meets
from nomad_exporter.jobs.read.endpoints.node import Client
from nomad_exporter.jobs.read.endpoints.task_groups import Constraint

_SHOWN_LENGTH = 60
"""How many characters of a constraint's attribute a message shows."""

Need = Mapping[Resource, Span]

_ONE = Span(1, 1)


class Requirement(NamedTuple):
    """One condition that a client must meet."""

    subject: str
    """What the condition is about, such as ``the host volume data``."""
    is_met: Callable[[Client], bool | None]
    """Returns None if the check does not know."""
    distinct_property: Constraint | None = None
    """The constraint, if it limits only the allocations of this task group. ``is_met`` does not count them."""


MAX_ALLOCATIONS = Requirement("node_max_allocs", lambda client: None if client.node_max_allocs else True)
"""The limit of a client on the number of its allocations, which are not counted."""


def requirements_of(job: JobDemand, group: GroupDemand) -> list[Requirement]:
    """Return the requirements of a task group, in about the order in which Nomad tests them."""
    owners: list[JobDemand | GroupDemand | TaskDemand] = [job, group, *group.tasks]
    constraints = [constraint for owner in owners for constraint in owner.constraints or ()]
    # The distinct_property of a job counts the allocations of all its task groups.
    of_job = job.constraints or []
    of_group = [*(group.constraints or ()), *of_job]
    own = [each for each in of_group if each not in of_job or len(job.task_groups) == 1]
    return [
        Requirement("the job's datacenters", partial(is_in_datacenters, job.datacenters)),
        Requirement("the job's node pool", partial(is_in_pool, job.node_pool)),
        *(
            _of_constraint(constraint, is_of_group=constraint in own)
            for constraint in constraints
            if not is_distinct_hosts(constraint)
        ),
        *(requirement for task in group.tasks for requirement in _of_task(task)),
        *map(_of_volume, (group.volumes or {}).values()),
        *_of_networks(group),
        MAX_ALLOCATIONS,
    ]


def is_distinct_hosts(constraint: Constraint) -> bool:
    """Return whether a constraint allows only one allocation on each client. It is then counted like a resource."""
    return constraint.operator == DISTINCT_HOSTS and constraint.right.lower() not in ("false", "f", "0")


def _of_constraint(constraint: Constraint, *, is_of_group: bool) -> Requirement:
    if constraint.operator == DISTINCT_HOSTS:
        return not_understood("distinct_hosts = false")  # Old versions of Nomad ignore that value.
    # The right side may be private, and the left side is enough to find the block.
    kind = f"{constraint.operator} constraint" if constraint.operator.isidentifier() else "constraint"
    subject = f"the {kind} on {truncate(constraint.left, _SHOWN_LENGTH)}"
    is_countable = is_of_group and constraint.operator == DISTINCT_PROPERTY
    return Requirement(subject, partial(meets, constraint), constraint if is_countable else None)


def _of_task(task: TaskDemand) -> Iterator[Requirement]:
    yield Requirement(f"the driver {task.driver}", lambda client: client.has_healthy_driver(task.driver))
    if task.resources.devices:
        yield not_understood("a device")
    if task.resources.cores:
        yield not_understood("reserved cores")
    if any(network.megabits for network in task.resources.networks or ()):
        yield not_understood("mbits in the network of a task")  # Nomad ignores mbits in the network of a group.
    for secret in task.secrets or ():
        yield Requirement(f"the secrets provider {secret.provider}", partial(_has_secrets_plugin, secret.provider))


def _has_secrets_plugin(provider: str, client: Client) -> bool | None:
    return True if f"plugins.secrets.{provider}.version" in (client.attributes or {}) else None


def _of_volume(volume: Volume) -> Requirement:
    if volume.type not in ("", "host"):
        return not_understood(f"the CSI volume {volume.source}")
    if volume.per_alloc or volume.sticky:
        return not_understood(f"the host volume {volume.source} with per_alloc or sticky")
    return Requirement(f"the host volume {volume.source}", partial(_has_host_volume, volume))


def _has_host_volume(volume: Volume, client: Client) -> bool | None:
    offered = (client.host_volumes or {}).get(volume.source)
    if offered is None:
        return False
    if offered.id:
        return None  # Whether a dynamic volume can be claimed depends on its state, and on its other users.
    return volume.read_only or not offered.read_only


def _of_networks(group: GroupDemand) -> Iterator[Requirement]:
    # Nomad compares the mode only for the network of the group itself.
    for network in group.own_networks or ():
        mode = network.mode or "host"
        if mode != "none":
            yield Requirement(f"the network mode {mode}", partial(_has_network_mode, mode))
    if any(port.ignore_collision for network in group.networks for port in network.ports):
        yield not_understood("a port with ignore_collision")
    names = {port.host_network or "default" for network in group.networks for port in network.ports}
    for name in sorted(names):
        yield Requirement(f"the host network {name}", partial(_has_host_network, name))


def _has_network_mode(mode: str, client: Client) -> bool:
    return mode in client.network_modes


def _has_host_network(name: str, client: Client) -> bool | None:
    if any(address.alias == name for address in client.addresses):
        return True
    return None if name == "default" or name.startswith("${") else False


def not_understood(subject: str) -> Requirement:
    """Return a requirement of which the check cannot tell whether any client meets it."""
    return Requirement(subject, lambda _client: None)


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
