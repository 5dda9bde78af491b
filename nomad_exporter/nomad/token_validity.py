"""When an ACL token expires, and its accessor ID.

A workload identity contains the time of its expiry. For other tokens, the servers are asked.
"""

from __future__ import annotations

import base64
from datetime import datetime
from typing import Annotated, NamedTuple

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.decoding import ERRORS, UUID
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Send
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


_Time = Annotated[datetime, msgspec.Meta(tz=True)]
"""A time with a time zone. Other times have no definite Unix time."""


class _Token(msgspec.Struct, rename="pascal"):
    create_time: _Time
    expiration_time: _Time | None = None
    accessor_id: str = msgspec.field(default="", name="AccessorID")


_CLAIMS = Decoder(_Claims)
_TOKEN = Decoder(_Token)


def is_identity(token: Secret) -> bool:
    """Return whether a token is a workload identity, which is a JSON Web Token."""
    return token.reveal().count(".") == 2


def read_identity(token: Secret) -> Validity | None:
    """Return the validity that a workload identity claims, or None if it has no such claims."""
    payload = token.reveal().split(".")[1]
    padding = "=" * (-len(payload) % 4)  # A JSON Web Token omits the padding of base64.
    try:
        claims = _CLAIMS.decode(base64.urlsafe_b64decode(payload + padding))
    except ERRORS:
        return None
    return Validity(claims.iat, claims.exp)


def request_validity(send: Send, seconds: float) -> Validity | Failure | None:
    """Request the validity of the token that ``send`` sends. Return None if it does not expire, or is not known."""
    token = _request_token(send, seconds)
    if isinstance(token, Failure):
        return token
    if token is None or token.expiration_time is None:
        return None
    return Validity(token.create_time.timestamp(), token.expiration_time.timestamp())


def request_accessor_id(token: Secret, send: Send, seconds: float) -> str | None:
    """Request the ID by which operators list and delete the ``token`` that ``send`` sends. None if it is not known."""
    description = _request_token(send, seconds)
    if not isinstance(description, _Token):
        return None
    # The ID is logged, so a lying agent must not be able to put the secret in its place.
    if not UUID.fullmatch(description.accessor_id) or description.accessor_id == token.reveal():
        return None
    return description.accessor_id


def _request_token(send: Send, seconds: float) -> _Token | Failure | None:
    """Request the description of the token. The body also contains the token itself, which is not decoded.

    Return None if the agent does not know the token, or if the body is no description. Any status other than 200 and
    404 is a failure, because a retry may succeed after an election or a rate limit.
    """
    reply = send(PATH, seconds, 64 * KIB)
    if isinstance(reply, Failure):
        return reply
    if reply.status == 404:
        return None
    if reply.status != 200:
        return Failure(FailureReason.STATUS, f"HTTP {reply.status}")
    try:
        return _TOKEN.decode(reply.body)
    except ERRORS:
        return None
