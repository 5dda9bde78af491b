"""The connections to one agent, if necessary through a proxy: an adapter of requests."""

from __future__ import annotations

import select
import socket
import ssl
import time
import weakref
from contextlib import suppress
from http import HTTPStatus
from typing import Any, NamedTuple

from requests import PreparedRequest
from requests.adapters import HTTPAdapter

from nomad_exporter.base.credential_files import EXHAUSTED
from nomad_exporter.nomad.agent import Address, Agent, Proxy
from nomad_exporter.nomad.client.errors import InvalidResponse
from nomad_exporter.nomad.client.exchange import Dropped, Limits, RawResponse, exchange, format_request
from nomad_exporter.nomad.client.sockets import Network, connect, remaining, resolve
from nomad_exporter.nomad.client.tls import Certificates, Trust, not_after, unverified_context
from nomad_exporter.nomad.statuses import GATEWAY_STATUSES

LOOKUP_SECONDS = 0.5
"""How long the lookup of a name may delay a poll that has a connection."""


class Connections(HTTPAdapter):
    """The connections to one agent: one for each concurrent request, of which one is kept, for a limited time.

    ``trust`` is None without TLS. ``certificates`` are the expiry times of those of the newest connection.
    ``closures`` is how often the agent closed an idle connection, as it does when its process ends.
    Without ``can_keep``, each connection is closed after its request.
    """

    def __init__(self, agent: Agent, trust: Trust | None, network: Network, *, can_keep: bool = True) -> None:
        super().__init__()
        self._can_keep = can_keep
        self.trust, self.certificates = trust, Certificates()
        self.closures = 0
        self._agent, self._network = agent, network
        self._idle: list[_Kept] = []
        network.ages.add(self)
        self.open_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._is_closed = self._is_aborted = False

    def init_poolmanager(self, *_: Any, **__: Any) -> None:
        """Do nothing: these connections are in place of the pools of urllib3."""

    def send(self, request: PreparedRequest, *_: Any, timeout: Any = None, **__: Any) -> Any:
        """Send a request within the ``Limits`` that are its timeout, and return the complete response.

        If the agent has closed a connection that is used again, the request is sent once more.
        """
        # Without TLS, a proxy reads the request, and needs the whole URL.
        is_for_proxy = self._agent.proxy is not None and self._agent.address.scheme == "http"
        target = str(request.url) if is_for_proxy else "/" + str(request.url).split("/", 3)[3]
        message = format_request(str(request.method), target, request.headers)
        if kept := self._take_idle():
            try:
                return self._exchange(kept, message, timeout)
            except Dropped:
                if self._is_aborted:
                    raise
                self.closures += 1
        # Outside of the except block, so that a second failure does not have the first as its context.
        began = time.thread_time()
        sock = self._open(self.trust.context if self.trust else None, timeout.deadline)
        self._network.ages.record(time.thread_time() - began)
        return self._exchange(self._age(sock), message, timeout)

    def _age(self, sock: socket.socket) -> _Kept:
        """Return the connection with the end of its age, after which the address and the certificate are read again."""
        return _Kept(sock, time.monotonic() + self._network.ages.find(self._agent.name))

    def _exchange(self, kept: _Kept, message: bytes, limits: Limits) -> RawResponse:
        try:
            response = exchange(kept.sock, message, limits, self._network.waiting)
        except BaseException:
            kept.sock.close()
            raise
        if response.is_reusable and self._can_keep:
            self._keep(kept)
        else:
            kept.sock.close()
        return response

    # Idle connections.

    def _take_idle(self) -> _Kept | None:
        """Return the connection that became idle last; None if there is none that can be used."""
        while self._idle:
            with suppress(IndexError):  # Another thread took the last one.
                kept = self._idle.pop()
                if _has_input(kept.sock):
                    self.closures += 1
                elif time.monotonic() < kept.until:
                    return kept
                elif not self._can_look_up():
                    return self._age(kept.sock)
                kept.sock.close()
        return None

    def _can_look_up(self) -> bool:
        """Return whether the name of the agent, or of its proxy, can be resolved, as a new connection requires."""
        address = self._agent.proxy.address if self._agent.proxy else self._agent.address
        try:
            with self._network.waiting():
                resolve(address, self._network.resolver, time.monotonic() + LOOKUP_SECONDS)
        except (OSError, UnicodeError):
            return False
        return True

    def _keep(self, kept: _Kept) -> None:
        """Keep a connection for the next request; close it if there is an idle one already, which is enough."""
        if self._idle:
            kept.sock.close()
        else:
            self._idle.append(kept)
        if self._is_closed:
            self.close()

    def close(self) -> None:
        """Close the idle connections, and every other one after its request."""
        self._is_closed = True
        while self._idle:
            with suppress(IndexError):  # As above.
                self._idle.pop().sock.close()

    def abort(self) -> None:
        """Shut down every open connection, so that a thread reading from one returns at once; also later ones."""
        self._is_aborted = True
        for sock in list(self.open_sockets):
            with suppress(OSError):  # Closed already.
                socket.socket.shutdown(sock, socket.SHUT_RDWR)

    # New connections.

    def _open(self, context: ssl.SSLContext | None, deadline: float) -> socket.socket:
        """Return a new socket to the agent; with a ``context``, after the TLS handshake."""
        with self._network.waiting():
            sock = self._open_plain(deadline)
            try:
                self._track(sock)
                if context and self._agent.proxy:
                    open_tunnel(sock, self._agent.proxy, self._agent.address, deadline)
                return self._secure(sock, context, deadline) if context else sock
            except BaseException:
                sock.close()
                raise

    def _open_plain(self, deadline: float) -> socket.socket:
        address, proxy = self._agent.address, self._agent.proxy
        if proxy:
            return connect_to_proxy(proxy, self._network, deadline)
        return connect(address, self._network, deadline)

    def _secure(self, sock: socket.socket, context: ssl.SSLContext, deadline: float) -> ssl.SSLSocket:
        name = self._agent.tls.server_name or self._agent.address.http_host
        sock.settimeout(remaining(deadline))  # Python applies it to the whole handshake.
        with sock.dup() as duplicate:  # TLS detaches the socket; a handshake can only be aborted through a duplicate.
            self._track(duplicate)
            secured = context.wrap_socket(sock, server_hostname=name.rstrip("."))
        self._track(secured)
        self._set_certificate(secured.getpeercert(binary_form=True))
        return secured

    def _set_certificate(self, peer: bytes | None) -> None:
        self.certificates = Certificates(not_after(peer), self.trust.own_not_after if self.trust else None)

    def _track(self, sock: socket.socket) -> None:
        self.open_sockets.add(sock)
        if self._is_aborted:
            self.abort()

    def read_refused_certificate(self, deadline: float) -> bool:
        """Read the expiry time of a certificate that could not be verified; None if that fails before ``deadline``.

        Return whether there was enough time. The connection is for the handshake only: without verification, client
        certificate, token or request.
        """
        self._set_certificate(None)
        try:
            self._open(unverified_context(), deadline).close()
        except TimeoutError:
            return False
        except Exception:  # noqa: BLE001, S110  # Anything can be wrong with a certificate that was refused.
            pass
        return True


