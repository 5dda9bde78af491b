"""What a source is: an endpoint of the agent that is polled, and how its replies become answers or failures."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Generic, Protocol, TypeVar, cast

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.clock import Clock
from nomad_exporter.base.text import printable
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role

KIB, MIB = 1024, 1024 * 1024


def format_size(size: int) -> str:
    """Return a number of bytes, such as ``64 KiB`` or ``1 MiB``."""
    return f"{size // MIB} MiB" if size % MIB == 0 else f"{size // KIB} KiB"


class Answer(Protocol):
    """A decoded reply.

    ``invalid_fields`` names the fields that could not be decoded. ``omitted`` is the number of values that were left
    out because of a limit, by what they are.
    """

    @property
    def invalid_fields(self) -> tuple[str, ...]: ...

    @property
    def omitted(self) -> Mapping[str, int]: ...


A = TypeVar("A", bound=Answer)


@dataclass(frozen=True, slots=True)
class Reply:
    """An HTTP response: its status, its complete body, and its headers by name in lower case."""

    status: int
    body: bytes
    headers: Mapping[bytes, bytes] = field(default_factory=dict, compare=False)
    has_sent_token: bool = field(default=True, compare=False, kw_only=True)
    """Whether the request had an ACL token."""


class NoLeader(Exception):
    """The reply of a server that knows no leader, to a request for what only a leader changes."""


GATEWAY_STATUSES = (502, 503, 504)
"""Statuses with which a gateway reports that the agent behind it does not respond."""

# No version of Nomad returns these statuses from an endpoint that is polled, but a gateway may change the status of a
# response of Nomad. An error page of the gateway may contain such texts, but begins with none of them.
NOMAD_ERRORS = (
    b'{"client":',
    b'{"server":',
    b"acl token",
    b"failed to resolve acl token",
    b"invalid method",
    b"no cluster leader",
    b"no path to region",
    b"no servers",
    b"not ready to serve consistent reads",
    b"permission denied",
    b"rpc error",
    b"server error authenticating request",
    b"your ip is issuing too many concurrent connections",
)
"""What Nomad's health checks and plain-text errors begin with, in lower case."""

# A client resolves the token through its servers. If no server responds, its error names the token, too: "failed to
# resolve ACL token: rpc error: failed to get conn: …".
TOKEN_ERRORS = (
    b"acl token not found",
    b"acl token expired",
    b"acl token lookup failed",
    b"failed to parse signed token",
    b"failed to verify token",
    b"invalid signature",
    b"invalid claims",
)
"""What Nomad's errors about the token itself contain, in lower case."""

ANONYMOUS_REMEDY = (
    "Create an ACL token with the read-only policy in docs/security.md. Save its Secret ID in a file, and set "
    "--nomad.token-file to that file. You can also set NOMAD_TOKEN, or token_file for one agent in --config.file."
)
"""The remedy if a request without a token is denied."""

Send = Callable[[str, float, int], Reply | Failure]
"""Sends ``GET path`` with a timeout in seconds and a maximum size of the response body in bytes."""

