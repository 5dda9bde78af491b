"""Compresses the parts of an exposition as one gzip stream. A part that many scrapes share is compressed only once.

The lines about jobs can have ten megabytes, and most of them stay the same for hours.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby

LEVEL = 1
"""Level 1 already shrinks an exposition to a tenth, in a fifth of the time of level 9."""

MIN_SEPARATE_BYTES = 16 * 1024
"""A shorter part is compressed together with its neighbours, which makes the result smaller."""

_GZIP_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x04\xff"
"""The header of RFC 1952, without a file name and a time."""

_LAST_BLOCK = b"\x03\x00"
"""The empty block that ends a deflate stream."""


@dataclass(frozen=True)
class SharedText:
    """A text that is part of many responses. It keeps its compressed form from the first response that needs it.

    It does not keep its ``chunks`` joined, which would double their memory.
    """

    chunks: tuple[bytes, ...]

    def __bytes__(self) -> bytes:
        return b"".join(self.chunks)

    def __len__(self) -> int:
        return self._size

    @cached_property
    def deflated(self) -> bytes:
        """The text as deflate blocks."""
        return _deflate(bytes(self))

    def continue_checksum(self, checksum: int) -> int:
        """Return ``zlib.crc32(bytes(self), checksum)``, without joining the chunks each time."""
        # A CRC is linear: the XOR of the checksums of two texts of equal size does not depend on what precedes them.
        zeros = bytes(len(self))
        return zlib.crc32(zeros, checksum) ^ self._checksum_xor_zeros

    @cached_property
    def _checksum_xor_zeros(self) -> int:
        zeros = bytes(len(self))
        return zlib.crc32(bytes(self)) ^ zlib.crc32(zeros)

    @cached_property
    def _size(self) -> int:
        return sum(map(len, self.chunks))


Part = bytes | SharedText
"""A part of an exposition."""


def join(parts: Iterable[Part]) -> bytes:
    """Return the concatenation of ``parts``."""
    return b"".join(map(bytes, parts))


def compress(parts: Iterable[Part]) -> bytes:
    """Return the concatenation of ``parts`` in the format gzip."""
    # Several gzip streams in a row would be simpler, and valid. But some HTTP clients read only the first stream.
    blocks = []
    checksum = 0
    size = 0
    for text in _join_short(parts):
        if isinstance(text, SharedText):
            blocks.append(text.deflated)
            checksum = text.continue_checksum(checksum)
        else:
            blocks.append(_deflate(text))
            checksum = zlib.crc32(text, checksum)
        size += len(text)
    trailer = struct.pack("<II", checksum, size % 2**32)
    return b"".join([_GZIP_HEADER, *blocks, _LAST_BLOCK, trailer])


def _join_short(parts: Iterable[Part]) -> Iterator[Part]:
    """Yield the long parts as they are, so that none is copied, and the parts between them as one text each."""
    for is_long, neighbours in groupby(parts, _is_long):
        if is_long:
            yield from neighbours
        else:
            yield join(neighbours)


def _is_long(part: Part) -> bool:
    return len(part) >= MIN_SEPARATE_BYTES


def _deflate(text: bytes) -> bytes:
    """Return deflate blocks that refer to no earlier text and end at a whole byte, so that other blocks can follow."""
    compressor = zlib.compressobj(LEVEL, wbits=-zlib.MAX_WBITS)
    return compressor.compress(text) + compressor.flush(zlib.Z_SYNC_FLUSH)
