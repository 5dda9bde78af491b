"""Calls that can block without an end, and that nothing interrupts: name resolution, and reads on a dead mount."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from functools import partial
from typing import Generic, TypeVar

T = TypeVar("T")


class TooManyCalls(TimeoutError):
    """As many calls as allowed are running, and each takes too long."""


class BlockingCalls(Generic[T]):
    """Runs calls in threads of their own, at most ``limit`` at the same time and one for each key. Safe for threads."""

    def __init__(self, name: str, limit: int) -> None:
        self._name, self._limit = name, limit
        self._lock = threading.Lock()
        self._running: dict[Hashable, Future[T]] = {}

    def run(self, key: Hashable, call: Callable[[], T], deadline: float) -> T:
        """Return the result of ``call``, or of the call for ``key`` that is running.

        Raises TimeoutError at the ``deadline``, in monotonic seconds. The call then goes on, and the next request for
        ``key`` waits for it as well.
        """
        return self._begin(key, call).result(max(0.0, deadline - time.monotonic()))

    def _begin(self, key: Hashable, call: Callable[[], T]) -> Future[T]:
        with self._lock:
            if running := self._running.get(key):
                return running
            if len(self._running) >= self._limit:
                raise TooManyCalls
            future: Future[T] = Future()
            # A daemon: a call that never ends must not keep the process.
            threading.Thread(target=self._run, args=(key, call, future), name=self._name, daemon=True).start()
            self._running[key] = future
            return future

    def _run(self, key: Hashable, call: Callable[[], T], future: Future[T]) -> None:
        try:
            end = partial(future.set_result, call())
        except Exception as error:  # noqa: BLE001  # Those who wait receive it.
            end = partial(future.set_exception, error)
        with self._lock:
            del self._running[key]
        end()
