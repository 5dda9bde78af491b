"""What each rule costs a real Prometheus that has run for a day.

Scraped series have a sample every 15 seconds, and records have one at the interval of their group. Values are constant,
except for timestamps, and all samples stay in memory. Each rule is sent as a query, and counts as often as it is due.

- ``samples/min``: Prometheus' own count, which has the results of a subquery, but not the samples behind them
- ``CPU s/min``: with an ``evaluation_interval`` of 15 seconds. It includes sending the results instead of storing them.
- ``CPU s/min at 1m``: with Prometheus' default interval
- ``of one query``: the ratio of ``CPU s/min`` to one ``REFERENCE``
"""

from __future__ import annotations

import shutil
import socket
import subprocess
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import requests

from tests.support.waiting import eventually
from tools.bench import rule_ranges
from tools.bench.builds import Figures
from tools.bench.polling import INTERVAL, MAX_READY_SECONDS, cpu_seconds
from tools.bench.remote_write import HEADERS, Series, encode_request
from tools.rules import Group, Rule

HISTORY_SECONDS = 86400
"""The age of the oldest samples."""

LOOKBACK_SECONDS = 300
"""How far Prometheus looks back for the newest sample of a series."""

SAMPLE_AGE_SECONDS = 5
"""The age of the newest samples. With 0, samples would lie on both ends of a range, and Prometheus 2 reads both."""

MIN_CPU_SECONDS = 2.0
"""The least CPU time of one measurement. A shorter one would include a garbage collection only by chance."""

REFERENCE = "count(last_over_time(nomad_agent_live[3m]))"
"""A query that reads one series of each agent."""

REFERENCE_QUERIES = 50

_EMPTY_QUERY = "vector(0)"
"""A query that costs nothing but its HTTP request, which the evaluation of a rule does not need."""

_SAMPLES_PER_REQUEST = 500_000

_MINUTE = 60.0


@dataclass(frozen=True)
class Prometheus:
    """A Prometheus that scrapes nothing and has no rules."""

    process: subprocess.Popen[bytes]
    url: str

    def get(self, path: str, **parameters: str | int) -> Any:
        """Return the data of a successful response of its API."""
        # Compression would add to the CPU time of a query.
        headers = {"Accept-Encoding": "identity"}
        response = requests.get(f"{self.url}/api/v1/{path}", parameters, headers=headers, timeout=MAX_READY_SECONDS)
        if not response.ok:
            raise RuntimeError(f"Prometheus refused {parameters}: {response.text}")
        return response.json()["data"]

    def write(self, all_series: Sequence[Series], times: range) -> None:
        """Store a sample of each series at each of these Unix times."""
        size = _SAMPLES_PER_REQUEST // len(times)
        for start in range(0, len(all_series), size):
            body = encode_request(all_series[start : start + size], times)
            response = requests.post(f"{self.url}/api/v1/write", body, headers=HEADERS, timeout=MAX_READY_SECONDS)
            if not response.ok:
                raise RuntimeError(f"Prometheus refused samples: {response.text}")


class Cost(NamedTuple):
    """What one evaluation of a rule costs."""

    group: Group
    samples: int
    cpu_seconds: float
    recorded_series: int

    def evaluations_per_minute(self, default_interval: float = INTERVAL) -> float:
        """Return how often the rule is due, if ``default_interval`` is Prometheus' ``evaluation_interval``."""
        return _MINUTE / _interval_of(self.group, default_interval)

    def per_minute(self) -> Figures:
        """Return the cost of the rule in one minute."""
        return {
            "samples/min": self.samples * self.evaluations_per_minute(),
            "CPU s/min": self.cpu_seconds * self.evaluations_per_minute(),
        }


@contextmanager
def running(program: str = "prometheus") -> Iterator[Prometheus]:
    """Run an empty Prometheus without rules within the block."""
    with socket.create_server(("127.0.0.1", 0)) as unused:
        address = f"127.0.0.1:{unused.getsockname()[1]}"
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "prometheus.yml").touch()
        command = [
            str(Path(shutil.which(program) or program).absolute()),
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            # Prometheus then accepts samples that are two days older than its newest, and compacts nothing.
            "--storage.tsdb.min-block-duration=4d",
            f"--web.listen-address={address}",
            "--web.enable-remote-write-receiver",
            "--log.level=error",
        ]
        with subprocess.Popen(command, cwd=folder) as process:
            try:
                prometheus = Prometheus(process, f"http://{address}")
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


