"""Compressed responses: who may send them, what they may cost, and how a damaged one fails."""

from __future__ import annotations

import gzip
import hashlib
import socket
import threading
import zlib

import pytest

from nomad_exporter.agents.poller import take_reading
from nomad_exporter.nodes.read.source import NODE_LIST, read_node_list
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB
from tests.support.agents import scripted, sending
from tests.support.answers import FakeClock
from tests.support.sentences import EXCESSIVE_OVERHEAD, UNSUPPORTED_ENCODING
from tests.support.transports import OK, transport
from tests.support.waiting import PATIENCE

LIMIT = 256 * KIB
CONTENT = b'[{"ID": "a", "Name": "worker-1", "Status": "ready"}]'
STREAM = gzip.compress(CONTENT)

TOO_LARGE = Failure(FailureReason.TOO_LARGE, "response is larger than 256 KiB")
UNSUPPORTED = Failure(FailureReason.PROTOCOL, UNSUPPORTED_ENCODING)
NOT_GZIP = Failure(FailureReason.PROTOCOL, "response is not valid gzip")


def encoded(body: bytes, encoding: bytes = b"gzip", status_line: bytes = OK) -> bytes:
    return status_line + b"Content-Encoding: %b\r\nContent-Length: %d\r\n\r\n%b" % (encoding, len(body), body)


def receive(response: bytes, *, accepts_gzip: bool = True) -> Reply | Failure:
    """Return the outcome of a request to an agent that sends these bytes."""
    with scripted(sending(response)) as address, transport(address) as sender:
        return sender.get(NODE_LIST.path, PATIENCE, LIMIT, accepts_gzip=accepts_gzip)


def in_chunks_of_one_byte(body: bytes) -> bytes:
    return b"".join(b"1\r\n%c\r\n" % byte for byte in body) + b"0\r\n\r\n"


@pytest.mark.parametrize(
    "response",
    [
        pytest.param(encoded(STREAM), id="length"),
        pytest.param(encoded(STREAM, b"GZip"), id="capitals"),
        pytest.param(encoded(STREAM, b"gzip \t"), id="whitespace after the value"),
        pytest.param(OK + b"Content-Encoding: gzip\r\n\r\n" + STREAM, id="end of connection"),
        pytest.param(
            OK + b"Content-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n" + in_chunks_of_one_byte(STREAM),
            id="chunks",
        ),
        pytest.param(encoded(STREAM) + encoded(b"other", b"br"), id="before a second response"),
    ],
)
def test_gzip_is_decompressed(response: bytes) -> None:
    reply = receive(response)

    assert reply == Reply(200, CONTENT)
    assert reply.transferred_size == len(STREAM)


@pytest.mark.parametrize("header", [b"", b"Content-Encoding: identity\r\n"])
def test_agent_need_not_compress(header: bytes) -> None:
    reply = receive(OK + header + b"\r\n" + CONTENT)

    assert reply == Reply(200, CONTENT)
    assert reply.transferred_size == len(CONTENT)


def test_error_is_decompressed_too() -> None:
    response = encoded(gzip.compress(b"Permission denied"), status_line=b"HTTP/1.1 403 Forbidden\r\n")

    assert receive(response) == Reply(403, b"Permission denied")


def test_missing_body_is_no_truncated_stream() -> None:
    assert receive(encoded(b"", status_line=b"HTTP/1.1 302 Found\r\n")) == Reply(302, b"")


def test_gzip_is_rejected_unless_the_request_accepts_it() -> None:
    assert receive(encoded(STREAM), accepts_gzip=False) == UNSUPPORTED


@pytest.mark.parametrize(
    "encoding", [b"deflate", b"br", b"zstd", b"gzip, gzip", b"", b"deflate\r\nContent-Encoding: gzip"]
)
def test_other_encoding_is_rejected(encoding: bytes) -> None:
    assert receive(encoded(STREAM, encoding)) == UNSUPPORTED


@pytest.mark.parametrize(
    "body",
    [
        pytest.param(CONTENT, id="not compressed"),
        pytest.param(zlib.compress(CONTENT), id="format of zlib"),
        pytest.param(STREAM[:-8] + bytes(8), id="wrong checksum"),
    ],
)
def test_damaged_stream_is_a_named_failure(body: bytes) -> None:
    assert receive(encoded(body)) == NOT_GZIP


@pytest.mark.parametrize(
    "body",
    [
        pytest.param(STREAM[:1], id="part of the header"),
        pytest.param(STREAM[:30], id="part of the content"),
        pytest.param(STREAM + STREAM, id="second stream"),
    ],
)
def test_stream_with_too_little_or_too_much_content_fails_the_poll(body: bytes) -> None:
    with scripted(sending(encoded(body))) as address, transport(address) as sender:
        reading = take_reading(NODES, lambda session: read_node_list(session, None), sender, FakeClock(), PATIENCE)

    assert reading.outcome.reason is FailureReason.DECODE


def test_content_is_decompressed_up_to_the_limit() -> None:
    assert receive(encoded(gzip.compress(bytes(LIMIT)))) == Reply(200, bytes(LIMIT))
    assert receive(encoded(gzip.compress(bytes(LIMIT + 1)))) == TOO_LARGE


def test_limit_applies_to_all_pieces_together() -> None:
    digits = hashlib.shake_128().hexdigest(LIMIT // 2 + 1).encode()
    stream = gzip.compress(digits)

    assert 64 * KIB < len(stream) < LIMIT  # The exporter reads 64 KiB at once.
    assert receive(encoded(stream)) == TOO_LARGE


def test_long_stream_without_content_is_rejected() -> None:
    empty_blocks = b"\x00\x00\x00\xff\xff" * (LIMIT // 5)

    assert receive(encoded(STREAM[:10] + empty_blocks)) == Failure(FailureReason.PROTOCOL, EXCESSIVE_OVERHEAD)


def test_only_the_request_for_the_nodes_asks_for_gzip() -> None:
    requests: list[bytes] = []

    def respond(connection: socket.socket, _: threading.Event) -> None:
        for _request in range(2):
            requests.append(connection.recv(64 * KIB))
            connection.sendall(encoded(STREAM))

    with scripted(respond) as address, transport(address) as sender:
        reading = take_reading(NODES, lambda session: read_node_list(session, None), sender, FakeClock(), PATIENCE)
        other = sender.get("/v1/agent/self", PATIENCE)

    assert b"\r\nAccept-Encoding: gzip\r\n" in requests[0]
    assert [node.name for node in reading.outcome.listed] == ["worker-1"]
    assert reading.size == len(STREAM)
    assert b"\r\nAccept-Encoding: identity\r\n" in requests[1]
    assert other == UNSUPPORTED
