"""Rendering of parts of ``/metrics``: a table of the catalogue, some sections, or the exporter's own metrics."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from nomad_exporter.output.metrics.family import Family, T
from nomad_exporter.output.metrics.formats import Format, Section, encode, render_sections
from nomad_exporter.output.metrics.lines import render_family
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.scraping import Line, lines_of


def render_lines(table: Sequence[Family[T]], subject: T, name: str = "") -> list[Line]:
    """Return the sample lines of the family ``name``, or of all families of ``table``, without an agent's labels."""
    families = [family for family in table if family.name == name or not name]
    assert families, f"no family is called {name}"
    return [line for family in families for line in lines_of(render_family(family, subject, {}))]


def exposition(sections: Iterable[Section], format: Format = Format.TEXT) -> bytes:
    """Return a whole exposition that has only these ``sections``."""
    return b"".join([*render_sections(sections, format), encode((), format)])


def own_page(metrics: SelfMetrics, format: Format = Format.TEXT) -> str:
    """Return a whole exposition of the exporter's own metrics."""
    return encode(metrics.collect(), format).decode()
