"""The lines that are encoded in advance: joined, they are the text of prometheus_client."""

from __future__ import annotations

from unittest.mock import MagicMock

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.parser import text_string_to_metric_families

from nomad_exporter.output.metrics import lines
from nomad_exporter.output.metrics.family import Family, Sample
from nomad_exporter.output.metrics.formats import MAX_LABEL_BYTES, Format, encode
from nomad_exporter.output.metrics.lines import LineCache, Sections, render_family, render_table, table_sections
from tests.support.rendering import exposition
from tests.support.scraping import lines_of

HELP = 'A "quoted" \\n help,\n# EOF\nof three lines.'

TABLE: tuple[Family[list[Sample]], ...] = (
    Family("a_gauge", HELP, "self: a", lambda samples: samples, ("member", "address")),
    Family("a_counter_total", HELP, "polls", lambda samples: samples, ("member", "address"), type="counter"),
)


@pytest.mark.parametrize("format", Format, ids=lambda each: each.name)
@settings(deadline=None)
@given(text=st.text(), value=st.integers(-(2**64), 2**64) | st.floats())
@example(text='say "hello"', value=0)
@example(text="C:\\nomad\\", value=2**64 - 1)
@example(text="one\ntwo\n", value=0.1 + 0.2)
@example(text="# EOF", value=1_800_000_000.5)
@example(text="\n# EOF\n", value=float("nan"))
@example(text='"} 1\n# TYPE fake gauge\nfake{a="', value=float("-inf"))
@example(text="\r\t\x00\x1b\x7f\x85\u2028 日本 \U0001f600", value=-3)
@example(text="", value=1e-7)
def test_joined_page_is_what_the_library_writes(format, text, value):
    agents = (text, f"other {text}")
    samples = [((text, "b"), value), ((f"other {text}", ""), 1)]
    rows = [render_table(TABLE, samples, {"agent": agent}) for agent in agents]

    metrics = []
    for family, kind in zip(TABLE, (GaugeMetricFamily, CounterMetricFamily), strict=True):
        metric = kind(family.name, family.header.help, labels=("agent", *family.labels))
        for agent in agents:
            for label_values, number in samples:
                metric.add_metric((agent, *label_values), number)
        metrics.append(metric)

    assert exposition(table_sections(TABLE, rows), format) == encode(metrics, format)


def test_series_of_one_family_may_have_different_labels():
    series = {(("b", "1"),): 1, (("b", "2"),): 2, (("c", "3"), ("b", "4")): 3, (): 4}
    family = Family("a", "A.", "self: a", dict.items, has_varying_labels=True)

    assert lines_of(render_family(family, series, {})) == ['a{b="1"} 1', 'a{b="2"} 2', 'a{b="4",c="3"} 3', "a 4"]


@pytest.mark.parametrize("character", ["a", "é", "語", "🔥"])
def test_long_labels_are_cut_to_the_limit_in_bytes_and_stay_different(character):
    longest = character * (MAX_LABEL_BYTES // len(character.encode()))
    texts = [longest, longest + character, f"{longest}{character}2"]

    text = render_family(TABLE[0], [((each, ""), 1) for each in texts], {"agent": texts[1]})

    samples = [sample for family in text_string_to_metric_families(text.decode()) for sample in family.samples]
    whole, first, second = (sample.labels["member"] for sample in samples)
    assert whole == longest
    assert first != second
    assert first.startswith(character * 500)
    assert max(len(first.encode()), len(second.encode())) <= MAX_LABEL_BYTES
    assert {sample.labels["agent"] for sample in samples} == {first}


def test_first_of_duplicate_samples_wins():
    duplicates: list[Sample] = [(("s1",), 1), (("s2",), 2), (("s1",), 3)]
    family: Family[None] = Family("a", "A. ", "self: a", lambda _: duplicates, ("member",))

    assert lines_of(render_family(family, None, {})) == ['a{member="s1"} 1', 'a{member="s2"} 2']


TEXTS = st.sampled_from(["", "a", "a b", '"} 1', "# EOF\n", "\r", "\\"])
SAMPLES = st.lists(st.tuples(st.tuples(TEXTS, TEXTS), st.sampled_from([0, 1, 2.5, 1.8e9, float("nan")])), max_size=5)


@settings(deadline=None)
@given(rounds=st.lists(st.tuples(SAMPLES, SAMPLES), max_size=4))
def test_reused_lines_are_the_same_as_new_lines(rounds):
    cache = LineCache()
    labels = {"agent": "s 1"}

    for samples in rounds:
        anew = tuple(render_family(family, own, labels) for family, own in zip(TABLE, samples, strict=True))
        assert cache.render(TABLE, samples, labels) == anew


def test_only_the_labels_of_new_series_are_encoded(monkeypatch):
    sections = Sections()
    sections.render(TABLE[0], [[(("old", ""), 1), (("gone", ""), 1)]])
    encoded = MagicMock(wraps=lines.encode_samples)
    monkeypatch.setattr(lines, "encode_samples", encoded)

    _, chunks = sections.render(TABLE[0], [[(("new", ""), 3), (("old", ""), 2)]])

    assert [line.value for line in lines_of(b"".join(chunks))] == [3, 2]
    assert [labels for call in encoded.call_args_list for labels, _ in call.args[2]] == [("new", "")]
