"""A region whose clients change over time, as the series of the exporters that read its list of nodes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field

from nomad_exporter.cluster.nodes.read.node import NODE_STATUSES
from tests.support.rule_tests import Segment, Series, problem

Samples = Mapping[str, float]
"""The value of each series at one time."""

STATUSES = {"lost": "down", "drained": "down", "replaced": "down", "disconnected": "disconnected"}
"""The status of a node by its condition. With any other condition, a node is ready."""


@dataclass(frozen=True)
class Client:
    """A node, and its discovered agent. The agent responds while the node is ready, unless it is behind NAT."""

    agent: str
    condition: str = "ready"
    _: KW_ONLY
    own_name: str = ""
    pool: str = "default"
    node_class: str = ""
    was_made_ineligible: bool = False
    is_behind_nat: bool = False
    is_polled: bool = True
    drivers: Mapping[str, bool] = field(default_factory=dict)
    is_confirmed: bool = True
    """Whether the exporter has confirmed the problems of the client."""

    @property
    def status(self) -> str:
        return STATUSES.get(self.condition, "ready")

    @property
    def is_eligible(self) -> bool:
        return not self.was_made_ineligible and self.condition not in ("draining", "ineligible", "drained")


@dataclass(frozen=True)
class Exporter:
    """An exporter, and the region that it monitors."""

    instance: str = "e1:9441"
    cluster: str = "prod"
    region: str = "global"

    def sees(self, *clients: Client, has_leader: bool = True, has_seen_nodes: bool = True) -> Samples:
        """Return one scrape. Without a leader, it has no series of nodes, but the problems that were last seen."""
        samples = {
            f'nomad_exporter_build_info{{job="nomad",instance="{self.instance}"}}': 1,
            f"nomad_cluster_has_leader{{{self._labels}}}": int(has_leader),
            f"nomad_agent_live{{{self._agent_labels('s1')}}}": 1,
            f'nomad_agent_info{{{self._labels},agent="s1",member="s1.{self.region}",role="server"}}': 1,
        }
        for client in clients:
            if client.is_polled:
                samples.update(self._of_agent(client, has_leader=has_leader))
            if has_leader:
                samples.update(self._of_node(client))
            if has_leader or has_seen_nodes:
                samples.update(dict.fromkeys(self._problems_of_node(client), 1))
        if has_leader:
            samples.update(self._counts(clients))
        else:
            samples[problem(self._labels, "nodes_unread")] = 1
        return samples

    @property
    def _labels(self) -> str:
        return f'job="nomad",instance="{self.instance}",nomad_cluster="{self.cluster}",nomad_region="{self.region}"'

    def _agent_labels(self, agent: str) -> str:
        return f'job="nomad",instance="{self.instance}",nomad_cluster="{self.cluster}",agent="{agent}"'

    def _of_agent(self, client: Client, *, has_leader: bool) -> Iterator[tuple[str, int]]:
        is_live = client.status == "ready" and not client.is_behind_nat
        member = client.own_name or client.agent
        yield f"nomad_agent_live{{{self._agent_labels(client.agent)}}}", int(is_live)
        yield f"nomad_agent_ready{{{self._agent_labels(client.agent)}}}", int(is_live and has_leader)
        yield f'nomad_agent_info{{{self._labels},agent="{client.agent}",member="{member}",role="client"}}', 1
        if not is_live:
            labels = f'{self._labels},agent="{client.agent}",member="{member}"'
            yield problem(labels, "client_silent", is_confirmed=client.is_confirmed), 1

    def _problems_of_node(self, client: Client) -> Iterator[str]:
        place = f'node_pool="{client.pool}",node_class="{client.node_class}"'
        labels = f'{self._labels},agent="{client.agent}",{place}'
        if client.condition in ("lost", "disconnected"):
            texts = {"summary": f"Summary of {client.agent}.", "remedy": f"Remedy for {client.agent}."}
            yield problem(labels, f"node_{client.condition}", is_confirmed=client.is_confirmed, **texts)
        for driver, is_healthy in client.drivers.items():
            if not is_healthy:
                yield problem(labels, "driver_unhealthy", is_confirmed=client.is_confirmed, driver=driver)

    def _of_node(self, client: Client) -> Iterator[tuple[str, int]]:
        labels = f'{self._labels},agent="{client.agent}"'
        for status in ("down", "disconnected"):
            yield f'nomad_node_status{{{labels},status="{status}"}}', int(client.status == status)
        yield f"nomad_node_eligible{{{labels}}}", int(client.is_eligible)
        yield f'nomad_node_info{{{labels},node_id="id-of-{client.agent}"}}', 1
        if client.own_name:
            yield f'nomad_node_name_info{{{labels},member="{client.own_name}"}}', 1
        place = f'node_pool="{client.pool}",node_class="{client.node_class}"'
        yield f'nomad_node_condition{{{labels},condition="{client.condition}",{place}}}', 1
        for driver, is_healthy in client.drivers.items():
            yield f'nomad_node_driver_healthy{{{labels},driver="{driver}"}}', int(is_healthy)
            if not is_healthy:
                yield f'nomad_node_driver_failing{{{labels},driver="{driver}"}}', 1

    def _counts(self, clients: Sequence[Client]) -> Iterator[tuple[str, int]]:
        counts = Counter((client.status, client.is_eligible) for client in clients)
        for status in NODE_STATUSES:
            for is_eligible in (True, False):
                labels = f'{self._labels},status="{status}",eligible="{str(is_eligible).lower()}"'
                yield f"nomad_cluster_nodes{{{labels}}}", counts[status, is_eligible]


def over_time(*phases: tuple[float, Samples]) -> Series:
    """Return the series of phases that follow each other. A phase is its minutes, and what each of its scrapes has."""
    keys = dict.fromkeys(key for _, samples in phases for key in samples)
    return {key: [*_segments(key, phases)] for key in keys}


def _segments(key: str, phases: Sequence[tuple[float, Samples]]) -> Iterator[Segment]:
    for minutes, samples in phases:
        if key in samples:
            yield samples[key], minutes
        else:
            # The end of a series takes the place of one sample.
            yield "stale", 0
            yield None, minutes - 1
