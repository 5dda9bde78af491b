"""Logging: one line per event on standard error, as logfmt or JSON, with a rate limit for lines that repeat.

Only the exporter's own code writes to the log. The messages of libraries and of unexpected exceptions are left out,
because they can contain a token or a text from an agent.
"""

from __future__ import annotations

import json
import logging
import re
import sys
import threading
import time
from collections.abc import Hashable, Iterator, MutableMapping
from dataclasses import dataclass
from datetime import UTC, datetime
from types import TracebackType
from typing import Any

from nomad_exporter.base import stacks
from nomad_exporter.base.log_queue import LineQueue
from nomad_exporter.base.text import is_printable

LEVEL_NUMBERS = {"debug": logging.DEBUG, "info": logging.INFO, "warn": logging.WARNING, "error": logging.ERROR}
"""Python's level for each of the names that Prometheus uses."""

LEVELS = tuple(LEVEL_NUMBERS)

_STANDARD_ERROR = 2


_LEVEL_NAMES = {number: name for name, number in LEVEL_NUMBERS.items()}
_NEEDS_NO_QUOTES = re.compile(r"[^\s\"=\\\x00-\x1f\x7f]+")

QUIET_SECONDS = 60.0
"""How long the repeats of an event are suppressed after the event was logged."""

MAX_LIMITED_EVENTS = 100
"""How many different events have a limit of their own. All further events share one limit."""

_FURTHER_EVENTS = object()


@dataclass(slots=True)
class _QuietPeriod:
    ends_at: float
    suppressed: int = 0


class RepeatLimit:
    """Admits each event once in ``QUIET_SECONDS``, and counts its repeats. Safe for threads."""

    def __init__(self) -> None:
        # Reentrant, because the garbage collector can log an error of asyncio while this thread holds the lock.
        self._lock = threading.RLock()
        self._periods: dict[Hashable, _QuietPeriod] = {}

    def admit(self, key: Hashable, now: float) -> int | None:
        """Record the event ``key`` at ``now``, in monotonic seconds.

        Return None if the event is to be suppressed. Otherwise, return how many repeats were suppressed since the event
        was last admitted.
        """
        with self._lock:
            if key not in self._periods and len(self._periods) >= MAX_LIMITED_EVENTS:
                key = _FURTHER_EVENTS
            period = self._periods.setdefault(key, _QuietPeriod(ends_at=now))
            if now < period.ends_at:
                period.suppressed += 1
                return None
            self._periods[key] = _QuietPeriod(ends_at=now + QUIET_SECONDS)
            return period.suppressed


_internal_errors = RepeatLimit()


class Logger(logging.LoggerAdapter[logging.Logger]):
    """A logger whose keyword arguments are the fields of the line, as in ``log.info("reloaded", agents=3)``."""

    def process(self, msg: Any, kwargs: MutableMapping[str, Any]) -> tuple[Any, MutableMapping[str, Any]]:
        kwargs.pop("exc_info", None)  # A handler would print the message of the exception.
        return msg, {"extra": {"fields": kwargs}}

    def internal_error(self, error: BaseException, during: str, **fields: Any) -> None:
        """Log an exception that only a bug can cause, with its type and its stack but never with its message.

        ``during`` names the work that failed, such as "poll". Exceptions of the same type and from the same place
        are logged at a limited rate. The next such line has the number of suppressed repeats.
        """
        suppressed = _internal_errors.admit(_origin(error), time.monotonic())
        if suppressed is None:
            return
        if suppressed:
            fields["suppressed"] = suppressed
        self.error(
            "internal error", during=during, **fields, error=type(error).__name__, stack=stacks.format_stack(error)
        )


def _origin(error: BaseException) -> Hashable:
    """Return what the repeats of an error have in common: the type, and the innermost frame in the exporter's code."""
    frames = stacks.list_frames(error)
    # Different bugs can end in the same function of a library, so a library's frame is only the fallback.
    candidates = [frame for frame in frames if frame.is_in_exporter] or frames
    innermost = candidates[0] if candidates else None
    return type(error).__name__, innermost


