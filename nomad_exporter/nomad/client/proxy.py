"""Connections through an HTTP proxy. A proxy that does not work proves nothing about the agent."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException

from nomad_exporter.base.credential_files import EXHAUSTED
from nomad_exporter.nomad.agent import Address, Proxy
from nomad_exporter.nomad.client.errors import Dropped, InvalidResponse
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.sockets import connect
from nomad_exporter.nomad.client.stream import Stream
from nomad_exporter.nomad.statuses import GATEWAY_STATUSES


class ProxyError(OSError):
    """The proxy cannot be reached, or does not forward requests to the agent."""


class GatewayError(ProxyError):
    """The proxy cannot reach the agent. ``status`` is the HTTP status of the proxy's response."""

    def __init__(self, status: int) -> None:
        super().__init__(status)
        self.status = status


def proxy_headers(proxy: Proxy | None) -> dict[str, str]:
    """Return the headers for the authentication at a proxy."""
    if proxy and proxy.basic_auth:
        return {"Proxy-Authorization": proxy.basic_auth.to_header()}
    return {}


def connect_to_proxy(proxy: Proxy, network: Network, deadline: float) -> socket.socket:
    """Connect to ``proxy`` before ``deadline`` (monotonic seconds).

    Raises ProxyError, or the system's OSError if the exporter itself lacks resources.
    """
    try:
        return connect(proxy.address, network, deadline)
    except OSError as error:
        if error.errno in EXHAUSTED:
            raise
        raise ProxyError(f"cannot connect to the proxy: {error.strerror or 'timeout'}") from None


def open_tunnel(sock: socket.socket, proxy: Proxy, agent_address: Address, deadline: float) -> None:
    """Ask the proxy at the other end of ``sock`` for a tunnel to the agent.

    Raises ProxyError, or TimeoutError if the proxy does not respond before ``deadline`` (monotonic seconds).
    Raises the system's OSError if the exporter itself lacks resources.
    """
    headers = {"Host": agent_address.host_port, **proxy_headers(proxy)}
    try:
        status = _send_connect(sock, agent_address.host_port, headers, deadline)
    except TimeoutError:
        raise  # The proxy may be waiting for an agent that hangs.
    except (OSError, HTTPException, Dropped, InvalidResponse) as error:
        if isinstance(error, OSError) and error.errno in EXHAUSTED:
            raise
        raise ProxyError("no valid response of the proxy") from None
    if status in GATEWAY_STATUSES:
        raise GatewayError(status)
    if status != HTTPStatus.OK:
        raise ProxyError(f"the proxy refused CONNECT (HTTP {status})")


def _send_connect(sock: socket.socket, target: str, headers: Mapping[str, str], deadline: float) -> int:
    """Send CONNECT and return the status. The tunnel of urllib3 would neither keep the deadline nor tell the status."""
    stream = Stream(sock.dup)  # http.client closes its socket after a response without a length.
    stream.begin(deadline)
    stream.connect()
    with closing(HTTPConnection("proxy")) as connection:
        connection.sock = stream
        connection.request("CONNECT", target, headers=headers)
        with connection.getresponse() as response:
            if stream.has_ended:
                raise ConnectionResetError
            return response.status
