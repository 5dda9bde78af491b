"""Failures of the transport on real sockets: each is precise, and none shows a secret."""

from __future__ import annotations

import errno
import socket
import ssl
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import requests

from nomad_exporter.base.credential_files import read as read_credential
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Tls
from nomad_exporter.nomad.client.classification import classify
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.tls import Trust
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, AgentSource, Reply, Source
from tests.support.agents import RecordedAgent, Script, answer, free_port, full_listen_queue, scripted, sending
from tests.support.permissions import denied
from tests.support.sentences import (
    EXCESSIVE_OVERHEAD,
    NO_CA_IN_DIRECTORY,
    NOT_A_CA,
    UNRESOLVED_HOST,
    UNSUPPORTED_ENCODING,
)
from tests.support.transports import (
    CLOSED,
    CREDENTIALS,
    LOOPBACK,
    NOT_HTTP,
    OK,
    PASSWORD,
    SERVER,
    TOKEN,
    fresh_credentials,
    reset,
    send_request,
    stalling,
    unusable,
)
from tests.support.waiting import PATIENCE
from tools.catalogue import ALL_SOURCES, MAIN_REQUESTS

pytestmark = pytest.mark.slow  # Real sockets and timeouts.

SECRET_VALUES = (TOKEN, PASSWORD, "cG9sbGVyOnBhc3N3MHJk")
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
TOO_MUCH_OVERHEAD = Failure(FailureReason.PROTOCOL, EXCESSIVE_OVERHEAD)


# Failures of the connection.


def test_closed_port_is_refused() -> None:
    assert send_request(Address("http", LOOPBACK, free_port())) == Failure(FailureReason.REFUSED, "connection refused")


def test_missing_socket_is_refused(tmp_path: Path) -> None:
    failure = send_request(Address("unix", path=str(tmp_path / "api.sock")))

    assert failure == Failure(FailureReason.REFUSED, "no such socket")


def test_socket_without_permission_is_a_credentials_failure(tmp_path_factory: pytest.TempPathFactory) -> None:
    directory = tmp_path_factory.mktemp("u")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(directory / "api.sock"))
        listener.listen()
        with denied(directory, "api.sock"):
            failure = send_request(Address("unix", path="api.sock"))

    assert failure == Failure(FailureReason.CREDENTIALS, "permission denied (socket permissions or firewall)")


def test_address_without_route_is_unreachable() -> None:
    failure = send_request(
        Address("http", "127.255.255.255", 4646)
    )  # The broadcast address, which TCP cannot connect to.

    assert failure == Failure(FailureReason.UNREACHABLE, "no route to host")


def test_unknown_host_name_is_a_dns_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any, **__: Any) -> Any:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", fail)

    assert send_request(Address("http", "nomad.example", 4646)) == Failure(
        FailureReason.DNS, "cannot resolve host name"
    )


@pytest.mark.parametrize("host", ["nomad..example", "x" * 70, "exämple..de"], ids=["dots", "long", "IDN"])
def test_invalid_host_name_is_a_dns_failure(host: str) -> None:
    assert send_request(Address("http", host, 4646)) == Failure(FailureReason.DNS, "invalid host name")


def test_address_takes_its_time_to_be_resolved(monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()

    def hang(*_: Any, **options: Any) -> Any:
        if not options.get("flags"):
            released.wait(PATIENCE)
        raise socket.gaierror(socket.EAI_AGAIN, "no nameserver")

    monkeypatch.setattr(socket, "getaddrinfo", hang)
    transport = Transport(Agent("s1", Address("http", "nomad.example", 4646)), fresh_credentials(), Network())

    assert transport.get(SELF.path, 0.05) == Failure(FailureReason.DNS, UNRESOLVED_HOST)
    released.set()


@pytest.mark.parametrize(
    ("error", "detail"),
    [
        (OSError(errno.EMFILE, "Too many open files"), "Too many open files"),
        (requests.ConnectionError(OSError(errno.ENFILE, "Too many open files in system")), "in system"),
        (RuntimeError("can't start new thread"), "can't start new thread"),
    ],
    ids=["files", "wrapped", "threads"],
)
def test_lack_of_resources_is_the_exporters_own_fault(error: Exception, detail: str) -> None:
    failure = classify(error, 4.0)

    assert failure.reason is FailureReason.INTERNAL
    assert failure.detail.startswith("the exporter lacks resources: ")
    assert detail in failure.detail


def test_token_file_without_a_free_descriptor_is_no_credentials_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: Any, **__: Any) -> Any:
        raise OSError(errno.EMFILE, "Too many open files")

    monkeypatch.setattr(Path, "open", refuse)

    with pytest.raises(OSError, match="Too many open files"):
        read_credential(tmp_path / "token")