class _Kept(NamedTuple):
    """A connection, and when it is to be replaced, in monotonic time."""

    sock: socket.socket
    until: float


def _has_input(sock: socket.socket) -> bool:
    """Return whether an idle connection was closed by the agent, or has bytes that nobody requested."""
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


# Proxies. One that does not work proves nothing about the agent.


class ProxyError(OSError):
    """The proxy cannot be reached, or does not forward requests to the agent."""


class GatewayError(ProxyError):
    """The proxy cannot reach the agent; ``status`` is the HTTP status of its response."""

    def __init__(self, status: int) -> None:
        super().__init__(status)
        self.status = status


def proxy_headers(proxy: Proxy | None) -> dict[str, str]:
    """Return the headers for the authentication at a proxy."""
    return {"Proxy-Authorization": proxy.basic_auth.to_header()} if proxy and proxy.basic_auth else {}


def connect_to_proxy(proxy: Proxy, network: Network, deadline: float) -> socket.socket:
    """Connect to ``proxy`` before ``deadline`` (monotonic seconds). Raises ProxyError."""
    try:
        return connect(proxy.address, network, deadline)
    except OSError as error:
        if error.errno in EXHAUSTED:
            raise
        raise ProxyError(f"cannot connect to the proxy: {error.strerror or 'timeout'}") from None


def open_tunnel(sock: socket.socket, proxy: Proxy, to: Address, deadline: float) -> None:
    """Ask the proxy at the other end of ``sock`` for a connection to the agent.

    Raises ProxyError, and TimeoutError if nobody responds before ``deadline`` (monotonic seconds).
    """
    request = format_request("CONNECT", to.host_port, {"Host": to.host_port, **proxy_headers(proxy)})
    try:
        status = exchange(sock, request, Limits(deadline, body_limit=0)).status_code
    except TimeoutError:
        raise
    except (OSError, InvalidResponse):
        raise ProxyError("no valid response of the proxy") from None
    if status in GATEWAY_STATUSES:
        raise GatewayError(status)
    if status != HTTPStatus.OK:
        raise ProxyError(f"the proxy refused CONNECT (HTTP {status})")
