"""The watchdog ends the calls that are late, and no others."""

import socket
import ssl
import threading
import time
from contextlib import closing

import pytest

from nomad_exporter.nomad.agent import Tls
from nomad_exporter.nomad.client.stream import WATCHDOG, Watchdog
from nomad_exporter.nomad.failures import FailureReason
from tests.support.transports import send_request, tls_agent
from tests.support.waiting import PATIENCE, eventually

pytestmark = pytest.mark.slow  # Real sockets and timeouts.


@pytest.fixture
def connect():
    """Return a function that returns both ends of a new connection."""
    opened = []

    def open_pair():
        ours, theirs = socket.socketpair()
        ours.settimeout(PATIENCE)
        opened.extend((ours, theirs))
        return ours, theirs

    yield open_pair
    for sock in opened:
        sock.close()


def test_late_call_times_out_while_an_earlier_call_has_more_time(connect):
    patient, its_peer = connect()
    late, _ = connect()

    with WATCHDOG.timeout(patient, 3600):
        with pytest.raises(TimeoutError, match="deadline"), WATCHDOG.timeout(late, 0):
            late.recv(1)
        its_peer.sendall(b"x")

        assert patient.recv(1) == b"x"


def test_connection_outlives_the_timeout_of_a_call_that_has_ended(connect):
    kept, its_peer = connect()
    late, _ = connect()
    with WATCHDOG.timeout(kept, 0.4):
        pass

    with pytest.raises(TimeoutError, match="deadline"), WATCHDOG.timeout(late, 0.4):
        late.recv(1)

    its_peer.sendall(b"x")
    assert kept.recv(1) == b"x"


def test_late_call_does_not_get_the_bytes_that_have_arrived(connect):
    ours, theirs = connect()
    theirs.sendall(b"unread")

    with pytest.raises(TimeoutError), WATCHDOG.timeout(ours, 0):
        eventually(lambda: ours.recv(1, socket.MSG_PEEK) == b"")


def test_calls_share_one_thread_and_go_on_while_it_cannot_start(connect, monkeypatch):
    attempts = []

    def start(thread):
        attempts.append(thread)
        if len(attempts) == 1:
            raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Thread, "start", start)
    watchdog = Watchdog()
    ours, _ = connect()

    for _ in range(5):
        with watchdog.timeout(ours, PATIENCE):
            pass

    assert len(attempts) == 2


@pytest.mark.ci
def test_request_ends_although_openssl_never_returns_after_the_handshake(ca_file, server_context, monkeypatch):
    real_read = ssl.SSLSocket.recv_into

    def read_without_timeout(sock, *arguments):
        """Skip all bytes until the connection ends, as OpenSSL does with session tickets."""
        if sock.server_side:
            return real_read(sock, *arguments)
        with closing(socket.fromfd(sock.fileno(), sock.family, sock.type)) as plain:
            plain.settimeout(PATIENCE)
            while plain.recv(65536):
                pass
        return 0

    monkeypatch.setattr(ssl.SSLSocket, "recv_into", read_without_timeout)
    began = time.monotonic()

    with tls_agent(server_context()) as address:
        failure = send_request(address, tls=Tls(ca_file=ca_file), seconds=1)

    assert failure.reason is FailureReason.TIMEOUT
    assert time.monotonic() - began < PATIENCE
