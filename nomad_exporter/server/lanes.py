"""Lanes: calls that take long run in a thread, one after the other, and only while a client waits for them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Generic, TypeVar

from nomad_exporter.base import logs
from nomad_exporter.server.http import HTTPError, Request
from nomad_exporter.server.tasks import start_task

CLIENT_LEFT = 499
"""The status for a response that nobody waits for, as other servers count it."""

ROUNDS = 5
"""In how many rounds the event loop reads the end of a connection, and drops the call that waits for its result."""

T = TypeVar("T")

_log = logs.get_logger(__name__)


class ClientLeft(HTTPError):
    """The client has closed its connection before the response."""

    def __init__(self) -> None:
        super().__init__(CLIENT_LEFT, "client has left")


@dataclass(slots=True, eq=False)
class _Call(Generic[T]):
    """A call, its result, and how many requests wait for it."""

    function: Callable[[], T]
    result: asyncio.Future[T]
    waiting: int = 0


class Lane(Generic[T]):
    """Calls that run one after the other; used on one event loop.

    Clients take turns, so that many calls of one client delay a call of another by one call. Requests with equal keys
    share the next result.
    """

    def __init__(self) -> None:
        self._next: dict[Hashable, _Call[T]] = {}
        self._queues: dict[Hashable, dict[Hashable, _Call[T]]] = {}
        self._worker: asyncio.Task[None] | None = None

    async def run(self, request: Request, key: Hashable, function: Callable[[], T], turn: Hashable = None) -> T:
        """Return the result of ``function``, or of a call with the same ``key`` that has not begun yet.

        ``turn`` divides the calls of a client, which then take turns, too. Raises ClientLeft.
        """
        call = self._next[key] = self._next.get(key) or _Call(function, asyncio.get_running_loop().create_future())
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
            if not call.waiting and self._next.get(key) is call:
                del self._next[key]
                queue.pop(key, None)

    async def _work(self) -> None:
        """Run all calls that somebody waits for."""
        loop = asyncio.get_running_loop()
        while call := await self._take():
            try:
                call.result.set_result(await loop.run_in_executor(None, call.function))
            except Exception as error:  # noqa: BLE001  # The waiting requests raise it again.
                if call.waiting:
                    call.result.set_exception(error)
                else:
                    _log.internal_error(error, during="request whose client has left")
        self._worker = None

    async def _take(self) -> _Call[T] | None:
        """Return the oldest call of the client whose turn it is, and let the next client follow."""
        # While a call ran, the event loop was slow. It now notices first which clients have left.
        for _ in range(ROUNDS):
            await asyncio.sleep(0)
        while self._queues:
            turn = next(iter(self._queues))
            queue = self._queues.pop(turn)
            if not queue:
                continue
            key = next(iter(queue))
            call = queue.pop(key)
            self._queues[turn] = queue
            if self._next.get(key) is call:  # Else it has run for another client.
                del self._next[key]  # A later request needs a later result.
                return call
        return None
