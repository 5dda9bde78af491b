"""Requests of a transport to agents on real sockets, and the failures that several tests expect."""

from __future__ import annotations

import contextlib
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret, Tls
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import MIB, SELF, Reply
from tests.support.agents import RecordedAgent, Script
from tests.support.waiting import PATIENCE

ServerContext = Callable[..., ssl.SSLContext]
"""Returns a server context with a certificate that is valid for the given names."""

SERVER = "2.0.5/healthy/s1-follower"
LOOPBACK = "127.0.0.1"
TOKEN = "5ecret00-70ce-4aaa-bbbb-0123456789ab"
PASSWORD = "passw0rd"
CREDENTIALS = Credentials(token=Secret(TOKEN), basic_auth=Secret(f"poller:{PASSWORD}"))

OK = b"HTTP/1.1 200 OK\r\n"
CLOSED = Failure(FailureReason.RESET, "connection closed before the response was complete")
NOT_HTTP = Failure(FailureReason.PROTOCOL, "response is not valid HTTP")


def fresh_credentials() -> SharedCredentials:
    """Return credentials whose files are read for every request, however busy the machine is."""
    return SharedCredentials(token_seconds=0, tls_seconds=0, max_wait=PATIENCE)


def unusable(file: Path, problem: str) -> Failure:
    """Return the failure because of a credential file; only its name is public."""
    return Failure(FailureReason.CREDENTIALS, f"{file.name}: {problem}", file=str(file))


@contextlib.contextmanager
def transport(address: Address, credentials: Credentials = CREDENTIALS, tls: Tls = Tls()) -> Iterator[Transport]:  # noqa: B008  # Frozen.
    """Yield a transport to an agent, and close it afterwards."""
    opened = Transport(Agent("s1", address, credentials, tls), fresh_credentials(), Network())
    with contextlib.closing(opened):
        yield opened


def send_request(
    address: Address,
    credentials: Credentials = CREDENTIALS,
    tls: Tls = Tls(),  # noqa: B008  # Frozen.
    seconds: float = PATIENCE,
    path: str = SELF.path,
    body_limit: int = MIB,
) -> Reply | Failure:
    """Send one request and return its outcome."""
    with transport(address, credentials, tls) as sender:
        return sender.get(path, seconds, body_limit)


def https(address: Address) -> Address:
    return Address("https", address.host, address.port)


def reset(connection: socket.socket, _: threading.Event) -> None:
    connection.recv(65536)
    reset_on_close(connection)


def reset_on_close(connection: socket.socket) -> None:
    """Make the close of the connection a reset."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def stalling(response: bytes) -> Script:
    """Return a script that sends ``response`` and then nothing."""

    def script(connection: socket.socket, over: threading.Event) -> None:
        connection.recv(65536)
        connection.sendall(response)
        over.wait()

    return script


@contextlib.contextmanager
def tls_agent(context: ssl.SSLContext) -> Iterator[Address]:
    with RecordedAgent(SERVER, context) as agent:
        yield agent.address
