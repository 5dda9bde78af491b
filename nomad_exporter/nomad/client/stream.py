"""The socket that urllib3 gets. It keeps the deadline of a whole request, and counts the bytes of the response.

The timeout of requests applies to each ``recv``, so an agent that sends one byte a second would be read without end.

A watchdog ends a call on a TLS socket that outlasts its timeout. Python checks the timeout of a socket only while
OpenSSL waits for bytes. But OpenSSL reads on without returning as long as messages arrive that need no answer, such as
hello requests in a handshake, or session tickets after it.
"""

from __future__ import annotations

import io
import math
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from time import monotonic
from typing import Any

from nomad_exporter.nomad.client.errors import CLOSED_ERRORS, Dropped, InvalidResponse
from nomad_exporter.nomad.client.network import Waiting
from nomad_exporter.nomad.client.sockets import remaining, shut_down
from nomad_exporter.nomad.sizes import KIB

OVERHEAD_BYTES = 64 * KIB
"""How many bytes the headers of a response may have. Nomad sends less than 1 kB."""

PIECE_BYTES = 64 * KIB
"""How many bytes are read at once."""

WATCHDOG_GRACE_SECONDS = 0.1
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
        self._watch(sock, monotonic() + seconds + WATCHDOG_GRACE_SECONDS)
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


class Stream:
    """One connection, for one request at a time. ``open_socket`` is called when the first request is sent.

    ``byte_limit`` is how many bytes of the current response may be read, with its headers and its framing.
    ``has_ended`` is whether the other side has closed the connection during that response.
    """

    _socket: socket.socket

    def __init__(self, open_socket: Callable[[], socket.socket], waiting: Waiting = nullcontext) -> None:
        self.is_open = False
        self.has_ended = False
        self.byte_limit = 0
        self._open_socket: Callable[[], socket.socket] | None = open_socket
        self._waiting = waiting
        self._deadline = 0.0
        self._received = 0
        self._unsent = b""

    def begin(self, deadline: float) -> None:
        """Begin a request whose response must be complete at ``deadline``, in monotonic seconds."""
        self.byte_limit = OVERHEAD_BYTES
        self._deadline = deadline
        self._received = 0

    def connect(self) -> None:
        """Open the socket.

        urllib3 calls this again if the agent has closed the idle connection. That second call raises Dropped.
        """
        open_socket = self._open_socket
        if open_socket is None:
            raise Dropped
        self._open_socket = None
        self._socket = open_socket()
        self.is_open = True

    def has_input(self) -> bool:
        """Return whether the idle connection was closed by the other side, or has bytes that nobody requested."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(0))

    def receive(self, buffer: memoryview) -> int:
        """Send the request if that is still to do, and read the next bytes of the response into ``buffer``.

        Raises TimeoutError or InvalidResponse. If the connection breaks, raises Dropped before the first byte of the
        response, and an OSError after that byte.
        """
        room = self.byte_limit - self._received
        if room <= 0:
            raise InvalidResponse("response has too many bytes beside its body")
        try:
            size = self._send_and_receive(buffer[:room])
        except CLOSED_ERRORS:
            if self._received:
                raise
            size = 0
        if not self._received and not _can_begin_response(buffer[:size]):
            # http.client would wait for the end of a line, so another protocol would look like a dead agent.
            raise InvalidResponse("response is not valid HTTP")
        self._received += size
        if not self._received:
            raise Dropped
        self.has_ended = size == 0
        return size

    def _send_and_receive(self, buffer: memoryview) -> int:
        # After each system call, this thread waits for the interpreter lock. So sending is inside ``waiting``, too,
        # which lets other polls run meanwhile.
        with self._waiting(), self._watch_tls():
            if self._unsent:
                self._socket.settimeout(remaining(self._deadline))
                self._socket.sendall(self._unsent)
                self._unsent = b""
            self._socket.settimeout(remaining(self._deadline))
            size = self._socket.recv_into(buffer)
            arrived_at = time.monotonic()
        # At the end of ``waiting``, this thread waits until no other poll is computing. The agent did not cause that
        # delay, so the deadline is extended by it.
        self._deadline += time.monotonic() - arrived_at
        return size

    def _watch_tls(self) -> AbstractContextManager[None]:
        """Return a context manager that ends its block at the deadline, if the socket's own timeout cannot."""
        if isinstance(self._socket, ssl.SSLSocket):
            return WATCHDOG.timeout(self._socket, remaining(self._deadline))
        return nullcontext()

    # The methods of a socket that urllib3 and http.client call.

    def sendall(self, data: bytes) -> None:
        """Keep the request until ``receive`` sends it."""
        self._unsent += data

    def makefile(self, _mode: str) -> io.BufferedReader:
        # http.client closes a connection before it reads the body. The socket stays open as long as it has a file.
        return io.BufferedReader(_ResponseFile(self, self._socket.makefile("rb", buffering=0)), PIECE_BYTES)

    def settimeout(self, _seconds: float | None) -> None:
        """Do nothing, because the deadline sets the timeout of each read."""

    def fileno(self) -> int:
        return self._socket.fileno()

    def close(self) -> None:
        if self.is_open:
            self.is_open = False
            self._socket.close()


def _can_begin_response(data: memoryview) -> bool:
    start = b"HTTP/"
    return start.startswith(data[: len(start)])


class _ResponseFile(io.RawIOBase):
    """The bytes of one response. Closing this file also closes ``socket_file``."""

    def __init__(self, stream: Stream, socket_file: io.RawIOBase) -> None:
        self._stream = stream
        self._socket_file = socket_file

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._stream.receive(buffer)

    def close(self) -> None:
        self._socket_file.close()
        super().close()


def _cut_off(sock: socket.socket) -> None:
    shut_down(sock)
    # The system may still hold megabytes, which would keep OpenSSL busy for seconds. A gap in them makes it fail.
    with suppress(OSError):
        socket.socket.recv(sock, 16 * KIB)


WATCHDOG = Watchdog()
"""The watchdog of all TLS connections of this process."""
