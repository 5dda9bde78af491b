"""Discovery in a running exporter: a scheduled poll for each cluster, and its newest result."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from typing import Any

from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Clock
from nomad_exporter.discovery.cluster import Discovery, by_cluster, with_seeds
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import Agent, RegionKey
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network, Waiting
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll

ROUND_SECONDS = 30.0
"""The timeout of one round."""

RETRY_SECONDS = 5.0
"""The longest interval while a region has no leader or has never answered, so that a new cluster is found quickly."""

SERVER_CHANGE_SECONDS = 1.0
"""The delay of the next round after a poll has shown that the servers changed.

Changes that other polls show during the delay need no round of their own.
"""

CLIENT_CHANGE_SECONDS = 5.0
"""The delay after a client has changed. It is longer, because a large fleet replaces clients all the time."""


class Discoverer:
    """Runs the rounds of discovery, and keeps the newest discovery of each cluster. Safe for threads.

    A round reads the polled agents from ``store``, and the lists of nodes from ``regions``. ``transport`` creates the
    transport to an agent that a round asks. A round mostly waits for the network, so it runs inside the context manager
    ``waiting``, which lets other polls compute meanwhile. ``on_round`` is called after each round.
    """

    def __init__(
        self,
        store: Store[Any],
        regions: RegionStore[Any],
        *,
        clock: Clock,
        transport: Callable[[Agent, SharedCredentials, Network], Transport],
        waiting: Waiting,
        on_round: Callable[[], object],
    ) -> None:
        self._store = store
        self._regions = regions
        self._clock = clock
        self._transport = transport
        self._waiting = waiting
        self._on_round = on_round
        self._credentials = SharedCredentials()
        self._network = Network()
        self._lock = threading.Lock()
        self._discoveries: dict[str, Discovery] = {}

    def configure(self, seeds: Iterable[Seed]) -> tuple[Discovery, ...]:
        """Replace the seeds, and return the newest discoveries."""
        with self._lock:
            before = self._discoveries
            self._discoveries = {}
            for cluster, cluster_seeds in by_cluster(seeds).items():
                discovery = before.get(cluster)
                if discovery is None or discovery.seeds != cluster_seeds:
                    discovery = with_seeds(discovery, cluster_seeds)
                self._discoveries[cluster] = discovery
            return tuple(self._discoveries.values())

    def scheduled_poll(self, discovery: Discovery, interval: float, timeout: float) -> ScheduledPoll:
        """Return the poll that runs the rounds of a discovery. ``timeout`` is the timeout of one request."""
        current_interval = interval
        if not all(region.inventory.has_leader for region in discovery.regions.values()):
            current_interval = min(interval, RETRY_SECONDS)
        return ScheduledPoll(
            poll_name(discovery),
            current_interval,
            partial(self._run_round, discovery.cluster, interval, timeout),
            target=(interval, timeout),
        )

    def _run_round(self, cluster: str, interval: float, timeout: float, _lateness: float) -> PollOutcome:
        """Run one round for a cluster, and keep its result."""
        with self._lock:
            before = self._discoveries.get(cluster)
        if before is None:
            return PollOutcome.COMPLETED  # A reload has removed the cluster.
        polled = [entry.snapshot for entry in self._store.entries() if entry.snapshot.agent.cluster == cluster]
        context = RoundContext(
            connect=lambda agent: closing(self._transport(agent, self._credentials, self._network)),
            clock=self._clock,
            timeout=timeout,
            deadline=self._clock() + ROUND_SECONDS,
            listed=[snapshot.agent for snapshot in polled if not snapshot.agent.is_discovered],
            polled=polled,
            find_nodes=lambda region: self._regions.get(RegionKey(cluster, region), NODES),
            max_age=interval,
        )
        with self._waiting():
            after = refresh(before, context)
        with self._lock:
            # If a reload has changed the seeds meanwhile, discard the result, because it is based on the old seeds.
            if self._discoveries.get(cluster) is before:
                self._discoveries[cluster] = after
        self._on_round()
        return PollOutcome.COMPLETED


def poll_name(discovery: Discovery) -> str:
    """Return the name of a discovery's scheduled poll.

    The name depends on the seeds. After a change of the seeds, the schedule sees a new poll and runs it at once.
    """
    return f"discovery of {discovery.cluster} {hash(discovery.seeds)}"
