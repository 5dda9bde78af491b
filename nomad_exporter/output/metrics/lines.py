"""The sample lines of a table of families, and the one way in which they are reused.

A family whose samples have not changed keeps its earlier lines. In any other family, a series that was there before
keeps its encoded name and labels, which take most of the time to encode, and gets only its new value.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, OwnLabels, Samples, T
from nomad_exporter.output.metrics.formats import Labels, Section, encode_samples, encode_values, take_apart

Chunks = tuple[bytes, ...]
"""Encoded sample lines, with one chunk for each family of a table, in the order of the table."""


class Lines(NamedTuple):
    """The ``samples`` of each family of a table, and the ``chunks`` that show them."""

    samples: Sequence[Samples]
    chunks: Chunks


def name_labels(name: str, cluster: str) -> Labels:
    """Return the labels of every series about an agent or a node."""
    return {"agent": name, "nomad_cluster": cluster}


def table_samples(table: Sequence[Family[T]], data: T, *, is_minimal: bool = False) -> list[Samples]:
    """Return the samples of each family of ``table``. With ``is_minimal``, only the essential families have any."""
    return [family.samples(data) if family.is_essential or not is_minimal else () for family in table]


def render_table(table: Sequence[Family[T]], data: T, labels: Labels, *, is_minimal: bool = False) -> Chunks:
    """Return the lines of each family of ``table`` for ``data``, without reusing any."""
    return render_samples(table, table_samples(table, data, is_minimal=is_minimal), labels)


def render_family(family: Family[T], data: T, labels: Labels) -> bytes:
    """Return the lines of one ``family`` for ``data``, without reusing any."""
    (chunk,) = render_table([family], data, labels)
    return chunk


def render_samples(
    table: Sequence[Family[Any]], samples: Sequence[Samples], labels: Labels, earlier: Lines | None = None
) -> Chunks:
    """Return the lines for the ``samples`` of each family of ``table``, and encode only what ``earlier`` lacks.

    Each line has the ``labels``, besides the sample's own labels. The ``earlier`` lines must have the same ``labels``.
    """
    if earlier is None:
        return tuple(_encode(family, own, labels) if own else b"" for family, own in zip(table, samples, strict=True))
    changed = {index: _unique(own) for index, own in enumerate(samples) if own != earlier.samples[index]}
    # Each call of the library has a fixed cost, so one call encodes the values of all families.
    encoded_values = encode_values({value for values in changed.values() for value in values.values()})
    chunks = list(earlier.chunks)
    for index, values in changed.items():
        series = _find_series(earlier.samples[index], earlier.chunks[index])
        new = [(own_labels, value) for own_labels, value in values.items() if own_labels not in series]
        if new:
            series |= _find_series(new, _encode(table[index], new, labels))
        chunks[index] = b"".join([series[own_labels] + encoded_values[value] for own_labels, value in values.items()])
    return tuple(chunks)


def _find_series(samples: Samples, chunk: bytes) -> dict[OwnLabels, bytes]:
    """Return the encoded name and labels of each of the ``samples`` that a ``chunk`` shows."""
    return dict(zip(_unique(samples), take_apart(chunk).series, strict=True))


def _encode(family: Family[Any], samples: Samples, labels: Labels) -> bytes:
    values = _unique(samples)
    if not family.has_varying_labels:
        return encode_samples(family.name, family.labels, values.items(), labels)
    lines = []
    for own_labels, value in values.items():
        lines.append(encode_samples(family.name, (), [((), value)], {**labels, **dict(own_labels)}))
    return b"".join(lines)


def _unique(samples: Samples) -> dict[OwnLabels, Number]:
    """Return the values by their labels. If several samples have the same labels, keep the first."""
    # Prometheus rejects the whole scrape if a series is duplicated.
    unique: dict[OwnLabels, Number] = {}
    for own_labels, value in samples:
        unique.setdefault(own_labels, value)
    return unique


class LineCache:
    """Keeps the newest lines of one table, for samples that each scrape computes anew. Safe for threads."""

    __slots__ = ("_newest",)

    def __init__(self) -> None:
        self._newest: Lines | None = None

    def render(self, table: Sequence[Family[Any]], samples: Sequence[Samples], labels: Labels) -> Chunks:
        """Return the result of ``render_samples``. Each call must have the same ``table`` and ``labels``."""
        newest = self._newest
        if newest is None or newest.samples != samples:
            newest = Lines(samples, render_samples(table, samples, labels, newest))
            self._newest = newest
        return newest.chunks


class Sections:
    """Renders the families that are about no single agent, node or job, with a ``LineCache`` each. Safe for threads."""

    def __init__(self) -> None:
        self._caches: defaultdict[Family[Any], LineCache] = defaultdict(LineCache)
        self._newest: dict[Family[Any], tuple[Sequence[Any], Samples]] = {}

    def render(self, family: Family[T], subjects: Sequence[T]) -> Section:
        """Return the section with the samples of all ``subjects``. The caller must not change that sequence later."""
        earlier_subjects, samples = self._newest.get(family, ((), ()))
        if subjects is not earlier_subjects:
            samples = [sample for subject in subjects for sample in family.samples(subject)]
            self._newest[family] = (subjects, samples)
        return family.header, self._caches[family].render([family], [samples], {})


def table_sections(table: Sequence[Family[T]], rows: Sequence[Chunks]) -> Iterator[Section]:
    """Yield a section for each family of ``table``. Each of the ``rows`` has one chunk for each family."""
    for index, family in enumerate(table):
        yield family.header, map(itemgetter(index), rows)
