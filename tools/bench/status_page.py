"""How long the parts of the status page take with a large fleet and many jobs, beside a scrape of the same exporter."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median

from tests.support.exporter import Exporter
from tests.support.html_pages import BROWSER
from tools.bench import discovered
from tools.bench.builds import Build, Rows
from tools.bench.job_model import make_job
from tools.bench.nodes import node_name
from tools.bench.polling import timed_scrape

CLIENTS = 5000
JOBS = 10_000

REQUESTS = 5
"""How often each page is requested in one repeat."""

PAUSE = 2.0
"""The seconds before each request, in which the exporter learns something new."""

VIEWERS = 10


def measure(server: str, client: str, build: Build) -> Rows:
    """Return the figures of each page, and of the scrape."""
    namespace, job_id = make_job(JOBS // 2, time.time()).key
    targets = {
        "first page": "/",
        "/health/problems": "/health/problems",
        "list of machines": "/machines?page=25",
        "search": "/search?q=42",
        "one job": f"/?job={job_id}&namespace={namespace}",
        "one machine": f"/?agent={node_name(CLIENTS // 2)}",
    }
    with discovered.running_setup(server, client, CLIENTS, JOBS, build) as setup:
        exporter = setup.exporter
        if build and exporter.get("/health/problems").status_code == 404:
            del targets["/health/problems"]
        seconds = {name: _median_seconds(partial(_open, exporter, [target])) for name, target in targets.items()}
        seconds[f"first page, {VIEWERS} viewers"] = _median_seconds(partial(_open, exporter, ["/"] * VIEWERS))
        scrape_seconds = seconds["scrape, gzip"] = _median_seconds(partial(timed_scrape, exporter.url))
    return {name: {"ms": 1000 * each, "of a scrape": each / scrape_seconds} for name, each in seconds.items()}


def _open(exporter: Exporter, targets: Sequence[str]) -> None:
    """Open the pages at the same time, as browsers do, and wait for all of them."""
    with ThreadPoolExecutor(len(targets)) as browsers:
        for response in browsers.map(partial(exporter.get, headers={"Accept": BROWSER}), targets):
            if response.status_code not in (200, 503):  # Some jobs are degraded.
                response.raise_for_status()


def _median_seconds(fetch: Callable[[], object]) -> float:
    seconds = []
    for _ in range(REQUESTS):
        time.sleep(PAUSE)
        began = time.monotonic()
        fetch()
        seconds.append(time.monotonic() - began)
    return median(seconds)
