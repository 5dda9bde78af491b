"""Puts a deadline on calls that can block forever and cannot be interrupted.

Such calls are name resolution, and reading a file on a dead network mount.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from typing import Generic, TypeVar

T = TypeVar("T")


class TooManyCalls(TimeoutError):
    """No further call can start, because the maximum number of calls are still running."""


class BlockingCalls(Generic[T]):
    """Runs each call in its own thread, at most ``limit`` calls at the same time. Safe for threads."""

    def __init__(self, name: str, limit: int) -> None:
        self._name = name
        self._limit = limit
        self._lock = threading.Lock()
        self._running: dict[Hashable, Future[T]] = {}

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
            # The thread is a daemon, so that a call that never ends does not keep the process from exiting.
            threading.Thread(target=self._run, args=(key, call, future), name=self._name, daemon=True).start()
            self._running[key] = future
            return future

    def _run(self, key: Hashable, call: Callable[[], T], future: Future[T]) -> None:
        # Forget the call before the waiting threads wake up, so that their next request starts a new call.
        try:
            result = call()
        except Exception as error:  # noqa: BLE001  # The waiting threads receive the error.
            self._forget(key)
            future.set_exception(error)
        else:
            self._forget(key)
            future.set_result(result)

    def _forget(self, key: Hashable) -> None:
        with self._lock:
            del self._running[key]
