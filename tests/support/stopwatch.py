"""A stopwatch for limits in seconds that must also hold on a busy machine."""

from __future__ import annotations

import threading
import time
from pathlib import Path

import pytest

from tests.support.waiting import SHORTEST_DEADLINE


def within(seconds: float) -> pytest.MarkDecorator:
    """Run a test with two values of ``max_seconds``: a few seconds for every change, and ``seconds`` in .ci/full.

    A stopwatch cannot leave out a pause of the whole machine, so a short limit needs an idle machine.
    """
    strict = pytest.param(seconds, marks=[pytest.mark.full, pytest.mark.alone])
    return pytest.mark.parametrize("max_seconds", [SHORTEST_DEADLINE, strict])


class Stopwatch:
    """Measures the seconds that a process takes for something, without the time that other processes take from it.

    The stopwatch leaves out the time for which the main thread of the process, or the thread of the test, was ready to
    run but had no core. It counts the time in which they compute, sleep or block.
    """

    def __init__(self, pid: int) -> None:
        self._threads = (pid, threading.get_native_id())
        self._began = self._now()

    def seconds(self) -> float:
        """Return the seconds since the stopwatch was made. The process may have ended, but must not be reaped yet."""
        return self._now() - self._began

    def _now(self) -> float:
        return time.monotonic() - sum(_seconds_without_core(thread) for thread in self._threads)


def _seconds_without_core(thread: int) -> float:
    """Return how long a thread has waited in the kernel's run queue since its start."""
    _, nanoseconds, _ = Path("/proc", str(thread), "schedstat").read_text().split()
    return int(nanoseconds) / 1e9
