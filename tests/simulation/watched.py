"""A simulated cluster with jobs, and any number of real exporters, each of which is scraped once a minute."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.base.clock import Instant
from nomad_exporter.config.model import Config
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import Reply
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup
from tests.simulation.configuration import NARROW_ALLOW, load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond
from tests.simulation.history import History
from tests.simulation.incidents.alerts import TIMING
from tests.simulation.loop import Loop
from tests.simulation.machines import OWN_NETWORK, address_of, client_setup, introduced, server_setup
from tests.simulation.prometheus import scrape_agents
from tests.simulation.runtime import runtime_on
from tests.simulation.schedule import SimulatedSchedule
from tests.simulation.scrapes import FORMING_MINUTES, Scrape, Scrapes
from tests.simulation.transport import SimulatedTransport

Document = Mapping[str, Any]
"""The content of an exporter's configuration file."""


def machines(servers: int = 3, clients: int = 3, **changes: Any) -> list[Setup]:
    """Return the servers s1, s2 and so on, and the clients c1, c2 and so on. ``changes`` are fields of all setups."""
    setups = [server_setup(f"s{n}", f"{OWN_NETWORK}.{n}", servers, False) for n in range(1, servers + 1)]
    setups += [client_setup(f"c{n}", f"{OWN_NETWORK}.{10 + n}", False) for n in range(1, clients + 1)]
    return [replace(setup, **changes) for setup in setups]


def discovering(*, has_jobs: bool = True, **seed: object) -> Document:
    """Return a configuration that discovers the cluster from s1. ``seed`` has further keys of that entry."""
    entry = {"address": f"http://{OWN_NETWORK}.1:4646", "allow": NARROW_ALLOW, **seed}
    return {"discover": [entry], "poll": {"jobs": has_jobs}}


def listing(setups: Iterable[Setup], **agent: object) -> Document:
    """Return a configuration that lists agents. ``agent`` has further keys of each entry."""
    return {"agents": [{"name": setup.name, "address": f"http://{address_of(setup)}", **agent} for setup in setups]}


@dataclass
class Connections:
    """What all exporters meet on their way to an agent, by its host. The simulator itself has no TLS and no limits."""

    failures: dict[str, Failure] = field(default_factory=dict)
    certificates: dict[str, Certificates] = field(default_factory=dict)
    stalled: set[str] = field(default_factory=set)
    """Requests to these hosts outlast their timeout, as in an exporter that gets no CPU time."""


