"""A plugin of pytest that prints how long each test file took, so that a file which grows slow is noticed."""

from __future__ import annotations

import os
from collections import Counter

import pytest

MIN_SECONDS = 1.0
"""Files that take less share one row, unless pytest runs with ``--verbose``."""


def cpu_seconds() -> float:
    """Return the CPU time of this process, and of its child processes that have ended."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


class FileDurations:
    """Sums the elapsed time and the CPU time of the tests by file. A large difference means that a file waits."""

    def __init__(self) -> None:
        self._cpu_before = 0.0
        self._elapsed: Counter[str] = Counter()
        self._cpu: Counter[str] = Counter()

    def pytest_runtest_logstart(self) -> None:
        self._cpu_before = cpu_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo):
        report = yield
        # A report keeps its attributes on the way from a worker of pytest-xdist to the process that prints.
        if call.when == "teardown":
            report.cpu_seconds = cpu_seconds() - self._cpu_before
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        file, _, _ = report.nodeid.partition("::")
        self._elapsed[file] += report.duration
        self._cpu[file] += getattr(report, "cpu_seconds", 0.0)

    @pytest.hookimpl(tryfirst=True)
    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        files = [file for file, _ in self._elapsed.most_common()]
        is_verbose = terminalreporter.verbosity > 0
        rows = {file: [file] for file in files if is_verbose or self._elapsed[file] >= MIN_SECONDS}
        if not rows:
            return
        others = [file for file in files if file not in rows]
        if others:
            rows[f"{len(others)} other files"] = others
        rows["all files"] = files

        terminalreporter.section("seconds by test file")
        terminalreporter.line("elapsed     CPU")
        for title, group in rows.items():
            elapsed = sum(self._elapsed[file] for file in group)
            cpu = sum(self._cpu[file] for file in group)
            terminalreporter.line(f"{elapsed:7.1f} {cpu:7.1f}  {title}")