def get_logger(name: str) -> Logger:
    """Return the logger of the module ``name``."""
    return Logger(logging.getLogger(name))


_log = get_logger(__name__)


class JsonFormatter(logging.Formatter):
    """Formats a record as a JSON object whose values are strings."""

    def format(self, record: logging.LogRecord) -> str:
        return json.dumps(dict(_fields(record)))


class LogfmtFormatter(logging.Formatter):
    """Formats a record as ``time=… level=info msg="…" agent=…``."""

    def format(self, record: logging.LogRecord) -> str:
        return " ".join(f"{key}={_quote(value)}" for key, value in _fields(record))


_FORMATTERS = {"logfmt": LogfmtFormatter, "json": JsonFormatter}

FORMATS = tuple(_FORMATTERS)


def set_up_early() -> None:
    """Log errors to standard error as logfmt, for the time before ``set_up`` and for commands that never call it.

    From now on, an exception is logged as an internal error if it ends a thread, if a finalizer raises it, or if a
    library catches it. Python would print these exceptions with their messages.
    """
    handler = logging.StreamHandler()
    handler.setFormatter(LogfmtFormatter())
    _use_handler(handler, logging.ERROR)
    logging.getLogger().addHandler(_LibraryErrors(logging.ERROR))
    sys.excepthook = _log_end_of_main_thread
    threading.excepthook = _log_end_of_thread
    sys.unraisablehook = _log_error_of_finalizer
    # If a line cannot be written, Python would print the exception that is being handled, with its message.
    logging.raiseExceptions = False


def set_up(level: str, log_format: str) -> LineQueue:
    """Log the exporter's records of ``level`` and above to standard error, and return the queue of the lines.

    ``level`` is one of ``LEVELS``, and ``log_format`` is one of ``FORMATS``. A second call replaces the first.
    """
    handler = LineQueue(_STANDARD_ERROR)
    handler.setFormatter(_FORMATTERS[log_format]())
    _use_handler(handler, LEVEL_NUMBERS[level])
    # Without any handler at the root, Python would print the records and the warnings of libraries.
    logging.getLogger().addHandler(logging.NullHandler())
    logging.captureWarnings(capture=True)
    return handler


def _use_handler(handler: logging.Handler, level: int) -> None:
    """Send the exporter's records of ``level`` and above to ``handler``, and to no other handler."""
    logger = logging.getLogger("nomad_exporter")
    logger.handlers = [handler]
    logger.propagate = False
    logger.setLevel(level)


def _log_end_of_main_thread(_: type[BaseException], error: BaseException, __: TracebackType | None) -> None:
    _log.internal_error(error, during="thread", thread=threading.main_thread().name)


def _log_end_of_thread(ended: threading.ExceptHookArgs) -> None:
    if ended.exc_value is not None:
        name = ended.thread.name if ended.thread else ""
        _log.internal_error(ended.exc_value, during="thread", thread=name)


def _log_error_of_finalizer(unraisable: sys.UnraisableHookArgs) -> None:
    if unraisable.exc_value is not None:
        _log.internal_error(unraisable.exc_value, during="finalizer")


class _LibraryErrors(logging.Handler):
    """Turns the exceptions that libraries log into internal errors, and drops the libraries' own text.

    uvicorn, the event loop and apscheduler catch the exceptions of the functions that they call, and only log them.
    """

    def handle(self, record: logging.LogRecord) -> bool:
        """Emit ``record`` without taking the lock of this handler."""
        # The garbage collector can log an error of asyncio in a thread that holds another lock of the log. That thread
        # would wait for this handler's lock, while a thread in ``emit`` waits for the other lock.
        self.emit(record)
        return True

    def emit(self, record: logging.LogRecord) -> None:
        error = record.exc_info[1] if record.exc_info else None
        # CancelledError is no Exception and no bug: uvicorn logs it for each response that a stop cuts short.
        if isinstance(error, Exception):
            _log.internal_error(error, during="callback", library=record.name)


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
