"""Requests, and the session that sends the requests of one poll under one deadline."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Generic, TypeVar

from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.bounded import TooMany
from nomad_exporter.nomad.decoding import ERRORS
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import JobsToken, Reply, Send, decode_date
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.statuses import classify_status

T = TypeVar("T")

_OUT_OF_TIME = Failure(FailureReason.TIMEOUT, "no time left to send the request")


class NoLeader(Exception):
    """The server knows no leader, so its copy of the cluster's state may be out of date."""


@dataclass(frozen=True, eq=False)
class NomadRequest(Generic[T]):
    """A GET request, and the decoding of its reply."""

    path: str
    """The path with its query."""
    decode: Callable[[Reply], T]
    """Turns a reply into a value. May raise TooMany, NoLeader, or one of ``ERRORS`` for an invalid body."""
    _: KW_ONLY
    statuses: tuple[int, ...] = (200,)
    """The HTTP statuses whose body is decoded. Any other status is a failure."""
    body_limit: int = MIB
    """The maximum size of a response body, in bytes, both before and after decompression."""
    accepts_gzip: bool = False
    """Whether the agent is asked to compress its response. That pays only for long lists."""
    out_of_time: Failure = _OUT_OF_TIME
    """The outcome if the session has no time left for this request."""

    def read(self, reply: Reply) -> T | Failure:
        """Return the decoded reply, or the failure that its status or its body means."""
        if reply.status not in self.statuses:
            return classify_status(reply)
        try:
            return self.decode(reply)
        except TooMany as error:
            return Failure(FailureReason.TOO_LARGE, str(error))
        except NoLeader:
            return Failure(FailureReason.STATUS, "the server knows no leader", is_leaderless=True)
        except ERRORS as error:
            if reply.status != 200:
                # An accepted status such as 500 can also come with an error message instead of the JSON.
                return classify_status(reply)
            return Failure(FailureReason.DECODE, _describe_decode_error(error))


class Session:
    """Sends requests to one agent. All requests together may take ``timeout`` seconds."""

    def __init__(self, send: Send, clock: Clock, timeout: float) -> None:
        self._send = send
        self._clock = clock
        self._has_sent = False
        self.timeout = timeout
        self.request_timeout = math.inf
        """The seconds that each further request may take at most, however much time is left."""
        self.began = clock()
        self.transferred_size = 0
        """How many bytes the agent has sent for the bodies of all replies."""
        self.date: float | None = None
        """The Unix time of the newest reply by the agent's clock, if that reply has a date."""

    @property
    def seconds_left(self) -> float:
        """The time until the deadline. It is negative after the deadline."""
        return self.timeout - self._clock().since(self.began)

    def branch(self, send: Send, timeout: float) -> Session:
        """Return a session that sends its requests elsewhere. It begins now, and cannot outlast this session."""
        return Session(send, self._clock, max(0.0, min(timeout, self.seconds_left)))

    def get(self, request: NomadRequest[T], *, with_jobs_token: JobsToken = False) -> T | Failure:
        """Send a request unless the deadline has passed, and return its decoded reply."""
        # The first request gets the exact timeout, so that its failure names the duration that the user has set.
        seconds = self.seconds_left if self._has_sent else self.timeout
        if seconds <= 0:
            return request.out_of_time
        self._has_sent = True
        reply = self._send(
            request.path,
            min(seconds, self.request_timeout),
            request.body_limit,
            accepts_gzip=request.accepts_gzip,
            with_jobs_token=with_jobs_token,
        )
        if isinstance(reply, Failure):
            return reply
        self.transferred_size += reply.transferred_size
        self.date = decode_date(reply)
        return request.read(reply)


Read = Callable[[Session], T | Failure]
"""Sends one or several requests through a session, and returns what the replies say together."""


def _describe_decode_error(error: Exception) -> str:
    """Return a detail that does not quote the body."""
    # The messages of msgspec can quote the body. Our own decoders raise plain ValueErrors, which never quote it.
    if type(error) is ValueError:
        return str(error)
    return "response is not the expected JSON"
