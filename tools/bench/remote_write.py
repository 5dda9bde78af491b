"""Just enough of Prometheus' remote write protocol to give constant series a history within seconds."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

HEADERS = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}

_SAMPLE_VALUE = b"\x09"
_SAMPLE_TIME = b"\x10"
"""The keys of the two fields of the message ``Sample``, a double and an integer."""

_SNAPPY_LITERAL = b"\xfc"
"""The tag of uncompressed bytes whose number follows in four bytes."""


@dataclass(frozen=True)
class Series:
    """A series with a constant value. ``labels`` include ``__name__``."""

    labels: Mapping[str, str]
    value: float | None
    """None stands for the Unix time of each sample."""


def encode_request(all_series: Sequence[Series], times: Sequence[int]) -> bytes:
    """Return the body of a request that gives each series a sample at each Unix time in ``times``."""
    samples = {value: _samples(value, times) for value in {series.value for series in all_series}}
    message = b"".join(_field(1, _labels(series.labels) + samples[series.value]) for series in all_series)
    return _varint(len(message)) + _SNAPPY_LITERAL + struct.pack("<I", len(message) - 1) + message


def _labels(labels: Mapping[str, str]) -> bytes:
    pairs = sorted((name.encode(), value.encode()) for name, value in labels.items() if value)
    return b"".join(_field(1, _field(1, name) + _field(2, value)) for name, value in pairs)


def _samples(value: float | None, times: Iterable[int]) -> bytes:
    return b"".join(_sample(second if value is None else value, second) for second in times)


def _sample(value: float, second: int) -> bytes:
    return _field(2, _SAMPLE_VALUE + struct.pack("<d", value) + _SAMPLE_TIME + _varint(1000 * second))


def _field(number: int, content: bytes) -> bytes:
    """Return a field of a Protocol Buffers message that holds a text or another message."""
    return _varint(number << 3 | 2) + _varint(len(content)) + content


def _varint(number: int) -> bytes:
    encoded = bytearray()
    while number >= 0x80:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)
