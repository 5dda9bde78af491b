"""A log that nobody reads: lines are dropped and counted, and nothing blocks."""

from __future__ import annotations

import fcntl
import logging
import os
import sys
import threading
from collections.abc import Iterator

import pytest

from nomad_exporter.base import log_queue
from tests.support.waiting import PATIENCE, eventually


class Pipe:
    """A pipe as standard error, and the queue that writes to it."""

    def __init__(self) -> None:
        self._reading, self.writing = os.pipe()
        self._null = os.open(os.devnull, os.O_RDONLY)
        fcntl.fcntl(self.writing, fcntl.F_SETPIPE_SZ, 4096)
        self.handler = log_queue.LineQueue(self.writing)

    def log(self, text: str) -> None:
        self.handler.handle(logging.makeLogRecord({"msg": text}))

    def fill(self) -> None:
        """Log until a line is dropped."""
        while not self.handler.dropped:
            self.log("x" * 100)

    def read_until(self, text: str) -> str:
        found = ""
        while text not in found:
            found += os.read(self._reading, 65536).decode()
        return found

    def close(self) -> None:
        os.dup2(self._null, self._reading)


@pytest.fixture
def pipe(monkeypatch: pytest.MonkeyPatch) -> Iterator[Pipe]:
    monkeypatch.setattr(log_queue, "MAX_LINES", 100)
    pipe = Pipe()
    yield pipe
    pipe.close()


def test_lines_are_dropped_while_nobody_reads(pipe: Pipe) -> None:
    pipe.fill()
    pipe.log("one more")

    assert pipe.handler.dropped == 2


def test_dropped_lines_are_reported_once_the_pipe_is_read(pipe: Pipe) -> None:
    pipe.fill()
    text = pipe.read_until("log lines dropped")
    pipe.log("end")

    assert "log lines dropped" not in pipe.read_until("end")
    assert text.endswith("log lines dropped\n")


def test_flush_does_not_wait_for_a_reader(pipe: Pipe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_queue, "FLUSH_SECONDS", 0.01)
    pipe.fill()

    pipe.handler.flush()


def test_finalizer_can_log_while_its_thread_is_logging(pipe: Pipe, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_queue, "MAX_LINES", 10_000)

    def log_with_interruptions() -> None:
        # The profile function interrupts the thread at every call, as the garbage collector can.
        sys.setprofile(lambda *_: pipe.log("."))
        pipe.log("end")
        sys.setprofile(None)

    thread = threading.Thread(target=log_with_interruptions, daemon=True)
    thread.start()
    thread.join(PATIENCE)

    assert not thread.is_alive()
    assert pipe.read_until("end").startswith(".")


def test_line_to_a_closed_pipe_is_dropped(pipe: Pipe) -> None:
    pipe.close()
    pipe.log("lost")

    eventually(lambda: pipe.handler.dropped == 1)


def test_nonblocking_pipe_loses_no_line(pipe: Pipe) -> None:
    os.set_blocking(pipe.writing, False)
    for number in range(100):
        pipe.log(f"{number} " + "x" * 100)

    lines = pipe.read_until("99 ").splitlines()
    assert [line.split()[0] for line in lines[:99]] == [str(number) for number in range(99)]
