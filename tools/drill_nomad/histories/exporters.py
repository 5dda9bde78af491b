"""An exporter beside the cluster, and its answers about many jobs."""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from http.client import HTTPConnection

from prometheus_client.parser import text_string_to_metric_families

from tests.support.exporter import send
from tools.drill_nomad.cluster import COMMAND_SECONDS, Cluster
from tools.drill_nomad.histories.assertions import READ_SECONDS, Answer
from tools.drill_nomad.outputs import report_in_json


class Exporter:
    """An exporter that ends with the cluster. ``host`` is a loopback address that no other exporter has."""

    def __init__(self, name: str, host: str, command: Sequence[str], cluster: Cluster) -> None:
        self._name = name
        self._cluster = cluster
        self._address = f"{host}:{cluster.ports.exporter}"
        flags = [f"--web.listen-address={self._address}", f"--poll.jobs-interval={READ_SECONDS}s"]
        cluster.run(name, [*command, *cluster.exporter_flags, "--poll.nomad-checks", *flags])
        self._wait_for_start()

    def restart(self) -> None:
        """Replace the process with one that remembers nothing."""
        self._cluster.programs[self._name].stop()
        self._cluster.programs[self._name].start()
        self._wait_for_start()

    def ask(self, jobs: Iterable[str]) -> dict[str, Answer]:
        """Return the answer about each job."""
        answers = {}
        with contextlib.closing(HTTPConnection(self._address, timeout=COMMAND_SECONDS)) as connection:
            connection.request("GET", "/metrics")
            metrics = connection.getresponse().read().decode()
            problems = _problems_by_job(metrics)
            has_timed_out = bool(re.search(r'\nnomad_cluster_jobs_incomplete\{.*reason="timeout"', metrics))
            for job in jobs:
                connection.request("GET", f"/health/jobs?namespace=default&job={job}")
                response = connection.getresponse()
                body = json.load(response)
                report = report_in_json(body)
                is_late = (body["ages"].get("jobs") or 0) > 2 * READ_SECONDS
                is_behind = has_timed_out or is_late or "timeout: " in report.message
                answers[job] = Answer(response.status == HTTPStatus.OK, report, tuple(problems[job]), is_behind)
        return answers

    def _wait_for_start(self) -> None:
        self._cluster.wait_for(f"{self._name} must answer", lambda: send("GET", f"http://{self._address}/metrics").ok)
        self.started = time.monotonic()


def _problems_by_job(metrics: str) -> defaultdict[str, list[str]]:
    lines = re.findall(r"^nomad_problem_start_timestamp_seconds\{.*\n", metrics, re.MULTILINE)
    problems = defaultdict(list)
    for family in text_string_to_metric_families("".join(lines)):
        for labels in (series.labels for series in family.samples):
            if labels.get("cause") != "ended":
                problems[labels.get("nomad_job", "")].append(f"{labels['kind']}: {labels['summary']}")
    return problems
