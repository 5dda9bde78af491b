"""A cluster of machines, and the series of the exporters that watch it, in each layout of docs/reference/deployment.md.

A model of what exporters say, so that the rules can be tested on any incident in any layout.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum

from tests.support.rule_tests import START, Segment, Series, problem

NOTICED = 1.0
"""Minutes until the servers notice that a client is down."""

CONFIRMED = 4.0
"""Minutes until an exporter confirms that an agent or a node is dead."""

_DELAYS = {"nomad_node": NOTICED, "nomad_cluster_nodes": NOTICED, "nomad_problem": CONFIRMED}
"""When the series with these prefixes get their new values."""


class Condition(Enum):
    """What has happened to a machine."""

    FINE = "works"
    DEAD = "its agent was killed"
    OFF = "it has no power, and a target remains"
    GONE = "it has no power, and its target is removed"
    CUT = "its client reaches no server"
    DRAINED = "it was drained, then removed with its target"


EXPORTER_GONE = {Condition.OFF, Condition.GONE, Condition.DRAINED}
RESPONDS = {Condition.FINE, Condition.CUT}

NODE_CONDITIONS = {Condition.FINE: "ready", Condition.DRAINED: "drained"}
"""How an exporter judges the node of a machine. Any other machine is lost."""


@dataclass(frozen=True)
class Machine:
    """A machine with an agent. ``hostname`` is the name that an exporter beside it gives to the agent."""

    name: str
    role: str
    hostname: str = ""
    condition: Condition = Condition.FINE

    @property
    def is_live(self) -> bool:
        return self.condition in RESPONDS

    @property
    def is_ready(self) -> bool:
        return self.condition is Condition.FINE


Fleet = Sequence[Machine]


def fleet(servers: int = 3, clients: int = 4) -> Fleet:
    """Return machines that all work."""
    names = [("server", f"s{number}") for number in range(1, servers + 1)]
    names += [("client", f"c{number}") for number in range(1, clients + 1)]
    return [Machine(name, role, name) for role, name in names]


def after(before: Fleet, condition: Condition, names: Iterable[str]) -> Fleet:
    """Return the machines after something has happened to those with these names."""
    changed = set(names)
    return [replace(machine, condition=condition) if machine.name in changed else machine for machine in before]


@dataclass(frozen=True)
class Exporter:
    """An exporter and the machines whose agents it monitors; ``beside`` is the machine that it runs on."""

    job: str
    instance: str
    monitored: Fleet
    beside: Machine | None = None


def one_for_all(machines: Fleet) -> list[Exporter]:
    return [Exporter("nomad", "e1:9441", machines)]


def pair(machines: Fleet) -> list[Exporter]:
    return [Exporter("nomad", instance, machines) for instance in ("e1:9441", "e2:9441")]


def on_each_node(machines: Fleet) -> list[Exporter]:
    return [Exporter("nodes", f"{machine.name}:9441", [machine], machine) for machine in machines]


def on_each_server(machines: Fleet) -> list[Exporter]:
    return on_each_node([machine for machine in machines if machine.role == "server"])


def on_each_client(machines: Fleet) -> list[Exporter]:
    return on_each_node([machine for machine in machines if machine.role == "client"])


def pair_and_each_client(machines: Fleet) -> list[Exporter]:
    return pair(machines) + on_each_client(machines)


LAYOUTS = {
    layout.__name__.replace("_", " "): layout
    for layout in (one_for_all, pair, on_each_node, on_each_server, on_each_client, pair_and_each_client)
}

Samples = Mapping[str, float | None]
"""The value of each series at one time; None if it is absent."""


def scrape(layout: str, machines: Fleet) -> Samples:
    """Return what one scrape of all exporters says about the machines."""
    return {key: value for exporter in LAYOUTS[layout](machines) for key, value in _samples(exporter, machines, "prod")}


def watch(layout: str, before: Fleet, later: Fleet, minutes: float, cluster: str = "prod") -> Series:
    """Return the series of all exporters; the machines are as in ``later`` from the minute ``START`` on."""
    series: dict[str, Sequence[Segment]] = {}
    exporters = zip(LAYOUTS[layout](before), LAYOUTS[layout](later), strict=True)
    for old, new in exporters:
        first, second = dict(_samples(old, before, cluster)), dict(_samples(new, later, cluster))
        for key in first | second:
            values: list[Segment] = [(first.get(key), START)]
            value = second.get(key)
            values += [("stale", 0)] if value is None and first.get(key) is not None else []
            delays = [minutes for prefix, minutes in _DELAYS.items() if key.startswith(prefix) and value is not None]
            delay = max(delays, default=0)
            values += [(first.get(key), delay), (value, minutes - START - delay)]
            series[key] = values
    return series


def _samples(exporter: Exporter, machines: Fleet, cluster: str) -> Iterator[tuple[str, float | None]]:
    own = f'job="{exporter.job}",instance="{exporter.instance}"'
    condition = exporter.beside.condition if exporter.beside else Condition.FINE
    if condition in EXPORTER_GONE:
        yield f"up{{{own}}}", 0 if condition is Condition.OFF else None
        return
    yield f"up{{{own}}}", 1
    yield f'nomad_exporter_build_info{{{own},version="1"}}', 1
    about = f'{own},nomad_cluster="{cluster}"'
    for machine in exporter.monitored:
        agent = machine.hostname if exporter.beside else machine.name
        yield from _agent(f'{about},agent="{agent}"', machine, machines)
    yield from _cluster(f'{about},nomad_region="global"', exporter.monitored, machines)


def _has_quorum(machines: Fleet) -> bool:
    servers = [machine for machine in machines if machine.role == "server"]
    return sum(server.is_live for server in servers) > len(servers) // 2


def _agent(labels: str, machine: Machine, machines: Fleet) -> Iterator[tuple[str, float | None]]:
    has_leader = _has_quorum(machines)
    is_ready = machine.is_ready and has_leader
    member = f"{machine.name}.global" if machine.role == "server" else machine.name
    yield f"nomad_agent_live{{{labels}}}", int(machine.is_live)
    yield f"nomad_agent_ready{{{labels}}}", int(is_ready)
    info = f'member="{member}",nomad_region="global",role="{machine.role}",version="2.0.5"'
    yield f"nomad_agent_info{{{labels},{info}}}", 1
    if not machine.is_live:
        kind = "agent_silent" if machine.role == "server" else "client_silent"
        yield (
            problem(f'{labels},nomad_region="global",member="{member}"', kind, summary=f"{machine.name} is silent."),
            1,
        )
    if machine.role == "server":
        yield f"nomad_agent_leader_reachable{{{labels}}}", int(has_leader) if machine.is_live else None


def _cluster(labels: str, monitored: Fleet, machines: Fleet) -> Iterator[tuple[str, float | None]]:
    has_leader = _has_quorum(machines)
    by_role = {role: [each for each in monitored if each.role == role] for role in ("server", "client")}
    for role, each in by_role.items():
        if each:
            ready = sum(machine.is_ready and has_leader for machine in each)
            dead = sum(not machine.is_live for machine in each)
            states = {"ready": ready, "not_live": dead, "not_ready": len(each) - ready - dead}
            for state, number in states.items():
                yield f'nomad_cluster_{role}s{{{labels},state="{state}"}}', number
    servers = by_role["server"]
    if not servers:
        return
    voters = sum(machine.role == "server" for machine in machines)
    quorum = voters // 2 + 1
    sees_leader = has_leader and any(server.is_live for server in servers)
    yield f"nomad_cluster_has_leader{{{labels}}}", int(sees_leader)
    lost = sum(not server.is_live for server in servers)
    yield f'nomad_cluster_voters{{{labels},health="unhealthy"}}', lost
    yield f'nomad_cluster_voters{{{labels},health="unknown"}}', voters - lost
    yield f"nomad_cluster_voters_expected{{{labels}}}", voters
    yield f"nomad_cluster_quorum_size{{{labels}}}", quorum
    if len(servers) == voters:
        yield f"nomad_cluster_failure_tolerance{{{labels}}}", sum(server.is_live for server in servers) - quorum
    if sees_leader:
        yield from _nodes(labels, [machine for machine in machines if machine.role == "client"])


def _nodes(labels: str, clients: Fleet) -> Iterator[tuple[str, float | None]]:
    """Yield what the servers know of their clients."""
    counts = {(status, eligible): 0 for status in ("ready", "down") for eligible in ("true", "false")}
    for client in clients:
        status = "ready" if client.condition is Condition.FINE else "down"
        is_eligible = client.condition is not Condition.DRAINED
        counts[status, str(is_eligible).lower()] += 1
        for each in ("ready", "down", "disconnected"):
            yield f'nomad_node_status{{{labels},agent="{client.name}",status="{each}"}}', int(each == status)
        yield f'nomad_node_eligible{{{labels},agent="{client.name}"}}', int(is_eligible)
        condition = NODE_CONDITIONS.get(client.condition, "lost")
        yield f'nomad_node_condition{{{labels},agent="{client.name}",condition="{condition}"}}', 1
        if condition == "lost":
            yield problem(f'{labels},agent="{client.name}"', "node_lost"), 1
    for (status, eligible), number in counts.items():
        yield f'nomad_cluster_nodes{{{labels},status="{status}",eligible="{eligible}"}}', number