class _Transport(SimulatedTransport):
    def __init__(self, *arguments: Any, connections: Connections, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._connections = connections

    def get(self, *arguments: Any, **options: Any) -> Reply | Failure:
        host = self.agent.address.host
        while host in self._connections.stalled:
            self._loop.sleep(1.0)
        self.certificates = self._connections.certificates.get(host, SimulatedTransport.certificates)
        reply = super().get(*arguments, **options)
        return self._connections.failures.get(host, reply)


class WatchedExporter:
    """An exporter as a target of Prometheus, through all its restarts."""

    def __init__(self, watched: WatchedCluster, config: Document, instance: str, has_telemetry: bool) -> None:
        self.config = config
        """What the next start or reload reads."""
        self.instance = instance
        self.is_target = True
        self.cut_off: set[str] = set()
        """The agents that this exporter does not reach, by their names in the simulator, such as ``s1.global``."""
        self.scrapes = Scrapes()
        self._datacenter = watched.datacenter
        self._connections = watched.connections
        self._has_telemetry = has_telemetry
        self._agents = "[]"
        self._loop: Loop | None = None

    def start(self, instance: str = "") -> None:
        """Start a process that knows nothing of the past, in place of any running one, perhaps at another address."""
        self.stop()
        self.instance = instance or self.instance
        self._loop = Loop(self._datacenter.world.now, on_time=lambda _: None)
        # With random phases, one of two equal exporters could see a fault just before a scrape, and the other after it.
        schedule = partial(SimulatedSchedule, self._loop, None)
        transport = partial(_Transport, loop=self._loop, datacenter=self._datacenter, connections=self._connections)
        runtime = replace(runtime_on(self._loop, transport), schedule=schedule, clock=self.clock)
        self.process = Exporter(self._load_config(), self._load_config, runtime=runtime)
        self.process.start()

    def stop(self, *, is_target: bool = True) -> None:
        """End the process. While the exporter is still a target, its scrapes fail."""
        if self._loop:
            self._loop.close()
        self._loop = None
        self.is_target = is_target

    def get_page(self, path: str) -> str | None:
        """Return the page at a path, or None unless the exporter responds with the status 200."""
        if self._loop is None:
            return None
        response = respond(self.process, self.clock, path)
        self.process.self_metrics.requests.count(path, response.status_code, 0.0)
        return response.body.decode() if response.status_code == 200 else None

    def run_until(self, time: float) -> None:
        """Let the exporter run, but not the cluster."""
        if self._loop:
            self._datacenter.cut_off = self.cut_off
            self._loop.run_until(time)
            self._datacenter.cut_off = set()

    def scrape(self, minute: int) -> None:
        """Add to the ``scrapes``."""
        if not self.is_target:
            return
        pages = [({"job": "nomad", "instance": self.instance}, self.get_page("/metrics"))]
        if self._has_telemetry:
            self._agents = self.get_page("/sd") or self._agents
            pages += scrape_agents(self._datacenter, self._agents)
        self.scrapes += Scrapes(Scrape(minute, target, body) for target, body in pages)

    def clock(self) -> Instant:
        """Return the time of the running process."""
        return Instant(monotonic=self._loop.now, wall=self._loop.now)

    def _load_config(self) -> Config:
        with TemporaryDirectory() as folder:
            file = Path(folder, "config.yml")
            file.write_text(json.dumps(self.config))
            return load_file(file)


class WatchedCluster:
    """Agents that run the standard jobs. The cluster has formed by minute 0. The end of ``with`` ends all exporters."""

    def __init__(self, setups: Sequence[Setup] = (), timing: Timing = TIMING) -> None:
        setups = setups or machines()
        servers = [setup for setup in setups if setup.server]
        self.setups = [_introduced(setup, servers) for setup in setups]
        self.cluster = Cluster(self.setups, timing, 0, 0.0)
        self.cluster.advance(60.0 * FORMING_MINUTES)
        self.datacenter = Datacenter(History(), self.cluster)
        self.connections = Connections()
        self._seconds = 0
        self._exporters: list[WatchedExporter] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        for exporter in self._exporters:
            exporter.stop()

    @property
    def minute(self) -> int:
        """The minute of the last scrape."""
        return self._seconds // 60

    def start_exporter(
        self, config: Document | None = None, instance: str = "e1:9441", *, has_telemetry: bool = False
    ) -> WatchedExporter:
        """Start an exporter, by default one that discovers the cluster and reads its jobs.

        With ``has_telemetry``, its scrapes include those of the agents that its service discovery lists.
        """
        exporter = WatchedExporter(self, config or discovering(), instance, has_telemetry)
        exporter.start()
        self._exporters.append(exporter)
        return exporter

    def watch(self, minutes: float) -> None:
        """Let the cluster and the exporters run, and scrape the exporters at each full minute."""
        for _ in range(round(60 * minutes)):
            self._pass_second()
            if self._seconds % 60 == 0:
                for exporter in self._exporters:
                    exporter.scrape(self.minute)

    def _pass_second(self) -> None:
        # Each exporter has a loop of its own, so that it can be stopped. So no loop may advance the cluster.
        end = self.cluster.world.now + 1
        for exporter in self._exporters:
            exporter.run_until(end)
        self.datacenter.advance(end)
        self._seconds += 1


def _introduced(setup: Setup, servers: Sequence[Setup]) -> Setup:
    """Return a setup that knows its servers. Only servers know those of other regions."""
    return introduced(setup, [server for server in servers if setup.server or server.region == setup.region])
