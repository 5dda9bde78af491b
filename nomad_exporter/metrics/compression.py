"""Compresses the parts of an exposition as one gzip stream. A part that many scrapes share is compressed only once.

The lines about jobs can have ten megabytes, and most of them stay the same for hours.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable
from functools import cached_property
from itertools import groupby

LEVEL = 1
"""Level 1 already shrinks an exposition to a tenth, in a fifth of the time of level 9."""

MIN_SHARED_BYTES = 16 * 1024
"""A shorter ``SharedText`` is compressed together with its neighbours, which makes the result smaller."""

_GZIP_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x04\xff"
"""The header of RFC 1952, without a file name and a time."""

_LAST_BLOCK = b"\x03\x00"
"""The empty block that ends a deflate stream."""


class SharedText(bytes):
    """A text that is part of many responses. It keeps its compressed form from the first response that needs it."""

    @cached_property
    def deflated(self) -> bytes:
        """The text as deflate blocks."""
        return _deflate(self)


def compress(parts: Iterable[bytes]) -> bytes:
    """Return the concatenation of ``parts`` in the format gzip."""
    # Several gzip streams in a row would be simpler, and valid. But some HTTP clients read only the first stream.
    blocks = []
    checksum = 0
    size = 0
    for text in _join_unshared(parts):
        blocks.append(text.deflated if isinstance(text, SharedText) else _deflate(text))
        checksum = zlib.crc32(text, checksum)
        size += len(text)
    trailer = struct.pack("<II", checksum, size % 2**32)
    return b"".join([_GZIP_HEADER, *blocks, _LAST_BLOCK, trailer])


def _join_unshared(parts: Iterable[bytes]) -> list[bytes]:
    """Return the long shared texts as they are, and the parts between them as one text each."""
    texts: list[bytes] = []
    for is_shared, neighbours in groupby(parts, _is_long_and_shared):
        if is_shared:
            texts.extend(neighbours)
        else:
            texts.append(b"".join(neighbours))
    return texts


def _is_long_and_shared(part: bytes) -> bool:
    return isinstance(part, SharedText) and len(part) >= MIN_SHARED_BYTES


def _deflate(text: bytes) -> bytes:
    """Return deflate blocks that refer to no earlier text and end at a whole byte, so that other blocks can follow."""
    compressor = zlib.compressobj(LEVEL, wbits=-zlib.MAX_WBITS)
    return compressor.compress(text) + compressor.flush(zlib.Z_SYNC_FLUSH)