Get = Callable[[str, float], A | Failure]
"""Sends ``GET path`` with a timeout in seconds, and decodes the reply."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Source(Generic[A]):
    """An endpoint of the agent that is polled, and everything that is specific to it."""

    name: str
    """The label ``source``."""
    path: str
    decode: Callable[[Reply], A]
    """Raises one of ``ERRORS`` for what is no answer, TooMany for a long one, and NoLeader if it may be old."""
    statuses: tuple[int, ...] = (200,)
    """The HTTP statuses of an answer."""
    body_limit: int = MIB
    """The maximum size of a response body, in bytes."""
    permission: str = ""
    """The ACL capability that the token needs."""
    verdicts: tuple[str, ...] = ()
    """The names of the verdicts that depend on the answers."""
    role: Role | None = None
    """The role of the agents that are polled; None for all agents."""
    needs_leader: bool = False
    """Whether an agent is polled only while it reaches its leader."""
    once_per_region: bool = False
    """Whether only one agent of each region is polled."""
    optional: bool = False
    """Whether a setting must enable the source."""
    requests: Callable[[Get[A], Clock, float, A | None], A | Failure] | None = None
    """Sends the requests of one poll within a timeout, given the previous answer; None for a single GET."""

    def __str__(self) -> str:
        return self.name

    def applies_to(self, roles: Collection[Role]) -> bool:
        """Return whether agents with these roles are polled."""
        return self.role is None or self.role in roles

    def poll(self, send: Send, clock: Clock, seconds: float, previous: A | None = None) -> A | Failure:
        """Poll the source once, with a timeout of ``seconds`` for all its requests together.

        ``previous`` is the newest answer; it is returned again if the agent reports that nothing has changed.
        """
        if self.requests:
            return self.requests(partial(self._get, send), clock, seconds, previous)
        return self._get(send, self.path, seconds)

    def _get(self, send: Send, path: str, seconds: float) -> A | Failure:
        reply = send(path, seconds, self.body_limit)
        return reply if isinstance(reply, Failure) else self.read(reply)

    def read(self, reply: Reply) -> A | Failure:
        """Return the answer in a reply, or the failure that its status or its body means."""
        if reply.status not in self.statuses:
            return _classify_status(reply)
        try:
            return self.decode(reply)
        except TooMany as error:
            return Failure(FailureReason.TOO_LARGE, str(error))
        except NoLeader:
            return Failure(FailureReason.STATUS, "the server knows no leader", is_void=True)
        except ERRORS as error:
            if reply.status != 200:
                return _classify_status(reply)
            # Messages of msgspec can quote the body. Those of the decoders are plain ValueErrors and never do.
            detail = str(error) if type(error) is ValueError else "response is not the expected JSON"
            return Failure(FailureReason.DECODE, detail)


def _classify_status(reply: Reply) -> Failure:
    """Return the failure for an HTTP status; the body is only searched for fixed phrases of Nomad."""
    text = reply.body[:4096].lower()
    is_about_token = any(error in text for error in TOKEN_ERRORS)
    has_foreign_body = not (is_about_token or text.startswith(NOMAD_ERRORS))
    if reply.status in (401, 403) and not reply.has_sent_token:
        detail = f"HTTP {reply.status}: permission denied, and no token is set"
        return Failure(FailureReason.UNAUTHORIZED, detail, has_foreign_body=has_foreign_body, remedy=ANONYMOUS_REMEDY)
    if reply.status in (401, 403) or (reply.status == 500 and is_about_token):
        detail = f"HTTP {reply.status}: token rejected, or without permission"
        return Failure(FailureReason.UNAUTHORIZED, detail, has_foreign_body=has_foreign_body)
    if reply.status == 400 and b"http request to an https server" in text:
        return Failure(FailureReason.TLS, "agent speaks HTTPS, but its address starts with http://")
    if reply.status == 407:
        return Failure(FailureReason.PROXY, "HTTP 407: the proxy requires authentication")
    if 300 <= reply.status < 400:
        return Failure(FailureReason.REDIRECT, f"HTTP {reply.status}: redirects are not followed")
    if reply.status in GATEWAY_STATUSES and has_foreign_body:
        return Failure(FailureReason.GATEWAY, f"HTTP {reply.status}, not from Nomad", status=reply.status)
    detail = f"HTTP {reply.status}"
    return Failure(FailureReason.STATUS, detail, status=reply.status, has_foreign_body=has_foreign_body)


# Decoding field by field, so that an invalid field loses only its own value.


T = TypeVar("T")

# Every decoder is built at import: msgspec builds the type information of a Struct at its first use, and crashes the
# process if two threads do so at the same time.
TEXT = Decoder(str)
INTEGER = Decoder(int)
BOOLEAN = Decoder(bool)
OBJECT = Decoder(dict[str, msgspec.Raw])

TEXT_LIMIT = 300
"""Maximum length of a text, in bytes of UTF-8; the longest host name with a port has 259."""

INTEGER_LIMIT = 2**31
"""Maximum absolute value of an integer; greater than any count or version of Nomad."""

INVALID_FIELDS_LIMIT = 1000
"""Maximum number of invalid fields recorded for one body."""

ERRORS = (msgspec.MsgspecError, ValueError, RecursionError)
"""Every exception that msgspec raises for a body: UnicodeDecodeError and RecursionError are not wrapped."""


class TooMany(ValueError):
    """An answer that lists more items than any real one; the message names the items and the limit."""


def _is_longer(text: str, limit: int) -> bool:
    return len(text) > limit or (not text.isascii() and len(text.encode()) > limit)


class LenientDecoder:
    """A decoder for the fields of one body; ``invalid_fields`` names those that could not be decoded."""

    def __init__(self) -> None:
        self.invalid_fields: list[str] = []

    def mark_invalid(self, field: str) -> None:
        """Record ``field`` as invalid, up to ``INVALID_FIELDS_LIMIT`` fields."""
        if len(self.invalid_fields) < INVALID_FIELDS_LIMIT:
            self.invalid_fields.append(field)

    def read(self, raw: msgspec.Raw, decoder: Decoder[T], field: str, limit: int = TEXT_LIMIT) -> T | None:
        """Return ``raw`` decoded by ``decoder``; None if it is missing, null or invalid.

        An invalid value is recorded under the name ``field``. A text is made printable; ``limit`` is its maximum length
        in bytes.
        """
        content = bytes(raw)
        if content in (b"", b"null"):
            return None
        try:
            value = decoder.decode(content)
        except ERRORS:
            self.mark_invalid(field)
            return None
        if (isinstance(value, str) and _is_longer(value, limit)) or (
            isinstance(value, int) and abs(value) > INTEGER_LIMIT
        ):
            self.mark_invalid(field)
            return None
        # Labels, messages and pages are read in terminals, too.
        return cast(T, printable(value)) if isinstance(value, str) else value

    def text(self, raw: msgspec.Raw, field: str) -> str:
        """Return ``raw`` decoded as a text; empty if it is missing, null or invalid."""
        return self.read(raw, TEXT, field) or ""
