"""Lines that say what a long command is doing. They go to standard error, so that its results can be redirected."""

from __future__ import annotations

import sys
import time

_BEGAN = time.monotonic()


def announce(activity: str) -> None:
    """Print what begins now, after the minutes and seconds for which the command has run."""
    minutes, seconds = divmod(int(time.monotonic() - _BEGAN), 60)
    print(f"[{minutes}:{seconds:02}] {activity}", file=sys.stderr, flush=True)
