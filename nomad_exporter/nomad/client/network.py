"""What the connections to all agents share."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field

from nomad_exporter.nomad.client.ages import Ages
from nomad_exporter.nomad.client.resolver import Resolver
from nomad_exporter.nomad.client.retry_budget import RetryBudget

Waiting = Callable[[], AbstractContextManager[None]]
"""Returns a context manager to put around a blocking call, such as ``recv``.

Only one polling thread computes at a time. Inside the block, the thread gives up its turn so that another poll can run.
At the end of the block, the thread waits for its next turn.
"""

SPARE_DESCRIPTORS = 2048
"""How many file descriptors are kept free for running polls. Idle connections to clients may not use them.

If the limit of open files is low, only a quarter of the descriptors is kept free.
"""


@dataclass(frozen=True, slots=True)
class Network:
    """The name resolution and the limits for the connections to all agents."""

    resolver: Resolver = field(default_factory=Resolver)
    ages: Ages = field(default_factory=Ages)
    """Chooses after how many seconds a connection is replaced."""
    retry_budget: RetryBudget = field(default_factory=RetryBudget)
    max_descriptor: float = math.inf
    """The greatest file descriptor that a connection to an agent may have. The rest is reserved for other work."""
    waiting: Waiting = nullcontext

    @property
    def max_idle_descriptor(self) -> float:
        """The greatest file descriptor of a connection to a client that stays open between polls."""
        return self.max_descriptor - min(SPARE_DESCRIPTORS, self.max_descriptor / 4)

    def pause(self, seconds: float) -> None:
        """Wait before a retry, and let other polls run meanwhile."""
        with self.waiting():
            time.sleep(seconds)
