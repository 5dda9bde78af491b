"""What service checks cost, beside the same jobs without checks.

The whole exporter runs in one thread on a simulated clock, so it never waits for an interval. Its requests are real,
and the server answers them in other threads, whose CPU time is not counted.

The exporter has the default intervals, and monitors one server without ACLs. Each request takes 2 ms of simulated time.
In the rows *changing*, deployments replace one allocation a second.

- ``requests/min``, ``kB/min``: all requests to Nomad and Consul, and their responses as they are sent, with headers
- ``all known s``: the time from the start until ``/metrics`` has the state of each job and no unknown result
- ``oldest result s``: the highest age that any result has reached
"""

from __future__ import annotations

import gc
import gzip
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from typing import Any

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.app.process import GC_THRESHOLDS
from nomad_exporter.config.model import Config, build_config
from nomad_exporter.config.parsers import agent_url, consul_url
from nomad_exporter.http_server.http import Response
from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.nomad.agent import Agent, RegionKey
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.problems.situation.region_jobs import checks_age
from nomad_exporter.web.routes import ROUTES
from tests.simulation.loop import Loop
from tests.simulation.runtime import runtime_on
from tests.simulation.transport import LATENCY_SECONDS
from tests.support.pages import get
from tests.support.settings import settings
from tools.bench.builds import Figures
from tools.bench.job_cost import SCRAPE_HEADERS
from tools.bench.jobs_server import JobsServer
from tools.bench.polling import INTERVAL
from tools.bench.services import ALLOCATIONS_PER_JOB, ServicesAPI

MINUTES_AT_REST = 10
"""The rarest requests are sent once in this time."""

MINUTES_WITH_CHANGES = 5

SETTLE_SECONDS = 60.0
MAX_START_SECONDS = 1800.0

START_SCRAPE_SECONDS = 5.0
"""The pause between the scrapes that look whether all results are known."""

CHANGES_PER_SECOND = 1 / ALLOCATIONS_PER_JOB
"""The deployments that replace one allocation a second."""

_NAMES = {None: "no checks", Provider.NOMAD: "Nomad", Provider.CONSUL: "Consul"}

_SERVE_METRICS = next(route.handler for route in ROUTES if route.path == "/metrics")

_REGION = RegionKey("default", "global")

_KNOWN_GROUP = re.compile(rb"\nnomad_job_allocations_unknown_checks{.*} 0(?:\.0)?$", re.MULTILINE)
_RUNNING_JOB = re.compile(rb'\nnomad_job_state{.*state="running"')
_FAILING_POLL = re.compile(rb"\nnomad_exporter_poll_failing{.*} 1(?:\.0)?\n")


