"""Read the public outputs of the real exporter, and look for the drill's secret in each of them."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import threading
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from http.client import HTTPConnection, HTTPException
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from tests.support import exporter
from tests.support.waiting import PATIENCE
from tools.drill_nomad.cluster import COMMAND_SECONDS
from tools.drill_nomad.reports import Report, Sample
from tools.drill_nomad.specs import SECRET

READ_SECONDS = 5
"""The exporter's ``--poll.jobs-interval``."""

SAMPLE_SECONDS = 2.0

_OTHER_PAGES = ("/", "/health/jobs")


class Watch:
    """The reports of a running exporter about some jobs, over time."""

    def __init__(self, process: exporter.Exporter, jobs: Sequence[str]) -> None:
        self.process = process
        self.started = time.monotonic()
        self.probes: dict[str, list[Sample]] = defaultdict(list)
        self.metrics: dict[str, list[Sample]] = defaultdict(list)
        self.leaks: set[str] = set()
        """The outputs that have shown the secret."""
        self.error = ""
        """Why the sampling has ended early."""
        self._jobs = jobs
        self._connection = HTTPConnection(process.url.removeprefix("http://"), timeout=PATIENCE)

    def state_of(self, job: str) -> str:
        """Return the state in the last answer of ``/health/jobs`` about a job, or an empty text."""
        samples = self.probes[job]
        return samples[-1].report.state if samples else ""

    def sample_until(self, stop: threading.Event) -> None:
        """Sample all outputs again and again."""
        try:
            while not stop.wait(SAMPLE_SECONDS):
                with contextlib.closing(self._connection):
                    self._sample()
        except (OSError, HTTPException, ValueError) as error:
            self.error = repr(error)

    def _sample(self) -> None:
        for path in _OTHER_PAGES:
            self._get(path)
        from_metrics = _reports_in_metrics(self._get("/metrics"), self._jobs)
        for job in self._jobs:
            self.metrics[job].append(Sample(time.monotonic(), from_metrics[job]))
        for job in self._jobs:
            answer = json.loads(self._get(f"/health/jobs?namespace=default&job={job}"))
            self.probes[job].append(Sample(time.monotonic(), report_in_json(answer)))
        if any(SECRET in line for line in list(self.process.log)):
            self.leaks.add("the log")

    def _get(self, path: str) -> str:
        self._connection.request("GET", path)
        text = self._connection.getresponse().read().decode()
        if SECRET in text:
            self.leaks.add(path)
        return text


@contextlib.contextmanager
def watching(flags: Sequence[str], jobs: Sequence[str], env: Mapping[str, str] | None = None) -> Iterator[Watch]:
    """Run and sample an exporter within the block. ``flags`` name the cluster and the tokens."""
    own_flags = ("--poll.jobs", f"--poll.jobs-interval={READ_SECONDS}s", "--log.level=debug")
    with exporter.running(*flags, *own_flags, env=env) as process:
        watch = Watch(process, jobs)
        stop = threading.Event()
        sampler = threading.Thread(target=watch.sample_until, args=(stop,))
        sampler.start()
        try:
            yield watch
        finally:
            stop.set()
            sampler.join()


def run_check(flags: Sequence[str], job: str) -> subprocess.CompletedProcess[str]:
    """Run ``check jobs`` about one job. It can take a while, because it waits for the second run of a failed check."""
    command = exporter.command("check", "jobs", "--namespace=default", f"--job={job}", *flags)
    environment = {"PATH": os.environ["PATH"]}  # The user's own variables could hold a token of a real cluster.
    return subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False
    )


def check_job(flags: Sequence[str], job: str) -> tuple[Report, str]:
    """Run ``check jobs`` about one job, and return its report and all that it has printed."""
    done = run_check(["--json", *flags], job)
    return report_in_json(json.loads(done.stdout)), done.stdout + done.stderr


def report_in_json(answer: Mapping[str, Any]) -> Report:
    details = answer["details"]
    return Report(
        state=details.get("state", answer["reason"]),
        condition=details.get("condition", ""),
        cause=details.get("cause") or "",
        group=details.get("task_group") or "",
        task=details.get("task") or "",
        message=answer["message"],
        remedy=answer.get("remedy") or "",
    )


def _reports_in_metrics(page: str, jobs: Sequence[str]) -> dict[str, Report]:
    lines = re.findall(r"^nomad_job_(?:state|cause)\{.*\n", page, re.MULTILINE)
    labels_by_job: dict[str, dict[str, str]] = defaultdict(dict)
    for family in text_string_to_metric_families("".join(lines)):
        for series in family.samples:
            labels_by_job[series.labels["nomad_job"]] |= series.labels
    return {job: _report_in_labels(labels_by_job[job]) for job in jobs}


def _report_in_labels(labels: Mapping[str, str]) -> Report:
    return Report(
        state=labels.get("state", "unknown_job"),
        condition=labels.get("condition", ""),
        cause=labels.get("cause", ""),
        group=labels.get("task_group", ""),
        task=labels.get("task", ""),
    )
