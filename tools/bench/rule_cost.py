"""What all rules cost a real Prometheus in one minute, beside one plain query over the same clients."""

from __future__ import annotations

import json
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from statistics import mean, median
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import requests

from nomad_exporter.config.parsers import duration
from tests.support.waiting import eventually
from tools.bench.builds import Figures
from tools.bench.polling import INTERVAL, MAX_READY_SECONDS, cpu_seconds
from tools.bench.remote_write import HEADERS, Series, encode_request
from tools.rules import Group, Rule

HISTORY_SECONDS = 3600 - 15
"""The age of the oldest samples. Prometheus refuses a sample that is an hour older than its newest one."""

FUTURE_SECONDS = 570
"""How far ahead the samples are written, so that Prometheus does nothing but evaluate rules while it is measured.

Prometheus 3 refuses a sample that is more than ten minutes ahead.
"""

EVALUATIONS = 6
"""The evaluations of one measurement. A single one would include a garbage collection only by chance."""

REFERENCE = "count(last_over_time(nomad_agent_live[3m]))"
"""A query that reads one series of each agent."""

REFERENCE_QUERIES = 50

_SERIES_PER_REQUEST = 2000
_LOG_POLL_SECONDS = 0.01

_MINUTE = 60.0

_FIRST_RULE = {"record": "bench:begin", "expr": "vector(0)"}
_END_OF_GROUP = {"record": "bench:end_of_group", "expr": "vector(0) > 0"}
_LAST_RULE = {"record": "bench:end", "expr": "vector(1)"}
"""Their lines in the query log mark where an evaluation begins, and where a group and the evaluation end."""


class _Cost(NamedTuple):
    seconds: float
    samples: float


@dataclass(frozen=True)
class Prometheus:
    """A Prometheus that scrapes nothing, and has its files in ``folder``."""

    process: subprocess.Popen[bytes]
    url: str
    folder: Path

    def get(self, path: str, **parameters: str | int) -> Any:
        """Return the data of a successful response of its API."""
        response = requests.get(f"{self.url}/api/v1/{path}", params=parameters, timeout=MAX_READY_SECONDS)
        if not response.ok:
            raise RuntimeError(f"Prometheus refused {parameters}: {response.text}")
        return response.json()["data"]

    def write(self, all_series: Sequence[Series], begin: int, end: int) -> None:
        """Store a sample of each series every ``INTERVAL`` between two Unix times, of which ``end`` is included."""
        times = range(begin, end + 1, int(INTERVAL))
        for start in range(0, len(all_series), _SERIES_PER_REQUEST):
            body = encode_request(all_series[start : start + _SERIES_PER_REQUEST], times)
            response = requests.post(f"{self.url}/api/v1/write", body, headers=HEADERS, timeout=MAX_READY_SECONDS)
            if not response.ok:
                raise RuntimeError(f"Prometheus refused samples: {response.text}")


@dataclass
class Feed:
    """The scraped series in a Prometheus, which has their samples up to the Unix time ``until``."""

    prometheus: Prometheus
    series: Sequence[Series]
    until: int

    def write_ahead(self) -> None:
        """Add the samples up to ``FUTURE_SECONDS`` from now."""
        step = int(INTERVAL)
        times = range(self.until + step, int(time.time()) + FUTURE_SECONDS, step)
        if times:
            self.prometheus.write(self.series, times[0], times[-1])
            self.until = times[-1]


def metric_prefixes(rules: Sequence[Rule]) -> tuple[str, ...]:
    """Return the start of the name of each scraped metric that the rules or the reference can read."""
    expressions = " ".join([REFERENCE, *(rule["expr"] for rule in rules)])
    label_lists = r"\b(by|without|on|ignoring|group_left|group_right) *\([^)]*\)"
    return tuple(set(re.findall(r"\b(?:nomad_\w+_\w*|up\b)", re.sub(label_lists, "", expressions))))


