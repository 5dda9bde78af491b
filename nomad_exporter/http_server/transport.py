"""The transport to which uvicorn writes its responses. It makes as few system calls as possible.

After each system call, the event loop must wait for the interpreter lock, which delays clients while polls compute.
"""

from __future__ import annotations

import asyncio


class BatchingTransport(asyncio.Transport):
    """Sends the headers and the body of a response together, and knows the client's address without asking for it."""

    def __init__(self, transport: asyncio.Transport, host: str) -> None:
        super().__init__({"peername": (host, 0)})
        self._transport = transport
        self._unsent: list[bytes | bytearray | memoryview] = []

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send ``data`` at the next ``flush``, or else in the next round of the event loop."""
        if not self._unsent:
            asyncio.get_running_loop().call_soon(self.flush)
        self._unsent.append(data)

    def flush(self) -> None:
        """Send all that was written."""
        unsent = self._unsent
        self._unsent = []
        if unsent and not self.is_closing():
            self._transport.writelines(unsent)

    def close(self) -> None:
        self.flush()
        self._transport.close()

    def abort(self) -> None:
        self._transport.abort()

    def is_closing(self) -> bool:
        return self._transport.is_closing()

    def pause_reading(self) -> None:
        if not self.is_closing():
            self._transport.pause_reading()

    def resume_reading(self) -> None:
        if not self.is_closing():
            self._transport.resume_reading()
