"""The work of a task, counted in lines, calls and iterations that Python executes: no other process affects it."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any


def work(task: Callable[[], object], package: str = "") -> int:
    """Return the number of lines, calls and iterations that ``task`` takes in this thread alone.

    With a ``package``, count only the work in its modules.
    """
    count = 0

    def trace(_frame: FrameType, _event: str, _argument: object) -> Any:
        nonlocal count
        count += 1
        return trace

    def trace_call(frame: FrameType, event: str, argument: object) -> Any:
        if frame.f_globals.get("__name__", "").startswith(package):
            return trace(frame, event, argument)
        return None

    # A collection would run the finalizers of other tests' garbage in this thread, and their lines would count.
    was_collecting = gc.isenabled()
    gc.disable()
    previous = sys.gettrace()
    sys.settrace(trace_call)
    try:
        task()
    finally:
        sys.settrace(previous)
        if was_collecting:
            gc.enable()
    return count
