"""What the polls of listed agents cost, and the means by which all tables measure an exporter.

The exporter is scraped every 15 seconds. Afterwards, it is scraped again while it gets fifty probes a second.

- ``cores``: the share of a core that the exporter takes, including the scrapes
- ``not ready``: the most clients that a scrape has called not ready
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

from nomad_exporter.nomad.sizes import MIB
from tests.support.exporter import running
from tests.support.waiting import eventually
from tools.bench.builds import Build, Figures, variables_of_build
from tools.bench.fleet import on_core

MAX_READY_SECONDS = 300.0
SETTLE_SECONDS = 5.0
"""How long the polls go on before they are measured: the first ones come faster than later ones."""

PROBE_SECONDS = 0.02
SCRAPES = 3

MEASURED_SECONDS = 60.0
"""How long the cost is measured: two rounds of discovery, and up to 2,000 clients a poll of each source."""

INTERVAL = 15.0
"""The default interval: each source is polled at least once in it."""

_HEADERS_OF_PROMETHEUS = {"Accept": "application/openmetrics-text;version=1.0.0", "Accept-Encoding": "gzip"}


def measure_fleet(config: Path, build: Build) -> Figures:
    """Return what the agents in a file cost, and how long scrapes and probes take afterwards."""
    began = time.monotonic()
    variables = variables_of_build(build)
    with on_core(0), running("--config.file", str(config), env=variables) as exporter, on_core(1):
        pid = exporter.process.pid
        eventually(lambda: exporter.get("/-/ready").ok, MAX_READY_SECONDS)
        ready = time.monotonic() - began
        time.sleep(SETTLE_SECONDS)
        bodies = [timed_scrape(exporter.url)[0]]
        cpu_before = cpu_seconds(pid)
        measured_since = time.monotonic()
        for number in range(1, round(MEASURED_SECONDS / INTERVAL) + 1):
            time.sleep(max(0.0, measured_since + number * INTERVAL - time.monotonic()))
            bodies.append(timed_scrape(exporter.url)[0])
        used = cpu_seconds(pid) - cpu_before
        took = time.monotonic() - measured_since
        with probing(f"{exporter.url}/health/live?agent=c0") as probes:
            scrapes = [timed_scrape(exporter.url)[1] for _ in range(SCRAPES)]
            time.sleep(INTERVAL)
        peak = peak_bytes(pid)
    pages = list(map(gzip.decompress, bodies))
    polls = sum(find_values(pages[-1], "polls_total")) - sum(find_values(pages[0], "polls_total"))
    return {
        "polls/s": polls / took,
        "cores": used / took,
        "late p99 ms": 1000 * percentile(find_values(pages[-1], "poll_lateness_seconds", 'source="health"'), 0.99),
        "not ready": max(len(find_not_ready(page)) for page in pages),
        "scrape s": percentile(scrapes, 0.5),
        "probe p99 ms": 1000 * percentile(probes, 0.99),
        "peak MB": peak / MIB,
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


def find_not_ready(page: bytes) -> set[bytes]:
    """Return the names of the agents that are not ready."""
    return set(re.findall(rb'\nnomad_agent_ready{agent="(.*?)".*} 0\b', page))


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
