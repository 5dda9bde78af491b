"""The connections to an agent: what ``abort`` ends, and which connections stay open."""

from __future__ import annotations

import socket
import time

import pytest
import requests

from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.client.adapter import Limits
from nomad_exporter.nomad.client.connections import Connections
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.models import Role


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


@pytest.mark.parametrize(
    ("role", "max_descriptor", "is_kept"), [(Role.CLIENT, 10**6, True), (Role.CLIENT, 0, False), (Role.SERVER, 0, True)]
)
def test_only_a_server_keeps_its_connection_while_descriptors_are_scarce(monkeypatch, role, max_descriptor, is_kept):
    agent = Agent("a1", Address("http", "127.0.0.1", 4646), roles=frozenset({role}))
    connections = Connections(agent, None, Network(max_descriptor=max_descriptor))
    ours, theirs = socket.socketpair()
    monkeypatch.setattr("nomad_exporter.nomad.client.connections.connect", lambda *_: ours)
    with ours, theirs:
        theirs.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

        connections.get(requests.Request("GET", "http://a1/").prepare(), Limits(time.monotonic() + 60, 10))

        assert (ours.fileno() >= 0) == is_kept