@contextmanager
def running(program: str = "prometheus") -> Iterator[Prometheus]:
    """Run an empty Prometheus without rules within the block."""
    with socket.create_server(("127.0.0.1", 0)) as unused:
        address = f"127.0.0.1:{unused.getsockname()[1]}"
    with TemporaryDirectory() as name:
        folder = Path(name)
        config = {
            # Evaluations follow each other without a pause.
            "global": {"evaluation_interval": "1s", "query_log_file": "queries.log"},
            "rule_files": ["*.rules.yml"],
        }
        (folder / "prometheus.yml").write_text(json.dumps(config))
        command = [
            str(Path(shutil.which(program) or program).absolute()),
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            f"--web.listen-address={address}",
            "--web.enable-lifecycle",
            "--web.enable-remote-write-receiver",
            "--log.level=error",
        ]
        with subprocess.Popen(command, cwd=folder) as process:
            try:
                prometheus = Prometheus(process, f"http://{address}", folder)
                eventually(lambda: _is_ready(prometheus))
                yield prometheus
            finally:
                process.kill()


def major_version(program: str) -> str:
    """Return the first number of the version of a Prometheus."""
    with running(program) as prometheus:
        version: str = prometheus.get("status/buildinfo")["version"]
    return version.partition(".")[0]


def _is_ready(prometheus: Prometheus) -> bool:
    try:
        return requests.get(f"{prometheus.url}/-/ready", timeout=MAX_READY_SECONDS).ok
    except requests.ConnectionError:
        return False


def fill(prometheus: Prometheus, scraped: Sequence[Series], rules: Sequence[Rule]) -> Feed:
    """Store the series that the rules read, scraped and recorded ones, as if Prometheus had run for an hour."""
    prefixes = metric_prefixes(rules)
    used = [series for series in scraped if series.labels["__name__"].startswith(prefixes)]
    now = int(time.time())
    prometheus.write(used, now - HISTORY_SECONDS, now)
    for rule in rules:
        if "record" in rule:
            prometheus.write(_results(prometheus, rule, now), now - HISTORY_SECONDS, now)
    return Feed(prometheus, used, now)


def _results(prometheus: Prometheus, rule: Rule, at: int) -> list[Series]:
    """Return the series that a recording rule would record at a Unix time."""
    rows = prometheus.get("query", query=rule["expr"], time=at)["result"]
    added = {**rule.get("labels", {}), "__name__": rule["record"]}
    return [Series({**row["metric"], **added}, float(row["value"][1])) for row in rows]


def measure_reference(prometheus: Prometheus) -> float:
    """Return the CPU seconds of one ``REFERENCE``. Prometheus must not evaluate rules yet."""
    before = cpu_seconds(prometheus.process.pid)
    for _ in range(REFERENCE_QUERIES):
        prometheus.get("query", query=REFERENCE)
    return (cpu_seconds(prometheus.process.pid) - before) / REFERENCE_QUERIES


def measure(feed: Feed, groups: Sequence[Group]) -> Figures:
    """Return the cost of the rules in one minute. Prometheus evaluates no rules before and after."""
    feed.write_ahead()
    prometheus = feed.prometheus
    reference_seconds = measure_reference(prometheus)
    # In one group, each evaluation of all rules has a beginning and an end.
    rules = [rule for group in groups for rule in (*group["rules"], _END_OF_GROUP)]
    _load_groups(prometheus, [{"name": "all", "rules": [_FIRST_RULE, *rules, _LAST_RULE]}])
    costs = _measure_groups(prometheus)
    recorded = _count_recorded(prometheus, groups)
    _load_groups(prometheus, [])

    usual = _in_one_minute(groups, costs, INTERVAL)
    return {
        "CPU s/min": usual.seconds,
        "of one query": usual.seconds / reference_seconds,
        "samples/min": usual.samples,
        "CPU s/min at 1m": _in_one_minute(groups, costs, _MINUTE).seconds,
        "recorded series": recorded,
    }


