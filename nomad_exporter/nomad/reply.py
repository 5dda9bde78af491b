"""The HTTP response of an agent, and the function that requests it. Sources need nothing else of the HTTP client."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import Protocol

from nomad_exporter.nomad.failures import Failure


@dataclass(frozen=True, slots=True)
class Reply:
    """An HTTP response with its complete body."""

    status: int
    body: bytes
    headers: Mapping[bytes, bytes] = field(default_factory=dict, compare=False)
    """The headers, by name in lower case."""
    _: KW_ONLY
    has_sent_token: bool = field(default=True, compare=False)
    """Whether the request had an ACL token."""


class Send(Protocol):
    """A function that sends a request to one agent."""

    def __call__(self, path: str, seconds: float, body_limit: int, /) -> Reply | Failure:
        """Send ``GET path`` with a timeout of ``seconds``, and read a body of at most ``body_limit`` bytes."""
