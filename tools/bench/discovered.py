"""What a discovered fleet with mutual TLS costs while Prometheus scrapes it, and how soon failed clients show.

The exporter has the default settings, and is scraped as often as the manual says. The region is busy, so the
exporter fetches the whole list of nodes every time. The figures lack the reads of the room, which ``room_cost.py``
measures. They also lack the handshakes with clients whose connections are replaced only after ten minutes.

- ``cores``: the share of a core that the exporter takes, including the scrapes
- ``scrape CPU ms``: the median CPU time of the exporter during a scrape, without the estimated share of the polls
- ``probe max ms``: the slowest of four probes a second about the server, in a huge fleet
- ``peak MB``: the highest resident memory since the exporter's start, in MiB
- ``health late p99 s``: how late the newest poll of an agent's health has started, which may still be its first poll
- ``server late max ms``: by how much the longest gap between two polls of the server's health exceeds their interval
- ``healthy not ready``: the most clients that a scrape has called not ready although they have not failed
- ``nodes kB in 15 s``: what the server sends for the list of nodes
- ``ready s``: the time from the exporter's start until it has polled every agent once
- ``dead s``, ``frozen s``: the time until the last of ``FAILING_CLIENTS`` is not ready, in steps of ``CHECK_SECONDS``

The cost of a handshake, and so that of the start, depends on the system's OpenSSL. The agents choose
the group X25519. If the system offers P-384 first, each attempt to connect costs about 1 ms more. A limit of 20,000
open files leaves 2,250 of 20,000 clients without an open connection, so they get a handshake for each poll.
"""

from __future__ import annotations

import gzip
import json
import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

import requests

from nomad_exporter.drain.room.model import MAX_CLIENTS
from nomad_exporter.nomad.sizes import MIB
from tests.support.exporter import Exporter, running
from tools.bench import fleet
from tools.bench.builds import Build, Figures, variables_of_build
from tools.bench.certificates import agent_context, exporter_settings, write_certificates
from tools.bench.fleet import Fault, Fleet, on_core
from tools.bench.jobs import JobsAPI
from tools.bench.nodes import listed_node, node_name
from tools.bench.polling import (
    INTERVAL,
    MEASURED_SECONDS,
    SETTLE_SECONDS,
    cpu_seconds,
    find_not_ready,
    find_values,
    in_background,
    peak_bytes,
    percentile,
    probing,
    timed_scrape,
)
from tools.bench.region import Region

FAILING_CLIENTS = 20
"""How many clients die, and how many freeze. Each is at another point of its interval."""

HUGE_FLEET = 10_000
"""The manual doubles the interval of scrapes for more clients than this."""

PROBE_SECONDS = 0.25
MAX_WAIT_SECONDS = 600.0
CHECK_SECONDS = 2.0
HEALTH_INTERVAL = 5.0
SERVER_NAME = "s2"


@dataclass(frozen=True)
class Setup:
    """An exporter that has discovered ``size`` clients through the server ``region``."""

    exporter: Exporter
    region: Region
    clients: Fleet
    size: int
    seconds_to_ready: float
    certificates: Path


class _Scrape(NamedTuple):
    """A compressed response, how long it took, and the exporter's CPU time in it."""

    body: bytes
    seconds: float
    cpu_seconds: float


@contextmanager
def running_setup(server: str, client: str, size: int, api: JobsAPI, build: Build) -> Iterator[Setup]:
    """Run a recorded server, recorded clients and an exporter, once that has polled all agents and read all jobs."""
    for number in range(size):
        listed_node(number)  # Fill the cache now, so that the exporter does not wait for it.
    with TemporaryDirectory() as name:
        folder = Path(name)
        write_certificates(folder)
        with fleet.controlled(client, folder) as clients:
            region = Region(server, clients.port, size, api, agent_context(folder, "server"))
            config = folder / "discover.yml"
            config.write_text(json.dumps({"discover": [{"address": region.url, **exporter_settings(folder)}]}))
            began = time.monotonic()
            exporter_process = running("--config.file", str(config), env=variables_of_build(build))
            with region.running(), on_core(0), exporter_process as exporter, on_core(1):
                _wait_until(partial(_is_ready, exporter), pause=0.5)
                seconds_to_ready = time.monotonic() - began
                _wait_until(partial(_has_read_jobs, exporter, api.size), pause=INTERVAL)
                # The first read of the room must not fall into a measurement. Another build may make no such read.
                if build is None and 1 < size <= MAX_CLIENTS:
                    _wait_until(partial(_has_judged_room, exporter), pause=CHECK_SECONDS)
                time.sleep(SETTLE_SECONDS)
                yield Setup(exporter, region, clients, size, seconds_to_ready, folder)


def _is_ready(exporter: Exporter) -> bool:
    return requests.get(f"{exporter.url}/-/ready", timeout=MAX_WAIT_SECONDS).ok


