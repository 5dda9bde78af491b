"""Lanes, which keep slow calls off the event loop.

A lane runs its calls in a thread, one after the other. It drops a call if no client waits for the result any more.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Generic, TypeVar

from nomad_exporter.base import logs
from nomad_exporter.http_server.http import HTTPError, Request
from nomad_exporter.http_server.tasks import start_task

CLIENT_LEFT = 499
"""The status under which a request is counted if its client left before the response, as in nginx."""

_ROUNDS_TO_NOTICE_CLOSE = 5
"""How many rounds the event loop needs to notice a closed connection and to drop the call of its request."""

T = TypeVar("T")

_log = logs.get_logger(__name__)


class ClientLeft(HTTPError):
    """The client has closed its connection before the response."""

    def __init__(self) -> None:
        super().__init__(CLIENT_LEFT, "client has left")


@dataclass(slots=True, eq=False)
class _Call(Generic[T]):
    function: Callable[[], T]
    result: asyncio.Future[T]
    waiting: int = 0
    """How many requests wait for the result."""


class Lane(Generic[T]):
    """Runs calls one after the other. Use it on one event loop only.

    Each client has its own queue, and the queues take turns. A client with many calls therefore delays another client
    by only one call. Requests with equal keys share one call, unless that call has already begun.
    """

    def __init__(self) -> None:
        self._pending: dict[Hashable, _Call[T]] = {}  # The calls that have not begun, by key.
        self._queues: dict[Hashable, dict[Hashable, _Call[T]]] = {}  # In the order of their turns.
        self._worker: asyncio.Task[None] | None = None

    async def run(self, request: Request, key: Hashable, function: Callable[[], T], turn: Hashable = None) -> T:
        """Return the result of ``function``, or of a pending call with the same ``key``.

        ``turn`` divides the calls of one client into groups. Each group has its own queue, and so its own turn.
        Raise ClientLeft if the client of ``request`` closes its connection first.
        """
        call = self._pending.get(key)
        if call is None:
            call = _Call(function, asyncio.get_running_loop().create_future())
            self._pending[key] = call
        queue = self._queues.setdefault((request.client, turn), {})
        queue[key] = call
        if self._worker is None:
            self._worker = start_task(self._work(), "lane")

        call.waiting += 1
        try:
            await asyncio.wait((call.result, request.closed or call.result), return_when=asyncio.FIRST_COMPLETED)
            if not call.result.done():
                raise ClientLeft
            return call.result.result()
        finally:
            call.waiting -= 1
            if not call.waiting and self._pending.get(key) is call:
                del self._pending[key]
                queue.pop(key, None)

    async def _work(self) -> None:
        """Run calls until none is pending."""
        loop = asyncio.get_running_loop()
        while call := await self._take_next():
            try:
                call.result.set_result(await loop.run_in_executor(None, call.function))
            except Exception as error:  # noqa: BLE001  # The waiting requests raise it again.
                if call.waiting:
                    call.result.set_exception(error)
                else:
                    _log.internal_error(error, during="request whose client has left")
        self._worker = None

    async def _take_next(self) -> _Call[T] | None:
        """Remove and return the oldest call of the queue whose turn it is. Return None if no call is pending."""
        # The previous call has competed with the event loop for the interpreter lock, so the loop may be behind.
        # Let the loop first notice which clients have left.
        for _ in range(_ROUNDS_TO_NOTICE_CLOSE):
            await asyncio.sleep(0)
        while self._queues:
            owner = next(iter(self._queues))
            queue = self._queues.pop(owner)
            if not queue:
                continue
            key = next(iter(queue))
            call = queue.pop(key)
            self._queues[owner] = queue  # The queue is now the last to get a turn.
            # A shared call is in several queues, and may already have run or been dropped.
            if self._pending.get(key) is call:
                del self._pending[key]  # A later request with this key needs a newer result.
                return call
        return None
