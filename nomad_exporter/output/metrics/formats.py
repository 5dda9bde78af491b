"""Prometheus' text formats, as prometheus_client writes them.

Samples are encoded when they change, and a scrape only puts them below their headers. Encoding all of them at each
scrape would take ten times the CPU time. Text 0.0.4 and OpenMetrics 1.0 have the same sample lines.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import lru_cache
from hashlib import sha256
from io import BytesIO
from typing import NamedTuple

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Header, Sample

MAX_HEADERS = 1024
"""The size of the cache of encoded headers, which every scrape needs.

The two formats together have about 300 headers. Unknown stats can add 400.
"""

MAX_LABEL_BYTES = 2048
"""The maximum length of a label's value, in bytes of UTF-8.

Prometheus rejects the whole scrape if one value exceeds the ``label_value_length_limit`` of its scrape job.
By default, Mimir accepts values of up to this length.
"""

_MAX_CHARACTER_BYTES = 4

Labels = Mapping[str, str]

Section = tuple[Header, Iterable[bytes]]
"""The header of a family, and its sample lines in chunks."""


class Format(StrEnum):
    """A text format of Prometheus. The value is the content type."""

    TEXT = "text/plain; version=0.0.4; charset=utf-8"
    OPENMETRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=underscores"


class Parts(NamedTuple):
    """The text of a family in parts. Each sample line is one of the ``series``, joined with one of the ``values``."""

    header: bytes
    series: Sequence[bytes]
    values: Sequence[bytes]


_ENCODERS = {form: choose_encoder(form)[0] for form in Format}

_FAMILY_TYPES = {"gauge": GaugeMetricFamily, "counter": CounterMetricFamily}


def choose_format(accept: str) -> Format:
    """Return the format that prometheus_client chooses for an ``Accept`` header, but in the version that we know."""
    # The library agrees to any later version, whose sample lines may differ from the lines that are already encoded.
    _, content_type = choose_encoder(accept)
    if content_type.startswith("application/openmetrics-text"):
        return Format.OPENMETRICS
    return Format.TEXT


def encode(metrics: Iterable[Metric], format: Format) -> bytes:
    """Return a whole exposition of ``metrics``. Other families can come before it, but none after it."""
    return _ENCODERS[format](_Collected(metrics))


class _Collected(Collector):
    def __init__(self, metrics: Iterable[Metric]) -> None:
        self._metrics = metrics

    def collect(self) -> Iterable[Metric]:
        return self._metrics


def take_apart(text: bytes) -> Parts:
    """Return the parts of a family's text, with or without its header. Only this function knows the layout."""
    header = b""
    series = []
    values = []
    for line in BytesIO(text):
        if not line.startswith(b"#"):
            name_and_labels, space, value = line.rpartition(b" ")
            series.append(name_and_labels + space)
            values.append(value)
        elif line != b"# EOF\n":
            header += line
    return Parts(header, series, values)


@lru_cache(MAX_HEADERS)
def format_header(header: Header, format: Format) -> bytes:
    """Return the HELP and TYPE lines of a family."""
    metric = _FAMILY_TYPES[header.type](header.name, header.help)
    return take_apart(encode([metric], format)).header


def encode_samples(name: str, label_names: Sequence[str], samples: Iterable[Sample], labels: Labels) -> bytes:
    """Return one line for each sample. Each line has the ``labels``, and the sample's values for ``label_names``.

    A value of more than ``MAX_LABEL_BYTES`` is cut. Values that differ stay different.
    """
    metric = GaugeMetricFamily(name, "", labels=(*labels, *label_names))
    for label_values, value in samples:
        metric.add_metric([_fit_label(text) for text in (*labels.values(), *label_values)], value)
    text = encode([metric], Format.TEXT)
    return text.removeprefix(take_apart(text).header)


def encode_values(values: Collection[Number]) -> Mapping[Number, bytes]:
    """Return the end of a sample line for each of the ``values``."""
    if not values:
        return {}
    metric = GaugeMetricFamily("value", "")
    for value in values:
        metric.add_metric((), value)
    encoded = take_apart(encode([metric], Format.TEXT)).values
    return dict(zip(values, encoded, strict=True))


def _fit_label(text: str) -> str:
    """Return ``text`` if it fits into ``MAX_LABEL_BYTES``, or else its beginning with a hash of the whole text."""
    if len(text) * _MAX_CHARACTER_BYTES <= MAX_LABEL_BYTES:
        return text
    encoded = text.encode()
    if len(encoded) <= MAX_LABEL_BYTES:
        return text
    # Without the hash, two names with the same beginning would give a duplicate series, which fails the scrape.
    suffix = f"… {sha256(encoded).hexdigest()[:32]}"
    beginning = encoded[: MAX_LABEL_BYTES - len(suffix.encode())]
    # The cut may split the last character.
    return beginning.decode(errors="ignore") + suffix


def render_sections(sections: Iterable[Section], format: Format) -> Iterator[bytes]:
    """Yield the text of each section that has samples."""
    for header, chunks in sections:
        lines = list(filter(None, chunks))
        if lines:
            yield b"".join([format_header(header, format), *lines])
