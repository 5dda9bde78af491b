"""Ends a call on a TLS socket that outlasts its timeout.

Python checks the timeout of a socket only while OpenSSL waits for bytes. But OpenSSL reads on without returning as long
as messages arrive that need no answer, such as hello requests in a handshake, or session tickets after it.
"""

from __future__ import annotations

import math
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from time import monotonic

from nomad_exporter.nomad.client.sockets import shut_down
from nomad_exporter.nomad.sizes import KIB

GRACE_SECONDS = 0.1
"""How much later than a socket's own timeout the watchdog acts. So agents that are only silent cause it no work."""


class Watchdog:
    """One thread that shuts down each socket whose time is up. Safe for threads.

    The thread starts with the first call. It wakes about once in each timeout, however many calls end in time.
    """

    def __init__(self) -> None:
        self._condition = threading.Condition()
        self._deadlines: dict[socket.socket, float] = {}
        self._wakes_at = math.inf
        self._has_thread = False

    @contextmanager
    def timeout(self, sock: socket.socket, seconds: float) -> Iterator[None]:
        """Shut ``sock`` down if the block takes over ``seconds``. The block then ends with TimeoutError."""
        self._watch(sock, monotonic() + seconds + GRACE_SECONDS)
        try:
            yield
        finally:
            with self._condition:
                is_late = self._deadlines.pop(sock, None) is None
            if is_late:
                # Any other outcome of the block would look as if the other side had closed the connection.
                raise TimeoutError("request deadline exceeded") from None

    def _watch(self, sock: socket.socket, deadline: float) -> None:
        with self._condition:
            self._deadlines[sock] = deadline
            if deadline < self._wakes_at:
                self._wakes_at = deadline
                self._condition.notify()
            if self._has_thread:
                return
            # At the limit of threads, the poll goes on, and the next call tries again.
            with suppress(RuntimeError):
                threading.Thread(target=self._run, name="watchdog", daemon=True).start()
                self._has_thread = True

    def _run(self) -> None:
        with self._condition:
            while True:
                seconds = self._wakes_at - monotonic()
                if seconds > 0:
                    self._condition.wait(None if math.isinf(seconds) else seconds)
                else:
                    self._end_late_calls()

    def _end_late_calls(self) -> None:
        now = monotonic()
        late = [sock for sock, deadline in self._deadlines.items() if deadline <= now]
        for sock in late:
            del self._deadlines[sock]
            _cut_off(sock)
        self._wakes_at = min(self._deadlines.values(), default=math.inf)


def _cut_off(sock: socket.socket) -> None:
    shut_down(sock)
    # The system may still hold megabytes, which would keep OpenSSL busy for seconds. A gap in them makes it fail.
    with suppress(OSError):
        socket.socket.recv(sock, 16 * KIB)


WATCHDOG = Watchdog()
"""The watchdog of all TLS connections of this process."""
