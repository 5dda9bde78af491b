"""The connections to one agent, as an adapter of the library requests."""

from __future__ import annotations

import select
import socket
import ssl
import time
import weakref
from contextlib import suppress
from typing import Any, NamedTuple

from requests import PreparedRequest
from requests.adapters import HTTPAdapter

from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.connection_limit import try_half_handshake
from nomad_exporter.nomad.client.exchange import CLOSED_ERRORS, Dropped, Limits, RawResponse, exchange, format_request
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.proxy import connect_to_proxy, open_tunnel
from nomad_exporter.nomad.client.resolver import resolve
from nomad_exporter.nomad.client.sockets import connect, remaining
from nomad_exporter.nomad.client.tls import Certificates, Trust, read_certificates, unverified_context
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.statuses import is_at_connection_limit

LOOKUP_SECONDS = 0.5
"""The timeout of the name lookup before an expired connection is replaced.

If the lookup fails or takes longer, the poll uses the expired connection again.
"""


class _Connection(NamedTuple):
    """An open socket, and the monotonic time at which it is replaced."""

    sock: socket.socket
    expires_at: float


class Connections(HTTPAdapter):
    """The connections to one agent. Each concurrent request has its own connection.

    Between requests, one connection stays open until it expires. Without ``can_keep``, no connection stays open.

    ``trust`` is None without TLS. ``certificates`` are those of the newest connection.
    ``closures`` is how often the agent has closed an idle connection, as it does when its process ends.
    """

    def __init__(self, agent: Agent, trust: Trust | None, network: Network, *, can_keep: bool = True) -> None:
        super().__init__()
        self.trust = trust
        self.certificates = Certificates()
        self.closures = 0
        self.open_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._agent = agent
        self._network = network
        self._can_keep = can_keep
        self._idle: list[_Connection] = []
        self._is_closed = False
        self._is_aborted = False
        network.ages.add(self)

    def init_poolmanager(self, *_: Any, **__: Any) -> None:
        """Do nothing, because this class replaces the connection pools of urllib3."""

    def send(self, request: PreparedRequest, *_: Any, timeout: Any = None, **__: Any) -> Any:
        """Send a request and return its ``RawResponse``. ``timeout`` must be the ``Limits`` of the exchange.

        If the agent drops an idle connection just as it is reused, the request is sent again on a new connection.
        """
        limits: Limits = timeout  # The adapter interface of requests has no other parameter that can carry the limits.
        message = format_request(str(request.method), self._request_target(str(request.url)), request.headers)
        idle = self._take_idle()
        if idle and time.monotonic() >= idle.expires_at:
            response = self._replace(idle, message, limits)
            if response:
                return response
            idle = self._with_expiry(idle.sock)
        if idle:
            try:
                return self._exchange(idle, message, limits)
            except Dropped:
                if self._is_aborted:
                    raise
                self.closures += 1
        # Connect outside the except block, so that a second failure does not have the first failure as its context.
        return self._exchange(self._connect(limits), message, limits)

    def _replace(self, expired: _Connection, message: bytes, limits: Limits) -> RawResponse | None:
        """Send a request on a new connection, and close the ``expired`` connection.

        While DNS is down or the agent is at its connection limit, an expired connection is better than none. In these
        cases, leave it open and return None.
        """
        if not self._can_look_up():
            return None
        try:
            response = self._exchange(self._connect(limits), message, limits)
        except Dropped:
            return None
        except BaseException:
            expired.sock.close()
            raise
        if _is_rejection(response):
            return None
        expired.sock.close()
        return response

    def _connect(self, limits: Limits) -> _Connection:
        context = self.trust.context if self.trust else None
        cpu_before = time.thread_time()
        sock = self._open(context, limits.deadline)
        self._network.ages.record(time.thread_time() - cpu_before)
        return self._with_expiry(sock)

    def close(self) -> None:
        """Close the idle connections now, and each connection in use after its request."""
        self._is_closed = True
        while idle := self._pop_idle():
            idle.sock.close()

    def abort(self) -> None:
        """Shut down every open connection, so that a thread that reads from it returns at once.

        A connection that is opened later is shut down, too.
        """
        self._is_aborted = True
        for sock in list(self.open_sockets):
            with suppress(OSError):  # The socket is closed already.
                # Bypass SSLSocket.shutdown, which drops the TLS state while another thread may still use it.
                socket.socket.shutdown(sock, socket.SHUT_RDWR)

    def read_unverified_certificate(self, deadline: float) -> bool:
        """Record in ``certificates`` when the agent's certificate expires, although it could not be verified.

        Return False if the time ran out at ``deadline``. After any failure, the agent's chain is empty.
        The connection is for the handshake only. It carries no client certificate, token or request.
        """
        try:
            self._open(unverified_context(), deadline).close()
        except Exception as error:  # noqa: BLE001  # Anything can be wrong with a certificate that was not verified.
            self.certificates = Certificates(own=self.trust.own if self.trust else ())
            return not isinstance(error, TimeoutError)
        return True

    def is_handshake_cut_off(self, deadline: float, *, needs_nomad_name: bool) -> bool:
        """Return whether the agent answers a TLS handshake, and closes without waiting for the rest, as at its limit.

        The connection is for this question only. It carries no client certificate, token or request.
        """
        if self.trust is None:
            return False
        try:
            with self._network.waiting(), self._open_plain(deadline) as sock:
                self._track(sock)
                if self._agent.proxy:
                    open_tunnel(sock, self._agent.proxy, self._agent.address, deadline)
                context = self.trust.context
                return try_half_handshake(sock, context, self._server_name, deadline, needs_nomad_name=needs_nomad_name)
        except OSError:
            return False

    @property
    def _server_name(self) -> str:
        """The name that the agent's certificate must have."""
        name = self._agent.tls.server_name or self._agent.address.http_host
        return name.rstrip(".")

    def _request_target(self, url: str) -> str:
        """Return what follows the method in the request line."""
        if self._agent.proxy and self._agent.address.scheme == "http":
            return url  # Without TLS, the proxy reads the request, and needs the whole URL.
        _scheme, _, _host, path = url.split("/", 3)
        return "/" + path

    def _exchange(self, connection: _Connection, message: bytes, limits: Limits) -> RawResponse:
        try:
            response = exchange(connection.sock, message, limits, self._network.waiting)
        except BaseException:
            connection.sock.close()
            raise
        # Nomad closes a connection that it has rejected, whatever the headers say.
        if response.is_reusable and self._can_keep and not _is_rejection(response):
            self._keep(connection)
        else:
            connection.sock.close()
        return response

    def _with_expiry(self, sock: socket.socket) -> _Connection:
        """Pair the socket with the time at which it is replaced."""
        return _Connection(sock, time.monotonic() + self._network.ages.find(self._agent.name))

    def _take_idle(self) -> _Connection | None:
        """Return an idle connection that is still open, or None. Discard those that the agent has closed."""
        while idle := self._pop_idle():
            if not _has_input(idle.sock):
                return idle
            self.closures += 1
            idle.sock.close()
        return None

    def _pop_idle(self) -> _Connection | None:
        # Do not check for an empty list first: another thread could take the connection after the check.
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def _can_look_up(self) -> bool:
        """Return whether the name of the agent, or of its proxy, can be resolved, as a new connection requires."""
        first_hop = self._agent.proxy or self._agent
        if first_hop.address.ip:
            return True
        try:
            with self._network.waiting():
                resolve(first_hop.address, self._network.resolver, time.monotonic() + LOOKUP_SECONDS)
        except (OSError, UnicodeError):
            return False
        return True

    def _keep(self, connection: _Connection) -> None:
        """Keep a connection for the next request, unless another connection is idle or file descriptors are scarce."""
        # The system hands out the lowest free descriptor, so a high one means that few are left.
        is_scarce = self._agent.is_client and connection.sock.fileno() > self._network.max_idle_descriptor
        if self._idle or is_scarce:
            connection.sock.close()
        else:
            self._idle.append(connection)
        if self._is_closed:
            self.close()

    def _open(self, context: ssl.SSLContext | None, deadline: float) -> socket.socket:
        """Return a new socket to the agent. With a ``context``, the TLS handshake is complete."""
        with self._network.waiting():
            sock = self._open_plain(deadline)
            try:
                self._track(sock)
                if context is None:
                    return sock
                if self._agent.proxy:
                    open_tunnel(sock, self._agent.proxy, self._agent.address, deadline)
                return self._shake_hands(sock, context, deadline)
            except BaseException:
                sock.close()
                raise

    def _open_plain(self, deadline: float) -> socket.socket:
        if self._agent.proxy:
            return connect_to_proxy(self._agent.proxy, self._network, deadline)
        return connect(self._agent.address, self._network, deadline)

    def _shake_hands(self, sock: socket.socket, context: ssl.SSLContext, deadline: float) -> ssl.SSLSocket:
        sock.settimeout(remaining(deadline))  # Python applies this timeout to the whole handshake.
        # wrap_socket detaches the socket from its descriptor, so ``abort`` needs a duplicate to end the handshake.
        with sock.dup() as duplicate:
            self._track(duplicate)
            try:
                tls_socket = context.wrap_socket(sock, server_hostname=self._server_name)
            except CLOSED_ERRORS:
                raise Dropped from None
        self._track(tls_socket)
        if self.trust:
            self.certificates = read_certificates(tls_socket, self.trust, self.certificates)
        return tls_socket

    def _track(self, sock: socket.socket) -> None:
        """Make a socket known to ``abort``."""
        self.open_sockets.add(sock)
        if self._is_aborted:
            self.abort()


def _is_rejection(response: RawResponse) -> bool:
    return is_at_connection_limit(Reply(response.status_code, response.content))


def _has_input(sock: socket.socket) -> bool:
    """Return whether an idle connection was closed by the agent, or has bytes that nobody requested."""
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))
