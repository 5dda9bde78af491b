"""Compressed responses: who may send them, what they may cost, and how a damaged one fails."""

from __future__ import annotations

import gzip
import hashlib
import socket
import threading
import tracemalloc
import zlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nomad_exporter.agents.poller import take_reading
from nomad_exporter.cluster.nodes.read.source import NODE_LIST, read_node_list
from nomad_exporter.cluster.nodes.subject import NODES
from nomad_exporter.nomad.client.compression import GzipDecoder
from nomad_exporter.nomad.client.errors import TooManyBytes
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB, MIB
from tests.support.agents import scripted, sending
from tests.support.answers import FakeClock
from tests.support.sentences import UNSUPPORTED_ENCODING
from tests.support.transports import OK, transport
from tests.support.waiting import PATIENCE

LIMIT = 256 * KIB
CONTENT = b'[{"ID": "a", "Name": "worker-1", "Status": "ready"}]'
STREAM = gzip.compress(CONTENT)

TOO_LARGE = Failure(FailureReason.TOO_LARGE, "response is larger than 256 KiB")
UNSUPPORTED = Failure(FailureReason.PROTOCOL, UNSUPPORTED_ENCODING)
NOT_GZIP = Failure(FailureReason.PROTOCOL, "response is not valid gzip")
TRUNCATED = Failure(FailureReason.PROTOCOL, "response ends in the middle of its gzip stream")
TRAILING = Failure(FailureReason.PROTOCOL, "response has bytes after the end of its gzip stream")


def encoded(body: bytes, encoding: bytes = b"gzip", status_line: bytes = OK) -> bytes:
    return status_line + b"Content-Encoding: %b\r\nContent-Length: %d\r\n\r\n%b" % (encoding, len(body), body)


def receive(response: bytes, *, accepts_gzip: bool = True) -> Reply | Failure:
    """Return the outcome of a request to an agent that sends these bytes."""
    with scripted(sending(response)) as address, transport(address) as wire:
        return wire.get(NODE_LIST.path, PATIENCE, LIMIT, accepts_gzip=accepts_gzip)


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


@pytest.mark.parametrize("encoding", [b"deflate", b"br", b"zstd", b"gzip, gzip", b""])
def test_other_encoding_is_rejected(encoding: bytes) -> None:
    assert receive(encoded(STREAM, encoding)) == UNSUPPORTED


@pytest.mark.parametrize(
    ("body", "failure"),
    [
        pytest.param(CONTENT, NOT_GZIP, id="not compressed"),
        pytest.param(zlib.compress(CONTENT), NOT_GZIP, id="format of zlib"),
        pytest.param(STREAM[:-8] + bytes(8), NOT_GZIP, id="wrong checksum"),
        pytest.param(STREAM[:1], TRUNCATED, id="part of the header"),
        pytest.param(STREAM[:30], TRUNCATED, id="part of the content"),
        pytest.param(STREAM[:-1], TRUNCATED, id="part of the trailer"),
        pytest.param(STREAM + b"garbage", TRAILING, id="garbage after the stream"),
        pytest.param(STREAM + STREAM, TRAILING, id="second stream"),
    ],
)
def test_damaged_stream_is_a_named_failure(body: bytes, failure: Failure) -> None:
    assert receive(encoded(body)) == failure


def test_content_is_decompressed_up_to_the_limit() -> None:
    assert receive(encoded(gzip.compress(bytes(LIMIT)))) == Reply(200, bytes(LIMIT))
    assert receive(encoded(gzip.compress(bytes(LIMIT + 1)))) == TOO_LARGE


def test_limit_applies_to_all_pieces_together() -> None:
    digits = hashlib.shake_128().hexdigest(LIMIT // 2 + 1).encode()
    stream = gzip.compress(digits)

    assert 64 * KIB < len(stream) < LIMIT  # The exporter reads 64 KiB at once.
    assert receive(encoded(stream)) == TOO_LARGE


def test_limit_applies_to_a_stream_without_content() -> None:
    empty_blocks = b"\x00\x00\x00\xff\xff" * (LIMIT // 5)

    assert receive(encoded(STREAM[:10] + empty_blocks)) == TOO_LARGE


def test_bomb_takes_no_more_memory_than_the_limit() -> None:
    bomb = gzip.compress(bytes(32 * MIB))
    decoder = GzipDecoder(LIMIT)
    tracemalloc.start()
    try:
        with pytest.raises(TooManyBytes):
            decoder.decompress(bomb)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert peak < 4 * LIMIT  # zlib copies its output once, and has buffers of its own.


@given(content=st.binary(), piece_size=st.integers(1, 50))
def test_stream_can_arrive_in_any_pieces(content: bytes, piece_size: int) -> None:
    stream = gzip.compress(content * 20)
    decoder = GzipDecoder(limit=len(content) * 20)

    pieces = [decoder.decompress(stream[start : start + piece_size]) for start in range(0, len(stream), piece_size)]

    decoder.check_complete()
    assert b"".join(pieces) == content * 20


def test_only_the_request_for_the_nodes_asks_for_gzip() -> None:
    requests: list[bytes] = []

    def respond(connection: socket.socket, _: threading.Event) -> None:
        for _request in range(2):
            requests.append(connection.recv(64 * KIB))
            connection.sendall(encoded(STREAM))

    with scripted(respond) as address, transport(address) as wire:
        reading = take_reading(NODES, lambda session: read_node_list(session, None), wire, FakeClock(), PATIENCE)
        other = wire.get("/v1/agent/self", PATIENCE)

    assert b"\r\nAccept-Encoding: gzip\r\n" in requests[0]
    assert [node.name for node in reading.outcome.listed] == ["worker-1"]
    assert reading.size == len(STREAM)
    assert b"\r\nAccept-Encoding: identity\r\n" in requests[1]
    assert other == UNSUPPORTED
