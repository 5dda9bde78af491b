"""What jobs cost, beside the same exporter without jobs.

Each row is one exporter with all ACL capabilities for jobs, which monitors one server without nodes. All exporters run
at the same time. ``job_model.py`` has the mix of jobs, none of which has service checks. Each change scales one
service. In the row *all broken*, every job is a service that finds no client, and has an alert.

- ``kB in 15 s``: all that the server sends, including headers and its answers to the other polls
- ``added MB``: the peak of the resident memory, minus that of the exporter without jobs

A measurement takes one minute, so the figures at rest lack the list of jobs that is read every ten minutes.
"""

from __future__ import annotations

import gzip
import json
import re
import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from nomad_exporter.nomad.sizes import MIB
from tests.support.exporter import Exporter, running
from tools.bench.builds import Build, Figures, Rows, side_by_side, variables_of_build
from tools.bench.fleet import on_core
from tools.bench.job_model import make_job, make_queued_service
from tools.bench.jobs import JobsAPI
from tools.bench.jobs_server import JobsServer
from tools.bench.polling import INTERVAL, MAX_READY_SECONDS, cpu_seconds, peak_bytes

CHANGES_PER_SECOND = 10

JOBS_INTERVAL = 30.0
"""The default interval between reads of jobs."""

SHORT_INTERVAL = 5.0
"""The interval between reads at the exporter's start, when 10,000 jobs need several reads."""

MAX_SETTLING_SECONDS = 900.0
"""How long the first measurement waits until each broken job has its alert."""

SCRAPES = 4
"""The scrapes of one measurement. Their intervals add up to whole intervals of all polls."""

SCRAPE_HEADERS = {"Accept": "application/openmetrics-text;version=1.0.0", "Accept-Encoding": "gzip"}


@dataclass(frozen=True)
class Load:
    """The jobs of a region, and the build that monitors them. Without jobs, the exporter does not ask for them."""

    jobs: int = 0
    changes_per_second: int = 0
    are_queued: bool = False
    """Whether all jobs are services that find no client."""

    build: Build = None

    def __str__(self) -> str:
        if not self.jobs:
            return "without jobs"
        if self.are_queued:
            return f"{self.jobs:,}, all broken"
        if not self.changes_per_second:
            return f"{self.jobs:,}, at rest"
        return f"{self.jobs:,}, {self.changes_per_second} changes a second"


WITHOUT_JOBS = Load()


@dataclass(frozen=True)
class Setup:
    """An exporter, the server that only this exporter monitors, and the connection of its scrapes."""

    load: Load
    server: JobsServer
    exporter: Exporter
    connection: HTTPConnection
    config: Path

    def scrape(self) -> bytes:
        """Scrape as Prometheus does, and return the compressed body."""
        self.connection.request("GET", "/metrics", headers=SCRAPE_HEADERS)
        return self.connection.getresponse().read()

    def has_read_all_jobs(self) -> bool:
        """Return whether every job has a verdict, and no poll fails."""
        page = gzip.decompress(self.scrape())
        if re.search(rb"\nnomad_exporter_poll_failing{.*} 1(?:\.0)?\n", page) or b'state="unread"' in page:
            return False
        return page.count(b"\nnomad_job_state{") == self.load.jobs

    def lacks_alerts(self) -> bool:
        """Return whether the jobs are broken, and some of their alerts are not due yet."""
        if not self.load.are_queued:
            return False
        return gzip.decompress(self.scrape()).count(b"\nnomad_alert_due_timestamp_seconds{") < self.load.jobs

    def check(self) -> None:
        """Raise an error if the exporter has not done all its work, which would make its cost look low."""
        if not self.has_read_all_jobs():
            raise RuntimeError(f"the exporter has not read all jobs ({self.load}): {self.exporter.log[-5:]}")


@contextmanager
def _started(recording: str, load: Load) -> Iterator[Setup]:
    """Run a setup with ``SHORT_INTERVAL`` within the block, which begins when all jobs have been read."""
    with ExitStack() as stack:
        api = JobsAPI(load.jobs, time.time(), make_queued_service if load.are_queued else make_job)
        server = JobsServer(recording, api, load.changes_per_second)
        stack.enter_context(server.running())
        config = Path(stack.enter_context(TemporaryDirectory()), "config.yml")
        _write_config(config, load, SHORT_INTERVAL)
        with on_core(0):
            flags = "--config.file", str(config), "--nomad.address", server.url
            exporter = stack.enter_context(running(*flags, env=variables_of_build(load.build)))
        connection = stack.enter_context(closing(HTTPConnection(exporter.url.removeprefix("http://"), timeout=60)))
        setup = Setup(load, server, exporter, connection, config)
        deadline = time.monotonic() + MAX_READY_SECONDS
        while not setup.has_read_all_jobs() and time.monotonic() < deadline:
            time.sleep(1)
        setup.check()
        connection.close()  # The next scrape opens a new connection. This one could be idle for too long.
        yield setup