class History:
    """The series that rules read and record, in a Prometheus that has run for a day.

    A metric gets only the samples that the longest range over it can reach, which changes no result of a rule.
    """

    def __init__(self, prometheus: Prometheus, groups: Sequence[Group]) -> None:
        self._prometheus = prometheus
        self._rules = [(group, rule) for group in groups for rule in group["rules"]]
        expressions = [REFERENCE, *(rule["expr"] for _, rule in self._rules)]
        self._selectors = [selector for each in expressions for selector in rule_ranges.find_selectors(each)]
        self._now = int(time.time())
        self._recorded: dict[int, set[frozenset[tuple[str, str]]]] = {}
        """The labels of the stored series of each recording rule, by the index of the rule."""

    def fill(self, scraped: Sequence[Series]) -> None:
        """Store the history of the scraped series, and then that of each record."""
        self._write(scraped, INTERVAL)
        for index in rule_ranges.order_records([rule for _, rule in self._rules]):
            group, rule = self._rules[index]
            results = self._as_recorded(rule, self._query(rule["expr"]))
            self._write(results, _interval_of(group, INTERVAL))
            self._recorded[index] = _label_sets(results)

    def _as_recorded(self, rule: Rule, response: Mapping[str, Any]) -> list[Series]:
        """Return the series that a recording rule makes of its result. A value that is the time keeps running."""
        added = {**rule.get("labels", {}), "__name__": rule["record"]}
        results = []
        for row in response["result"]:
            value = float(row["value"][1])
            is_time = abs(value - self._now) <= INTERVAL
            results.append(Series({**row["metric"], **added}, None if is_time else value))
        return results

    def _write(self, all_series: Sequence[Series], interval: float) -> None:
        by_name = defaultdict(list)
        for series in all_series:
            by_name[series.labels["__name__"]].append(series)
        newest = self._now - SAMPLE_AGE_SECONDS
        for name, longest in rule_ranges.longest_ranges(self._selectors, by_name).items():
            count = int(min(longest + LOOKBACK_SECONDS, HISTORY_SECONDS) // interval)
            step = int(interval)
            self._prometheus.write(by_name[name], range(newest - count * step, newest + 1, step))

    def _query(self, expression: str) -> Any:
        return self._prometheus.get("query", query=expression, time=self._now, stats="all")

    def _timed_query(self, expression: str) -> tuple[Any, float]:
        """Return the response to a query, and the CPU seconds that Prometheus has taken for it."""
        before = cpu_seconds(self._prometheus.process.pid)
        response = self._query(expression)
        return response, cpu_seconds(self._prometheus.process.pid) - before

    def _mean_seconds(self, expression: str) -> float:
        return mean(self._timed_query(expression)[1] for _ in range(REFERENCE_QUERIES))

    def measure_reference(self) -> float:
        """Return the CPU seconds of one ``REFERENCE``."""
        return self._mean_seconds(REFERENCE) - self._mean_seconds(_EMPTY_QUERY)

    def measure(self) -> list[Cost]:
        """Return the cost of each rule. Raises RuntimeError if a record's history does not fit its result."""
        request_seconds = self._mean_seconds(_EMPTY_QUERY)
        evaluations: list[list[Cost]] = []
        while sum(cost.cpu_seconds for costs in evaluations for cost in costs) < MIN_CPU_SECONDS:
            evaluations.append([self._evaluate(index) for index in range(len(self._rules))])
        means = []
        for costs in zip(*evaluations, strict=True):
            seconds = mean(cost.cpu_seconds for cost in costs) - request_seconds
            means.append(costs[0]._replace(cpu_seconds=max(seconds, 0.0)))
        return means

    def _evaluate(self, index: int) -> Cost:
        group, rule = self._rules[index]
        response, seconds = self._timed_query(rule["expr"])
        recorded = self._recorded.get(index, set())
        # Records that read each other can have other results once all of them have a history.
        if "record" in rule and _label_sets(self._as_recorded(rule, response)) != recorded:
            raise RuntimeError(f"the record {rule['record']} must have the same series in every evaluation")
        samples = response["stats"]["samples"]["totalQueryableSamples"]
        return Cost(group, samples, seconds, len(recorded))


def _label_sets(all_series: Sequence[Series]) -> set[frozenset[tuple[str, str]]]:
    return {frozenset(series.labels.items()) for series in all_series}


def _interval_of(group: Group, default: float) -> float:
    return rule_ranges.seconds(group["interval"]) if "interval" in group else default


def add_up(costs: Sequence[Cost], reference_seconds: float) -> Figures:
    """Return the cost of these rules in one minute. ``reference_seconds`` is the CPU time of one ``REFERENCE``."""
    seconds = sum(cost.per_minute()["CPU s/min"] for cost in costs)
    return {
        "samples/min": sum(cost.per_minute()["samples/min"] for cost in costs),
        "CPU s/min": seconds,
        "of one query": seconds / reference_seconds,
        "CPU s/min at 1m": sum(cost.cpu_seconds * cost.evaluations_per_minute(_MINUTE) for cost in costs),
        "recorded series": sum(cost.recorded_series for cost in costs),
    }
