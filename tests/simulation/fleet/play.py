"""Play a plan: the simulated cluster, the real exporter with discovery, and a Prometheus with the rules."""

from __future__ import annotations

import json
from collections import Counter, defaultdict, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from ipaddress import ip_network
from pathlib import Path
from typing import NamedTuple

from nomad_exporter.app.exporter import Exporter
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup
from tests.simulation.configuration import load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond, simulated_runtime
from tests.simulation.fleet.plan import MINUTE, Action, Event, Plan
from tests.simulation.history import History
from tests.simulation.loop import Loop
from tests.simulation.machines import OWN_NETWORK, address_of, client_setup, introduced, server_setup
from tests.simulation.prometheus import SimulatedPrometheus

POOL = "spot"

NETWORK = ip_network("10.0.0.0/16")
FIRST_CLIENT = NETWORK[10 * 256]

TIMING = Timing(
    heartbeat_interval=(4.0, 4.9),
    leader_lease_timeout=5.0,
    election_timeout=(10.0, 20.0),
    gossip_interval=5.0,
    health_interval=10.0,
    scheduler_interval=5.0,
    drain_duration=45.0,
)
"""Nomad's times for clients. The servers have no faults here, so they talk less often, which saves most of the time."""

FORMING_MINUTES = 2
"""The age of the cluster at the start of a plan."""

DOWNTIME = 30.0
"""The seconds that a restart of the exporter takes."""

COARSE_POLLS = {"interval": "60s", "health_interval": "30s", "jobs_interval": "60s"}
"""Settings of the exporter with a fifth of the default requests."""


class Alert(NamedTuple):
    """The alerts with one name and one severity."""

    name: str
    severity: str


Firing = Mapping[Alert, Mapping[int, int]]
"""How many alerts are firing in each minute in which any is."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The alerts by the minute of the plan, and how much has happened."""

    firing: Firing
    series: int
    collected_nodes: int
    probes: Mapping[int, str]
    """The reason of ``/health/problems`` in each minute in which the exporter runs."""


def play(
    plan: Plan,
    rules: Sequence[str],
    folder: Path,
    polls: Mapping[str, str] = COARSE_POLLS,
    *,
    ephemeral_pools: Sequence[str] = (),
) -> Outcome:
    """Play a plan, and evaluate the texts of rule files on all scrapes. ``polls`` are settings of the exporter."""
    settings = {"poll": {"jobs": True, **polls}, "verdict": {"ephemeral_pools": ephemeral_pools}}
    fleet = _Fleet(plan, folder, settings)
    prometheus = SimulatedPrometheus(rules, fleet.datacenter)
    probes = {}
    try:
        for minute in range(1, 1 + round(plan.seconds / MINUTE)):
            fleet.run_until(minute * MINUTE)
            prometheus.scrape(FORMING_MINUTES + minute, fleet.get_page)
            reason = fleet.ask_for_problems()
            if reason:
                probes[minute] = reason
    finally:
        fleet.stop()
    firing: defaultdict[Alert, dict[int, int]] = defaultdict(dict)
    for minute, alerts in prometheus.alerts(folder).items():
        counts = Counter(Alert(labels["alertname"], labels["severity"]) for labels in alerts)
        for alert, count in counts.items():
            firing[alert][minute - FORMING_MINUTES] = count
    collected_nodes = plan.size + plan.count(Action.LAUNCH) - fleet.listed_nodes
    return Outcome(dict(firing), len(prometheus.series), collected_nodes, probes)


class _Fleet:
    """Three servers, the clients of a plan, and an exporter that discovers them and reads their jobs."""

    def __init__(self, plan: Plan, folder: Path, settings: Mapping[str, object]) -> None:
        self._events = deque(plan.events)
        self._servers = [server_setup(f"s{number}", f"{OWN_NETWORK}.{number}", 3, False) for number in (1, 2, 3)]
        servers = [introduced(server, self._servers) for server in self._servers]
        setups = [*servers, *map(self._client, range(plan.size))]
        self._cluster = Cluster(setups, replace(TIMING, node_gc_threshold=plan.node_gc_threshold), 0, 0.0)
        self._cluster.advance(FORMING_MINUTES * MINUTE)
        self.datacenter = Datacenter(History(), self._cluster)

        seed = {"address": f"http://{address_of(self._servers[0])}", "allow": [str(NETWORK)]}
        file = folder / "nomad-exporter.yml"
        file.write_text(json.dumps({"discover": [seed], **settings}))
        self._config = load_file(file)
        self._start_exporter(after=0.0)

    @property
    def listed_nodes(self) -> int:
        """The number of nodes that the servers list."""
        return len(self._cluster.world.nodes["global"])

    def run_until(self, time: float) -> None:
        """Let the cluster and the exporter run until a time of the plan."""
        while self._events and self._events[0].time <= time:
            event = self._events.popleft()
            self._loop.run_until(FORMING_MINUTES * MINUTE + event.time)
            self._apply(event)
        self._loop.run_until(FORMING_MINUTES * MINUTE + time)

    def get_page(self, path: str) -> str | None:
        """Return the body of the exporter's response, or None unless there is one with the status 200."""
        if self._exporter is None:
            return None
        response = respond(self._exporter, self._loop.clock, path)
        return response.body.decode() if response.status_code == 200 else None

    def ask_for_problems(self) -> str:
        """Return the reason of ``/health/problems``, or an empty text if no exporter runs."""
        if self._exporter is None:
            return ""
        return str(json.loads(respond(self._exporter, self._loop.clock, "/health/problems").body)["reason"])

    def stop(self) -> None:
        """End the exporter with all its requests."""
        self._loop.close()

    def _apply(self, event: Event) -> None:
        client = self._client(event.client)
        match event.action:
            case Action.LAUNCH:
                self._cluster.add(client)
            case Action.DRAIN:
                self._cluster.drain(client.name)
            case Action.TERMINATE:
                self._cluster.kill(client.name)
                self.datacenter.retired.add(client.name)
            case Action.RESTART_EXPORTER:
                self.stop()
                self._start_exporter(after=DOWNTIME)

    def _start_exporter(self, after: float) -> None:
        self._loop = Loop(self._cluster.world.now, self.datacenter.advance)
        self._exporter: Exporter | None = None

        def start() -> None:
            runtime = simulated_runtime(self._loop, self.datacenter)
            self._exporter = Exporter(self._config, lambda: self._config, runtime=runtime)
            self._exporter.start()

        self._loop.call_at(self._loop.now + after, start)

    def _client(self, number: int) -> Setup:
        setup = client_setup(f"spot-{number}", str(FIRST_CLIENT + number), False)
        return introduced(replace(setup, node_pool=POOL), self._servers)