def _write_config(file: Path, load: Load, interval: float) -> None:
    file.write_text(json.dumps({"poll": {"jobs": bool(load.jobs), "jobs_interval": f"{interval:g}s"}}))


@contextmanager
def running_at_default_interval(recording: str, load: Load) -> Iterator[Setup]:
    """Run a setup within the block, which begins when all jobs have been read."""
    with _started(recording, load) as setup:
        _write_config(setup.config, load, JOBS_INTERVAL)
        setup.exporter.process.send_signal(signal.SIGHUP)
        yield setup


@contextmanager
def running_together(recording: str, loads: Sequence[Load]) -> Iterator[Sequence[Setup]]:
    """Run a setup for each load at the default intervals within the block. A reference without jobs comes first."""
    with ExitStack() as stack:
        setups = [stack.enter_context(running_at_default_interval(recording, load)) for load in (WITHOUT_JOBS, *loads)]
        deadline = time.monotonic() + MAX_SETTLING_SECONDS
        while any(setup.lacks_alerts() for setup in setups):
            if time.monotonic() > deadline:
                raise RuntimeError(f"some broken jobs have no alert after {MAX_SETTLING_SECONDS:g} s")
            _scrape_in_turn(setups, rounds=1)
        yield setups


def measure_costs(setups: Sequence[Setup]) -> Rows:
    """Return the figures of all setups, which are measured at the same time, with ratios to the first setup."""
    before = [_usage(setup) for setup in setups]
    scrapes = _scrape_in_turn(setups, SCRAPES)
    after = [_usage(setup) for setup in setups]
    costs = [
        _Cost(
            cpu_seconds=(last.cpu_seconds - first.cpu_seconds) / SCRAPES,
            sent_bytes=(last.sent_bytes - first.sent_bytes) / SCRAPES,
            scrape_cpu_seconds=median(seconds),
            peak_bytes=last.peak_bytes,
        )
        for first, last, seconds in zip(before, after, scrapes, strict=True)
    ]
    for setup in setups:
        setup.check()
    by_build: dict[Build, dict[str, Figures]] = {}
    for setup, cost in zip(setups, costs, strict=True):
        by_build.setdefault(setup.load.build, {})[str(setup.load)] = _figures(cost, costs[0])
    others = {build: rows for build, rows in by_build.items() if build}
    return side_by_side(by_build[None], others, ["CPU ms in 15 s", "scrape CPU ms", "peak MB"])


def _scrape_in_turn(setups: Sequence[Setup], rounds: int) -> list[list[float]]:
    """Scrape each setup once in each of ``rounds`` intervals. Return the CPU seconds of the scrapes of each setup."""
    durations: list[list[float]] = [[] for _ in setups]
    due = time.monotonic()
    with on_core(1):
        for _ in range(rounds):
            for setup, own_durations in zip(setups, durations, strict=True):
                pid = setup.exporter.process.pid
                before = cpu_seconds(pid)
                setup.scrape()
                own_durations.append(cpu_seconds(pid) - before)
                due += INTERVAL / len(setups)
                time.sleep(max(due - time.monotonic(), 0))
    return durations


@dataclass(frozen=True, kw_only=True)
class _Usage:
    """What a setup has used since its start."""

    cpu_seconds: float
    sent_bytes: int
    peak_bytes: int


@dataclass(frozen=True, kw_only=True)
class _Cost:
    """What a setup uses in one interval."""

    cpu_seconds: float
    sent_bytes: float
    scrape_cpu_seconds: float
    peak_bytes: int


def _usage(setup: Setup) -> _Usage:
    pid = setup.exporter.process.pid
    return _Usage(cpu_seconds=cpu_seconds(pid), sent_bytes=setup.server.sent_bytes, peak_bytes=peak_bytes(pid))


def _figures(cost: _Cost, reference: _Cost) -> Figures:
    return {
        "CPU ms in 15 s": 1000 * cost.cpu_seconds,
        "of CPU without jobs": cost.cpu_seconds / reference.cpu_seconds,
        "scrape CPU ms": 1000 * cost.scrape_cpu_seconds,
        "of scrape without jobs": cost.scrape_cpu_seconds / reference.scrape_cpu_seconds,
        "kB in 15 s": cost.sent_bytes / 1000,
        "peak MB": cost.peak_bytes / MIB,
        "added MB": (cost.peak_bytes - reference.peak_bytes) / 1e6,
    }
