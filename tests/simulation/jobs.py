"""A cluster with jobs in simulated time, and any number of exporters with different tokens that watch it."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.base.clock import Instant
from nomad_sim.api.acl import JOB_COUNTING, JOB_READING, MONITORING, Acl, in_namespace
from nomad_sim.faults import inject_job_fault
from nomad_sim.model.jobs.catalogue import PAYMENTS
from nomad_sim.model.jobs.specs import Group, Key
from tests.simulation.configuration import NARROW_ALLOW, load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond, simulated_runtime
from tests.simulation.history import History
from tests.simulation.loop import Loop
from tests.simulation.machines import address_of, own_cluster
from tests.simulation.prometheus import SimulatedPrometheus
from tests.simulation.transport import Answer
from tests.support.rule_tests import shipped_rules
from tests.support.scraping import Page, parse_page
from tests.support.sim_requests import MONITOR

DB = replace(PAYMENTS, key=Key("default", "db"), groups=(Group(count=1),))
"""A service with a single allocation."""

COUNTS_TOKEN = "00000000-0000-4000-8000-000000000005"
"""A token that may read agents, nodes, the list of jobs and their counts."""

SHOP_TOKEN = "00000000-0000-4000-8000-000000000006"
"""A token that may read agents, nodes, and the jobs of the namespace shop."""

READ_SECONDS = 35.0
"""The time within which an exporter with the default interval reads the jobs."""


@dataclass
class ExporterClock:
    """The clock of an exporter, whose wall time is ``ahead`` of the cluster's time by so many seconds."""

    loop: Loop
    ahead: float

    def __call__(self) -> Instant:
        return self.loop.clock().skewed(self.ahead)


class Watcher:
    """A running exporter, as its pages show it."""

    def __init__(self, exporter: Exporter, clock: ExporterClock, answers: Sequence[Answer], folder: Path) -> None:
        self.folder = folder
        """Has the files ``token`` and ``jobs-token``."""
        self.answers = answers
        """All that the agents have answered to this exporter so far."""
        self._exporter = exporter
        self.clock = clock

    def get(self, target: str) -> tuple[int, str]:
        """Return the status and the body of the response to a path and a query."""
        response = respond(self._exporter, self.clock, target)
        return response.status_code, response.body.decode()

    def probe(self, target: str) -> tuple[int, str]:
        """Return the status and the reason of a probe."""
        status, body = self.get(target)
        return status, json.loads(body)["reason"]

    def metrics(self) -> Page:
        """Scrape the metrics."""
        return parse_page(self.get("/metrics")[1])

    def states(self) -> dict[str, str]:
        """Return the state of each job in the metrics, by ``namespace/ID``."""
        series = (labels for labels, _ in self.metrics().samples.get("nomad_job_state", ()))
        return {f"{labels['nomad_namespace']}/{labels['nomad_job']}": labels["state"] for labels in series}


class ClusterWithJobs:
    """Three servers and two clients that run the standard jobs. The files of the exporters are in ``folder``."""

    def __init__(self, folder: Path, *, has_acl: bool = True, start: float = 0.0) -> None:
        history = History(clients=2, has_acl=has_acl)
        self.cluster = own_cluster(history, start)
        self._folder = folder
        self._datacenter = Datacenter(history, self.cluster)
        tokens = {COUNTS_TOKEN: MONITORING | JOB_COUNTING, SHOP_TOKEN: MONITORING | in_namespace("shop", JOB_READING)}
        self._datacenter.api.acl = Acl({**self._datacenter.api.acl.tokens, **tokens})
        self._loop = Loop(self.cluster.world.now, self._datacenter.advance)

    def start_exporter(
        self, token: str = MONITOR, jobs_token: str = "", clock_ahead: float = 0.0, **poll: Any
    ) -> Watcher:
        """Start an exporter that discovers the cluster. ``poll`` has settings of the section of that name."""
        folder = Path(mkdtemp(dir=self._folder))
        (folder / "token").write_text(token)
        defaults = {"token_file": str(folder / "token")}
        if jobs_token:
            (folder / "jobs-token").write_text(jobs_token)
            defaults["jobs_token_file"] = str(folder / "jobs-token")
        seed = {"address": f"http://{address_of(self._datacenter.servers()[0].setup)}", "allow": NARROW_ALLOW}
        (folder / "config.yml").write_text(json.dumps({"defaults": defaults, "discover": [seed], "poll": poll}))
        config = load_file(folder / "config.yml")
        answers: list[Answer] = []
        runtime = simulated_runtime(self._loop, self._datacenter, on_answer=answers.append)
        clock = ExporterClock(self._loop, clock_ahead)
        exporter = Exporter(config, lambda: config, runtime=replace(runtime, clock=clock))
        exporter.start()
        return Watcher(exporter, clock, answers, folder)

    def start_prometheus(self) -> SimulatedPrometheus:
        """Start a Prometheus with all shipped rules."""
        return SimulatedPrometheus(shipped_rules(), self._datacenter)

    def set_policy(self, token: str, capabilities: frozenset[str]) -> None:
        """Give a token other capabilities. No time passes."""
        self._datacenter.api.acl = Acl({**self._datacenter.api.acl.tokens, token: capabilities})

    def inject(self, *faults: str) -> None:
        """Apply faults of jobs. No time passes."""
        for fault in faults:
            inject_job_fault(self.cluster, fault)

    def pass_time(self, seconds: float = READ_SECONDS) -> None:
        """Let the cluster and the exporters run."""
        self._loop.run_until(self._loop.now + seconds)

    def stop(self) -> None:
        """End the exporters with all their requests."""
        self._loop.close()
