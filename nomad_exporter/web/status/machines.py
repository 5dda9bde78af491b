"""Machines: each agent joined with its node, so that the status page has one row and one status for both."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nodes.read.source import NODES_LIMIT
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.situation.cut_off_clients import is_cut_off
from nomad_exporter.problems.situation.region_nodes import failing_node_ids, last_known_nodes
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.situation.statuses import MachineStatus, agent_status, node_status

_ONLY_CLIENT = frozenset({Role.CLIENT})
_ONLY_SERVER = frozenset({Role.SERVER})

_NUMBER = re.compile(r"[0-9]+")


class ListedNode(NamedTuple):
    """A node in the newest list of its region."""

    region: RegionKey
    judged: JudgedNode
    is_outdated: bool
    is_failing: bool = False
    """Whether the node is ready, although allocations cannot start on it."""

    @property
    def status(self) -> MachineStatus:
        """The status of the machine, as far as its node tells."""
        return node_status(self.judged, is_outdated=self.is_outdated, is_failing=self.is_failing)


class Machine(NamedTuple):
    """A monitored agent, a node of a monitored region, or both."""

    name: str
    """The name of the agent, or else of the node."""
    region: RegionKey
    status: MachineStatus
    agent: JudgedAgent | None
    node: ListedNode | None

    @property
    def roles(self) -> frozenset[Role]:
        """The roles under which the machine is counted. A machine without a known role may be a server."""
        roles = self.agent.snapshot.known_roles if self.agent else frozenset()
        if self.node:
            return roles | _ONLY_CLIENT
        return roles or _ONLY_SERVER

    @property
    def tone(self) -> Tone | None:
        """The colour of the machine in the HTML. The problem of one dead machine is a warning, and so is amber."""
        return Tone.WARN if self.status.is_fault else self.status.tone

    @property
    def names(self) -> tuple[str, ...]:
        """Its name, and the name of its node, which can differ if the configuration lists the agent."""
        return (self.name, self.node.judged.node.name) if self.node else (self.name,)


def find_machines(situation: Situation) -> list[Machine]:
    """Return the machines of a situation: the worst first, then the servers, and then by name."""
    nodes = {(node.region.cluster, node.judged.node.id): node for node in _listed_nodes(situation)}
    machines = []
    unidentified = []
    for judged_agent in situation.agents:
        node_id = judged_agent.snapshot.node_id
        if node_id:
            machines.append(
                _join(judged_agent, nodes.pop((judged_agent.snapshot.agent.cluster, node_id), None), situation)
            )
        else:
            unidentified.append(judged_agent)

    keys_by_name = _keys_by_name(nodes) if unidentified else {}
    for judged_agent in unidentified:
        # An agent that has never answered has no node ID, so only its name can lead to its node.
        key = keys_by_name.get(judged_agent.snapshot.agent.key)
        node = nodes.pop(key) if key and not judged_agent.snapshot.roles else None
        machines.append(_join(judged_agent, node, situation))

    machines += [Machine(node.judged.node.name, node.region, node.status, None, node) for node in nodes.values()]
    return sorted(machines, key=_order)


def _listed_nodes(situation: Situation) -> Iterator[ListedNode]:
    failing = failing_node_ids(situation.jobs, situation.nodes, situation.now)
    for region, known in situation.nodes.items():
        newest = last_known_nodes(known)
        left_out = situation.left_out_nodes.get(region, ())
        shown = [judged for node_id, judged in newest.by_id.items() if node_id not in left_out] if newest else []
        for judged in filter(situation.has_node, shown):
            yield ListedNode(region, judged, is_outdated=newest is not known, is_failing=judged.node.id in failing)


def _keys_by_name(nodes: Mapping[tuple[str, str], ListedNode]) -> Mapping[tuple[str, str], tuple[str, str]]:
    return {(node.region.cluster, node.judged.node.name): key for key, node in nodes.items()}


def _join(judged_agent: JudgedAgent, node: ListedNode | None, situation: Situation) -> Machine:
    snapshot = judged_agent.snapshot
    status = agent_status(judged_agent, situation.silence_of(judged_agent))
    if node is None:
        region = RegionKey(snapshot.agent.cluster, snapshot.known_region or UNKNOWN_REGION)
        return Machine(snapshot.agent.name, region, status, judged_agent, None)
    # The agent's own answers are newer than a list that is out of date. A fault stays until a newer list ends it.
    of_node = node.status
    if of_node.rank < status.rank and (of_node.is_fault or not node.is_outdated):
        status = of_node
    if of_node is MachineStatus.VANISHED and snapshot.known_roles == _ONLY_CLIENT and is_cut_off(judged_agent):
        status = of_node  # It is no fault that the client still responds. A notice says that it runs.
    return Machine(snapshot.agent.name, node.region, status, judged_agent, node)


def _order(machine: Machine) -> tuple[int, bool, str]:
    return machine.status.rank, Role.SERVER not in machine.roles, sortable_name(machine.name)


@lru_cache(NODES_LIMIT)  # Each page sorts all machines.
def sortable_name(name: str) -> str:
    """Return the text by which a name is sorted, so that ``c2`` comes before ``c10``."""
    return _NUMBER.sub(_pad, name.casefold())


def _pad(number: re.Match[str]) -> str:
    return number[0].zfill(12)