def test_full_listen_queue_times_out() -> None:
    with full_listen_queue() as port:
        failure = send_request(Address("http", LOOPBACK, port), seconds=0.1)

    assert failure == Failure(FailureReason.TIMEOUT, "no connection within 100ms")


def test_reset_during_connect_is_a_reset(monkeypatch: pytest.MonkeyPatch) -> None:
    def reset(*_: object) -> socket.socket:
        raise ConnectionResetError(errno.ECONNRESET, "Connection reset by peer")

    monkeypatch.setattr("nomad_exporter.nomad.client.connections.connect", reset)

    assert send_request(Address("http", LOOPBACK, 4646)) == CLOSED


@pytest.mark.parametrize(
    ("address", "message"),
    [
        pytest.param(Address("http", "fe80::1", 4646), "Invalid argument", id="link-local address without interface"),
        pytest.param(Address("unix", path="/etc/passwd/api.sock"), "Not a directory", id="socket below a file"),
        pytest.param(Address("unix", path="/" + "x" * 200), "AF_UNIX path too long", id="too long path"),
    ],
)
def test_unusable_address_is_unreachable(address: Address, message: str) -> None:
    failure = send_request(address)

    assert isinstance(failure, Failure)
    assert failure.reason is FailureReason.UNREACHABLE
    assert message in failure.detail


@pytest.mark.parametrize("host", ["*", ".example"])
def test_host_name_invalid_in_url_is_a_dns_failure(host: str) -> None:
    assert send_request(Address("http", host, 4646)) == Failure(FailureReason.DNS, "invalid host name")


# Failures of HTTP.


