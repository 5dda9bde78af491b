"""How long a real Prometheus takes to answer each panel of the dashboards about a large fleet, beside a plain graph.

Each series has three hours of constant samples in memory. So the queries take longer with a real fleet, and also if two
exporters monitor the same agents. The times do not include drawing.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import requests

from tests.support.dashboards import Json, expand_to_all, load, panels
from tests.support.demo import running_demo
from tests.support.waiting import eventually
from tools.bench.builds import Figures
from tools.bench.polling import INTERVAL, MAX_READY_SECONDS
from tools.bench.remote_write import Series
from tools.bench.rule_cost import Prometheus

CLIENTS = 500
JOBS = 1000
TASKS = 3000
CORES = 4

RANGE_SECONDS = 3 * 3600
"""The time that the dashboards show at first."""

REFERENCE: Json = {"targets": [{"expr": "sum(nomad_agent_ready)", "instant": False}]}
"""A graph that reads one series of each agent."""

_COPIED_CLIENT = "c1"
_COPIED_JOB = "cart"
_JOB_LABELS = ("nomad_job", "exported_job")


def record_demo() -> list[Series]:
    """Return the current series of a demo with a dead client and a job that is down."""
    with running_demo("--prometheus", "--pace", "3", "--clients", "3") as demo:

        def query(expr: str) -> list[Series]:
            response = requests.get(f"{demo.prometheus}/api/v1/query", {"query": expr}, timeout=MAX_READY_SECONDS)
            return [Series(row["metric"], float(row["value"][1])) for row in response.json()["data"]["result"]]

        eventually(lambda: query("nomad:allocations:count"), MAX_READY_SECONDS)
        demo.do("c2", "kill").raise_for_status()
        demo.do("jobs", "crash-all").raise_for_status()
        both_fire = 'count(ALERTS{alertname=~"Nomad(Job|Node)Down", alertstate="firing"}) >= 2'
        eventually(lambda: query(both_fire), MAX_READY_SECONDS)
        return query('{__name__=~".+"}')


def enlarge(demo: Sequence[Series]) -> Iterator[Series]:
    """Yield the series of the demo, and copies of those of one client, one job and one task."""
    yield from demo
    task = next(series.labels for series in demo if series.labels["__name__"] == "nomad_client_allocs_memory_rss")
    for series in demo:
        for changed in _copies(series.labels, task["alloc_id"]):
            labels = {name: changed.get(name, value) for name, value in series.labels.items()}
            yield replace(series, labels=labels)


def _copies(labels: Mapping[str, str], copied_allocation: str) -> list[dict[str, str]]:
    """Return the labels that change in each copy of a series."""
    if "alloc_id" in labels:
        tasks = range(TASKS if labels["alloc_id"] == copied_allocation else 0)
        return [_client(task % CLIENTS) | _job(task % JOBS) | {"alloc_id": f"{task:08x}"} for task in tasks]
    if labels.get("agent") == _COPIED_CLIENT:
        cores = range(CORES if "cpu" in labels else 1)
        return [_client(client) | {"cpu": f"cpu{core}"} for client in range(CLIENTS) for core in cores]
    if any(labels.get(name) == _COPIED_JOB for name in _JOB_LABELS):
        return [_job(job) for job in range(JOBS)]
    return []


def _client(number: int) -> dict[str, str]:
    return dict.fromkeys(("agent", "member"), f"ip-10-0-{number // 250}-{number % 250}.eu-west-1.compute.internal")


def _job(number: int) -> dict[str, str]:
    return dict.fromkeys(_JOB_LABELS, f"payments-service-{number}")


def fill(prometheus: Prometheus, demo: Sequence[Series], files: Sequence[Path], end: int) -> None:
    """Store the series of the large fleet that the dashboards in ``files`` read, up to the Unix time ``end``."""
    names = {name for file in files for name in re.findall(r"[\w:]+", file.read_text())}
    fleet = [series for series in enlarge(demo) if series.labels["__name__"] in names]
    step = int(INTERVAL)
    prometheus.write(fleet, range(end - RANGE_SECONDS + step, end + 1, step))


def panels_by_title(files: Sequence[Path]) -> dict[str, Json]:
    """Return the panels of the dashboards in ``files``, also those of closed rows."""
    return {
        f"{board['title'].removeprefix('Nomad / ')}: {panel['title']} ({panel['type']})": panel
        for board in map(load, files)
        for panel in panels(board)
    }


def measure(prometheus: Prometheus, panel: Json, end: int) -> Figures:
    """Return the time for the queries of a panel, one after the other, if every variable selects everything."""
    seconds = _seconds(prometheus, panel, end)
    return {"s": seconds, "of one graph": seconds / _seconds(prometheus, REFERENCE, end)}


def _seconds(prometheus: Prometheus, panel: Json, end: int) -> float:
    # Without a limit, Grafana asks for a point for each pixel, but for no more than one for each scrape.
    step = int(max(INTERVAL, RANGE_SECONDS / panel.get("maxDataPoints", RANGE_SECONDS)))
    times = {"__range": RANGE_SECONDS, "__interval": step, "__rate_interval": max(step + INTERVAL, 4 * INTERVAL)}
    variables = {name: f"{seconds:g}s" for name, seconds in times.items()}
    variables["__from"] = str(1000 * (end - RANGE_SECONDS))
    began = time.perf_counter()
    for target in panel["targets"]:
        query = expand_to_all(target["expr"], variables)
        if target["instant"]:
            prometheus.get("query", query=query, time=end)
        else:
            prometheus.get("query_range", query=query, start=end - RANGE_SECONDS, end=end, step=step)
    return time.perf_counter() - began
