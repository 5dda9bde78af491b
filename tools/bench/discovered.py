"""What a discovered fleet costs while Prometheus scrapes it, and how soon the exporter notices clients that fail."""

from __future__ import annotations

import gzip
import json
import math
import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

import requests

from nomad_exporter.nomad.sizes import MIB
from tests.support.exporter import Exporter, running
from tools.bench import fleet
from tools.bench.fleet import Fault, Fleet, on_core
from tools.bench.nodes import listed_node, node_name
from tools.bench.polling import (
    INTERVAL,
    MAX_READY_SECONDS,
    SETTLE_SECONDS,
    Figures,
    cpu_seconds,
    find_values,
    in_background,
    peak_bytes,
    percentile,
    timed_scrape,
    variables_of_build,
)
from tools.bench.region import Region

MEASURED_SECONDS = 60.0
"""How long the cost is measured: two rounds of discovery, and four scrapes."""

FAILING_CLIENTS = 20
"""How many clients die, and how many freeze. Each is at another point of its interval."""

MAX_NOTICE_SECONDS = 300.0
CHECK_SECONDS = 2.0
HEALTH_INTERVAL = 5.0


@dataclass(frozen=True)
class Setup:
    """An exporter that has discovered ``size`` clients through the server ``region``."""

    exporter: Exporter
    region: Region
    clients: Fleet
    size: int
    seconds_to_ready: float


@dataclass
class _Scrapes:
    """The duration of each scrape so far, and the newest compressed response."""

    seconds: list[float] = field(default_factory=list)
    newest: bytes = b""


@contextmanager
def running_setup(
    server: str,
    client: str,
    size: int,
    churn: int = 0,
    build: Path | None = None,
    *,
    make_region: Callable[[str, int, int, int], Region] = Region,
    flags: Sequence[str] = (),
) -> Iterator[Setup]:
    """Run a recorded server, recorded clients and an exporter with these ``flags``, once that exporter is ready.

    An exporter that is overloaded may never become ready, and is then used after ``MAX_READY_SECONDS``.
    """
    for number in range(size):
        listed_node(number)  # Fill the cache now, so that the exporter does not wait for it.
    with fleet.controlled(client) as clients, TemporaryDirectory() as folder:
        region = make_region(server, clients.port, size, churn)
        config = Path(folder, "discover.yml")
        config.write_text(json.dumps({"discover": [{"address": region.url}]}))
        began = time.monotonic()
        variables = variables_of_build(build)
        arguments = ("--config.file", str(config), *flags)
        with region.running(), on_core(0), running(*arguments, env=variables) as exporter, on_core(1):
            seconds_to_ready = _wait_until_ready(exporter, began)
            time.sleep(SETTLE_SECONDS)
            yield Setup(exporter, region, clients, size, seconds_to_ready)


def _wait_until_ready(exporter: Exporter, began: float) -> float:
    """Return the seconds from ``began`` until the exporter has polled every agent, or infinity if it takes too long."""
    while time.monotonic() - began < MAX_READY_SECONDS:
        if requests.get(f"{exporter.url}/-/ready", timeout=MAX_READY_SECONDS).ok:
            return time.monotonic() - began
        time.sleep(0.5)
    return math.inf


