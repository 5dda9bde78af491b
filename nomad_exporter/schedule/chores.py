"""Chores: work beside the polls that can block, as on a dead mount. Each has a thread, and so delays only itself."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue

from nomad_exporter.base import logs

_log = logs.get_logger(__name__)


class Chore:
    """Runs ``work`` once for all requests that arrive before it begins. Safe for threads.

    An exception of ``work`` is logged, unless it is one of the ``expected`` ones.
    """

    def __init__(self, name: str, work: Callable[[], None], *expected: type[Exception]) -> None:
        self._name, self._work, self._expected = name, work, expected
        self._lock = threading.Lock()
        self._next: Future[None] | None = None
        self._requests: SimpleQueue[Future[None]] = SimpleQueue()
        # Started before polls can use up the threads of the system. A daemon: it must not keep the process.
        threading.Thread(target=self._run, name=name, daemon=True).start()

    def request(self) -> Future[None]:
        """Return the end of a run that begins now, or after the current one; it has the exception of the run."""
        with self._lock:
            if self._next is None:
                self._next = Future()
                self._requests.put(self._next)
            return self._next

    def _run(self) -> None:
        while request := self._requests.get():
            with self._lock:
                self._next = None
            try:
                self._work()
            except Exception as error:  # noqa: BLE001  # It would end the thread for good.
                if not isinstance(error, self._expected):
                    _log.internal_error(error, during=self._name)
                request.set_exception(error)
            else:
                request.set_result(None)
