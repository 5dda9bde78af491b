"""A real Prometheus that scrapes exporters on loopback."""

from __future__ import annotations

import contextlib
import json
import re
import subprocess
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from tests.support.exporter import send
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually

SCRAPE_INTERVAL = "250ms"

Row = tuple[str | float, ...]

_SCRAPE_TIMEOUT = "context deadline exceeded"
"""The error of a scrape that took longer than its interval. On a busy machine, any scrape can."""


@dataclass(frozen=True)
class Prometheus:
    """A running Prometheus."""

    url: str
    log: Path
    targets: int

    def get(self, path: str, **parameters: str | float) -> Any:
        """Return the data of a successful response of its API."""
        response = send("GET", f"{self.url}/api/v1/{path}", params=parameters).json()
        assert response["status"] == "success", response
        return response["data"]

    def query(self, promql: str, *labels: str, at: float | None = None) -> list[Row]:
        """Return the rows of an instant query, sorted; each row has the values of ``labels`` and the sample value.

        ``at`` is the Unix time for which the query is evaluated, by default the present.
        """
        parameters = {} if at is None else {"time": at}
        result: list[dict[str, Any]] = self.get("query", query=promql, **parameters)["result"]
        return sorted((*(row["metric"].get(label, "") for label in labels), float(row["value"][1])) for row in result)

    def firing(self) -> list[Mapping[str, str]]:
        """Return the labels of the alerts that are firing."""
        return [alert["labels"] for alert in self.get("alerts")["alerts"] if alert["state"] == "firing"]

    def firing_names(self) -> set[str]:
        """Return the names of the alerts that are firing."""
        return {alert["alertname"] for alert in self.firing()}

    def scrapes(self) -> list[dict[float, bool]]:
        """Return for each target whether each of its scrapes succeeded, by the Unix time of the scrape."""
        targets = self.get("query", query="up[1h]")["result"]
        return [{at: up == "1" for at, up in target["values"]} for target in targets]

    def times_with_all_targets_up(self) -> list[float]:
        """Return the Unix times of the scrapes after which the newest scrape of every target had succeeded.

        All scrapes up to these times have ended, so the result of a query for one of these times never changes.
        """
        targets = self.scrapes()
        if len(targets) < self.targets:
            return []
        settled = min(max(scrapes) for scrapes in targets)
        times = sorted({at for scrapes in targets for at in scrapes if at <= settled})
        return [at for at in times if all(_is_up(scrapes, at) for scrapes in targets)]

    def wait_for_all_targets_up(self, number: int) -> list[float]:
        """Return the ``times_with_all_targets_up`` as soon as there are ``number`` of them."""

        def has_enough_times() -> bool:
            assert self.scrape_errors() == []
            return len(self.times_with_all_targets_up()) >= number

        eventually(has_enough_times)
        return self.times_with_all_targets_up()

    def log_problems(self) -> list[str]:
        """Return the warnings and errors in its log, except for scrapes that timed out."""
        lines = self.log.read_text().splitlines()
        return [line for line in lines if re.search(r"level=(warn|error)|\berr=", line) and _SCRAPE_TIMEOUT not in line]

    def scrape_errors(self) -> list[str]:
        """Return the line in its log of each scrape that failed for another reason than a timeout."""
        return [line for line in self.log_problems() if re.search(r'msg="(Scrape|Append) failed"', line)]

    def dropped_samples(self) -> Mapping[str, float]:
        """Return the number of rejected samples by the name of the counter, one counter for each cause."""
        page = send("GET", f"{self.url}/metrics").text
        found = re.findall(r"^(prometheus_target_scrapes_sample_\w+_total) (\S+)$", page, re.MULTILINE)
        return {name: float(number) for name, number in found}

    def series(self, promql: str, begin: float, end: float) -> list[dict[str, str]]:
        """Return the labels of the series that a query returns at any time between two Unix times."""
        found = self.get("query_range", query=promql, start=begin, end=end, step=0.5)
        return [row["metric"] for row in found["result"]]

    def label_values(self, label: str, series: str) -> list[str]:
        """Return the values of a label in all series that a selector matches."""
        values: list[str] = self.get(f"label/{label}/values", **{"match[]": series})
        return values


def _is_up(scrapes: Mapping[float, bool], at: float) -> bool:
    """Return whether the newest scrape of a target had succeeded at a Unix time."""
    earlier = [began for began in scrapes if began <= at]
    return bool(earlier) and scrapes[max(earlier)]


def scraping(
    urls: Iterable[str],
    folder: Path,
    rules: str = "",
    interval: str = SCRAPE_INTERVAL,
    alertmanager_url: str = "",
    **options: Any,
) -> AbstractContextManager[Prometheus]:
    """Run a Prometheus within the block that scrapes the exporters at ``urls`` and evaluates ``rules``.

    Its files are in ``folder``. ``options`` are further keys of its scrape configuration.
    """
    targets = [urlsplit(url).netloc for url in urls]
    job = {"job_name": "nomad", "static_configs": [{"targets": targets}], **options}
    return running([job], len(targets), folder, rules, interval, alertmanager_url)


@contextlib.contextmanager
def running(
    scrape_configs: Sequence[Mapping[str, Any]],
    targets: int,
    folder: Path,
    rules: str = "",
    interval: str = SCRAPE_INTERVAL,
    alertmanager_url: str = "",
) -> Iterator[Prometheus]:
    """Run a Prometheus within the block, with its files in ``folder``, that finds a number of ``targets``."""
    rule_file = folder / "rules.yml"
    rule_file.write_text(rules)
    config = {
        "global": dict.fromkeys(("scrape_interval", "scrape_timeout", "evaluation_interval"), interval),
        "rule_files": [str(rule_file)],
        "scrape_configs": scrape_configs,
    }
    if alertmanager_url:
        config["alerting"] = {"alertmanagers": [{"static_configs": [{"targets": [urlsplit(alertmanager_url).netloc]}]}]}
    (folder / "prometheus.yml").write_text(json.dumps(config))  # YAML includes JSON.
    log = folder / "log"
    with log.open("wb") as stderr:
        process = subprocess.Popen(
            [
                require_tool("prometheus"),
                f"--config.file={folder / 'prometheus.yml'}",
                f"--storage.tsdb.path={folder / 'data'}",
                "--web.listen-address=127.0.0.1:0",
                "--log.level=debug",
                "--scrape.discovery-reload-interval=100ms",  # The default is 5 s.
            ],
            stdout=stderr,
            stderr=stderr,
        )
    try:
        started = re.compile(r'(?=.*"Listening on" address=(\S+)).*ready to receive web requests', re.DOTALL)
        eventually(lambda: process.poll() is not None or started.match(log.read_text()))
        listening = started.match(log.read_text())
        assert listening, log.read_text()
        yield Prometheus(f"http://{listening[1]}", log, targets)
    finally:
        process.terminate()
        process.wait(PATIENCE)
