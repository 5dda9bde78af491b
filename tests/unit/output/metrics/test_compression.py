"""The parts of an exposition become one gzip stream, and a long shared text is compressed only once."""

from __future__ import annotations

import zlib

import pytest

from nomad_exporter.output.metrics import compression
from nomad_exporter.output.metrics.compression import MIN_SEPARATE_BYTES, SharedText, compress, join

LINES = b"".join(b'nomad_job_info{nomad_job="job-%d"} 1\n' % number for number in range(MIN_SEPARATE_BYTES // 10))


def shared_text(text):
    return SharedText(tuple(text.splitlines(keepends=True)))


def decompress_first_stream(body):
    """Decompress as the clients do that stop after the first stream. zlib verifies the checksum and the size."""
    stream = zlib.decompressobj(16 + zlib.MAX_WBITS)
    text = stream.decompress(body)
    assert stream.eof
    assert stream.unused_data == b""
    return text


@pytest.mark.parametrize(
    "parts",
    [
        pytest.param([], id="nothing"),
        pytest.param([b"", shared_text(b"")], id="empty"),
        pytest.param([b"a\n", LINES], id="not shared"),
        pytest.param([shared_text(LINES)], id="only shared"),
        pytest.param([shared_text(LINES), shared_text(LINES[1:])], id="shared neighbours"),
        pytest.param([LINES, shared_text(LINES[7:]), LINES, shared_text(b"short\n"), b"# EOF\n"], id="mixed"),
    ],
)
def test_parts_become_one_stream(parts):
    first = compress(parts)
    second = compress([b"other beginning\n", *parts])

    assert decompress_first_stream(first) == join(parts)
    assert decompress_first_stream(second) == b"other beginning\n" + join(parts)


def test_parts_are_joined_in_their_order():
    assert join([b"a\n", shared_text(b"b\nc\n"), b"d\n"]) == b"a\nb\nc\nd\n"


def test_long_shared_text_is_compressed_once(monkeypatch):
    compressed = []
    deflate = compression._deflate
    monkeypatch.setattr(compression, "_deflate", lambda text: compressed.append(text) or deflate(text))
    shared = shared_text(LINES)

    compress([b"first\n", shared])
    compress([b"second\n", shared])

    assert compressed == [b"first\n", LINES, b"second\n"]


def test_short_shared_texts_are_compressed_together():
    lines = LINES.splitlines(keepends=True)

    assert compress(map(shared_text, lines)) == compress([LINES])