def measure_cost(setup: Setup) -> Figures:
    """Return the cost of the exporter while it is scraped every ``INTERVAL`` seconds."""
    pid = setup.exporter.process.pid
    with _scraping(setup.exporter) as scrapes:
        began = time.monotonic()
        cpu_before = cpu_seconds(pid)
        list_bytes_before = setup.region.list_bytes
        time.sleep(MEASURED_SECONDS)
        took = time.monotonic() - began
        cores = (cpu_seconds(pid) - cpu_before) / took
        list_bytes = setup.region.list_bytes - list_bytes_before
    page = gzip.decompress(scrapes.newest)
    lateness = find_values(page, "poll_lateness_seconds")
    return {
        "cores": cores,
        "peak MB": peak_bytes(pid) / MIB,
        "late p99 ms": 1000 * percentile(lateness, 0.99),
        "late max ms": 1000 * max(lateness),
        "server late max ms": 1000 * _server_lateness(setup.region, began),
        "scrape max s": max(scrapes.seconds),
        "series": page.count(b"\n") - page.count(b"\n#") - 1,
        "clients not ready": len(re.findall(rb"^nomad_agent_ready{.*} 0$", page, re.MULTILINE)),
        "ready s": setup.seconds_to_ready,
        "nodes kB in 15 s": list_bytes / 1000 * INTERVAL / took,
    }


def measure_delays(setup: Setup) -> Figures:
    """Return how long it takes until the last of some dead clients is reported, and the last of some frozen clients."""
    numbers = {
        Fault.DEAD: range(FAILING_CLIENTS),
        Fault.FROZEN: range(FAILING_CLIENTS, 2 * FAILING_CLIENTS),
    }
    began = time.monotonic()
    for fault, clients in numbers.items():
        setup.clients.fail(fault, clients)
    delays: dict[str, float] = {}
    while len(delays) < len(numbers):
        _wait_for_next_check(began)
        for fault, clients in numbers.items():
            if _count_ready(setup.exporter, clients) == 0:
                delays.setdefault(f"{fault} s", time.monotonic() - began)
    return delays


def measure_mass_failure(setup: Setup, fault: Fault) -> Figures:
    """Let half of the clients fail at once. Return how long it takes to report all, and the cost that follows."""
    failing = setup.size // 2
    with _scraping(setup.exporter) as scrapes:
        began = time.monotonic()
        setup.clients.fail(fault, range(failing))
        reported = 0
        checked = b""
        while reported < failing:
            _wait_for_next_check(began)
            if scrapes.newest is not checked:
                checked = scrapes.newest
                reported = gzip.decompress(checked).count(b'kind="client_silent"')
        seconds_to_all = time.monotonic() - began
    figures = measure_cost(setup)
    server_lateness = 1000 * _server_lateness(setup.region, began)
    return {**figures, "server late max ms": server_lateness, "all reported s": seconds_to_all}


@contextmanager
def _scraping(exporter: Exporter) -> Iterator[_Scrapes]:
    """Scrape the exporter in a thread within the block: at once, and then every ``INTERVAL`` seconds."""
    scrapes = _Scrapes()

    def scrape(is_over: threading.Event) -> None:
        pause = 0.1  # The measurement of the block begins first.
        while not is_over.wait(pause):
            scrapes.newest, seconds = timed_scrape(exporter.url)
            scrapes.seconds.append(seconds)
            pause = max(0.0, INTERVAL - seconds)

    with in_background(scrape):
        yield scrapes


def _wait_for_next_check(began: float) -> None:
    if time.monotonic() - began > MAX_NOTICE_SECONDS:
        raise RuntimeError(f"the exporter has not reported the clients after {MAX_NOTICE_SECONDS:g} s")
    time.sleep(CHECK_SECONDS)


def _count_ready(exporter: Exporter, numbers: range) -> int:
    """Return how many of these clients count as ready. Any other client is a problem on the status page."""
    # A probe would make the exporter poll the clients at once.
    query = "&".join(f"agent={node_name(number)}" for number in numbers)
    page = exporter.get(f"/metrics?{query}").text
    return len(re.findall(r"^nomad_agent_ready{.*} 1$", page, re.MULTILINE))


def _server_lateness(region: Region, since: float) -> float:
    """Return by how much the longest gap between two polls of the server's health has exceeded their interval."""
    times = [*region.health_polls, time.monotonic()]
    gaps = [later - earlier for earlier, later in pairwise(times) if later >= since]
    return max(0.0, max(gaps) - HEALTH_INTERVAL)
