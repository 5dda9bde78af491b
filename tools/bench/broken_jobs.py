"""How soon the exporter explains many jobs that break at once, and what that costs, beside the same jobs at rest.

The task of each broken service crashes in all its allocations, and crashes again before each read.

- ``reads to states``: the reads until each of these jobs is reported as broken
- ``s to causes``: the time until ``/metrics`` has each cause, including a whole interval of waiting for the next read
- ``requests/read``, ``kB/read``: one later read of jobs, and the two reads of checks that follow it
- ``CPU ms in 30 s``: the exporter's CPU time for that read, two scrapes and the polls of the server
- ``probe``: the time for one request to ``/health/jobs``, in the 10 s after the beginning of another read
"""

from __future__ import annotations

import gzip
import multiprocessing
import re
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass

from tools.bench.builds import Figures
from tools.bench.fleet import on_core
from tools.bench.job_cost import JOBS_INTERVAL, Load, Setup, running_at_default_interval
from tools.bench.jobs_server import Read
from tools.bench.polling import INTERVAL, cpu_seconds, percentile, probing

READ_TIMEOUT = JOBS_INTERVAL / 3
"""The time after which a read has ended at the latest."""

MAX_READS = 10
"""The measurement fails if a job has no cause after so many reads."""

SCRAPE_PAUSE = 0.25
"""The pause between the scrapes that look for the causes."""

_BROKEN_STATE = re.compile(rb'\nnomad_job_state{.*condition="(?:down|starting|degraded)"')
_CAUSE_OF_LOOP = re.compile(rb'\nnomad_job_cause{.*cause="exited"')


@dataclass(frozen=True, kw_only=True)
class _Cost:
    """What one interval with one read costs."""

    read: Read
    cpu_seconds: float
    probes: Sequence[float]
    """The seconds of each probe during another read."""


def measure(recording: str, size: int, broken: int) -> Mapping[str, Figures]:
    """Return the figures of ``size`` jobs at rest, and of the same exporter while ``broken`` of them keep crashing."""
    with running_at_default_interval(recording, Load(size)) as setup, on_core(1):
        # The server computes in this process, so probes from this process would wait for it.
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as prober:
            prober.submit(time.monotonic).result()
            time.sleep(READ_TIMEOUT)  # The reload begins a read outside the rhythm.
            at_rest = _measure_cost(setup, prober)
            delays = _break_jobs(setup, broken)
            in_loops = _measure_cost(setup, prober)
        setup.check()
    return {
        f"{broken:,} jobs break at once": {**delays, **_figures(in_loops, at_rest)},
        str(setup.load): _figures(at_rest, at_rest),
    }


def _measure_cost(setup: Setup, prober: ProcessPoolExecutor) -> _Cost:
    """Measure the CPU time during one read, and the probes during the next, because probes take CPU time."""
    pid = setup.exporter.process.pid
    read = _next_read(setup)
    before = cpu_seconds(pid)
    for _ in range(round(JOBS_INTERVAL / INTERVAL)):
        time.sleep(READ_TIMEOUT)
        setup.scrape()
    _next_read(setup)
    used = cpu_seconds(pid) - before
    probes = prober.submit(_probe, f"{setup.exporter.url}/health/jobs", READ_TIMEOUT).result()
    return _Cost(read=read, cpu_seconds=used, probes=probes)


def _probe(url: str, seconds: float) -> Sequence[float]:
    with probing(url) as probes:
        time.sleep(seconds)
    return probes


def _break_jobs(setup: Setup, number: int) -> Figures:
    """Break so many jobs, and return how long it takes until all have a broken state, and until all have their cause.

    The time counts from the beginning of the last read at rest, as if the jobs had broken just too late for that read.
    """
    wanted_states = _count(setup, _BROKEN_STATE) + number
    began = setup.server.newest_read.began
    setup.server.looping_jobs = number
    reads_without_states = 0
    for _ in range(MAX_READS):
        read = _next_read(setup)
        while time.monotonic() < read.began + INTERVAL:
            requests = read.requests
            time.sleep(SCRAPE_PAUSE)
            # Searching a scrape would slow the server down, so it waits for the end of the requests.
            if read.requests == requests and _count(setup, _CAUSE_OF_LOOP) == number:
                return {"reads to states": reads_without_states + 1, "s to causes": time.monotonic() - began}
        if _count(setup, _BROKEN_STATE) < wanted_states:
            reads_without_states += 1
    raise RuntimeError(f"some jobs have no cause after {MAX_READS} reads: {setup.exporter.log[-5:]}")


def _next_read(setup: Setup) -> Read:
    setup.connection.close()  # The next scrape opens a new connection. This one could be idle for too long.
    return setup.server.wait_for_read(2 * JOBS_INTERVAL)


def _count(setup: Setup, series: re.Pattern[bytes]) -> int:
    return len(series.findall(gzip.decompress(setup.scrape())))


def _figures(cost: _Cost, reference: _Cost) -> Figures:
    slow_probe = percentile(cost.probes, 0.99)
    return {
        "requests/read": cost.read.requests,
        "kB/read": cost.read.sent_bytes / 1000,
        "CPU ms in 30 s": 1000 * cost.cpu_seconds,
        "of CPU at rest": cost.cpu_seconds / reference.cpu_seconds,
        "probe p50 ms": 1000 * percentile(cost.probes, 0.5),
        "probe p99 ms": 1000 * slow_probe,
        "of p99 at rest": slow_probe / percentile(reference.probes, 0.99),
        "probe max ms": 1000 * max(cost.probes),
    }
