"""Threads that run functions until a deadline. A thread that is still busy then does not hold up the command."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from queue import Empty, SimpleQueue

from nomad_exporter.base.clock import Clock, Instant

Work = Callable[[], None]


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
