"""Tells an agent at its connection limit from a dead agent behind a TCP proxy. Both close each new connection.

At its limit, Nomad returns 429 at most ten times a second, for all its callers together. It closes the other
connections without a response. So the exporter may need several attempts to see a 429, and then remembers that 429.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from nomad_exporter.nomad.client.exchange import Dropped
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT, is_at_connection_limit

MEMORY_SECONDS = 60.0
"""For how long a 429 explains closed connections."""

RETRY_SECONDS = 1.0
"""For how long a request is retried at most. Nomad sends ten responses in that time."""

RETRY_PAUSE_SECONDS = 0.02
"""The pause before each retry. It is short, because other callers compete for the same responses."""


class ConnectionLimit:
    """What is known about the connection limit of one agent. ``clock`` returns monotonic seconds."""

    def __init__(self, clock: Callable[[], float], pause: Callable[[float], None]) -> None:
        self._clock = clock
        self._pause = pause
        self._reported_at = -math.inf
        self._can_retry = True

    def send(self, request: Callable[[], Reply], deadline: float) -> Reply | Failure:
        """Return the reply to ``request``, or the failure if the limit explains why its connection was closed.

        Raises Dropped if retries show no sign of the limit. After that, nothing is retried until the agent responds.
        """
        began = self._clock()
        # Half of the time is left for the last attempt, so that retries do not turn the failure into a timeout.
        retry_until = began + min(RETRY_SECONDS, (deadline - began) / 2)
        while True:
            try:
                return self._record(request())
            except Dropped:
                now = self._clock()
                if now - self._reported_at <= MEMORY_SECONDS:
                    return AT_CONNECTION_LIMIT
                if not self._can_retry or now >= retry_until:
                    self._can_retry = False
                    raise
            self._pause(RETRY_PAUSE_SECONDS)

    def _record(self, reply: Reply) -> Reply:
        self._can_retry = True
        if is_at_connection_limit(reply):
            self._reported_at = self._clock()
        return reply
