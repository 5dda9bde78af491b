"""The settings of Python's interpreter that keep one thread from stopping the others for long."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable

GC_THRESHOLDS = (700, 1, 2**30)
"""Make the garbage collector check new objects often, and leave the check of all objects to ``FullCollections``.

The collector starts when the number of objects has grown, but polls only replace objects. With the default thresholds,
new objects would pile up, and cause pauses of 50 ms with 5,000 agents.
"""

GC_CHECK_SECONDS = 30.0

MAX_GROWTH = 1.5
"""By what factor the memory may grow before all objects are checked."""

USUAL_SWITCH_SECONDS = 0.005
"""How long a thread that computes may keep another thread waiting. This is Python's default."""

SHORT_SWITCH_SECONDS = 0.0005
"""The shorter switch interval for a large fleet. Without it, polls would pile up during a scrape of several seconds.

Each waiting thread wakes up this often, which takes too much CPU time if hundreds of threads wait. So only a large
fleet gets this interval, because the polls of its clients start in small bursts.
"""


def set_switch_interval(has_large_fleet: bool) -> None:
    """Choose how soon the interpreter switches between threads."""
    sys.setswitchinterval(SHORT_SWITCH_SECONDS if has_large_fleet else USUAL_SWITCH_SECONDS)


class FullCollections:
    """Lets the garbage collector check all objects, but only if the memory in use has grown.

    Such a run stops all threads, for over a second with 20,000 agents. It finds next to nothing, because polls leave no
    cycles of references. ``is_starting`` returns whether growth is still expected.
    """

    def __init__(self, is_starting: Callable[[], bool]) -> None:
        self._is_starting = is_starting
        self._expected_blocks: int | None = None

    def check(self) -> None:
        """Collect all garbage if the memory has grown by ``MAX_GROWTH`` since the start or the last collection."""
        blocks = sys.getallocatedblocks()
        if self._is_starting():
            self._expected_blocks = None
        elif self._expected_blocks is None or blocks < self._expected_blocks:
            self._expected_blocks = blocks
        elif blocks >= MAX_GROWTH * self._expected_blocks:
            gc.collect()
            self._expected_blocks = sys.getallocatedblocks()
