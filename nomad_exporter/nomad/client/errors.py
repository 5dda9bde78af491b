"""The exceptions of a request that gets no usable response. Their messages never quote the response."""

from __future__ import annotations

import ssl
from collections.abc import Iterator

from nomad_exporter.nomad.sizes import format_size

CLOSED_ERRORS = (ConnectionResetError, ConnectionAbortedError, BrokenPipeError, ssl.SSLEOFError, ssl.SSLZeroReturnError)
"""What a socket raises if the other side has closed the connection."""


class Dropped(Exception):
    """The connection ended before the first byte of a response. This is no OSError, which urllib3 would wrap."""


class TooManyBytes(Exception):
    """The body of a response is larger than ``limit`` bytes, before or after decompression."""

    def __init__(self, limit: int) -> None:
        super().__init__(f"response is larger than {format_size(limit)}")


class InvalidResponse(Exception):
    """A response is not valid, or has a form that the exporter does not accept. The message says why."""


def causes(error: BaseException) -> Iterator[BaseException]:
    """Return the exception and its causes, the innermost first."""
    found: list[BaseException] = []
    pending: list[object] = [error]
    while pending:
        candidate = pending.pop()
        if not isinstance(candidate, BaseException) or candidate in found:
            continue
        found.append(candidate)
        pending.extend(candidate.args)  # An exception of the library requests can have its cause as an argument.
        if not candidate.__suppress_context__:
            pending.append(candidate.__context__)
        pending.append(candidate.__cause__)
    return reversed(found)


def release(error: BaseException) -> None:
    """Drop the tracebacks of a handled exception and of its causes.

    The frames of urllib3 refer to their exceptions, so otherwise only the garbage collector would free them.
    """
    for cause in causes(error):
        cause.__traceback__ = None
