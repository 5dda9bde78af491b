"""Prints the answer to any question, as lines or as JSON."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol, Self, TypeVar


class _Answer(Protocol):
    @property
    def state(self) -> int: ...

    def downgraded(self) -> Self: ...


_A = TypeVar("_A", bound=_Answer)


@dataclass(frozen=True, slots=True, kw_only=True)
class Output:
    """The options ``--warn`` and ``--json``."""

    is_warning: bool
    is_json: bool

    def show(self, answer: _A, format_lines: Callable[[_A], str], format_json: Callable[[_A], str]) -> int:
        """Print an answer, and return the exit code."""
        if self.is_warning:
            answer = answer.downgraded()
        _print(format_json(answer) if self.is_json else format_lines(answer))
        return answer.state


def _print(text: str) -> None:
    """Print ``text``. Ignore a closed or full standard output, so that the exit code stays correct."""
    try:
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(errors="backslashreplace")
        print(text, flush=True)
    except OSError:
        # Python flushes standard output once more when it exits, which would fail and change the exit code.
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
