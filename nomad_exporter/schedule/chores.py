"""Chores: work other than polls, such as a reload.

A chore can block, for example when it reads a file on a dead mount. Each chore therefore has its own thread, and delays
only itself.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue

from nomad_exporter.base import logs

_log = logs.get_logger(__name__)


class Chore:
    """Runs ``work`` on request. Requests that arrive before a run begins share that run. Safe for threads.

    An exception of ``work`` is logged as an internal error, unless its type is among the ``expected`` types.
    """

    def __init__(self, name: str, work: Callable[[], None], *expected: type[Exception]) -> None:
        self._name = name
        self._work = work
        self._expected = expected
        self._lock = threading.Lock()
        self._next_run: Future[None] | None = None
        self._runs: SimpleQueue[Future[None]] = SimpleQueue()
        # The thread starts now, because polls may later use up the threads that the system allows.
        # It is a daemon, so that a blocked chore does not keep the process alive.
        threading.Thread(target=self._run_forever, name=name, daemon=True).start()

    def request(self) -> Future[None]:
        """Request a run, which begins now or after the current run.

        Return a future that is done when the requested run ends. If the run fails, the future has its exception.
        """
        with self._lock:
            if self._next_run is None:
                self._next_run = Future()
                self._runs.put(self._next_run)
            return self._next_run

    def _run_forever(self) -> None:
        while True:
            run = self._runs.get()
            with self._lock:
                self._next_run = None
            try:
                self._work()
            except Exception as error:  # noqa: BLE001  # The thread must survive for later requests.
                if not isinstance(error, self._expected):
                    _log.internal_error(error, during=self._name)
                run.set_exception(error)
            else:
                run.set_result(None)
