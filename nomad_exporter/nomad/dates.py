"""The header ``Date``, which shows the clock of the agent that has answered."""

from __future__ import annotations

from datetime import UTC
from email.utils import parsedate_to_datetime
from functools import lru_cache

from nomad_exporter.nomad.reply import Reply

_LENGTH = len("Wed, 30 Dec 2026 11:00:00 GMT")
_PLAUSIBLE_YEARS = range(2015, 2100)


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
