"""What a source is: an endpoint of the agent that is polled, and how its replies become answers or failures."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Generic, Protocol, TypeVar

from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.decoding import ERRORS
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.reply import Reply, Send
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.statuses import classify_status


class Answer(Protocol):
    """A decoded reply."""

    @property
    def invalid_fields(self) -> tuple[str, ...]:
        """The names of the fields that could not be decoded."""

    @property
    def omitted(self) -> Mapping[str, int]:
        """How many values of each kind were left out because of a limit."""


A = TypeVar("A", bound=Answer)
T = TypeVar("T")

Get = Callable[[str, float], A | Failure]
"""Sends ``GET path`` with a timeout in seconds, and decodes the reply."""

Poll = Callable[[Send, Clock, float, A | None], A | Failure]
"""Sends all requests of one poll. The arguments are those of ``Source.poll``."""


class TooMany(ValueError):
    """The reply lists more items than any real agent would. The message names the items and the limit."""


class NoLeader(Exception):
    """The server knows no leader, so its copy of the cluster's state may be out of date."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Source(Generic[A]):
    """An endpoint of the agent that is polled, and everything that is specific to it."""

    name: str
    """The value of the label ``source``."""
    path: str
    decode: Callable[[Reply], A]
    """Turns a reply into an answer. May raise TooMany, NoLeader, or one of ``ERRORS`` for an invalid body."""
    statuses: tuple[int, ...] = (200,)
    """The HTTP statuses whose body is decoded. Any other status is a failure."""
    body_limit: int = MIB
    """The maximum size of a response body, in bytes, both before and after decompression."""
    accepts_gzip: bool = False
    """Whether the agent is asked to compress its responses. That pays only for long lists."""
    permission: str = ""
    """The ACL capability that the token needs."""
    verdicts: tuple[str, ...] = ()
    """The names of the verdicts that depend on the answers."""
    role: Role | None = None
    """The role of the agents that are polled, or None to poll all agents."""
    needs_leader: bool = False
    """Whether an agent is polled only while it reaches its leader."""
    optional: bool = False
    """Whether a setting must enable the source."""
    requests: Callable[[Get[A], Clock, float, A | None], A | Failure] | None = None
    """The function that sends the requests of one poll, or None if a poll is a single ``GET path``.

    Its arguments are a ``Get``, the clock, the timeout in seconds for all requests, and the previous answer.
    """

    def __str__(self) -> str:
        return self.name

    def applies_to(self, roles: Collection[Role]) -> bool:
        """Return whether agents with these roles are polled."""
        return self.role is None or self.role in roles

    def poll(self, send: Send, clock: Clock, seconds: float, previous: A | None = None) -> A | Failure:
        """Poll the source once, with a timeout of ``seconds`` for all its requests together.

        ``previous`` is the newest answer. It is returned again if the agent reports that nothing has changed.
        """
        if self.requests:
            return self.requests(partial(self._get, send), clock, seconds, previous)
        return self._get(send, self.path, seconds)

    def _get(self, send: Send, path: str, seconds: float) -> A | Failure:
        reply = send(path, seconds, self.body_limit, accepts_gzip=self.accepts_gzip)
        if isinstance(reply, Failure):
            return reply
        return self.read(reply)

    def read(self, reply: Reply) -> A | Failure:
        """Return the answer in a reply, or the failure that its status or its body means."""
        return read_reply(reply, self.decode, self.statuses)


def read_reply(reply: Reply, decode: Callable[[Reply], T], statuses: Collection[int]) -> T | Failure:
    """Return a reply decoded by ``decode``, or the failure that its status or its body means.

    Only a reply with one of the ``statuses`` is decoded. ``decode`` may raise what ``Source.decode`` may raise.
    """
    if reply.status not in statuses:
        return classify_status(reply)
    try:
        return decode(reply)
    except TooMany as error:
        return Failure(FailureReason.TOO_LARGE, str(error))
    except NoLeader:
        return Failure(FailureReason.STATUS, "the server knows no leader", is_leaderless=True)
    except ERRORS as error:
        if reply.status != 200:
            # An accepted status such as 500 can also come with an error message instead of the JSON.
            return classify_status(reply)
        return Failure(FailureReason.DECODE, _describe_decode_error(error))


def _describe_decode_error(error: Exception) -> str:
    """Return a detail that does not quote the body."""
    # The messages of msgspec can quote the body. Our own decoders raise plain ValueErrors, which never quote it.
    if type(error) is ValueError:
        return str(error)
    return "response is not the expected JSON"
