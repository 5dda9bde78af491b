"""Where an exception was raised, as one line for a bug report.

The line contains only names from the source code. The message of an exception and the values of variables are left
out, because they can contain a token or a text from an agent.
"""

from __future__ import annotations

import traceback
from pathlib import Path
from types import FrameType
from typing import NamedTuple

INNER_FRAMES = 15
"""How many frames of a long stack are shown from its inner end, where the exception was raised."""

OUTER_FRAMES = 5
"""How many frames of a long stack are shown from its outer end, where the exception was caught."""

MAX_CAUSES = 3
"""How many of the earlier exceptions that led to an exception are shown."""


class StackFrame(NamedTuple):
    """A place in the source code."""

    file: str
    """The path of the file, beginning with its top-level package, such as ``nomad_exporter/base/logs.py``."""
    line: int
    function: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line} {self.function}"

    @property
    def is_in_exporter(self) -> bool:
        """Whether the place is in the code of the exporter, and not in a library."""
        return self.file.startswith("nomad_exporter/")


def list_frames(error: BaseException) -> list[StackFrame]:
    """Return the frames that ``error`` has passed, beginning with the frame that raised it."""
    frames = [
        StackFrame(_relative_path(frame), line, frame.f_code.co_name)
        for frame, line in traceback.walk_tb(error.__traceback__)
    ]
    frames.reverse()
    return frames


def format_stack(error: BaseException) -> str:
    """Return the frames of ``error``, followed by the type and the frames of each exception that led to it.

    For example: ``a.py:7 inner < a.py:3 outer; caused by KeyError in b.py:12 find``.
    """
    parts = [_format_frames(error)]
    for _ in range(MAX_CAUSES):
        if error.__cause__ is not None:
            relation = "caused by"
            error = error.__cause__
        elif error.__context__ is not None:
            relation = "while handling"
            error = error.__context__
        else:
            break
        parts.append(f"{relation} {type(error).__name__} in {_format_frames(error)}")
    return "; ".join(parts)


def _format_frames(error: BaseException) -> str:
    """Return the frames of one exception, without the middle of a long stack."""
    frames = [str(frame) for frame in list_frames(error)]
    if not frames:
        return "unknown place"
    omitted = len(frames) - INNER_FRAMES - OUTER_FRAMES
    if omitted > 0:
        frames[INNER_FRAMES:-OUTER_FRAMES] = [f"({omitted} more)"]
    return " < ".join(frames)


def _relative_path(frame: FrameType) -> str:
    """Return the file of ``frame`` without the directory of the installation, which can contain a user's name."""
    name = Path(frame.f_code.co_filename).name
    module = frame.f_globals.get("__spec__")
    if module is None or not module.parent:  # A template, or a module outside of any package.
        return name
    return "/".join([*module.parent.split("."), name])