def _count_recorded(prometheus: Prometheus, groups: Sequence[Group]) -> int:
    """Return the number of series that the recording rules have now."""
    names = "|".join(rule["record"] for group in groups for rule in group["rules"] if "record" in rule)
    [row] = prometheus.get("query", query=f'count({{__name__=~"{names}", __name__!=""}}) or vector(0)')["result"]
    return int(row["value"][1])


def _load_groups(prometheus: Prometheus, groups: Sequence[object]) -> None:
    (prometheus.folder / "all.rules.yml").write_text(json.dumps({"groups": groups}))
    requests.post(f"{prometheus.url}/-/reload", timeout=MAX_READY_SECONDS).raise_for_status()


def _in_one_minute(groups: Sequence[Group], costs: Sequence[_Cost], default_interval: float) -> _Cost:
    """Return the sum of the costs, if each group is evaluated at its own interval, or else at ``default_interval``."""
    seconds = 0.0
    samples = 0.0
    for group, cost in zip(groups, costs, strict=True):
        interval = duration(group["interval"]) if "interval" in group else default_interval
        seconds += cost.seconds * _MINUTE / interval
        samples += cost.samples * _MINUTE / interval
    return _Cost(seconds, samples)


def _measure_groups(prometheus: Prometheus) -> list[_Cost]:
    """Return the cost of one evaluation of each group, over the next ``EVALUATIONS`` whole evaluations.

    The CPU time is known only for the whole process, so each group gets a share by the time that it takes.
    """
    evaluations = _follow_evaluations(prometheus.folder / "queries.log")
    next(evaluations)  # This one has already begun.
    before = cpu_seconds(prometheus.process.pid)
    measured = [next(evaluations) for _ in range(EVALUATIONS)]
    used = (cpu_seconds(prometheus.process.pid) - before) / EVALUATIONS
    _check_rules(prometheus)

    typical = [
        _Cost(median(cost.seconds for cost in costs), mean(cost.samples for cost in costs))
        for costs in zip(*measured, strict=True)
    ]
    total = sum(cost.seconds for cost in typical)
    return [_Cost(used * cost.seconds / total, cost.samples) for cost in typical]


def _follow_evaluations(query_log: Path) -> Iterator[list[_Cost]]:
    """Yield how long each group has taken and how many samples it has read, each time an evaluation ends."""
    costs: list[_Cost] = []
    began = 0.0
    samples = 0
    for entry in _follow_log(query_log):
        query = entry["params"]["query"]
        # Prometheus 3 has renamed the key.
        logged = datetime.fromisoformat(entry.get("ts") or entry["time"]).timestamp()
        samples += entry["stats"]["samples"]["totalQueryableSamples"]
        if query == _FIRST_RULE["expr"]:
            began = logged
        elif query == _END_OF_GROUP["expr"]:
            costs.append(_Cost(logged - began, samples))
            began = logged
            samples = 0
        elif query == _LAST_RULE["expr"]:
            yield costs
            costs = []


def _follow_log(query_log: Path) -> Iterator[Any]:
    """Yield each entry that is added to the query log from now on."""
    deadline = time.monotonic() + MAX_READY_SECONDS
    line = ""
    with query_log.open() as file:
        file.read()
        while time.monotonic() < deadline:
            line += file.readline()
            if not line.endswith("\n"):
                time.sleep(_LOG_POLL_SECONDS)
                continue
            yield json.loads(line)
            line = ""
    raise RuntimeError(f"Prometheus has not evaluated the rules {EVALUATIONS} times in {MAX_READY_SECONDS:g} s")


def _check_rules(prometheus: Prometheus) -> None:
    """Raise an error if a rule fails or the scraped series have ended, either of which would make the cost look low."""
    (group,) = prometheus.get("rules")["groups"]
    errors = {rule["name"]: rule.get("lastError") for rule in group["rules"] if rule["health"] != "ok"}
    if errors:
        raise RuntimeError(f"rules have failed: {errors}")
    if not prometheus.get("query", query=f"count_over_time(nomad_exporter_build_info[{INTERVAL:g}s])")["result"]:
        raise RuntimeError(f"a measurement must end within {FUTURE_SECONDS} s; lower --rule-clients")
