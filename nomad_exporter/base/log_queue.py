"""Writes log lines without ever blocking the thread that logs.

Standard error is often a pipe. If its reader stops reading, a write blocks forever. So lines wait in a queue, and a
separate thread writes them.
"""

from __future__ import annotations

import logging
import os
import select
import threading
from queue import SimpleQueue

MAX_LINES = 10_000
"""How many lines can wait to be written. Further lines are dropped."""

FLUSH_SECONDS = 0.3
"""How long the exporter waits for the remaining lines when it exits."""


class LineQueue(logging.Handler):
    """A handler whose thread writes lines to a file descriptor. It counts the lines that it has to drop."""

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        self._descriptor = descriptor
        # The garbage collector can log an error in a thread that is inside ``put`` or ``get``. Queue would deadlock
        # then, but SimpleQueue is reentrant.
        # An event in the queue is set when all lines before the event are written.
        self._queue: SimpleQueue[str | threading.Event] = SimpleQueue()
        # A single counter of dropped lines would need a lock of its own, because the writing thread changes it, too.
        self._overflowed = 0  # Changed under the lock of the handler.
        self._failed_writes = 0  # Changed by the writing thread.
        threading.Thread(target=self._write_forever, name="log", daemon=True).start()

    @property
    def dropped(self) -> int:
        """The number of lines that did not fit into the queue or could not be written."""
        return self._overflowed + self._failed_writes

    def emit(self, record: logging.LogRecord) -> None:
        """Add the line for ``record`` to the queue. The caller holds the lock of the handler."""
        if self._queue.qsize() < MAX_LINES:
            self._queue.put(self.format(record))
        else:
            self._overflowed += 1

    def flush(self) -> None:
        """Wait until all lines are written, but at most ``FLUSH_SECONDS``."""
        written = threading.Event()
        self._queue.put(written)
        written.wait(FLUSH_SECONDS)

    def _write_forever(self) -> None:
        """Write each line. Whenever the queue is empty, report how many lines were dropped since the last report."""
        reported = 0
        while True:
            item = self._queue.get()
            if isinstance(item, str) and not self._try_to_write(item):
                self._failed_writes += 1
            unreported = self.dropped - reported
            if unreported and self._queue.empty():
                report = self._format_report(unreported)
                if self._try_to_write(report):
                    reported += unreported
            if isinstance(item, threading.Event):
                item.set()

    def _format_report(self, dropped: int) -> str:
        record = logging.LogRecord(__name__, logging.WARNING, __file__, 0, "log lines dropped", None, None)
        record.__dict__["fields"] = {"lines": dropped}
        return self.format(record)

    def _try_to_write(self, line: str) -> bool:
        """Write a line. Return False if that fails, because the pipe is closed or the disk is full."""
        data = f"{line}\n".encode(errors="backslashreplace")
        try:
            while data:
                written = self._write_some(data)
                data = data[written:]
        except OSError:
            return False
        return True

    def _write_some(self, data: bytes) -> int:
        """Write the beginning of ``data``, and return the number of bytes written."""
        try:
            return os.write(self._descriptor, data)
        except BlockingIOError:  # Another process has made the same terminal or pipe non-blocking.
            select.select([], [self._descriptor], [])
            return 0
