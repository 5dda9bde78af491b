"""The connections to an agent: what ``abort`` ends."""

from __future__ import annotations

import socket

from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.client.connections import Connections
from nomad_exporter.nomad.client.network import Network


def connections_with(*sockets: socket.socket) -> Connections:
    """Return the connections to an agent to which these sockets are open."""
    connections = Connections(Agent("s1", Address("http", "127.0.0.1", 4646)), None, Network())
    connections.open_sockets.update(sockets)
    return connections


def test_abort_ends_blocked_reads() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        connections_with(ours).abort()

        assert ours.recv(1) == b""


def test_abort_ignores_closed_sockets() -> None:
    ours, theirs = socket.socketpair()
    with theirs:
        ours.close()
        connections_with(ours, theirs).abort()

        assert theirs.recv(1) == b""
