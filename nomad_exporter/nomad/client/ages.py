"""The age at which a connection is replaced, so that changes of the agent's DNS record and certificate are noticed.

The age is about a minute. In a large fleet it is longer, because the handshakes would otherwise cost too much CPU time.
"""

from __future__ import annotations

from weakref import WeakSet

from nomad_exporter.base.clock import phase

MIN_AGE = 60.0
"""The lowest mean age in seconds. The mean is higher if new connections would take more than ``MAX_SHARE``."""

MAX_SHARE = 0.04
"""The share of a core that new connections may take. That is a tenth of what the polls of 5,000 agents take."""


class Ages:
    """Chooses the maximum age of each connection. Safe for threads."""

    def __init__(self) -> None:
        self._owners: WeakSet[object] = WeakSet()
        self._mean_cost = 0.0

    def add(self, owner: object) -> None:
        """Count one more agent to which connections are kept, for as long as ``owner`` exists."""
        self._owners.add(owner)

    def record(self, cost: float) -> None:
        """Add the CPU time of a new connection, in seconds, to the moving average."""
        if self._mean_cost:
            self._mean_cost = 0.9 * self._mean_cost + 0.1 * cost
        else:
            self._mean_cost = cost

    def find(self, name: str) -> float:
        """Return the maximum age of a new connection to the agent ``name``, in seconds.

        An agent's age differs from the mean by up to a quarter, so that the handshakes do not all come together.
        """
        cost_of_fleet = len(self._owners) * self._mean_cost
        mean_age = max(MIN_AGE, cost_of_fleet / MAX_SHARE)
        return mean_age * (0.75 + phase(name) / 2)
