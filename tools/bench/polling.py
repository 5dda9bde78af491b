"""What the polls of listed agents cost, and the means by which all tables measure an exporter.

The polls are measured alone first. Then the exporter is scraped while it gets fifty probes a second.

- ``cores``: the share of a core that the polls take
- ``late``: how long after its scheduled time a poll starts
- ``probe``: the time for one request to ``/health/live``
- ``ready s``: the time from the exporter's start until it has polled every agent once
"""

from __future__ import annotations

import gzip
import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import requests

from tests.support.exporter import running
from tests.support.waiting import eventually
from tools.bench.builds import Build, Figures, variables_of_build
from tools.bench.fleet import on_core
from tools.soak import vitals

MAX_READY_SECONDS = 300.0
SETTLE_SECONDS = 5.0
"""How long the polls go on before they are measured: the first ones come faster than later ones."""

PROBE_SECONDS = 0.02
SCRAPES = 3

INTERVAL = 15.0
"""The default interval: each source is polled at least once in it."""

_HEADERS_OF_PROMETHEUS = {"Accept": "application/openmetrics-text;version=1.0.0", "Accept-Encoding": "gzip"}


def measure_fleet(config: Path, seconds: float, build: Build) -> Figures:
    """Return what the polls of the agents in a file cost alone, and how long scrapes and probes take afterwards."""
    began = time.monotonic()
    variables = variables_of_build(build)
    with on_core(0), running("--config.file", str(config), env=variables) as exporter, on_core(1):
        eventually(lambda: exporter.get("/-/ready").ok, MAX_READY_SECONDS)
        ready = time.monotonic() - began
        time.sleep(SETTLE_SECONDS)
        first, _ = timed_scrape(exporter.url)
        before = vitals(exporter.process.pid)
        measured_since = time.monotonic()
        time.sleep(seconds)
        after = vitals(exporter.process.pid)
        took = time.monotonic() - measured_since
        last, _ = timed_scrape(exporter.url)
        with probing(f"{exporter.url}/health/live?agent=c0") as probes:
            scrapes = [timed_scrape(exporter.url)[1] for _ in range(SCRAPES)]
            time.sleep(seconds)
    first = gzip.decompress(first)
    last = gzip.decompress(last)
    polls = sum(find_values(last, "polls_total")) - sum(find_values(first, "polls_total"))
    lateness = find_values(last, "poll_lateness_seconds")
    return {
        "polls/s": polls / took,
        "CPU ms/poll": 1000 * (after.cpu - before.cpu) / max(polls, 1),
        "cores": (after.cpu - before.cpu) / took,
        "late p50 ms": 1000 * percentile(lateness, 0.5),
        "late p99 ms": 1000 * percentile(lateness, 0.99),
        "scrape s": percentile(scrapes, 0.5),
        "probe p99 ms": 1000 * percentile(probes, 0.99),
        "probe max ms": 1000 * max(probes),
        "RSS MB": after.rss_mb,
        "ready s": ready,
    }


@contextmanager
def in_background(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Run ``work`` in a thread within the block. It must return once its argument is set, at the end of the block."""
    is_over = threading.Event()
    thread = threading.Thread(target=work, args=(is_over,))
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


@contextmanager
def probing(url: str, pause: float = PROBE_SECONDS) -> Iterator[list[float]]:
    """Probe ``url`` in a thread within the block; return the list of the seconds that each probe takes."""
    probes: list[float] = []

    def probe(is_over: threading.Event) -> None:
        session = requests.Session()
        while not is_over.wait(pause):
            response = session.get(url, timeout=60)
            assert response.status_code in (200, 503), response.text
            probes.append(response.elapsed.total_seconds())

    with in_background(probe):
        yield probes


def timed_scrape(url: str) -> tuple[bytes, float]:
    """Return the compressed page, whose decompression would delay the probes, and the seconds of the scrape."""
    began = time.monotonic()
    response = requests.get(f"{url}/metrics", headers=_HEADERS_OF_PROMETHEUS, stream=True, timeout=300)
    return response.raw.read(), time.monotonic() - began


def find_values(page: bytes, family: str, last_label: str = "") -> Sequence[float]:
    """Return the values of one of the exporter's own families, whose name is given without its prefix.

    With a ``last_label`` such as ``source="health"``, return only the values of the series whose labels end with it.
    """
    found = re.findall(rb"\nnomad_exporter_%b{.*%b} (\S+)" % (family.encode(), last_label.encode()), page)
    return [float(value) for value in found]


def cpu_seconds(pid: int) -> float:
    """Return the CPU time that a process has used so far."""
    # This is the clock of clock_getcpuclockid(3). The times in /proc have steps of 10 ms, or lack the ended threads.
    return time.clock_gettime((~pid << 3) | 2)


def peak_bytes(pid: int) -> int:
    """Return the highest resident memory that a process has had so far."""
    [kibibytes] = re.findall(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(kibibytes) * 1024


def percentile(values: Sequence[float], share: float) -> float:
    """Return the value below which ``share`` of the values lie."""
    return sorted(values)[int(len(values) * share)]
