"""The transport on real sockets: what it sends, what it returns, and which connections it keeps."""

from __future__ import annotations

import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

import pytest
import requests
import responses

from nomad_exporter import __version__
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret, Tls
from nomad_exporter.nomad.client.network import Ages, Network
from nomad_exporter.nomad.client.transport import Transport, find_transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import SELF, Reply
from nomad_exporter.nomad.sources.health import STALE_PATH
from nomad_exporter.nomad.statuses import HANDSHAKE_CUT_OFF
from tests.support.agents import RecordedAgent, answer, free_port, scripted, sending
from tests.support.answers import recorded
from tests.support.transports import (
    CLOSED,
    CREDENTIALS,
    LOOPBACK,
    NOT_HTTP,
    OK,
    SERVER,
    TOKEN,
    ServerContext,
    fresh_credentials,
    https,
    reset_on_close,
    send_request,
    tls_agent,
    transport,
    unusable,
)
from tests.support.waiting import PATIENCE, eventually

pytestmark = pytest.mark.slow  # Real sockets and timeouts.


def headers_of(agent: RecordedAgent) -> dict[str, str]:
    """Return the headers of the only request to the agent."""
    ((_, headers),) = agent.requests
    return headers


# Replies.


def test_complete_response_is_a_reply() -> None:
    with RecordedAgent(SERVER) as agent:
        assert send_request(agent.address) == recorded(SERVER)


def test_zone_of_ipv6_address_is_not_sent() -> None:
    requests_received: list[bytes] = []
    with socket.create_server(("::1", 0), family=socket.AF_INET6) as server:

        def respond() -> None:
            connection, _ = server.accept()
            with connection:
                requests_received.append(connection.recv(65536))
                connection.sendall(OK + b"Content-Length: 0\r\n\r\n")

        thread = threading.Thread(target=respond)
        thread.start()
        port = server.getsockname()[1]
        outcome = send_request(Address("http", f"::1%{socket.if_nametoindex('lo')}", port))
        thread.join(PATIENCE)

    assert outcome == Reply(200, b"")
    assert f"\r\nHost: [::1]:{port}\r\n".encode() in requests_received[0]


def test_path_is_sent_unchanged() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, path=STALE_PATH)

    assert [path for path, _ in agent.requests] == ["/v1/agent/health?stale"]


@pytest.mark.parametrize("status", [200, 204, 400, 401, 403, 404, 429, 500, 501, 503])
def test_every_status_is_a_reply(status: int) -> None:
    with scripted(answer(b"" if status == 204 else b"body", b"HTTP/1.1 %d Status" % status)) as address:
        assert send_request(address) == Reply(status, b"" if status == 204 else b"body")


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(OK + b"Content-Length: 4\r\n\r\nbody", id="with Content-Length"),
        pytest.param(OK + b"\r\nbody", id="until the connection closes"),
        pytest.param(OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\nbo\r\n2\r\ndy\r\n0\r\n\r\n", id="chunked"),
        pytest.param(b"HTTP/1.0 200 OK\r\n\r\nbody", id="HTTP 1.0"),
        pytest.param(b"HTTP/1.1 100 Continue\r\n\r\n" + OK + b"Content-Length: 4\r\n\r\nbody", id="after status 100"),
        pytest.param(OK + b"Content-Encoding: identity\r\nContent-Length: 4\r\n\r\nbody", id="identity encoding"),
    ],
)
def test_body_is_read(response: bytes) -> None:
    with scripted(sending(response)) as address:
        assert send_request(address) == Reply(200, b"body")


def test_redirect_is_not_followed() -> None:
    with RecordedAgent(SERVER) as other:
        response = b"HTTP/1.1 307 Elsewhere\r\nLocation: %b/ui/\r\nContent-Length: 0\r\n\r\n" % other.url.encode()
        with scripted(sending(response)) as address:
            reply = send_request(address)

    assert reply == Reply(307, b"")
    assert other.requests == []


def test_body_of_a_redirect_is_limited() -> None:
    with scripted(answer(bytes(2048), b"HTTP/1.1 307 Elsewhere\r\nLocation: /ui/")) as address:
        failure = send_request(address, body_limit=1024)

    assert failure == Failure(FailureReason.TOO_LARGE, "response is larger than 1 KiB")


