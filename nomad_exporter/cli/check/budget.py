"""The time, threads and open files that the polls of a check may use."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue

from nomad_exporter.app.open_files import FILES_PER_AGENT, files_for_polls
from nomad_exporter.base.clock import Clock, Instant

RESERVED_SECONDS = 0.2
"""The part of the timeout that is kept for the verdicts, the output, and a thread that ends a little late."""

FAIR_SHARE = 0.5
"""The share of the polling time that an agent must have had before a timeout counts against the agent."""

MAX_FAIR_SECONDS = 2.0
"""A timeout after this many seconds always counts against the agent, even if that is less than the ``FAIR_SHARE``.

In a large fleet each poll gets only a fraction of the polling time. Without this limit, no poll in such a fleet would
reach the ``FAIR_SHARE``, however long ``--timeout`` is.
"""

FILES_PER_THREAD = 2
"""How many files a poll has open at the same time. A TLS handshake needs a duplicate of the socket."""

Work = Callable[[], None]


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckBudget:
    """The limits that all polls of one check share."""

    fair_seconds: float = 0.0
    """How long the check must have waited for an agent before a timeout counts against the agent."""
    max_threads: int = sys.maxsize
    """The number of concurrent polls that the limit of open files allows."""
    can_keep_connections: bool = True
    """Whether there are enough files to keep the connections to all agents open."""
    cpu_clock: Callable[[], float] = time.process_time
    """Returns the CPU time of the process, in seconds."""


UNLIMITED = CheckBudget()


def polling_seconds(timeout: float, elapsed: float) -> float:
    """Return how much of ``timeout`` is left for polling after a start-up of ``elapsed`` seconds.

    However slow the start-up was, the polls get at least half of the timeout.
    """
    seconds = max(timeout - elapsed - RESERVED_SECONDS, timeout / 2)
    return max(0.01, round(seconds, 2))


def plan_budget(seconds: float, agents: int, file_limit: int) -> CheckBudget:
    """Return the budget for polling a number of ``agents`` within ``seconds`` and a limit of open files."""
    files = files_for_polls(file_limit)
    return CheckBudget(
        fair_seconds=min(seconds * FAIR_SHARE, MAX_FAIR_SECONDS),
        max_threads=max(1, files // FILES_PER_THREAD),
        can_keep_connections=agents * FILES_PER_AGENT * FILES_PER_THREAD <= files,
    )


def run_until(deadline: Instant, clock: Clock, functions: Iterable[Work], max_threads: int) -> None:
    """Run the ``functions`` on daemon threads. Return when all have ended, or at the ``deadline``."""
    queue: SimpleQueue[Work] = SimpleQueue()
    for function in functions:
        queue.put(function)
    threads = []
    # If the operating system refuses a thread, the threads that have started do all the work.
    with suppress(RuntimeError):
        for _ in range(min(queue.qsize(), max_threads)):
            thread = threading.Thread(target=_run_queued, args=(queue,), daemon=True)
            thread.start()
            threads.append(thread)
    for thread in threads:
        thread.join(max(0.0, deadline.since(clock())))


def _run_queued(queue: SimpleQueue[Work]) -> None:
    with suppress(Empty):
        while True:
            function = queue.get_nowait()
            function()
