"""The validity of ACL tokens: a workload identity contains its own, any other is known to the servers."""

from __future__ import annotations

import base64
import threading
from dataclasses import dataclass
from datetime import datetime
from math import inf
from typing import NamedTuple

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply, Send
from nomad_exporter.nomad.sizes import KIB

# With ?stale, the server that responds needs no leader.
PATH = "/v1/acl/token/self?stale"


class Validity(NamedTuple):
    """When a token was issued and when it expires, in Unix time."""

    issued: float
    expires: float

    @property
    def seconds(self) -> float:
        """The whole time for which the token is valid."""
        return self.expires - self.issued


class _Claims(msgspec.Struct):
    iat: float
    exp: float


class _Token(msgspec.Struct, rename="pascal"):
    create_time: datetime
    expiration_time: datetime | None = None


_CLAIMS, _TOKEN = Decoder(_Claims), Decoder(_Token)


def is_identity(token: Secret) -> bool:
    """Return whether a token is a workload identity, which is a JSON Web Token."""
    return token.reveal().count(".") == 2


def read_identity(token: Secret) -> Validity | None:
    """Return the validity that a workload identity claims; None if it claims none."""
    payload = token.reveal().split(".")[1]
    try:
        claims = _CLAIMS.decode(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
    except (ValueError, msgspec.MsgspecError):
        return None
    return Validity(claims.iat, claims.exp)


def request_validity(send: Send, seconds: float) -> Validity | Failure | None:
    """Request the validity of the token that ``send`` sends; None if it has no end, or if the agent does not know.

    Any status other than 200 and 404 is a failure: after an election or a rate limit, the agent may know the validity.
    """
    reply = send(PATH, seconds, 64 * KIB)
    if isinstance(reply, Failure):
        return reply
    if reply.status == 404:
        return None
    if reply.status != 200:
        return Failure(FailureReason.STATUS, f"HTTP {reply.status}")
    return _decode(reply)


def _decode(reply: Reply) -> Validity | None:
    """Return the validity in a reply. The body also contains the token itself, so nothing else is read of it."""
    try:
        token = _TOKEN.decode(reply.body)
    except msgspec.MsgspecError:
        return None
    if token.expiration_time is None:
        return None
    return Validity(token.create_time.timestamp(), token.expiration_time.timestamp())


# One request for each token and cluster, beside the polls of ``self``.


MAX_SECONDS = 1.0
"""The maximum timeout of a request; a client that reaches no server responds only after five seconds."""

RETRY_SECONDS = 600.0
"""The time until a failed request is repeated."""

MAX_TOKENS = 10_000
"""The maximum number of tokens that are remembered; beyond it, the oldest are forgotten."""


@dataclass(frozen=True, slots=True)
class _Known:
    """What is known of a token until ``due``, in monotonic time; the next request is then due."""

    validity: Validity | None
    due: float


class Tokens:
    """The validity of each token in each cluster. Safe for threads."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._known: dict[tuple[str, Secret], _Known] = {}

    def find(self, cluster: str, token: Secret, send: Send, seconds: float) -> Validity | None:
        """Return the validity of a token; None if it has no end, or if it is not known.

        The first call for a token of a cluster sends a request, with the timeout ``seconds``. The answer is cached. If
        the request fails, the first call after ``RETRY_SECONDS`` repeats it.
        """
        if is_identity(token):
            return read_identity(token)
        key, now = (cluster, token), self._clock().monotonic
        with self._lock:
            known = self._known.get(key, _Known(None, -inf))
            if now < known.due:
                return known.validity
            # Meanwhile, nobody else sends the request.
            self._remember(key, _Known(known.validity, now + RETRY_SECONDS))
        answer = request_validity(send, min(seconds, MAX_SECONDS))
        if isinstance(answer, Failure):
            return known.validity
        with self._lock:
            self._remember(key, _Known(answer, inf))
        return answer

    def _remember(self, key: tuple[str, Secret], known: _Known) -> None:
        self._known[key] = known
        if len(self._known) > MAX_TOKENS:
            del self._known[next(iter(self._known))]
