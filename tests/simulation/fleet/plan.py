"""What happens to a fleet of spot machines, as values. Times are seconds since the exporter was first started."""

from __future__ import annotations

import random
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

MINUTE = 60.0
HOUR = 60 * MINUTE

NOTICE = 2 * MINUTE
"""The time from the drain of a client until its machine is gone."""

MIN_AGE = 8 * MINUTE
"""The age from which a machine is reclaimed, so that it has registered before its replacement is launched."""

PAUSE = (5 * MINUTE, 35 * MINUTE)
"""The range of the time between two waves of reclaims."""

REPLACEMENT_DELAY = (-4 * MINUTE, 4 * MINUTE)
"""The range of the time from the loss of a machine to the launch of its replacement."""

BURST_SHARE = 0.25
"""The share of the waves that take several machines, up to a third of the fleet."""

DRAINED_SHARE = 0.3
"""The share of the reclaimed clients that are drained first."""

CALM_END = 20 * MINUTE
"""The time without reclaims at the end of a plan, in which an alert about the last of them would fire."""


class Action(StrEnum):
    """What happens to a machine or to the exporter."""

    LAUNCH = "launch"
    DRAIN = "drain"
    TERMINATE = "terminate"
    RESTART_EXPORTER = "restart of the exporter"


class Event(NamedTuple):
    """An action at a time. Clients are numbered from 0 in the order in which they were planned."""

    time: float
    action: Action
    client: int = 0


@dataclass(frozen=True, slots=True)
class Plan:
    """The number of clients at the start, the duration, and the events."""

    size: int
    seconds: float
    events: tuple[Event, ...]
    node_gc_threshold: float = 24 * HOUR
    """The time for which the servers list a node that is down."""

    def count(self, action: Action) -> int:
        """Return how often an action happens."""
        return sum(event.action is action for event in self.events)


def spot_day(seed: int, *, size: int = 36, seconds: float = 24 * HOUR) -> Plan:
    """Return a day on which every reclaimed machine is replaced. The same arguments give the same plan.

    The fleet grows by a sixth after a quarter of the time, and is drained back after three quarters. The exporter is
    restarted in between. Garbage collection removes a dead node after a third of the time.
    """
    planner = _Planner(random.Random(seed), size)  # noqa: S311  # randomness of a simulation, not a secret
    rng = planner.rng
    for _ in range(size // 6):
        planner.launch(seconds / 4)
    for client in rng.sample(range(size), size // 6):
        planner.terminate(client, 3 * seconds / 4, has_drain=True)
    restart = rng.uniform(0.4, 0.6) * seconds
    planner.events.append(Event(restart, Action.RESTART_EXPORTER))

    time = rng.uniform(*PAUSE)
    while time < seconds - CALM_END:
        count = rng.randint(2, size // 3) if rng.random() < BURST_SHARE else 1
        for client in planner.pick(count, time):
            loss = time + rng.uniform(0, MINUTE)
            planner.terminate(client, loss, has_drain=rng.random() < DRAINED_SHARE)
            planner.launch(loss + rng.uniform(*REPLACEMENT_DELAY))
        time += rng.uniform(*PAUSE)
    return Plan(size, seconds, tuple(sorted(planner.events)), node_gc_threshold=seconds / 3)


class _Planner:
    """Collects events, and knows the clients whose end is not planned yet."""

    def __init__(self, rng: random.Random, size: int) -> None:
        self.rng = rng
        self.events: list[Event] = []
        self._launch_times = dict.fromkeys(range(size), 0.0)
        self._next_client = size

    def launch(self, time: float) -> None:
        self.events.append(Event(time, Action.LAUNCH, self._next_client))
        self._launch_times[self._next_client] = time
        self._next_client += 1

    def terminate(self, client: int, time: float, *, has_drain: bool) -> None:
        del self._launch_times[client]
        if has_drain:
            self.events.append(Event(time - NOTICE, Action.DRAIN, client))
        self.events.append(Event(time, Action.TERMINATE, client))

    def pick(self, count: int, time: float) -> list[int]:
        """Return up to ``count`` clients that are old enough at ``time``."""
        running = [client for client, launch in self._launch_times.items() if launch < time - MIN_AGE]
        return self.rng.sample(running, min(count, len(running)))
