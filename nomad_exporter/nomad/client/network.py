"""What the connections to all agents share."""

from __future__ import annotations

import math
import socket
import threading
import time
from collections.abc import Callable, Hashable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from weakref import WeakSet

from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import phase
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.client.blocking import BlockingCalls, TooManyCalls

Waiting = Callable[[], AbstractContextManager[None]]
"""Returns a context manager to put around a blocking call, such as ``recv``.

Only one polling thread computes at a time. Inside the block, the thread gives up its turn so that another poll can run.
At the end of the block, the thread waits for its next turn.
"""

SPARE_DESCRIPTORS = 2048
"""How many file descriptors are kept free for running polls. Idle connections to clients may not use them.

If the limit of open files is low, only a quarter of the descriptors is kept free.
"""

MIN_AGE = 60.0
"""The lowest mean age in seconds. It is higher if new connections would take more than ``MAX_HANDSHAKE_SHARE``."""

MIN_AGE_OF_DISCOVERED_CLIENT = 600.0
"""Replaces ``MIN_AGE``. Discovery follows the address of such a client.

A renewed certificate, or a firewall that blocks only new connections, is seen that much later.
"""

SHORTEST_LIFETIME = 24 * 3600.0
"""A certificate with a shorter lifetime keeps ``MIN_AGE``.

A program may renew a certificate when 5% of its lifetime is left, and the exporter warns when 4% is left. With a
short lifetime, a connection that is kept for ten minutes would hide the renewal until after that warning.
"""

MAX_HANDSHAKE_SHARE = 0.04
"""The share of a core that new connections may take. That is a tenth of what the polls of 5,000 agents take."""

MAX_RETRIED_CLIENTS = 10
"""For how many clients requests may be retried in vain within ``RETRY_PERIOD_SECONDS``."""

RETRY_PERIOD_SECONDS = 60.0

MAX_LOOKUPS = 256
"""The maximum number of host names that are looked up at the same time, each in a thread."""

Target = tuple[int, Any]
"""An address family and a socket address."""

_Outcome = list[Target] | Exception


class Resolver:
    """Looks up host names. Concurrent requests for the same name share one lookup. Safe for threads.

    Each lookup has a deadline, which the system's resolver lacks.
    """

    def __init__(self) -> None:
        self._lookups = BlockingCalls[_Outcome]("lookup", MAX_LOOKUPS)

    def resolve(self, host: str, port: int, deadline: float) -> list[Target]:
        """Return the targets of a host in the order of preference, before ``deadline`` in monotonic seconds.

        Raises socket.gaierror if the lookup fails or takes too long, and UnicodeError for an invalid name.
        """
        try:
            return _find_targets(host, port, socket.AI_NUMERICHOST)
        except socket.gaierror:
            pass  # The host is no IP address, so it needs a lookup.
        try:
            outcome = self._lookups.run((host, port), partial(_look_up, host, port), deadline)
        except TooManyCalls:
            raise socket.gaierror(socket.EAI_AGAIN, "too many name resolutions take too long") from None
        except TimeoutError:
            raise socket.gaierror(socket.EAI_AGAIN, "name resolution takes too long") from None
        if isinstance(outcome, Exception):
            # Raise a copy, because several threads may have waited for this lookup.
            raise type(outcome)(*outcome.args)
        return outcome


class Ages:
    """Chooses the maximum age of each connection. Safe for threads.

    The age is about a minute, or ten minutes for a discovered client. In a large fleet it is longer, because the
    handshakes would otherwise cost too much CPU time.
    """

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
        mean_age = max(min_age, cost_of_fleet / MAX_HANDSHAKE_SHARE)
        return mean_age * (0.75 + phase(agent.name) / 2)


class RetryBudget:
    """Says whose requests may be retried. Safe for threads.

    The retries for one agent can take a hundred connections. If thousands of clients die behind a TCP proxy, retries
    for each of them would keep the exporter busy for many minutes, and so delay the report of the outage.
    """

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._expiries: dict[Hashable, float] = {}

    def has_room_for(self, owner: Hashable, now: float) -> bool:
        """Return whether ``owner`` has a share, or could take one. ``now`` is in monotonic seconds."""
        with self._lock:
            self._expiries = {each: expiry for each, expiry in self._expiries.items() if expiry > now}
            return owner in self._expiries or len(self._expiries) < MAX_RETRIED_CLIENTS

    def take(self, owner: Hashable, now: float) -> bool:
        """Give ``owner`` a share, if one is left. Return whether it has a share."""
        with self._lock:
            if self.has_room_for(owner, now):
                self._expiries.setdefault(owner, now + RETRY_PERIOD_SECONDS)
            return owner in self._expiries

    def give_back(self, owner: Hashable) -> None:
        """Free the share of ``owner``, if it has one."""
        with self._lock:
            self._expiries.pop(owner, None)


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


def resolve(address: Address, resolver: Resolver, deadline: float) -> list[Target]:
    """Return the targets of an address, which may be a Unix socket. Raises as ``Resolver.resolve`` does."""
    if address.scheme == "unix":
        return [(socket.AF_UNIX, address.path)]
    return resolver.resolve(address.host, address.port, deadline)


def _look_up(host: str, port: int) -> _Outcome:
    try:
        return _find_targets(host, port)
    except (OSError, UnicodeError) as error:
        # The traceback refers to the frames that hold the error, which would be a cycle of references.
        return error.with_traceback(None)


def _find_targets(host: str, port: int, flags: int = 0) -> list[Target]:
    infos = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags)
    return [(family, socket_address) for family, _, _, _, socket_address in infos]
