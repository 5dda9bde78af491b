"""Sends the many requests about single jobs, allocations or clients to one agent over several connections.

Nomad, a proxy or a firewall may limit the number of connections. They reject the further connections, or let them wait.
So a failure on a further connection proves nothing, and the request is repeated on the session's own connection.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from itertools import cycle, islice
from typing import TypeVar

from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session

K = TypeVar("K")
T = TypeVar("T")

CONNECTIONS = 8
"""How many requests are sent at a time. With a distant agent, one request after the other would take too long."""

FIRST_REQUESTS = 3
"""How many requests are sent one by one before further connections are opened.

Opening a connection takes up to three round trips, so fewer requests would gain nothing from it.
"""

TIMEOUT_SHARE = 0.2
"""The share of the session's time that a request on a further connection may take.

If the request times out, the rest of the time is left to repeat it.
"""

OpenConnection = Callable[[], AbstractContextManager[Send]]
"""Returns a further connection to the agent. Its first request opens it, and the end of the block closes it."""


class ParallelRequests:
    """Sends requests in parallel until one fails, and all later requests one by one.

    If ``open_connection`` is None, all requests are sent one by one.
    """

    def __init__(self, open_connection: OpenConnection | None) -> None:
        self._open_connection = open_connection

    def get_each(self, session: Session, keys: Iterable[K], get: Callable[[Session, K], T]) -> Iterator[tuple[K, T]]:
        """Yield each key with its outcome, in the order of the keys. ``get`` sends the request for a key.

        A key is taken only when its request can begin, so ``keys`` may depend on the outcomes so far.
        """
        remaining = iter(keys)
        for key in islice(remaining, FIRST_REQUESTS):
            yield key, get(session, key)
        if self._open_connection:
            yield from self._get_until_failure(session, remaining, get, self._open_connection)
        for key in remaining:
            yield key, get(session, key)

    def _get_until_failure(
        self, session: Session, keys: Iterator[K], get: Callable[[Session, K], T], open_connection: OpenConnection
    ) -> Iterator[tuple[K, T]]:
        with ExitStack() as stack:
            connections = [stack.enter_context(open_connection()) for _ in range(CONNECTIONS)]
            threads = stack.enter_context(ThreadPoolExecutor(CONNECTIONS))
            branches = (session.branch(send, TIMEOUT_SHARE * session.timeout) for send in cycle(connections))
            requests = ((key, threads.submit(get, next(branches), key)) for key in keys)
            running = deque(islice(requests, CONNECTIONS))
            while running:
                key, future = running[0]
                if _needs_repetition(future.result()):
                    self._open_connection = None
                    break
                running.popleft()
                yield key, future.result()
                running.extend(islice(requests, 1))
        # The further connections are closed now, so they no longer count against a limit.
        for key, future in running:
            outcome = future.result()
            if _needs_repetition(outcome):
                outcome = get(session, key)
            yield key, outcome


ONE_BY_ONE = ParallelRequests(None)
"""For the running exporter, in which only the thread of a worker may send requests."""


def _needs_repetition(outcome: object) -> bool:
    """Return whether a request has failed in a way that a limit on connections could explain."""
    return isinstance(outcome, Failure) and not outcome.is_denied_by_nomad