def _has_read_jobs(exporter: Exporter, jobs: int) -> bool:
    page = gzip.decompress(timed_scrape(exporter.url)[0])
    return page.count(b"\nnomad_job_state{") == jobs and not re.search(rb'\nnomad_job_state{.*state="unread"', page)


def _has_judged_room(exporter: Exporter) -> bool:
    return "\nnomad_cluster_indispensable_clients{" in exporter.get("/metrics").text


def measure_cost(setup: Setup) -> Figures:
    """Return the cost of the exporter while nothing fails."""
    pid = setup.exporter.process.pid
    with _scraping(setup) as scrapes, ExitStack() as stack:
        probe_seconds = []
        if setup.size >= HUGE_FLEET:  # In a smaller fleet, probes would be a large part of the cost.
            probe_url = f"{setup.exporter.url}/health/live?agent={SERVER_NAME}"
            probe_seconds = stack.enter_context(probing(probe_url, PROBE_SECONDS))
        began = time.monotonic()
        cpu_before = cpu_seconds(pid)
        list_bytes_before = setup.region.list_bytes
        time.sleep(MEASURED_SECONDS)
        list_bytes = setup.region.list_bytes - list_bytes_before
    took = time.monotonic() - began
    used = cpu_seconds(pid) - cpu_before
    slowest_probe = {"probe max ms": 1000 * max(probe_seconds)} if probe_seconds else {}
    page = gzip.decompress(scrapes[-1].body)
    return {
        "cores": used / took,
        "scrape CPU ms": 1000 * _cpu_of_scrape(scrapes, used, took),
        "peak MB": peak_bytes(pid) / MIB,
        "health late p99 s": percentile(find_values(page, "poll_lateness_seconds", 'source="health"'), 0.99),
        "server late max ms": 1000 * _server_lateness(setup.region, began),
        "scrape max s": max(scrape.seconds for scrape in scrapes),
        "series": page.count(b"\n") - page.count(b"\n#") - 1,
        **slowest_probe,
        "healthy not ready": max(len(find_not_ready(gzip.decompress(scrape.body))) for scrape in scrapes),
        "nodes kB in 15 s": list_bytes / 1000 * INTERVAL / took,
        "ready s": setup.seconds_to_ready,
    }


def _cpu_of_scrape(scrapes: Sequence[_Scrape], used: float, took: float) -> float:
    """Return the CPU seconds of one scrape, if the exporter has ``used`` so many in a period that ``took`` so long."""
    used_between = used - sum(scrape.cpu_seconds for scrape in scrapes)
    cores_between = used_between / (took - sum(scrape.seconds for scrape in scrapes))
    return median(scrape.cpu_seconds - cores_between * scrape.seconds for scrape in scrapes)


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
        _pause(began, CHECK_SECONDS)
        for fault, clients in numbers.items():
            if _count_ready(setup.exporter, clients) == 0:
                delays.setdefault(f"{fault} s", time.monotonic() - began)
    return delays


@contextmanager
def _scraping(setup: Setup) -> Iterator[list[_Scrape]]:
    """Scrape the exporter in a thread within the block: at once, and then at the interval of the manual."""
    interval = 2 * INTERVAL if setup.size > HUGE_FLEET else INTERVAL
    pid = setup.exporter.process.pid
    scrapes: list[_Scrape] = []

    def scrape(is_over: threading.Event) -> None:
        pause = 0.1  # The measurement of the block begins first.
        while not is_over.wait(pause):
            cpu_before = cpu_seconds(pid)
            body, seconds = timed_scrape(setup.exporter.url)
            scrapes.append(_Scrape(body, seconds, cpu_seconds(pid) - cpu_before))
            pause = max(0.0, interval - seconds)

    with in_background(scrape):
        yield scrapes


def _wait_until(is_done: Callable[[], bool], pause: float) -> None:
    began = time.monotonic()
    while not is_done():
        _pause(began, pause)


def _pause(waiting_since: float, seconds: float) -> None:
    if time.monotonic() - waiting_since > MAX_WAIT_SECONDS:
        raise RuntimeError(f"the exporter has not caught up after {MAX_WAIT_SECONDS:g} s")
    time.sleep(seconds)


def _count_ready(exporter: Exporter, numbers: range) -> int:
    """Return how many of these clients count as ready. Any other client is a problem on the status page."""
    # A probe would make the exporter poll the clients at once.
    query = "&".join(f"agent={node_name(number)}" for number in numbers)
    page = exporter.get(f"/metrics?{query}").text
    return len(re.findall(r"^nomad_agent_ready{.*} 1(?:\.0)?$", page, re.MULTILINE))


def _server_lateness(region: Region, since: float) -> float:
    """Return by how much the longest gap between two polls of the server's health has exceeded their interval."""
    times = [*region.health_polls, time.monotonic()]
    gaps = [later - earlier for earlier, later in pairwise(times) if later >= since]
    return max(0.0, max(gaps) - HEALTH_INTERVAL)
