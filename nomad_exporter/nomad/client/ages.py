"""The age at which a connection is replaced, so that changes of the agent's DNS record and certificate are noticed.

The age is about a minute, or ten minutes for a discovered client. In a large fleet it is longer, because the handshakes
would otherwise cost too much CPU time.
"""

from __future__ import annotations

from weakref import WeakSet

from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import phase
from nomad_exporter.nomad.agent import Agent

MIN_AGE = 60.0
"""The lowest mean age in seconds. The mean is higher if new connections would take more than ``MAX_SHARE``."""

MIN_AGE_OF_DISCOVERED_CLIENT = 600.0
"""Replaces ``MIN_AGE``. Discovery follows the address of such a client.

A renewed certificate, or a firewall that blocks only new connections, is seen that much later.
"""

SHORTEST_LIFETIME = 24 * 3600.0
"""A certificate with a shorter lifetime keeps ``MIN_AGE``.

A program may renew a certificate when 5% of its lifetime is left, and the exporter warns when 4% is left. With a
short lifetime, a connection that is kept for ten minutes would hide the renewal until after that warning.
"""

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

    def find(self, agent: Agent, chain: Chain) -> float:
        """Return the maximum age of a connection to an agent that has presented this ``chain``, in seconds.

        An agent's age differs from the mean by up to a quarter, so that the handshakes do not all come together.
        """
        min_age = MIN_AGE
        if agent.is_discovered_client and all(certificate.lifetime >= SHORTEST_LIFETIME for certificate in chain):
            min_age = MIN_AGE_OF_DISCOVERED_CLIENT
        cost_of_fleet = len(self._owners) * self._mean_cost
        mean_age = max(min_age, cost_of_fleet / MAX_SHARE)
        return mean_age * (0.75 + phase(agent.name) / 2)
