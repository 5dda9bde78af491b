"""Prometheus' text formats: how the headers and the samples of a family are written.

Text 0.0.4 and OpenMetrics 1.0 have the same sample lines. They differ in the headers and in the trailer.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from functools import lru_cache

from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Header, Sample, Samples, T

MAX_HEADERS = 1024
"""The size of the cache of formatted headers, which every scrape needs.

The two formats together have about 300 headers. Unknown stats can add 400.
"""

_HELP_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n"})


class Format(StrEnum):
    """A text format of Prometheus. The value is the content type."""

    TEXT = "text/plain; version=0.0.4; charset=utf-8"
    OPENMETRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=underscores"

    @property
    def trailer(self) -> bytes:
        """The last line of a response. Only OpenMetrics has such a line."""
        return b"# EOF\n" if self is Format.OPENMETRICS else b""


def _escape(text: str) -> str:
    # With a long text, this takes a tenth of the time of ``str.translate``.
    return text.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")


def format_label(name: str, value: str) -> str:
    """Return ``name="value"`` with the value escaped."""
    return f'{name}="{_escape(value)}"'


def name_labels(name: str, cluster: str) -> str:
    """Return the labels of every series about an agent or a node: ``agent="s1",nomad_cluster="default"``."""
    return ",".join((format_label("agent", name), format_label("nomad_cluster", cluster)))


def format_value(value: Number) -> str:
    """Return a number as Go parses it: an integer in full, and a float with the fewest digits that preserve it."""
    if isinstance(value, float) and not math.isfinite(value):
        if math.isnan(value):
            return "NaN"
        return "+Inf" if value > 0 else "-Inf"
    return repr(value)


def render_family(family: Family[T], data: T, labels: str) -> bytes:
    """Render the sample lines of ``family`` for ``data``.

    ``labels`` are formatted labels, such as ``agent="a"``. They come before each sample's own labels.
    """
    samples = family.samples(data)
    if len(samples) > 1:
        samples = unique_samples(samples).items()
    return format_samples(family.name, family.labels, samples, labels)


Chunks = tuple[bytes, ...]
"""Rendered sample lines, with one chunk for each family of a table, in the order of the table."""


def render_table(table: Sequence[Family[T]], data: T, labels: str, *, is_minimal: bool = False) -> Chunks:
    """Render the sample lines of each family of ``table``, as ``render_family`` does.

    With ``is_minimal``, only the essential families have lines.
    """
    if is_minimal:
        return tuple([render_family(family, data, labels) if family.is_essential else b"" for family in table])
    return tuple([render_family(family, data, labels) for family in table])


def unique_samples(samples: Samples) -> dict[tuple[str, ...], Number]:
    """Return the samples by their label values. If several samples have the same label values, keep the first."""
    # Prometheus rejects the whole scrape if a series is duplicated.
    unique: dict[tuple[str, ...], Number] = {}
    for label_values, value in samples:
        unique.setdefault(label_values, value)
    return unique


def format_samples(name: str, label_names: tuple[str, ...], samples: Iterable[Sample], labels: str = "") -> bytes:
    """Return one line for each sample, with its line feed.

    ``labels`` are formatted labels that come before each sample's own labels.
    """
    # Most families have one sample for each agent. Building and joining a list would then take half of the time.
    lines = ""
    for label_values, value in samples:
        lines += f"{name}{_format_labels(labels, label_names, label_values)} {format_value(value)}\n"
    return lines.encode()


# The families of an agent are rendered in a row, and most of them have the same labels. So a small cache is enough.
@lru_cache(64)
def _format_labels(common_labels: str, names: tuple[str, ...], values: tuple[str, ...]) -> str:
    """Return the formatted ``common_labels`` and a sample's own labels in braces; empty if there are no labels."""
    labels = [format_label(name, value) for name, value in zip(names, values, strict=True)]
    if common_labels:
        labels.insert(0, common_labels)
    if not labels:
        return ""
    return "{" + ",".join(labels) + "}"


def name_in(format: Format, header: Header) -> str:
    """Return the name that a family has in the HELP and TYPE lines of a format."""
    # OpenMetrics names a counter without the suffix that its samples have.
    if format is Format.OPENMETRICS and header.type == "counter":
        return header.name.removesuffix("_total")
    return header.name


@lru_cache(MAX_HEADERS)
def format_header(header: Header, format: Format) -> bytes:
    """Return the HELP and TYPE lines of a family."""
    name = name_in(format, header)
    text = _escape(header.help) if format is Format.OPENMETRICS else header.help.translate(_HELP_ESCAPES)
    return f"# HELP {name} {text}\n# TYPE {name} {header.type}\n".encode()


Section = tuple[bytes, Iterable[bytes]]
"""The header of a family, and its sample lines in chunks."""


def render_sections(sections: Iterable[Section]) -> Iterator[bytes]:
    """Yield the text of each section that has samples."""
    for header, chunks in sections:
        text = b"".join([header, *filter(None, chunks)])
        if len(text) > len(header):
            yield text