class _DelayedTransport(Transport):
    """A real transport whose requests also take simulated time."""

    def __init__(self, loop: Loop, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._loop = loop

    def get(self, *arguments: Any, **options: Any) -> Reply | Failure:
        self._loop.sleep(LATENCY_SECONDS)
        return super().get(*arguments, **options)


@dataclass(frozen=True)
class _Setup:
    """An exporter, and the server that stands in for both Nomad and Consul."""

    size: int
    provider: Provider | None
    loop: Loop
    server: JobsServer
    exporter: Exporter

    def run(self, seconds: float) -> list[float]:
        """Let the exporter run. Return the age of its oldest result after each second in which it has results."""
        ages = []
        for _ in range(round(seconds)):
            self.loop.run_until(self.loop.now + 1)
            ages.append(checks_age(_REGION, self.exporter.app_state.regions, self.loop.clock()))
        return [age for age in ages if age is not None]

    def scrape(self) -> bytes:
        """Scrape as Prometheus does, and return the compressed body."""
        headers = {name.lower(): value for name, value in SCRAPE_HEADERS.items()}
        response = _SERVE_METRICS(self.exporter.app_state, get("/metrics", **headers), self.loop.clock())
        assert isinstance(response, Response)
        return response.body

    def is_all_known(self) -> bool:
        """Return whether a scrape shows that all jobs run, and that the results of all their checks are known."""
        page = gzip.decompress(self.scrape())
        jobs = self.size // ALLOCATIONS_PER_JOB
        if _FAILING_POLL.search(page) or len(_RUNNING_JOB.findall(page)) != jobs:
            return False
        return self.provider is None or len(_KNOWN_GROUP.findall(page)) == jobs


def measure(recording: str, size: int) -> Mapping[str, Figures]:
    """Return the figures of ``size`` allocations without checks and with each provider, at rest and changing."""
    rows: dict[str, Figures] = {}
    reference_cpu: dict[str, float] = {}
    for provider, name in _NAMES.items():
        with running(recording, size, provider) as setup:
            phases = _measure_phases(setup)
        for phase, figures in phases.items():
            reference = reference_cpu.setdefault(phase, figures["CPU ms/min"])
            rows[f"{size:,}, {name}, {phase}"] = {"of CPU without checks": figures["CPU ms/min"] / reference, **figures}
    return rows


@contextmanager
def running(recording: str, size: int, provider: Provider | None) -> Iterator[_Setup]:
    """Run a setup within the block. Its simulated time passes only in ``run``."""
    with ExitStack() as stack:
        stack.callback(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(*GC_THRESHOLDS)
        loop = Loop(time.time(), lambda _: None)
        server = JobsServer(recording, ServicesAPI(size, provider, loop.clock), 0, loop.clock)
        stack.enter_context(server.running())

        def connect(*arguments: Any, **options: Any) -> Transport:
            return stack.enter_context(closing(_DelayedTransport(loop, *arguments, **options)))

        config = _config(server.url, provider)
        exporter = Exporter(config, lambda: config, runtime=runtime_on(loop, connect))
        stack.callback(loop.close)
        exporter.start()
        yield _Setup(size, provider, loop, server, exporter)


def _config(url: str, provider: Provider | None) -> Config:
    """Return the defaults with jobs. The recorded server has no ACLs, so Nomad's checks are monitored."""
    consul = consul_url(url) if provider is Provider.CONSUL else None
    return build_config(settings(jobs=True, consul_address=consul), (Agent("server", agent_url(url).address),))


def _measure_phases(setup: _Setup) -> dict[str, Figures]:
    start_seconds = _wait_for_all_results(setup)
    at_rest = _measure_minutes(setup, MINUTES_AT_REST)
    # An exporter that has not done all its work would look cheap.
    if not setup.is_all_known():
        raise RuntimeError(f"the exporter has lost results at rest ({setup.size} allocations, {setup.provider})")
    setup.server.begin_changes(CHANGES_PER_SECOND)
    changing = _measure_minutes(setup, MINUTES_WITH_CHANGES)
    return {"at rest": {**at_rest, "all known s": start_seconds}, "changing": changing}


def _wait_for_all_results(setup: _Setup) -> float:
    """Return the seconds until all jobs and all results are known."""
    began = setup.loop.now
    while not setup.is_all_known():
        setup.run(START_SCRAPE_SECONDS)
        if setup.loop.now - began > MAX_START_SECONDS:
            raise RuntimeError(f"the exporter has not read all results ({setup.size} allocations, {setup.provider})")
    return setup.loop.now - began


def _measure_minutes(setup: _Setup, minutes: int) -> Figures:
    setup.run(SETTLE_SECONDS)
    requests_before = setup.server.requests
    bytes_before = setup.server.sent_bytes
    cpu_seconds = 0.0
    ages: list[float] = []
    for _ in range(round(60 * minutes / INTERVAL)):
        began = time.thread_time()
        ages += setup.run(INTERVAL)
        body = setup.scrape()
        cpu_seconds += time.thread_time() - began
        if failing := _FAILING_POLL.search(gzip.decompress(body)):
            raise RuntimeError(f"a poll has failed: {failing[0].decode().strip()}")
    return {
        "CPU ms/min": 1000 * cpu_seconds / minutes,
        "requests/min": (setup.server.requests - requests_before) / minutes,
        "kB/min": (setup.server.sent_bytes - bytes_before) / 1000 / minutes,
        **({"oldest result s": max(ages)} if ages else {}),
    }
