"""Play one incident, and judge every output of the exporter about its job."""

from __future__ import annotations

import contextlib
import re
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence

from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.incident import Incident
from tools.drill_nomad.outputs import READ_SECONDS, SAMPLE_SECONDS, Watch, check_job
from tools.drill_nomad.reports import Report, Sample, find_miss, reported_since
from tools.drill_nomad.specs import LAST_WORDS, SECRET
from tools.drill_nomad.steps import Stage

AGREEMENT_SECONDS = 2 * READ_SECONDS + 2 * SAMPLE_SECONDS
"""How long another exporter may take to say the same: two reads, and the time until the drill has seen both."""

CAUSES_WITH_LOGS = ("exited", "killed")
"""The remedy for these causes must show the log of the task."""

READING_COMMAND = re.compile(r"nomad (?:alloc logs|alloc checks|\w+ status) [^()]*$")

_ONE_CHECK_AT_A_TIME = threading.Lock()


class Play:
    """One incident in progress. ``misses`` says what has gone wrong so far."""

    def __init__(self, incident: Incident, stage: Stage, watch: Watch, flags: Sequence[str]) -> None:
        self.incident = incident
        self.stage = stage
        self.misses: list[str] = []
        self.first_step = 0.0
        self.last_step = 0.0
        """When the last step was over. 0 if the steps could not be taken."""
        self.ended = 0.0
        self._watch = watch
        self._flags = flags

    def prepare(self) -> None:
        """Take the steps that come before the incident."""
        with self._noting_errors():
            for step in self.incident.before:
                step(self.stage)

    def perform(self) -> None:
        """Take the incident's steps, wait for the expected report, and compare ``check jobs`` and the remedy."""
        if self.misses:
            return
        with self._noting_errors():
            self.first_step = time.monotonic()
            for step in self.incident.steps:
                step(self.stage)
            self.last_step = time.monotonic()
            if self._wait_for_report():
                held = time.monotonic() + self.incident.expected.holds
                self._try_remedy()
                self.stage.pause(AGREEMENT_SECONDS)
                self.compare_check()
                self.stage.pause_until(held)

    def compare_check(self) -> None:
        """Run ``check jobs``, which knows nothing of the past, and note if its report is not the expected one."""
        with self._noting_errors(), _ONE_CHECK_AT_A_TIME:
            self.stage.pause(0)
            report, output = check_job(self._flags, self.incident.name)
            if SECRET in output:
                self.misses.append("check jobs shows the secret")
            if not self.incident.expected.without_memory().is_met_by(report):
                seconds = time.monotonic() - self.last_step
                self.misses.append(f"check jobs says [{report}] after {seconds:.0f}s: {report.message}")

    def judge(self, late: Watch) -> None:
        """End the incident, and note each output that has missed. ``late`` is an exporter that has started later."""
        self.ended = time.monotonic()
        if not self.last_step:
            return
        name = self.incident.name
        deadline = self.last_step + self.incident.expected.within
        if self._note_miss("/health/jobs", self.samples(), deadline):
            return
        agreement = self.last_step + (self.seconds() or 0.0) + AGREEMENT_SECONDS
        self._note_miss("/metrics", self._during(self._watch.metrics[name]), max(deadline, agreement))
        # A new exporter knows no job before its first read.
        samples = [each for each in self._during(late.probes[name]) if each.at > late.started + AGREEMENT_SECONDS]
        first_answer = samples[0].at if samples else 0.0
        self._note_miss("the second exporter", samples, max(agreement, first_answer))

    def samples(self) -> list[Sample]:
        """Return the answers of ``/health/jobs`` from the incident's first step to its end."""
        return self._during(self._watch.probes[self.incident.name])

    def report(self) -> Report:
        """Return the last answer of ``/health/jobs`` during the incident."""
        samples = self.samples()
        return samples[-1].report if samples else Report("")

    def seconds(self) -> float | None:
        """Return the time from the last step until the expected report came for good, or None if it has not."""
        since = reported_since(self.incident.expected, self.samples())
        if since is None or not self.last_step:
            return None
        return max(0.0, since - self.last_step)

    def _during(self, samples: Sequence[Sample]) -> list[Sample]:
        end = self.ended or time.monotonic()
        return [sample for sample in samples if self.first_step <= sample.at <= end]

    def _wait_for_report(self) -> bool:
        deadline = self.last_step + self.incident.expected.within
        self.stage.pause(READ_SECONDS + SAMPLE_SECONDS)  # Until then, the exporter may describe an earlier step.
        while self.seconds() is None and time.monotonic() < deadline:
            self.stage.pause(1.0)
        return self.seconds() is not None

    def _try_remedy(self) -> None:
        """Look for the expected action. Without one, paste a command that only reads, and look for the task's log."""
        report = self.report()
        action = self.incident.expected.action
        if action:
            if action not in report.remedy:
                self.misses.append(f"the remedy does not suggest {action}: {report.remedy}")
            return
        command = READING_COMMAND.search(report.remedy)
        output = self.stage.cluster.shell(command[0]) if command else ""
        if report.cause in CAUSES_WITH_LOGS and f"{LAST_WORDS} {self.incident.name} {report.task}" not in output:
            self.misses.append(f"the remedy does not show the task's log: {report.remedy}")

    def _note_miss(self, output: str, samples: Sequence[Sample], deadline: float) -> bool:
        miss = find_miss(self.incident.expected, samples, self.last_step, deadline)
        if miss:
            self.misses.append(f"{output} {miss}")
        return bool(miss)

    @contextlib.contextmanager
    def _noting_errors(self) -> Iterator[None]:
        try:
            yield
        except (DrillError, OSError, ValueError, subprocess.TimeoutExpired) as error:
            self.misses.append(str(error))
