"""What the connections to all agents share."""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field

from nomad_exporter.nomad.client.ages import Ages
from nomad_exporter.nomad.client.resolver import Resolver

Waiting = Callable[[], AbstractContextManager[None]]
"""Returns a context manager for a block in which a thread only waits, so that another poll can compute meanwhile."""


@dataclass(frozen=True, slots=True)
class Network:
    """The name resolution and the limits for the connections to all agents."""

    resolver: Resolver = field(default_factory=Resolver)
    ages: Ages = field(default_factory=Ages)
    max_descriptor: float = math.inf
    """The greatest file descriptor that a connection may have. Greater ones are reserved for other work."""
    waiting: Waiting = nullcontext
