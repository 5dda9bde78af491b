"""The connections to one agent: how they are opened, and how long they are kept."""

from __future__ import annotations

import socket
import ssl
import time
import weakref
from functools import partial
from typing import NamedTuple

from requests import PreparedRequest

from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.adapter import Adapter, Limits
from nomad_exporter.nomad.client.connection_limit import try_half_handshake
from nomad_exporter.nomad.client.errors import CLOSED_ERRORS, Dropped
from nomad_exporter.nomad.client.network import Network, resolve
from nomad_exporter.nomad.client.proxy import connect_to_proxy, open_tunnel
from nomad_exporter.nomad.client.sockets import connect, remaining, shut_down
from nomad_exporter.nomad.client.stream import WATCHDOG, Stream
from nomad_exporter.nomad.client.tls import Certificates, Trust, read_certificates, unverified_context
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.statuses import is_at_connection_limit

LOOKUP_SECONDS = 0.5
"""The timeout of the name lookup before an expired connection is replaced.

If the lookup fails or takes longer, the poll uses the expired connection again.
"""


class _Connection(NamedTuple):
    """The adapter of one connection, and the monotonic time from which the age of the connection counts."""

    adapter: Adapter
    since: float


class Connections:
    """The connections to one agent. Each concurrent request has its own connection.

    Between requests, one connection stays open until it expires. Without ``can_keep``, no connection stays open.

    ``trust`` is None without TLS. ``certificates`` are those of the newest connection.
    ``closures`` is how often the agent has closed an idle connection, as it does when its process ends.
    """

    def __init__(self, agent: Agent, trust: Trust | None, network: Network, *, can_keep: bool = True) -> None:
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

    def get(self, request: PreparedRequest, limits: Limits) -> Reply:
        """Send a request and return its reply. If the agent has closed the idle connection, use a new connection."""
        idle = self._pop_idle()
        if idle and self._has_expired(idle) and not idle.adapter.stream.has_input():
            reply = self._replace(idle, request, limits)
            if reply:
                return reply
            idle = idle._replace(since=time.monotonic())
        if idle:
            try:
                return self._exchange(idle, request, limits)
            except Dropped:
                if self._is_aborted:
                    raise
                self.closures += 1
        # Connect outside the except block, so that a second failure does not have the first failure as its context.
        return self._exchange(self._new_connection(limits.deadline), request, limits)

    def _replace(self, expired: _Connection, request: PreparedRequest, limits: Limits) -> Reply | None:
        """Send a request on a new connection, and close the ``expired`` connection.

        While DNS is down or the agent is at its connection limit, an expired connection is better than none. In these
        cases, leave it open and return None.
        """
        if not self._can_look_up():
            return None
        try:
            reply = self._exchange(self._new_connection(limits.deadline), request, limits)
        except Dropped:
            return None
        except BaseException:
            expired.adapter.close()
            raise
        if is_at_connection_limit(reply):
            return None
        expired.adapter.close()
        return reply

    def _new_connection(self, deadline: float) -> _Connection:
        """Return a connection that its first request opens, before ``deadline``."""
        # A pool that all requests shared would drop its open connection after a concurrent request had failed.
        # An agent at its connection limit then accepts no other, so each connection has its own adapter and pool.
        stream = Stream(partial(self._connect, deadline), self._network.waiting)
        # Without TLS, the proxy reads each request. With TLS, it only opens a tunnel.
        is_for_proxy = self._agent.proxy is not None and self._agent.address.scheme == "http"
        return _Connection(Adapter(stream, is_for_proxy=is_for_proxy), time.monotonic())

    def _connect(self, deadline: float) -> socket.socket:
        context = self.trust.context if self.trust else None
        cpu_before = time.thread_time()
        sock = self._open(context, deadline)
        self._network.ages.record(time.thread_time() - cpu_before)
        return sock

    def close(self) -> None:
        """Close the idle connections now, and each connection in use after its request."""
        self._is_closed = True
        while idle := self._pop_idle():
            idle.adapter.close()

    def abort(self) -> None:
        """Shut down every open connection, so that a thread that reads from it returns at once.

        A connection that is opened later is shut down, too.
        """
        self._is_aborted = True
        for sock in list(self.open_sockets):
            shut_down(sock)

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

    def _exchange(self, connection: _Connection, request: PreparedRequest, limits: Limits) -> Reply:
        adapter = connection.adapter
        try:
            reply = adapter.get(request, limits)
        except BaseException:
            adapter.close()
            raise
        # Nomad closes a connection that it has rejected, whatever the headers say.
        if adapter.stream.is_open and self._can_keep and not is_at_connection_limit(reply):
            self._keep(connection)
        else:
            adapter.close()
        return reply

    def _has_expired(self, connection: _Connection) -> bool:
        age = time.monotonic() - connection.since
        return age >= self._network.ages.find(self._agent, self.certificates.peer)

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
        is_scarce = self._agent.is_client and connection.adapter.stream.fileno() > self._network.max_idle_descriptor
        if self._idle or is_scarce:
            connection.adapter.close()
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
        seconds = remaining(deadline)
        sock.settimeout(seconds)
        # wrap_socket detaches the socket from its descriptor, so other threads need a duplicate to end the handshake.
        with sock.dup() as duplicate, WATCHDOG.timeout(duplicate, seconds):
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
