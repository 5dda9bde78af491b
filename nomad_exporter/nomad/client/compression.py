"""Decompression of a response body within a limit of bytes."""

from __future__ import annotations

import zlib

from nomad_exporter.nomad.client.errors import InvalidResponse, TooManyBytes

_GZIP_FORMAT = 16 + zlib.MAX_WBITS
"""The value of zlib's ``wbits`` that requires the header and the checksum of gzip."""


class GzipDecoder:
    """Decompresses one gzip stream piece by piece, as it arrives.

    A few kilobytes of gzip can stand for megabytes. The decoder therefore stops at the first byte beyond ``limit``.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._decompressed_size = 0
        self._stream = zlib.decompressobj(_GZIP_FORMAT)

    def decompress(self, piece: bytes) -> bytes:
        """Return the content of the next piece of the stream. Raises TooManyBytes and InvalidResponse."""
        room = self._limit - self._decompressed_size
        try:
            # One byte more than fits shows that the limit is exceeded. It also avoids 0, which means "no maximum".
            content = self._stream.decompress(piece, max_length=room + 1)
        except zlib.error:
            raise InvalidResponse("response is not valid gzip") from None
        if len(content) > room:
            raise TooManyBytes(self._limit)
        # The gzip format allows several streams in a row, but Nomad sends only one.
        if self._stream.unused_data:
            raise InvalidResponse("response has bytes after the end of its gzip stream")
        self._decompressed_size += len(content)
        return content

    def check_complete(self) -> None:
        """Raise InvalidResponse unless the stream has ended with its checksum."""
        if not self._stream.eof:
            raise InvalidResponse("response ends in the middle of its gzip stream")
