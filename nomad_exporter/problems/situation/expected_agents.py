"""The agents that count for ``ready`` about all agents. For a client, its node decides that, and not its polls.

Discovery stops polling a dead client after a while, which repairs nothing. And it still polls some clients that nobody
expects back. The servers that a region lacks count, too, even if discovery cannot name them.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_unnamed_servers
from nomad_exporter.nodes.judge.conditions import GONE, MISSING
from nomad_exporter.nodes.judge.texts import describe_node, node_remedy
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nomad.agent import RegionKey, unique_name
from nomad_exporter.output.reports.report import CheckState, Report

Nodes = Mapping[RegionKey, JudgedNodes]

_RETIRED = GONE - MISSING


class MissingClient(NamedTuple):
    """A lost or disconnected client that discovery selects."""

    region: RegionKey
    judged: JudgedNode

    def report(self, shared: Container[str] = ()) -> Report:
        """Return the verdict ``ready``. ``shared`` are the names that agents of several clusters have."""
        name = self.judged.node.name
        labels = {"agent": name}
        if name in shared:
            labels["nomad_cluster"] = self.region.cluster
        return Report(
            unique_name((self.region.cluster, name), shared),
            CheckState.CRITICAL,
            VerdictReason.UNRESPONSIVE,
            describe_node(self.judged),
            node_remedy(self.judged, self.region.name),
            labels=labels,
            failure=f"node {self.judged.condition}",
        )


class UnnamedServers(NamedTuple):
    """The servers that a region lacks, and that are not polled because nobody knows which they are."""

    region: RegionKey
    verdict: Verdict

    def report(self, _shared: Container[str] = ()) -> Report:
        """Return the verdict ``ready``."""
        verdict = self.verdict
        return Report(
            self.region.full_name,
            CheckState.CRITICAL,
            verdict.reason,
            verdict.message,
            verdict.remedy,
            labels={"nomad_cluster": self.region.cluster, "nomad_region": self.region.name},
            failure="servers missing",
        )


class Expected(NamedTuple):
    """All that must be ready for a yes. No client is in both lists."""

    agents: Sequence[JudgedAgent]
    missing: Sequence[UnnamedServers | MissingClient] = ()


def find_expected(
    judged_agents: Sequence[JudgedAgent], discoveries: Sequence[Discovery], current: Nodes, last_known: Nodes
) -> Expected:
    """Return what counts for ``ready``, given the verdicts about all agents of these discoveries.

    Only a ``current`` list of nodes can excuse a client. The ``last_known`` list keeps a client missing.
    """
    retired = {judged.node.id for listed in current.values() for judged in listed.with_condition(*_RETIRED)}
    missing = {client.judged.node.id: client for client in _find_missing(discoveries, last_known)}
    unnamed = [UnnamedServers(region, verdict) for region, verdict in find_unnamed_servers(discoveries)]
    if not retired and not missing:
        return Expected(judged_agents, unnamed)
    ids_by_key = {(client.region.cluster, client.judged.node.name): id_ for id_, client in missing.items()}
    agents = []
    for judged in judged_agents:
        snapshot = judged.snapshot
        # An agent that has never answered has told no ID.
        node_id = snapshot.node_id if snapshot.roles else ids_by_key.get(snapshot.agent.key, snapshot.node_id)
        if judged.verdicts[Question.READY].ok:
            is_counted = node_id not in missing
        else:
            missing.pop(node_id, None)  # The agent's own verdict says more.
            # A listed client is expected until somebody removes it from the configuration.
            is_counted = not (snapshot.agent.is_discovered_client and node_id in retired)
        if is_counted:
            agents.append(judged)
    return Expected(agents, [*unnamed, *missing.values()])


def find_unjudged(discoveries: Iterable[Discovery], last_known: Nodes) -> Verdict | None:
    """Return a no if discovery selects a node without heartbeats, and no list shows yet whether that node is missed."""
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            key = RegionKey(discovery.cluster, name)
            if key in last_known:
                continue
            if any(node.is_silent and region.selects(node.id) for node in region.inventory.clients.nodes):
                message = f"A client of {key.place} sends no heartbeats, and the nodes have not been judged yet."
                return Verdict(Question.READY, VerdictReason.STARTING, message)
    return None


def _find_missing(discoveries: Iterable[Discovery], nodes: Nodes) -> Iterator[MissingClient]:
    for discovery in discoveries:
        for name, region in discovery.regions.items():
            key = RegionKey(discovery.cluster, name)
            missing = nodes[key].with_condition(*MISSING) if key in nodes else ()
            yield from (MissingClient(key, judged) for judged in missing if region.selects(judged.node.id))
