"""A cluster with jobs, exporters with filters in one scrape job, and the alerts that the shipped rules raise."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import mkdtemp

from nomad_exporter.app.exporter import Exporter
from nomad_sim.model.cluster import Cluster
from nomad_sim.setup import Setup
from tests.simulation.configuration import NARROW_ALLOW, load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond, simulated_runtime
from tests.simulation.history import History
from tests.simulation.incidents.alerts import TIMING
from tests.simulation.loop import Loop
from tests.simulation.machines import OWN_NETWORK, address_of, client_setup, introduced, server_setup
from tests.simulation.prometheus import SimulatedPrometheus, Timeline
from tests.simulation.schedule import SimulatedSchedule
from tools.rules import FILES

FIRST_HALF = 'ID matches "^[0-7]"'
SECOND_HALF = 'ID matches "^[89a-f]"'

CLIENTS = ("c0", "c1", "c2", "c8", "c9", "ca")
"""The ID of each client begins with the last character of its name, so each half has three clients."""

FORMING_SECONDS = 120.0

_RULES = [file.read_text() for file in FILES]


class Monitoring:
    """A Prometheus with the shipped rules, and the exporters of its scrape job. Their files are in ``folder``."""

    def __init__(self, datacenter: Datacenter, folder: Path) -> None:
        self.targets: set[str] = set()
        """The exporters that Prometheus tries to scrape."""
        self._datacenter = datacenter
        self._folder = folder
        self._prometheus = SimulatedPrometheus(_RULES, datacenter)
        self._running: dict[str, tuple[Exporter, Loop]] = {}

    def start_exporter(self, instance: str, expression: str = "", *, has_jobs: bool = True) -> None:
        """Start an exporter with a filter, and make it a target."""
        seed = {"address": f"http://{address_of(self._datacenter.servers()[0].setup)}", "allow": NARROW_ALLOW}
        if expression:
            seed["filter"] = expression
        file = Path(mkdtemp(dir=self._folder), "config.yml")
        file.write_text(json.dumps({"discover": [seed], "poll": {"jobs": has_jobs}}))
        config = load_file(file)
        loop = Loop(self._datacenter.world.now, on_time=lambda _: None)
        # With random phases, one of two equal exporters could see a fault just before a scrape, and the other after it.
        runtime = replace(simulated_runtime(loop, self._datacenter), schedule=partial(SimulatedSchedule, loop, None))
        exporter = Exporter(config, lambda: config, runtime=runtime)
        exporter.start()
        self._running[instance] = (exporter, loop)
        self.targets.add(instance)

    def kill_exporter(self, instance: str) -> None:
        """End an exporter. It stays a target."""
        _, loop = self._running.pop(instance)
        loop.close()

    def run_until(self, time: float) -> None:
        """Let the exporters run, but not the cluster."""
        for _, loop in self._running.values():
            loop.run_until(time)

    def scrape(self, minute: int) -> None:
        """Scrape all targets."""
        for instance in sorted(self.targets):
            self._prometheus.scrape(minute, partial(self._get_page, instance), instance)

    def finish(self) -> Timeline:
        """End the exporters, and return the alerts that were firing."""
        for instance in list(self._running):
            self.kill_exporter(instance)
        return self._prometheus.alerts(self._folder)

    def _get_page(self, instance: str, path: str) -> str | None:
        if instance not in self._running:
            return None
        exporter, loop = self._running[instance]
        response = respond(exporter, loop.clock, path)
        return response.body.decode() if response.status_code == 200 else None


class WatchedCluster:
    """Three servers and the ``CLIENTS``, which run the standard jobs. The minutes count from the end of the forming."""

    def __init__(self, folder: Path) -> None:
        servers = [server_setup(f"s{number}", f"{OWN_NETWORK}.{number}", 3, False) for number in (1, 2, 3)]
        setups = [replace(setup, prometheus_metrics=True) for setup in (*servers, *map(_client, CLIENTS))]
        self.cluster = Cluster([introduced(setup, servers) for setup in setups], TIMING, 0, 0.0)
        self.cluster.advance(FORMING_SECONDS)
        self.minute = 0
        self._folder = folder
        self._datacenter = Datacenter(History(), self.cluster)
        self._monitorings: list[Monitoring] = []

    def add_monitoring(self) -> Monitoring:
        """Return another Prometheus, which has no exporter yet."""
        monitoring = Monitoring(self._datacenter, self._folder)
        self._monitorings.append(monitoring)
        return monitoring

    def watch(self, minutes: int) -> None:
        """Let the cluster and the exporters run, and scrape the targets at the end of each minute."""
        for _ in range(minutes):
            for _ in range(60):
                self._pass_second()
            self.minute += 1
            for monitoring in self._monitorings:
                monitoring.scrape(self.minute)

    def _pass_second(self) -> None:
        # Each exporter has a loop of its own, so that it can be killed. So no loop may advance the cluster.
        end = self.cluster.world.now + 1
        for monitoring in self._monitorings:
            monitoring.run_until(end)
        self._datacenter.advance(end)


def _client(name: str) -> Setup:
    digit = name[-1]
    setup = client_setup(name, f"{OWN_NETWORK}.{10 + int(digit, 16)}", False)
    return replace(setup, id=digit + setup.id[1:])