def test_retry_after_is_ignored() -> None:
    with scripted(answer(b"body", b"HTTP/1.1 503 Later\r\nRetry-After: 3600")) as address:
        assert send_request(address) == Reply(503, b"body")


def test_request_is_sent_over_unix_socket(tmp_path_factory: pytest.TempPathFactory) -> None:
    path = tmp_path_factory.mktemp("u") / "api.sock"
    requests_seen: list[bytes] = []

    def serve(listener: socket.socket) -> None:
        connection, _ = listener.accept()
        with connection:
            requests_seen.append(connection.recv(65536))
            connection.sendall(OK + b"Content-Length: 4\r\n\r\nbody")

    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        thread = threading.Thread(target=serve, args=(listener,))
        thread.start()
        reply = send_request(Address("unix", path=str(path)))
        thread.join()

    assert reply == Reply(200, b"body")
    assert requests_seen[0].startswith(b"GET /v1/agent/self?stale HTTP/1.1\r\nHost: 127.0.0.1\r\n")


# Requests.


def test_request_has_expected_headers() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, Credentials())

    headers = headers_of(agent)
    assert headers["user-agent"] == f"nomad-exporter/{__version__}"
    assert headers["accept"] == "application/json"
    assert headers["accept-encoding"] == "identity"
    assert headers["host"] == agent.address.host_port


def test_no_credentials_are_sent_by_default() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, Credentials())

    assert not {"x-nomad-token", "authorization", "cookie"} & headers_of(agent).keys()


def test_token_and_password_are_sent_as_headers() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, CREDENTIALS)

    headers = headers_of(agent)
    assert headers["x-nomad-token"] == TOKEN
    assert headers["authorization"] == "Basic cG9sbGVyOnBhc3N3MHJk"


def test_password_is_sent_as_utf_8() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, Credentials(basic_auth=Secret("poller:pässwörd")))

    assert headers_of(agent)["authorization"] == "Basic cG9sbGVyOnDDpHNzd8O2cmQ="


def test_token_file_takes_precedence_over_token(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("t0ken-in-the-file\n")
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, Credentials(token=Secret(TOKEN), token_file=tmp_path / "token"))

    assert headers_of(agent)["x-nomad-token"] == "t0ken-in-the-file"


def test_token_file_is_read_for_every_request(tmp_path: Path) -> None:
    file = tmp_path / "token"
    with RecordedAgent(SERVER) as agent, transport(agent.address, Credentials(token_file=file)) as sender:
        for token in ("old", "new"):
            file.write_text(token)
            sender.get(SELF.path, PATIENCE)

    assert [headers["x-nomad-token"] for _, headers in agent.requests] == ["old", "new"]


@pytest.mark.parametrize("status", [401, 403, 500])
def test_rejected_token_is_retried_if_file_changed(tmp_path: Path, status: int) -> None:
    file = tmp_path / "token"
    file.write_text("old")
    tokens: list[bytes] = []

    def script(connection: socket.socket, _: threading.Event) -> None:
        for response in (b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % status, COMPLETE):
            tokens.append(connection.recv(65536).partition(b"X-Nomad-Token: ")[2].split()[0])
            file.write_text("new")
            connection.sendall(response)

    with scripted(script) as address:
        reply = send_request(address, Credentials(token_file=file))

    assert reply == Reply(200, b"body")
    assert tokens == [b"old", b"new"]


def test_rejected_token_is_retried_only_once(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text("0")
    tokens = iter(range(1, 100))

    def script(connection: socket.socket, _: threading.Event) -> None:
        while connection.recv(65536):
            file.write_text(str(next(tokens)))
            connection.sendall(b"HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n")

    with scripted(script) as address:
        reply = send_request(address, Credentials(token_file=file))

    assert reply == Reply(403, b"")
    assert next(tokens) == 3


def test_rejected_token_is_not_retried_if_unchanged(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(TOKEN)
    with RecordedAgent("2.0.5/acl/unknown") as agent:
        reply = send_request(agent.address, Credentials(token_file=tmp_path / "token"))

    assert reply == recorded("2.0.5/acl/unknown")
    assert len(agent.requests) == 1


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(lambda path: path.unlink(), id="missing"),
        pytest.param(lambda path: path.write_text("\n"), id="empty"),
        pytest.param(lambda path: path.write_bytes(b"\xff"), id="not UTF-8"),
    ],
)
def test_unusable_token_file_keeps_the_previous_token(tmp_path: Path, damage: Callable[[Path], object]) -> None:
    file = tmp_path / "token"
    file.write_text("last")
    with RecordedAgent(SERVER) as agent, transport(agent.address, Credentials(token_file=file)) as sender:
        sender.get(SELF.path, PATIENCE)
        damage(file)
        sender.get(SELF.path, PATIENCE)

    assert [headers["x-nomad-token"] for _, headers in agent.requests] == ["last", "last"]


