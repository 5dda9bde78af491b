"""The formats of a log line. Both have the same fields, and write each record as exactly one line."""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Iterator
from datetime import UTC, datetime

from nomad_exporter.base.text import is_printable

LEVEL_NUMBERS = {"debug": logging.DEBUG, "info": logging.INFO, "warn": logging.WARNING, "error": logging.ERROR}
"""Python's level for each of the names that Prometheus uses."""

_LEVEL_NAMES = {number: name for name, number in LEVEL_NUMBERS.items()}
_NEEDS_NO_QUOTES = re.compile(r"[^\s\"=\\\x00-\x1f\x7f]+")


class LogfmtFormatter(logging.Formatter):
    """Formats a record as ``time=… level=info msg="…" agent=…``."""

    def format(self, record: logging.LogRecord) -> str:
        return " ".join(f"{key}={_quote(value)}" for key, value in _fields(record))


class JsonFormatter(logging.Formatter):
    """Formats a record as a JSON object whose values are strings."""

    def format(self, record: logging.LogRecord) -> str:
        return json.dumps(dict(_fields(record)))


def _fields(record: logging.LogRecord) -> Iterator[tuple[str, str]]:
    created = datetime.fromtimestamp(record.created, UTC)
    yield "time", created.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    yield "level", _LEVEL_NAMES.get(record.levelno, record.levelname.lower())
    yield "msg", record.getMessage()
    for key, value in getattr(record, "fields", {}).items():
        yield key, str(value)


def _quote(value: str) -> str:
    """Return ``value``, in quotes if necessary. Line breaks and control characters are escaped."""
    if not is_printable(value):
        return json.dumps(value, ensure_ascii=True)
    if _NEEDS_NO_QUOTES.fullmatch(value):
        return value
    return json.dumps(value, ensure_ascii=False)
