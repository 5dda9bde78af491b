"""Connects a socket to an agent or a proxy before a deadline, and shuts it down."""

from __future__ import annotations

import errno
import os
import socket
import time
from contextlib import suppress

from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.client.network import Network, Target, resolve

MIN_CONNECT_SECONDS = 2.0
"""The least time that a TCP connect gets, if the timeout allows it. A lost SYN is sent again after one second."""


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


def connect(address: Address, network: Network, deadline: float) -> socket.socket:
    """Resolve the host of ``address`` and connect to it, both before ``deadline`` (monotonic seconds).

    If the host has several addresses, they are tried in turn, and the error of the last address is raised.
    Raises OSError, such as socket.gaierror for an unknown host, ConnectTimeout or ConnectionRefusedError.
    """
    targets = resolve(address, network.resolver, deadline)
    if not targets:
        raise socket.gaierror(socket.EAI_NONAME, "the host has no address")
    now = time.monotonic()
    connect_deadline = now + connect_timeout(deadline - now)

    for position, target in enumerate(targets[:-1]):
        # Each target gets an equal share of the remaining time, so that a silent target leaves time for the next.
        untried = len(targets) - position
        try:
            return _connect(target, remaining(connect_deadline) / untried, network.max_descriptor)
        except OSError:
            continue
    try:
        return _connect(targets[-1], remaining(connect_deadline), network.max_descriptor)
    except TimeoutError:
        raise ConnectTimeout from None


def _connect(target: Target, seconds: float, max_descriptor: float) -> socket.socket:
    family, socket_address = target
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        _check_descriptor(sock.fileno(), max_descriptor)
        if family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.settimeout(seconds)
        sock.connect(socket_address)
    except OSError:
        sock.close()
        raise
    return sock


def _check_descriptor(descriptor: int, maximum: float) -> None:
    """Raise the system's error for too many open files if ``descriptor`` is greater than ``maximum``."""
    # The system always hands out the lowest free descriptor, so all descriptors below this one are in use.
    if descriptor > maximum:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))


def shut_down(sock: socket.socket) -> None:
    """End a connection that another thread may be using."""
    with suppress(OSError):  # The socket is closed already.
        # Bypass SSLSocket.shutdown, which drops the TLS state while the other thread may still use it.
        socket.socket.shutdown(sock, socket.SHUT_RDWR)
