"""Waiting for a condition, and the timeouts that all tests share."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

PATIENCE = 20.0
"""The maximum seconds that a test waits for something that normally takes a fraction of a second."""

PROCESS_PATIENCE = 240.0
"""The maximum seconds that a test waits for a new process to start, or to do its work and end.

A start computes for a second or more, which a busy machine can stretch to minutes. So this only guards against a hang.
"""

SHORTEST_DEADLINE = 4.0
"""The shortest real timeout, in seconds, within which a test may expect something to happen.

A busy machine can pause a test at any moment, so a shorter deadline would be missed now and then.
"""

INTERVAL = 0.02
"""The seconds between two checks of a condition."""

LONG_INTERVAL = 0.2
"""The seconds between two checks that query another process, such as Prometheus.

Each query costs that process CPU time. Use this interval only for a state that lasts, because it can miss a short one.
"""


def eventually(condition: Callable[[], object], patience: float = PATIENCE, interval: float = INTERVAL) -> None:
    """Return as soon as ``condition`` is true; fail after ``patience`` seconds."""
    deadline = time.monotonic() + patience
    pause = threading.Event()
    while not condition():
        assert time.monotonic() < deadline, f"condition not met within {patience:g}s"
        pause.wait(interval)


def eventually_equal(actual, expected, patience=PATIENCE, interval=INTERVAL):
    """Return as soon as ``actual()`` equals ``expected``; fail with the difference after ``patience`` seconds."""
    try:
        eventually(lambda: actual() == expected, patience, interval)
    except AssertionError:
        last = actual()
        assert last == expected, f"{last} != {expected}"
