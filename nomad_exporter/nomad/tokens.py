"""Caches when each ACL token expires, so that each token of a cluster is looked up only once."""

from __future__ import annotations

import threading
from dataclasses import dataclass
from math import inf

from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.token_validity import Validity, is_identity, read_identity, request_validity

MAX_SECONDS = 1.0
"""The maximum timeout of a request. A client that reaches no server would respond only after five seconds."""

RETRY_SECONDS = 600.0
"""The time until a failed request is repeated."""

MAX_TOKENS = 10_000
"""The maximum number of cached tokens. Beyond that number, the oldest token is dropped."""


@dataclass(frozen=True, slots=True)
class _Entry:
    """The cached validity of a token, and the monotonic time from which it may be requested again."""

    validity: Validity | None
    retry_at: float


_NEVER_REQUESTED = _Entry(None, retry_at=-inf)


class Tokens:
    """The validity of each token in each cluster. Safe for threads."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._entries: dict[tuple[str, Secret], _Entry] = {}

    def find(self, cluster: str, token: Secret, send: Send, seconds: float) -> Validity | None:
        """Return the validity of a token, or None if the token does not expire or its validity is not known.

        The first call for a token of a cluster sends a request, with the timeout ``seconds``. The answer is cached. If
        the request fails, the first call after ``RETRY_SECONDS`` repeats it.
        """
        if is_identity(token):
            return read_identity(token)
        key = (cluster, token)
        now = self._clock().monotonic
        with self._lock:
            entry = self._entries.get(key, _NEVER_REQUESTED)
            if now < entry.retry_at:
                return entry.validity
            # Set the time of the retry first, so that no other thread sends the same request meanwhile.
            self._put(key, _Entry(entry.validity, retry_at=now + RETRY_SECONDS))
        answer = request_validity(send, min(seconds, MAX_SECONDS))
        if isinstance(answer, Failure):
            return entry.validity
        with self._lock:
            self._put(key, _Entry(answer, retry_at=inf))
        return answer

    def _put(self, key: tuple[str, Secret], entry: _Entry) -> None:
        self._entries[key] = entry
        if len(self._entries) > MAX_TOKENS:
            oldest = next(iter(self._entries))
            del self._entries[oldest]