@pytest.mark.parametrize(
    ("script", "failure"),
    [
        pytest.param(sending(b""), CLOSED, id="closed without a response"),
        pytest.param(reset, CLOSED, id="reset"),
        pytest.param(sending(OK), CLOSED, id="closed after the status"),
        pytest.param(sending(OK + b"Content-Le"), CLOSED, id="closed in a header"),
        pytest.param(sending(b"HTTP/1.1 100 Continue\r\n\r\n"), CLOSED, id="closed after status 100"),
        pytest.param(sending(CHUNKED + b"4\r\nbody\r\n0\r\n"), CLOSED, id="closed in the trailers"),
        pytest.param(sending(OK + b"Content-Length: 10\r\n\r\nbody"), CLOSED, id="closed in the body"),
        pytest.param(sending(OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nbo"), CLOSED, id="closed in a chunk"),
        pytest.param(sending(b"SSH-2.0-OpenSSH_9.6\r\n"), NOT_HTTP, id="another protocol"),
        pytest.param(stalling(b"\x15\x03\x01\x00\x02\x02\x46"), NOT_HTTP, id="another protocol without lines"),
        pytest.param(sending(b"HTTP/2 200\r\n\r\n"), NOT_HTTP, id="another HTTP"),
        pytest.param(sending(b"HTTP/1.1 two-hundred OK\r\n\r\n"), NOT_HTTP, id="status is not a number"),
        pytest.param(sending(OK + b"X: %b\r\n\r\n" % (b"x" * 80_000)), TOO_MUCH_OVERHEAD, id="too long header"),
        # Newer versions of Python stop by themselves after 100 interim responses or trailers, so these have fewer.
        pytest.param(
            sending(b"HTTP/1.1 100 Continue\r\nX: %b\r\n\r\n" % (b"x" * 1_000) * 90),
            TOO_MUCH_OVERHEAD,
            id="too long responses 100",
        ),
        pytest.param(sending(CHUNKED + b"-1\r\n" + b"body"), CLOSED, id="chunk of size -1"),
        pytest.param(sending(OK + b"no colon\r\nX-Nomad-KnownLeader: false\r\n\r\n"), NOT_HTTP, id="malformed header"),
        pytest.param(sending(OK + b"Content-Length: -4\r\n\r\nbody"), NOT_HTTP, id="negative length"),
        pytest.param(sending(OK + b"Content-Length: four\r\n\r\nbody"), NOT_HTTP, id="length is not a number"),
        pytest.param(
            sending(OK + b"Content-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
            NOT_HTTP,
            id="both a length and chunks",
        ),
        pytest.param(
            sending(OK + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n"), NOT_HTTP, id="other transfer encoding"
        ),
        pytest.param(
            sending(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n"),
            Failure(FailureReason.PROTOCOL, "response has no final status"),
            id="switch to another protocol",
        ),
        pytest.param(
            sending(CHUNKED + b"0\r\n" + b"X: %b\r\n" % (b"x" * 30_000) * 90), TOO_MUCH_OVERHEAD, id="too long trailers"
        ),
        pytest.param(sending(CHUNKED + b"1\r\nx\r\n" * 50_000), TOO_MUCH_OVERHEAD, id="too many chunks"),
        pytest.param(
            sending(OK + b"Content-Length: 4\r\nContent-Length: 5\r\n\r\nbody"), NOT_HTTP, id="two different lengths"
        ),
        pytest.param(
            sending(OK + b"Content-Encoding: gzip\r\nContent-Length: 0\r\n\r\n"),
            Failure(FailureReason.PROTOCOL, UNSUPPORTED_ENCODING),
            id="compressed, though empty",
        ),
    ],
)
def test_invalid_response_is_a_failure(script: Script, failure: Failure) -> None:
    with scripted(script) as address:
        assert send_request(address) == failure


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(b"", id="before the status"),
        pytest.param(OK, id="after the status"),
        pytest.param(OK + b"Content-Length: 10\r\n\r\nbody", id="in the body"),
        pytest.param(OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n", id="between two chunks"),
    ],
)
@pytest.mark.usefixtures("stopped_clock")
def test_stalled_response_times_out(response: bytes) -> None:
    with scripted(stalling(response)) as address:
        failure = send_request(address, seconds=0.1)

    assert failure == Failure(FailureReason.TIMEOUT, "no complete response within 100ms")


@pytest.mark.parametrize("source", ALL_SOURCES, ids=str)
@pytest.mark.ci
def test_body_of_maximum_size_is_read(source: Source[Any]) -> None:
    body = b"x" * MAIN_REQUESTS[source].body_limit
    with scripted(answer(body)) as address:
        assert send_request(
            address, path=MAIN_REQUESTS[source].path, body_limit=MAIN_REQUESTS[source].body_limit
        ) == Reply(200, body)


@pytest.mark.parametrize("size", [pytest.param(2048, id="Nomad's"), pytest.param(100, id="small")])
def test_chunked_body_is_read(size: int) -> None:
    body = bytes(819_200)
    chunks = b"".join(b"%x\r\n%b\r\n" % (size, body[at : at + size]) for at in range(0, len(body), size))
    with scripted(sending(CHUNKED + chunks + b"0\r\n\r\n")) as address:
        assert send_request(address) == Reply(200, body)


@pytest.mark.parametrize(
    ("source", "detail"),
    [
        pytest.param(SELF, "response is larger than 512 KiB", id="self"),
        pytest.param(MEMBERS, "response is larger than 2 MiB", id="members"),
        pytest.param(HEALTH, "response is larger than 64 KiB", id="health"),
    ],
)
def test_larger_body_is_rejected(source: AgentSource[Any], detail: str) -> None:
    with scripted(answer(b"x" * (source.body_limit + 1))) as address:
        outcome = send_request(address, path=source.path, body_limit=source.body_limit)

    assert outcome == Failure(FailureReason.TOO_LARGE, detail)


@pytest.mark.parametrize("chunks", [b"", b"4\r\nbody\r\n"], ids=["before the first chunk", "between two chunks"])
def test_response_truncated_between_chunks_is_a_reset(chunks: bytes) -> None:
    with scripted(sending(OK + b"Transfer-Encoding: chunked\r\n\r\n" + chunks)) as address:
        assert send_request(address) == CLOSED


# Failures of the exporter.


def test_unprintable_token_is_not_sent_or_quoted(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(f"{TOKEN}\n{TOKEN}")
    with RecordedAgent(SERVER) as agent:
        failure = send_request(agent.address, Credentials(token_file=tmp_path / "token"))

    problem = "must be one line of printable ASCII (got a line break, U+000A, inside)"
    assert failure == unusable(tmp_path / "token", problem)
    assert agent.requests == []


def test_ca_directory_without_ca_is_a_credentials_failure(tmp_path: Path) -> None:
    failure = send_request(Address("https", LOOPBACK, free_port()), tls=Tls(ca_path=tmp_path))

    assert failure == unusable(tmp_path, NO_CA_IN_DIRECTORY)


@pytest.mark.parametrize("prefix", ["SSLV3", "TLS"], ids=["OpenSSL 3", "OpenSSL 4"])
@pytest.mark.parametrize(
    ("alert", "reason", "mistake"),
    [
        ("CERTIFICATE_EXPIRED", FailureReason.CERTIFICATE_EXPIRED, None),
        ("BAD_CERTIFICATE", FailureReason.TLS, Mistake.WRONG_CLIENT_CERTIFICATE),
    ],
)
def test_alert_is_known_by_both_of_its_names(prefix, alert, reason, mistake) -> None:
    error = ssl.SSLError()
    error.reason = f"{prefix}_ALERT_{alert}"

    failure = classify(error, 4.0)

    assert (failure.reason, failure.mistake) == (reason, mistake)
    assert "client certificate" in failure.detail


def test_unknown_exception_is_internal_and_not_quoted() -> None:
    assert classify(KeyError(TOKEN), 4.0) == Failure(FailureReason.INTERNAL, "internal error: KeyError")


def test_get_never_raises() -> None:
    class Broken(SharedCredentials):
        def trust(self, settings: Tls, deadline: float) -> Trust:
            raise KeyError(TOKEN)

    transport = Transport(Agent("s1", Address("https", LOOPBACK, 4646)), Broken(), Network())

    assert transport.get(SELF.path, PATIENCE) == Failure(FailureReason.INTERNAL, "internal error: KeyError")


@pytest.mark.parametrize(
    "echo",
    [
        pytest.param(lambda value: value, id="unchanged"),
        pytest.param(lambda value: b"HTTP/1.1 " + value, id="as a status"),
        pytest.param(lambda value: OK + b"Content-Length: " + value, id="as a length"),
        pytest.param(lambda value: OK + b"Content-Encoding: " + value, id="as an encoding"),
        pytest.param(lambda value: OK + b"Transfer-Encoding: chunked\r\n\r\n" + value, id="as a chunk"),
    ],
)
@pytest.mark.parametrize("header", [b"x-nomad-token", b"authorization"], ids=["the token", "the password"])
def test_failure_never_quotes_an_echoed_secret(echo: Callable[[bytes], bytes], header: bytes) -> None:
    def script(connection: socket.socket, _: threading.Event) -> None:
        lines = connection.recv(65536).split(b"\r\n")
        (secret,) = (line for line in lines if line.lower().startswith(header))
        connection.sendall(echo(secret.partition(b": ")[2]) + b"\r\n\r\n")

    with scripted(script) as address:
        outcome = send_request(address, CREDENTIALS)

    assert isinstance(outcome, Failure) or outcome.body == b""
    assert not [secret for secret in SECRET_VALUES if secret in repr(outcome)]


MISSING = Path("/missing")


@pytest.mark.parametrize(
    ("credentials", "tls", "file", "problem"),
    [
        pytest.param(
            Credentials(),
            Tls(ca_file=Path(__file__)),
            Path(__file__),
            NOT_A_CA,
            id="CA in another format",
        ),
        pytest.param(
            Credentials(token_file=Path("/dev/null")), Tls(), Path("/dev/null"), "file is empty", id="empty token"
        ),
    ],
)
def test_failure_names_unusable_credential_file(credentials: Credentials, tls: Tls, file: Path, problem: str) -> None:
    failure = send_request(Address("https", LOOPBACK, free_port()), credentials, tls)

    assert failure == unusable(file, problem)


@pytest.mark.parametrize(
    ("credentials", "tls", "detail"),
    [
        (Credentials(), Tls(ca_file=MISSING), "ca_file must be the path of a PEM file with CA certificates"),
        (
            Credentials(),
            Tls(skip_verify=True, cert_file=MISSING, key_file=MISSING),
            "cert_file must be the path of a PEM file with the certificate",
        ),
    ],
    ids=["CA", "client certificate"],
)
def test_failure_names_setting_of_missing_credential_file(credentials: Credentials, tls: Tls, detail: str) -> None:
    failure = send_request(Address("https", LOOPBACK, free_port()), credentials, tls)

    assert failure == Failure(FailureReason.CREDENTIALS, f"{detail} (No such file or directory)")
