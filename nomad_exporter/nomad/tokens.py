"""Caches what is known about each ACL token, so that not every poll of every agent asks about the token again."""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Generic, Literal, TypeVar

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import RegionKey, Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.token_excess import Excess, read_excess
from nomad_exporter.nomad.token_validity import (
    Validity,
    is_identity,
    read_identity,
    request_accessor_id,
    request_validity,
)

T = TypeVar("T")

TokenKind = Literal["agent", "jobs"]

MAX_SECONDS = 1.0
"""The maximum timeout of a request. A client that reaches no server would respond only after five seconds."""

RETRY_SECONDS = 600.0
"""The time until a failed request for the validity is repeated."""

EXCESS_SECONDS = 60.0
"""The time until a token with an excess is checked again, so that the warning ends soon after the policy is fixed."""

NO_EXCESS_SECONDS = 24 * 3600.0
"""The time until a token without an excess is checked again. It is long, as an identity's test logs an error."""

MAX_TOKENS = 10_000
"""The maximum number of cached tokens. Beyond that number, the oldest token is dropped."""

_log = logs.get_logger(__name__)


class Tokens:
    """The validity and the excess of each token in each cluster. Safe for threads."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._validities = _Cache[Validity](clock, keep_seconds=lambda _: inf, retry_seconds=RETRY_SECONDS)
        self._excesses = _Cache[Excess](clock, keep_seconds=_seconds_to_keep, retry_seconds=EXCESS_SECONDS)
        self._logged = _Cache[None](clock, keep_seconds=lambda _: inf, retry_seconds=inf)

    def find(self, cluster: str, token: Secret, send: Send, seconds: float) -> Validity | None:
        """Return the validity of a token, or None if the token does not expire or its validity is not known.

        The first call for a token of a cluster sends a request, with the timeout ``seconds``. The answer is cached. If
        the request fails, the first call after ``RETRY_SECONDS`` repeats it.
        """
        if is_identity(token):
            return read_identity(token)
        return self._validities.get((cluster, token), partial(request_validity, send, min(seconds, MAX_SECONDS)))

    def find_excess(self, cluster: str, token: Secret, send: Send, seconds: float) -> Excess | None:
        """Return the excess of a token that ``send`` sends to a client, or None if none is known.

        If the cached answer has expired, ask the client, which takes at most ``seconds``. Log each excess once for
        each cluster, even if the token is renewed.
        """
        session = Session(send, self._clock, seconds)
        session.request_timeout = MAX_SECONDS
        excess = self._excesses.get((cluster, token), partial(read_excess, token, session))
        if excess:
            self._logged.get((cluster, excess), partial(_log_excess, cluster, excess))
        return excess

    def log_use(self, region: RegionKey, kind: TokenKind, token: Secret, send: Send, seconds: float) -> None:
        """Log once that Nomad has accepted a token in a region, and that all agents there that need it receive it.

        The steps of a rotation wait for this line before they delete the old token. The first call for a token asks
        for its accessor ID, with the timeout ``seconds``.
        """
        log = partial(_log_use, region, kind, token, send, min(seconds, MAX_SECONDS))
        self._logged.get((region, kind, token), log)


def _log_excess(cluster: str, excess: Excess) -> None:
    _log.warning(
        "the token that clients receive may do too much",
        nomad_cluster=cluster,
        detail=f"the token {excess.finding}",
        risk=excess.risk,
        remedy=excess.remedy,
    )


def _log_use(region: RegionKey, kind: TokenKind, token: Secret, send: Send, seconds: float) -> None:
    accessor_id = request_accessor_id(token, send, seconds) or "unknown"
    _log.info(
        "token is in use", kind=kind, accessor_id=accessor_id, nomad_cluster=region.cluster, nomad_region=region.name
    )


def _seconds_to_keep(excess: Excess | None) -> float:
    return EXCESS_SECONDS if excess else NO_EXCESS_SECONDS


@dataclass(frozen=True, slots=True)
class _Entry(Generic[T]):
    """A cached answer, and the monotonic time from which it may be requested again."""

    answer: T | None
    expires: float


class _Cache(Generic[T]):
    """The answers to one question about tokens. Safe for threads.

    ``keep_seconds`` returns how long an answer is kept. ``retry_seconds`` is the time until a failure is retried.
    """

    def __init__(self, clock: Clock, *, keep_seconds: Callable[[T | None], float], retry_seconds: float) -> None:
        self._clock = clock
        self._keep_seconds = keep_seconds
        self._retry_seconds = retry_seconds
        self._lock = threading.Lock()
        self._entries: dict[Hashable, _Entry[T]] = {}

    def get(self, key: Hashable, request: Callable[[], T | Failure | None]) -> T | None:
        """Return the cached answer, or else that of ``request``. After a failure, keep the old answer until a retry."""
        now = self._clock().monotonic
        with self._lock:
            entry = self._entries.get(key) or _Entry(None, expires=-inf)
            if now < entry.expires:
                return entry.answer
            # Set the time of the retry first, so that no other thread sends the same request meanwhile.
            self._put(key, _Entry(entry.answer, expires=now + self._retry_seconds))
        answer = request()
        if isinstance(answer, Failure):
            return entry.answer
        with self._lock:
            self._put(key, _Entry(answer, expires=now + self._keep_seconds(answer)))
        return answer

    def _put(self, key: Hashable, entry: _Entry[T]) -> None:
        self._entries[key] = entry
        if len(self._entries) > MAX_TOKENS:
            oldest = next(iter(self._entries))
            del self._entries[oldest]
