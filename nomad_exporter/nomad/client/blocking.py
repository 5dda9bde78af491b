"""Puts a deadline on calls that can block forever and cannot be interrupted.

Such calls are name resolution, and reading a file on a dead network mount.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Generic, TypeVar

T = TypeVar("T")


class TooManyCalls(TimeoutError):
    """No further call can start, because the maximum number of calls are still running."""


class BlockingCalls(Generic[T]):
    """Runs each call in a thread that has no other call, at most ``limit`` calls at the same time. Safe for threads.

    With ``can_keep_thread``, one idle thread waits for the next call until the process ends. That is for frequent
    short calls, which cost much less than the start of a thread. If no thread is idle, a call gets a new thread.
    """

    def __init__(self, name: str, limit: int, *, can_keep_thread: bool = False) -> None:
        self._name = name
        self._limit = limit
        self._lock = threading.Lock()
        self._running: dict[Hashable, Future[T]] = {}
        self._can_keep_thread = can_keep_thread
        self._has_idle_thread = False
        self._calls_for_idle_thread: SimpleQueue[tuple[Hashable, Callable[[], T], Future[T]]] = SimpleQueue()

    def run(self, key: Hashable, call: Callable[[], T], deadline: float) -> T:
        """Return the result of ``call``. If a call for ``key`` is running already, wait for its result instead.

        Raises TimeoutError at the ``deadline``, in monotonic seconds. The call then goes on in the background.
        """
        future = self._start_or_join(key, call)
        return future.result(max(0.0, deadline - time.monotonic()))

    def _start_or_join(self, key: Hashable, call: Callable[[], T]) -> Future[T]:
        with self._lock:
            if key in self._running:
                return self._running[key]
            if len(self._running) >= self._limit:
                raise TooManyCalls
            future: Future[T] = Future()
            if self._has_idle_thread:
                self._has_idle_thread = False
                self._calls_for_idle_thread.put((key, call, future))
            else:
                # The thread is a daemon, so that a call that never ends does not keep the process from exiting.
                threading.Thread(target=self._run_calls, args=(key, call, future), name=self._name, daemon=True).start()
            self._running[key] = future
            return future

    def _run_calls(self, key: Hashable, call: Callable[[], T], future: Future[T]) -> None:
        """Run a call, and further calls for as long as this thread is kept."""
        while self._run(key, call, future):
            key, call, future = self._calls_for_idle_thread.get()

    def _run(self, key: Hashable, call: Callable[[], T], future: Future[T]) -> bool:
        """Run one call, and return whether this thread is kept."""
        # Forget the call before the waiting threads wake up, so that their next request starts a new call.
        try:
            result = call()
        except Exception as error:  # noqa: BLE001  # The waiting threads receive the error.
            is_kept = self._end(key)
            future.set_exception(error)
        else:
            is_kept = self._end(key)
            future.set_result(result)
        return is_kept

    def _end(self, key: Hashable) -> bool:
        """Forget a call, and return whether its thread now counts as the idle thread."""
        with self._lock:
            del self._running[key]
            if self._has_idle_thread or not self._can_keep_thread:
                return False
            self._has_idle_thread = True
            return True
