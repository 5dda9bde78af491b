"""Tells an agent at its connection limit from a dead agent behind a TCP proxy. Both close each new connection.

At its limit, Nomad returns 429 at most ten times a second, for all its callers together. It closes the other
connections without a response. So the exporter may need several attempts to see a 429, and then remembers that 429.

With TLS, Nomad allows only 10 ms for the handshake and the 429 together, so a distant or busy exporter never gets one.
But Nomad still answers the first message of the handshake, and then closes without waiting for the second message.
A proxy that ends TLS in front of a dead agent can do the same, as Envoy does. So this is a sign of the limit only with
evidence that Nomad itself ends TLS at that address.
"""

from __future__ import annotations

import math
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress

from nomad_exporter.base.certificates import read_chain
from nomad_exporter.nomad.client.errors import CLOSED_ERRORS, Dropped
from nomad_exporter.nomad.client.network import RetryBudget
from nomad_exporter.nomad.client.sockets import remaining
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT, HANDSHAKE_CUT_OFF, is_at_connection_limit

MEMORY_SECONDS = 60.0
"""For how long a sign of the limit explains closed connections."""

RETRY_SECONDS = 1.0
"""For how long a request is retried at most. Nomad sends ten responses in that time."""

RETRY_PAUSE_SECONDS = 0.02
"""The pause before each retry. It is short, because other callers compete for the same responses."""

HANDSHAKE_SECONDS = 0.25
"""How soon after its answer the other side must close an unfinished handshake. Most proxies wait for seconds."""

_HANDSHAKE_RECORD = b"\x16"
"""The first byte of a TLS record with a message of the handshake. An alert begins with another byte."""

_PIECE_BYTES = 16 * KIB
"""How many bytes are read at once."""

_ANSWER_BYTES = 128 * KIB
"""How much of the answer to a handshake is kept. OpenSSL rejects a chain of certificates that is larger."""


class ConnectionLimit:
    """What is known about the connection limit of one agent. ``clock`` returns monotonic seconds.

    If other agents have used up the ``budget``, requests are not retried. If a check has already found no cut-off
    handshake, that check is also skipped until the agent responds or the budget has room.
    """

    def __init__(
        self, clock: Callable[[], float], pause: Callable[[float], None], budget: RetryBudget | None = None
    ) -> None:
        self._clock = clock
        self._pause = pause
        self._budget = budget
        self._reported_at = -math.inf
        self._cut_off_at = -math.inf
        self._has_looked_in_vain = False
        self._can_retry = True

    def send(
        self, request: Callable[[], Reply], is_handshake_cut_off: Callable[[float], bool], deadline: float
    ) -> Reply | Failure:
        """Return the reply to ``request``, or the failure if the limit explains why its connection was closed.

        ``is_handshake_cut_off`` takes a deadline, and looks for that sign of the limit on a new connection.
        Raises Dropped if retries show no sign of the limit. After that, nothing is retried until the agent responds.
        """
        began = self._clock()
        # Half of the time is left for the last attempt, so that retries do not turn the failure into a timeout.
        retry_until = began + min(RETRY_SECONDS, (deadline - began) / 2)
        while True:
            try:
                return self._record(request())
            except Dropped:
                if self._has_looked_in_vain and self._budget and not self._budget.has_room_for(self, self._clock()):
                    raise
                # Look even while an earlier sign still counts, because most attempts get no answer if others compete.
                if is_handshake_cut_off(deadline):
                    self._record_sign_of_life()
                    self._cut_off_at = self._clock()
                now = self._clock()
                if now - self._reported_at <= MEMORY_SECONDS:
                    return AT_CONNECTION_LIMIT
                if now - self._cut_off_at <= MEMORY_SECONDS:
                    return HANDSHAKE_CUT_OFF
                self._has_looked_in_vain = True
                if not self._can_retry or now >= retry_until:
                    self._can_retry = False
                    raise
                if self._budget and not self._budget.take(self, now):
                    raise
            self._pause(RETRY_PAUSE_SECONDS)

    def _record(self, reply: Reply) -> Reply:
        self._record_sign_of_life()
        if is_at_connection_limit(reply):
            self._reported_at = self._clock()
        return reply

    def _record_sign_of_life(self) -> None:
        """Allow retries again, and free any share of the budget that this agent has taken."""
        if self._has_looked_in_vain and self._budget:
            self._budget.give_back(self)
        self._has_looked_in_vain = False
        self._can_retry = True


def try_half_handshake(
    sock: socket.socket, context: ssl.SSLContext, server_name: str, deadline: float, *, needs_nomad_name: bool
) -> bool:
    """Send only the first message of a TLS handshake. Return whether the other side answers, and then closes at once.

    With ``needs_nomad_name``, the answer must also have a valid certificate with a name such as Nomad's own have.
    Raises OSError if the connection breaks before the answer, or is still open when the time is up.
    """
    incoming = ssl.MemoryBIO()
    outgoing = ssl.MemoryBIO()
    handshake = context.wrap_bio(incoming, outgoing, server_hostname=server_name)
    with suppress(ssl.SSLWantReadError):
        handshake.do_handshake()
    sock.settimeout(remaining(deadline))
    sock.sendall(outgoing.read())

    answer = sock.recv(_PIECE_BYTES)
    if not answer.startswith(_HANDSHAKE_RECORD):
        return False
    close_deadline = min(deadline, time.monotonic() + HANDSHAKE_SECONDS)
    with suppress(*CLOSED_ERRORS):
        while answer:
            if incoming.pending < _ANSWER_BYTES:
                incoming.write(answer)
            sock.settimeout(remaining(close_deadline))
            answer = sock.recv(_PIECE_BYTES)
    return not needs_nomad_name or _has_nomad_name(handshake)


def _has_nomad_name(handshake: ssl.SSLObject) -> bool:
    """Return whether the answer has a valid certificate with a name below ``nomad``.

    Python reveals the certificate only after a complete handshake, and only in TLS 1.3 does one answer complete it.
    """
    try:
        handshake.do_handshake()
    except ssl.SSLError:
        return False
    certificate = handshake.getpeercert(binary_form=True) or b""
    chain = read_chain(ssl.DER_cert_to_PEM_cert(certificate).encode())
    return bool(chain) and chain[0].has_nomad_name
