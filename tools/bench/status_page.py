"""How long the parts of the status page take with a large fleet and many jobs, beside a scrape of the same exporter."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from statistics import median

from tests.support.exporter import Exporter
from tests.support.html_pages import BROWSER, tiles_of
from tools.bench import discovered
from tools.bench.job_model import make_job
from tools.bench.jobs import JobsAPI
from tools.bench.jobs_server import ABOUT_JOBS, JobsServer
from tools.bench.nodes import node_name
from tools.bench.polling import MAX_READY_SECONDS, Figures, timed_scrape
from tools.bench.region import Region

CLIENTS = 5000
JOBS = 10_000

REQUESTS = 5
"""How often each page is requested in one repeat."""

_FLAGS = ("--poll.jobs-interval", "5s")
"""A read has a limited number of requests, so a short interval gets through all jobs sooner."""


class _RegionWithJobs(Region):
    """A region that leaves the requests about jobs to another server."""

    def __init__(self, jobs: JobsServer, recording: str, port: int, size: int, churn: int) -> None:
        super().__init__(recording, port, size, churn)
        self._jobs = jobs

    def respond(self, target: str, *, accepts_gzip: bool) -> bytes:
        if target.startswith(ABOUT_JOBS):
            return self._jobs.respond(target, accepts_gzip=accepts_gzip)
        return super().respond(target, accepts_gzip=accepts_gzip)


@contextmanager
def running_exporter(server: str, client: str) -> Iterator[Exporter]:
    """Run an exporter within the block, which begins when it has polled all clients and read all jobs."""
    with JobsServer(server, JobsAPI(JOBS, time.time()), changes_per_second=0) as jobs:
        make_region = partial(_RegionWithJobs, jobs)
        with discovered.running_setup(server, client, CLIENTS, make_region=make_region, flags=_FLAGS) as setup:
            _wait_for_jobs(setup.exporter)
            yield setup.exporter


def _wait_for_jobs(exporter: Exporter) -> None:
    deadline = time.monotonic() + MAX_READY_SECONDS
    while time.monotonic() < deadline:
        *_, jobs_tile = tiles_of(exporter.get("/", headers={"Accept": BROWSER}).text)
        if " OK" in jobs_tile and "unknown" not in jobs_tile:
            return
        time.sleep(5)
    raise RuntimeError(f"the exporter has not read all jobs: {jobs_tile}")


def measure(exporter: Exporter) -> Mapping[str, Figures]:
    """Return the figures of each page, and of the scrape."""
    namespace, job_id = make_job(JOBS // 2, time.time()).key
    targets = {
        "first page": "/",
        "list of jobs": "/jobs?page=50",
        "list of machines": "/machines?page=25",
        "search": "/search?q=42",
        "one job": f"/?job={job_id}&namespace={namespace}",
        "one machine": f"/?agent={node_name(CLIENTS // 2)}",
    }
    scrape_seconds, scrape_bytes = _time(lambda: timed_scrape(exporter.url)[0])
    rows = {}
    for name, target in targets.items():
        seconds, size = _time(partial(_open, exporter, target))
        rows[name] = {"ms": 1000 * seconds, "of a scrape": seconds / scrape_seconds, "kB": size / 1000}
    rows["scrape, gzip"] = {"ms": 1000 * scrape_seconds, "of a scrape": 1, "kB": scrape_bytes / 1000}
    return rows


def _open(exporter: Exporter, target: str) -> bytes:
    response = exporter.get(target, headers={"Accept": BROWSER})
    response.raise_for_status()
    return response.content


def _time(fetch: Callable[[], bytes]) -> tuple[float, int]:
    """Return the median of the seconds that ``fetch`` takes, and the size of its last result."""
    seconds = []
    for _ in range(REQUESTS):
        began = time.monotonic()
        body = fetch()
        seconds.append(time.monotonic() - began)
    return median(seconds), len(body)
