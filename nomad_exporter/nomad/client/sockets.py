"""Sockets to the address of an agent or a proxy: name resolution, connecting, and how long they are kept."""

from __future__ import annotations

import errno
import math
import os
import socket
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from weakref import WeakSet

from nomad_exporter.base.clock import phase
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.client.blocking import BlockingCalls, TooManyCalls

# Name resolution within a deadline: the system's own has no timeout.


MAX_LOOKUPS = 256
"""The maximum number of host names that are looked up at the same time, each in a thread."""

Target = tuple[int, Any]
"""An address family and a socket address."""

_Outcome = list[Target] | Exception


class Resolver:
    """Looks up host names, each at most once at a time. Safe for threads."""

    def __init__(self) -> None:
        self._lookups = BlockingCalls[_Outcome]("lookup", MAX_LOOKUPS)

    def resolve(self, host: str, port: int, deadline: float) -> list[Target]:
        """Return the targets of a host in the order of preference, before ``deadline`` in monotonic seconds.

        Raises socket.gaierror if that fails or takes too long, and UnicodeError for an invalid name.
        """
        try:
            return _targets(host, port, socket.AI_NUMERICHOST)
        except socket.gaierror:
            pass  # No IP address, but a name.
        try:
            outcome = self._lookups.run((host, port), partial(_look_up, host, port), deadline)
        except TooManyCalls:
            raise socket.gaierror(socket.EAI_AGAIN, "too many name resolutions take too long") from None
        except TimeoutError:
            raise socket.gaierror(socket.EAI_AGAIN, "name resolution takes too long") from None
        if isinstance(outcome, Exception):
            # A copy: several threads raise it.
            raise type(outcome)(*outcome.args)
        return outcome


def _look_up(host: str, port: int) -> _Outcome:
    try:
        return _targets(host, port)
    except (OSError, UnicodeError) as error:
        return error.with_traceback(None)  # It would refer to the thread that returns it.


def _targets(host: str, port: int, flags: int = 0) -> list[Target]:
    infos = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags)
    return [(family, target) for family, _, _, _, target in infos]


# The age at which connections are replaced: about a minute, or more if the handshakes of a fleet cost too much.


MIN_AGE = 60.0
"""The mean age in seconds, unless there are too many connections."""

MAX_SHARE = 0.04
"""The share of a core that new connections may take: a tenth of what the polls of 5,000 agents take."""


class Ages:
    """The maximum age of each connection. Safe for threads."""

    def __init__(self) -> None:
        self._owners: WeakSet[object] = WeakSet()
        self._cost = 0.0

    def add(self, owner: object) -> None:
        """Count one more agent to which connections are kept, for as long as ``owner`` exists."""
        self._owners.add(owner)

    def record(self, cost: float) -> None:
        """Record the CPU time of a new connection, in seconds."""
        self._cost = 0.9 * self._cost + 0.1 * cost if self._cost else cost

    def find(self, name: str) -> float:
        """Return the maximum age of a new connection to the agent ``name``, in seconds.

        Agents differ by up to a quarter, so that not all handshakes come together.
        """
        mean = max(MIN_AGE, len(self._owners) * self._cost / MAX_SHARE)
        return mean * (0.75 + phase(name) / 2)


# Connecting.


MIN_CONNECT_SECONDS = 2.0
"""How long a TCP connect may take at least if the timeout allows it: a lost SYN is sent again after one second."""

Waiting = Callable[[], AbstractContextManager[None]]
"""Returns the context of a block in which a thread waits for an agent and does not compute."""


class ConnectTimeout(TimeoutError):
    """No connection was established within ``connect_timeout``."""


def connect_timeout(seconds: float) -> float:
    """Return how long a TCP connect may take, all addresses together, if ``seconds`` are left for the request."""
    return min(seconds, max(seconds / 2, MIN_CONNECT_SECONDS))


def remaining(deadline: float) -> float:
    """Return the seconds until ``deadline`` (monotonic seconds). Raises TimeoutError if the deadline has passed."""
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise TimeoutError("request deadline exceeded")
    return seconds


@dataclass(frozen=True, slots=True)
class Network:
    """What the connections to all agents share: name resolution, their ages, the limit of files, how a thread waits."""

    resolver: Resolver = field(default_factory=Resolver)
    ages: Ages = field(default_factory=Ages)
    max_descriptor: float = math.inf
    """A connection that would get a greater file descriptor is not opened."""
    waiting: Waiting = nullcontext


def connect(address: Address, network: Network, deadline: float) -> socket.socket:
    """Resolve the host of ``address`` and connect to it, both before ``deadline`` (monotonic seconds).

    Raises OSError, among others socket.gaierror for an unknown host, ConnectTimeout and ConnectionRefusedError.
    """
    targets = resolve(address, network.resolver, deadline)
    now = time.monotonic()
    end = now + connect_timeout(deadline - now)
    # Each target gets an equal share of the remaining time, so that a silent one leaves time for the next.
    for others, (family, target) in zip(reversed(range(len(targets))), targets, strict=True):
        try:
            sock = _connect(family, target, remaining(end) / (others + 1), network.max_descriptor)
        except OSError as error:
            if not others:
                if isinstance(error, TimeoutError):
                    raise ConnectTimeout from None
                raise
        else:
            return sock
    raise socket.gaierror(socket.EAI_NONAME, "the host has no address")


def _connect(family: int, target: Any, seconds: float, max_descriptor: float) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        _check_descriptor(sock.fileno(), max_descriptor)
        if family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.settimeout(seconds)
        sock.connect(target)
    except OSError:
        sock.close()
        raise
    return sock


def _check_descriptor(descriptor: int, maximum: float) -> None:
    """Raise OSError as the system does for too many open files, but earlier: the system uses the lowest number."""
    if descriptor > maximum:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))


def resolve(address: Address, resolver: Resolver, deadline: float) -> list[Target]:
    """Return the targets of an address, as ``Resolver.resolve`` does."""
    if address.scheme == "unix":
        return [(socket.AF_UNIX, address.path)]
    return resolver.resolve(address.host, address.port, deadline)
