"""Prometheus' text formats, as prometheus_client writes them.

Samples are encoded when they change, and a scrape only puts them below their headers. Encoding all of them at each
scrape would take ten times the CPU time. Text 0.0.4 and OpenMetrics 1.0 have the same sample lines.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import lru_cache
from hashlib import sha256
from operator import itemgetter
from typing import Generic, NamedTuple

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Header, Sample, Samples, T

MAX_HEADERS = 1024
"""The size of the cache of encoded headers, which every scrape needs.

The two formats together have about 300 headers. Unknown stats can add 400.
"""

MAX_SUMMARIES = 256
"""The size of the cache of ``render_summary``. A region needs about 25 entries."""

MAX_LABEL_BYTES = 2048
"""The maximum length of a label's value, in bytes of UTF-8.

Prometheus rejects the whole scrape if one value exceeds the ``label_value_length_limit`` of its scrape job.
By default, Mimir accepts values of up to this length.
"""

_MAX_CHARACTER_BYTES = 4

Labels = Mapping[str, str]

LabelPairs = tuple[tuple[str, str], ...]
"""The names and the values of all labels of a series."""

Chunks = tuple[bytes, ...]
"""Encoded sample lines, with one chunk for each family of a table, in the order of the table."""

Section = tuple[Header, Iterable[bytes]]
"""The header of a family, and its sample lines in chunks."""


class Format(StrEnum):
    """A text format of Prometheus. The value is the content type."""

    TEXT = "text/plain; version=0.0.4; charset=utf-8"
    OPENMETRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=underscores"


class RenderedTable(NamedTuple, Generic[T]):
    """The ``data`` for which a table was last rendered, and the result."""

    data: T
    chunks: Chunks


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


def _encode_apart(metric: Metric, format: Format) -> tuple[bytes, bytes]:
    """Return the header and the sample lines of a family. Only this function knows the layout of the library's text."""
    help_line, type_line, rest = encode([metric], format).split(b"\n", 2)
    return b"%b\n%b\n" % (help_line, type_line), rest.removesuffix(b"# EOF\n")


@lru_cache(MAX_HEADERS)
def format_header(header: Header, format: Format) -> bytes:
    """Return the HELP and TYPE lines of a family."""
    lines, _ = _encode_apart(_FAMILY_TYPES[header.type](header.name, header.help), format)
    return lines


def format_samples(name: str, label_names: Sequence[str], samples: Iterable[Sample], labels: Labels) -> bytes:
    """Return one line for each sample. Each line has the ``labels``, and the sample's values for ``label_names``.

    A value of more than ``MAX_LABEL_BYTES`` is cut. Values that differ stay different.
    """
    metric = GaugeMetricFamily(name, "", labels=(*labels, *label_names))
    for label_values, value in samples:
        metric.add_metric([_fit_label(text) for text in (*labels.values(), *label_values)], value)
    _, lines = _encode_apart(metric, Format.TEXT)
    return lines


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


def format_series(name: str, values: Mapping[LabelPairs, Number]) -> bytes:
    """Return the lines of a family whose series differ in the names of their labels."""
    by_label_names: dict[tuple[str, ...], list[Sample]] = {}
    for pairs, value in values.items():
        labels = dict(pairs)
        by_label_names.setdefault(tuple(labels), []).append((tuple(labels.values()), value))
    return b"".join(format_samples(name, label_names, samples, {}) for label_names, samples in by_label_names.items())


def name_labels(name: str, cluster: str) -> Labels:
    """Return the labels of every series about an agent or a node."""
    return {"agent": name, "nomad_cluster": cluster}


def unique_samples(samples: Samples) -> dict[tuple[str, ...], Number]:
    """Return the samples by their label values. If several samples have the same label values, keep the first."""
    # Prometheus rejects the whole scrape if a series is duplicated.
    unique: dict[tuple[str, ...], Number] = {}
    for label_values, value in samples:
        unique.setdefault(label_values, value)
    return unique


def render_samples(family: Family[T], samples: Samples, labels: Labels) -> bytes:
    """Render ``samples`` as lines of ``family``. Each line has the ``labels``, besides the sample's own labels."""
    if not samples:
        return b""
    if len(samples) > 1:
        samples = unique_samples(samples).items()
    return format_samples(family.name, family.labels, samples, labels)


def render_family(family: Family[T], data: T, labels: Labels) -> bytes:
    """Render the sample lines of ``family`` for ``data``, as ``render_samples`` does."""
    return render_samples(family, family.samples(data), labels)


def render_summary(family: Family[T], data: T) -> bytes:
    """Render a family that every scrape computes anew, but whose few samples rarely change."""
    return _render_recurring(family, tuple(family.samples(data)))


@lru_cache(MAX_SUMMARIES)
def _render_recurring(family: Family[T], samples: tuple[Sample, ...]) -> bytes:
    return render_samples(family, samples, {})


def render_table(
    table: Sequence[Family[T]],
    data: T,
    labels: Labels,
    earlier: RenderedTable[T] | None = None,
    *,
    is_minimal: bool = False,
) -> Chunks:
    """Render the sample lines of each family of ``table``. With ``is_minimal``, only the essential families have lines.

    A family whose samples have not changed keeps its ``earlier`` lines, which must have the same ``labels``.
    """
    chunks = []
    for index, family in enumerate(table):
        samples = family.exported_samples(data, is_minimal=is_minimal)
        if samples and earlier and samples == family.samples(earlier.data):
            chunks.append(earlier.chunks[index])
        else:
            chunks.append(render_samples(family, samples, labels))
    return tuple(chunks)


def table_sections(table: Sequence[Family[T]], rows: Sequence[Chunks]) -> Iterator[Section]:
    """Yield a section for each family of ``table``. Each of the ``rows`` has one chunk for each family."""
    for index, family in enumerate(table):
        yield family.header, map(itemgetter(index), rows)


def render_sections(sections: Iterable[Section], format: Format) -> Iterator[bytes]:
    """Yield the text of each section that has samples."""
    for header, chunks in sections:
        lines = list(filter(None, chunks))
        if lines:
            yield b"".join([format_header(header, format), *lines])