def test_empty_token_file_prevents_the_request(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("\n")
    with RecordedAgent(SERVER) as agent:
        failure = send_request(agent.address, Credentials(token_file=tmp_path / "token"))

    assert failure == unusable(tmp_path / "token", "file is empty")
    assert agent.requests == []


def test_environment_does_not_affect_requests(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login somebody password anything")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.setenv(name, f"http://127.0.0.1:{free_port()}")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "missing.pem"))
    with RecordedAgent(SERVER) as agent:
        reply = send_request(agent.address, Credentials())

    assert reply == recorded(SERVER)
    assert "authorization" not in headers_of(agent)


def test_password_with_invalid_unicode_is_sent_as_bytes() -> None:
    with RecordedAgent(SERVER) as agent:
        send_request(agent.address, Credentials(basic_auth=Secret("poller:\udcff")))

    assert headers_of(agent)["authorization"] == "Basic cG9sbGVyOv8="


def test_unprintable_token_keeps_the_previous_token(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text("last")
    with RecordedAgent(SERVER) as agent, transport(agent.address, Credentials(token_file=file)) as sender:
        sender.get(SELF.path, PATIENCE)
        file.write_text("two\nlines")
        reply = sender.get(SELF.path, PATIENCE)

    assert reply == recorded(SERVER)


# Reused connections.


class KeepAliveAgent:
    """An agent with a list of responses for each connection; None means that the agent does not respond."""

    def __init__(self, *connections: list[bytes | None]) -> None:
        self._responses = iter(connections)
        self.requests: list[list[bytes]] = []

    def __call__(self, connection: socket.socket, over: threading.Event) -> None:
        received: list[bytes] = []
        self.requests.append(received)
        for response in next(self._responses):
            received.append(connection.recv(65536))
            if response is None:
                over.wait()
                return
            connection.sendall(response)

    def paths(self) -> list[list[bytes]]:
        """Return the paths requested on each connection."""
        return [[request.split()[1] for request in received if request] for received in self.requests]


COMPLETE = OK + b"Content-Length: 4\r\n\r\nbody"
NOTHING = b""


def test_connection_is_reused() -> None:
    agent = KeepAliveAgent([COMPLETE, COMPLETE, COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        replies = [sender.get(path, PATIENCE) for path in ("/1", "/2", "/3")]

    assert replies == [Reply(200, b"body")] * 3
    assert agent.paths() == [[b"/1", b"/2", b"/3"]]


def test_tls_connection_is_reused(ca_file: Path, server_context: ServerContext) -> None:
    context = server_context()
    with tls_agent(context) as address, transport(address, tls=Tls(ca_file=ca_file)) as sender:
        replies = [sender.get(SELF.path, PATIENCE) for _ in range(2)]

    assert replies == [recorded(SERVER)] * 2
    assert context.session_stats()["accept_good"] == 1


def test_request_is_retried_if_reused_connection_closes() -> None:
    agent = KeepAliveAgent([COMPLETE, NOTHING], [COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        replies = [sender.get(path, PATIENCE) for path in ("/1", "/2")]

    assert replies == [Reply(200, b"body")] * 2
    assert agent.paths() == [[b"/1", b"/2"], [b"/2"]]
    assert sender.closures == 1


@pytest.mark.usefixtures("without_search_for_limit")
def test_request_is_retried_only_once() -> None:
    agent = KeepAliveAgent([COMPLETE, NOTHING], [NOTHING], [COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        failure = sender.get("/2", PATIENCE)

    assert failure == CLOSED
    assert agent.paths() == [[b"/1", b"/2"], [b"/2"]]


@pytest.mark.usefixtures("without_search_for_limit")
def test_request_on_new_connection_is_not_retried() -> None:
    agent = KeepAliveAgent([NOTHING], [COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        failure = sender.get("/1", PATIENCE)

    assert failure == CLOSED
    assert agent.paths() == [[b"/1"]]


def test_closed_new_connection_is_retried_in_search_of_a_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.RETRY_SECONDS", PATIENCE)
    with scripted(KeepAliveAgent([NOTHING], [COMPLETE])) as address, transport(address) as sender:
        assert sender.get("/1", PATIENCE) == Reply(200, b"body")


@pytest.mark.parametrize(("role", "outcome"), [("server", Reply(200, b"body")), ("client", CLOSED)])
def test_only_clients_need_the_budget_for_retries(monkeypatch: pytest.MonkeyPatch, role: str, outcome) -> None:
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.RETRY_SECONDS", PATIENCE)
    monkeypatch.setattr("nomad_exporter.nomad.client.network.MAX_RETRIED_CLIENTS", 0)
    with scripted(KeepAliveAgent([NOTHING], [COMPLETE])) as address:
        assert send_request(address, tls=Tls(server_name=f"{role}.global.nomad")) == outcome


@pytest.mark.parametrize(
    ("has_own_tls", "name", "outcome"),
    [
        pytest.param(True, "nomad.example.org", HANDSHAKE_CUT_OFF, id="agent with TLS"),
        pytest.param(False, "server.global.nomad", CLOSED, id="Envoy before an agent without TLS"),
        pytest.param(None, "server.global.nomad", HANDSHAKE_CUT_OFF, id="no answer yet, and Nomad's certificate"),
        pytest.param(None, "nomad.example.org", CLOSED, id="no answer yet, and another certificate"),
    ],
)
def test_cut_off_handshake_is_the_limit_only_if_the_agent_ends_tls(
    ca_file: Path, server_context: ServerContext, monkeypatch: pytest.MonkeyPatch, has_own_tls, name, outcome
) -> None:
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.HANDSHAKE_SECONDS", PATIENCE)
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.RETRY_SECONDS", 0.0)
    context = server_context("127.0.0.1", name)

    def answer_only_the_first_message(connection: socket.socket, _: threading.Event) -> None:
        incoming = ssl.MemoryBIO()
        outgoing = ssl.MemoryBIO()
        incoming.write(connection.recv(65536))
        with suppress(ssl.SSLWantReadError):
            context.wrap_bio(incoming, outgoing, server_side=True).do_handshake()
        connection.sendall(outgoing.read())

    with (
        scripted(answer_only_the_first_message) as address,
        transport(https(address), tls=Tls(ca_file=ca_file)) as sender,
    ):
        sender.has_own_tls = has_own_tls
        assert sender.get("/", PATIENCE) == outcome


@pytest.mark.parametrize("terminates_tls", [False, True])
def test_dead_agent_behind_a_proxy_is_not_at_its_limit(
    ca_file: Path, server_context: ServerContext, monkeypatch: pytest.MonkeyPatch, terminates_tls: bool
) -> None:
    monkeypatch.setattr("nomad_exporter.nomad.client.connection_limit.RETRY_SECONDS", 0.0)
    context = server_context()

    def proxy(connection: socket.socket, _: threading.Event) -> None:
        if terminates_tls:
            context.wrap_socket(connection, server_side=True).close()

    with scripted(proxy) as address:
        assert send_request(https(address), tls=Tls(ca_file=ca_file)) == CLOSED


def test_closed_idle_connection_is_replaced() -> None:
    agent = KeepAliveAgent([OK + b"Connection: close\r\nContent-Length: 4\r\n\r\nbody"], [COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        replies = [sender.get(path, PATIENCE) for path in ("/1", "/2")]

    assert replies == [Reply(200, b"body")] * 2
    assert agent.paths() == [[b"/1"], [b"/2"]]
    assert sender.closures == 0, "the agent said so before"


def test_connection_that_ended_while_idle_is_noticed() -> None:
    ended = threading.Event()

    def script(connection: socket.socket, _: threading.Event) -> None:
        connection.recv(65536)
        connection.sendall(COMPLETE)
        connection.shutdown(socket.SHUT_RDWR)
        ended.set()

    with scripted(script) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        assert ended.wait(PATIENCE)
        sender.get("/2", PATIENCE)

    assert sender.closures == 1


@pytest.fixture
def no_age(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let every connection be old at once."""
    monkeypatch.setattr(Ages, "find", lambda *_: 0.0)


@pytest.mark.usefixtures("no_age")
def test_old_connection_is_replaced() -> None:
    agent = KeepAliveAgent([COMPLETE, NOTHING], [COMPLETE, NOTHING])
    with scripted(agent) as address, transport(address) as sender:
        replies = [sender.get(path, PATIENCE) for path in ("/1", "/2")]

    assert replies == [Reply(200, b"body")] * 2
    assert agent.paths() == [[b"/1"], [b"/2"]]
    assert sender.closures == 0, "the exporter closed it"


@pytest.mark.usefixtures("no_age")
def test_old_connection_stays_in_use_while_the_name_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = KeepAliveAgent([COMPLETE, COMPLETE])
    with scripted(agent) as address, transport(replace(address, host="localhost")) as sender:
        sender.get("/1", PATIENCE)
        monkeypatch.setattr("nomad_exporter.nomad.client.connections.resolve", unknown_name)
        reply = sender.get("/2", PATIENCE)

    assert reply == Reply(200, b"body")
    assert agent.paths() == [[b"/1", b"/2"]]


TOO_MANY = b"HTTP/1.1 429 No\r\nContent-Length: 50\r\n\r\nYour IP is issuing too many concurrent connections"


@pytest.mark.usefixtures("no_age")
@pytest.mark.parametrize("rejection", [NOTHING, TOO_MANY], ids=["closed", "429"])
def test_old_connection_stays_in_use_while_the_agent_rejects_new_connections(rejection):
    agent = KeepAliveAgent([COMPLETE] * 3, [rejection], [rejection])
    with scripted(agent) as address, transport(address) as sender:
        replies = [sender.get(path, PATIENCE) for path in ("/1", "/2", "/3")]

    assert replies == [Reply(200, b"body")] * 3
    assert agent.paths()[0] == [b"/1", b"/2", b"/3"]
    assert sender.closures == 0


def unknown_name(*_: object) -> NoReturn:
    raise socket.gaierror(socket.EAI_AGAIN, "no name server")


def test_each_request_has_its_own_deadline() -> None:
    agent = KeepAliveAgent([COMPLETE, None])
    with scripted(agent) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        start = time.monotonic()
        failure = sender.get("/2", 0.1)
        took = time.monotonic() - start

    assert failure == Failure(FailureReason.TIMEOUT, "no complete response within 100ms")
    assert took < PATIENCE / 2


def test_failure_closes_the_connection() -> None:
    agent = KeepAliveAgent([OK + b"Content-Encoding: gzip\r\nContent-Length: 9\r\n\r\n"], [COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        outcomes = [sender.get(path, PATIENCE) for path in ("/1", "/2")]

    assert isinstance(outcomes[0], Failure)
    assert outcomes[1] == Reply(200, b"body")


def test_cookies_are_not_kept() -> None:
    agent = KeepAliveAgent([OK + b"Set-Cookie: a=b\r\nContent-Length: 4\r\n\r\nbody", COMPLETE])
    with scripted(agent) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        sender.get("/2", PATIENCE)

    ((_, second),) = agent.requests
    assert b"cookie" not in second.lower()


def test_two_threads_can_send_at_the_same_time() -> None:
    together = threading.Barrier(2)
    replies: list[Reply | Failure] = []

    def script(connection: socket.socket, _: threading.Event) -> None:
        connection.recv(65536)
        together.wait(PATIENCE)
        connection.sendall(COMPLETE)

    with scripted(script) as address, transport(address) as sender:
        threads = [threading.Thread(target=lambda: replies.append(sender.get("/", PATIENCE))) for _ in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    assert replies == [Reply(200, b"body")] * 2


def test_request_is_not_retried_after_first_byte() -> None:
    received: list[bytes] = []

    def script(connection: socket.socket, _: threading.Event) -> None:
        received.append(connection.recv(65536))
        connection.sendall(COMPLETE)
        received.append(connection.recv(65536))
        connection.sendall(b"HTTP/1.1 200")
        reset_on_close(connection)

    with scripted(script) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        failure = sender.get("/2", PATIENCE)

    assert failure == CLOSED
    assert len(received) == 2


def test_failure_is_that_of_the_retry() -> None:
    agent = KeepAliveAgent([COMPLETE, NOTHING], [None])
    with scripted(agent) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        failure = sender.get("/2", 0.1)

    assert failure == Failure(FailureReason.TIMEOUT, "no complete response within 100ms")


# Close.


def close_during_request(sender: Transport, path: str, hangs: threading.Event) -> list[Reply | Failure]:
    """Close the transport during a hanging request, and return the outcome of the request."""
    outcomes: list[Reply | Failure] = []
    thread = threading.Thread(target=lambda: outcomes.append(sender.get(path, 600)))
    thread.start()
    assert hangs.wait(PATIENCE)
    sender.close()
    thread.join(PATIENCE)
    assert not thread.is_alive()
    return outcomes


def test_close_ends_a_hanging_request() -> None:
    hangs = threading.Event()
    outcomes: list[Reply | Failure] = []

    def script(connection: socket.socket, over: threading.Event) -> None:
        connection.recv(65536)
        hangs.set()
        over.wait()

    with scripted(script) as address, transport(address) as sender:
        outcomes = close_during_request(sender, "/", hangs)

    assert outcomes == [CLOSED]


def test_closed_transport_sends_nothing() -> None:
    with RecordedAgent(SERVER) as agent, transport(agent.address) as sender:
        sender.close()
        failure = sender.get(SELF.path, PATIENCE)

    assert failure == CLOSED
    assert agent.requests == []


def test_transport_to_another_agent_of_the_same_name_is_not_found() -> None:
    before, after = (Agent("s1", Address("http", LOOPBACK, port)) for port in (4646, 4647))
    sender = Transport(after, fresh_credentials(), Network())

    assert find_transport({after.key: sender}, after) is sender
    assert find_transport({after.key: sender}, before) is None


def test_close_leaves_no_socket_open():
    with RecordedAgent(SERVER) as agent:
        sender = Transport(Agent("s1", agent.address), fresh_credentials(), Network())
        before = {*Path("/proc/self/fd").iterdir()}
        sender.get(SELF.path, PATIENCE)
        sender.close()

        eventually(lambda: len({*Path("/proc/self/fd").iterdir()}) <= len(before))


def test_close_ends_a_hanging_request_without_retry() -> None:
    hangs = threading.Event()
    connections: list[socket.socket] = []

    def script(connection: socket.socket, over: threading.Event) -> None:
        connections.append(connection)
        connection.recv(65536)
        connection.sendall(COMPLETE)
        connection.recv(65536)
        hangs.set()
        over.wait()

    with scripted(script) as address, transport(address) as sender:
        sender.get("/1", PATIENCE)
        outcomes = close_during_request(sender, "/2", hangs)

    assert outcomes == [CLOSED]
    assert len(connections) == 1


def test_close_ends_a_hanging_handshake() -> None:
    hangs = threading.Event()

    def script(connection: socket.socket, over: threading.Event) -> None:
        connection.recv(65536)
        hangs.set()
        over.wait()

    with scripted(script) as address, transport(https(address), tls=Tls(skip_verify=True)) as sender:
        outcomes = close_during_request(sender, "/", hangs)

    assert outcomes == [CLOSED]


# The library requests.


@pytest.mark.parametrize(
    ("error", "failure"),
    [
        pytest.param(requests.exceptions.InvalidHeader(TOKEN), NOT_HTTP, id="error of requests alone"),
        pytest.param(requests.exceptions.ConnectionError(ConnectionResetError(104)), CLOSED, id="error with a cause"),
    ],
)
def test_innermost_cause_determines_the_failure(error: Exception, failure: Failure) -> None:
    with responses.RequestsMock() as mocked:
        mocked.get("http://127.0.0.1:4646/v1/agent/self", body=error)
        outcome = send_request(Address("http", LOOPBACK, 4646))

    assert outcome == failure
