"""The HTTP response of an agent, and the function that requests it. Sources need nothing else of the HTTP client."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC
from email.utils import parsedate_to_datetime
from functools import lru_cache
from typing import Protocol

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure

JobsToken = bool | Secret
"""Whether a request has the jobs token. A Secret is a tested jobs token, and replaces what the file has now."""

_LENGTH = len("Wed, 30 Dec 2026 11:00:00 GMT")
_PLAUSIBLE_YEARS = range(2015, 2100)


@dataclass(frozen=True, slots=True)
class Reply:
    """An HTTP response with its complete body."""

    status: int
    body: bytes
    headers: Mapping[bytes, bytes] = field(default_factory=dict, compare=False, repr=False)
    """The headers, by name in lower case. A faulty gateway can repeat a token in them."""
    _: KW_ONLY
    has_sent_token: bool = field(default=True, compare=False)
    """Whether the request had an ACL token."""
    has_sent_identity: bool = field(default=False, compare=False)
    """Whether the token of the request was a workload identity."""
    compressed_size: int | None = field(default=None, compare=False)
    """The size of the body before it was decompressed, or None if the agent did not compress it."""

    @property
    def transferred_size(self) -> int:
        """How many bytes the agent sent for the body."""
        if self.compressed_size is None:
            return len(self.body)
        return self.compressed_size


class Send(Protocol):
    """A function that sends a request to one agent."""

    def __call__(
        self,
        path: str,
        seconds: float,
        body_limit: int,
        /,
        *,
        accepts_gzip: bool = False,
        with_jobs_token: JobsToken = False,
    ) -> Reply | Failure:
        """Send ``GET path`` with a timeout of ``seconds``, and read a body of at most ``body_limit`` bytes.

        With ``accepts_gzip``, the agent may compress the body. The reply has the decompressed body.
        With ``with_jobs_token``, the agent's jobs token is sent instead of its agent token, if it has a jobs token.
        """


def decode_date(reply: Reply) -> float | None:
    """Return the Unix time of a reply, rounded down to a second. Return None if the reply has no plausible date."""
    header = reply.headers.get(b"date", b"")
    return _parse(header) if len(header) == _LENGTH else None


@lru_cache(maxsize=16)  # All agents send the same text during a second.
def _parse(header: bytes) -> float | None:
    try:
        date = parsedate_to_datetime(header.decode("ascii"))
    except (ValueError, OverflowError):
        return None
    if date.tzinfo != UTC or date.year not in _PLAUSIBLE_YEARS:
        return None
    return date.timestamp()
