"""The samples in a response of ``/metrics``, and the metrics of the verdicts."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

QUESTIONS = {"live": "nomad_agent_live", "ready": "nomad_agent_ready", "quorum": "nomad_agent_safe_to_stop"}
"""The metric of each question; the question is the last part of its path."""

_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
_SAMPLE = re.compile(rf"\w+(\{{({_LABEL.pattern},?)*\}})? \S+")


class Line(str):
    """A line of an exposition, which equals each line that Prometheus reads as the same sample.

    The order of the labels and the notation of the value do not matter: ``Line('a{b="1",c="2"} 1.0')`` equals
    ``'a{c="2",b="1"} 1'``. A comparison with a text that is no whole sample or comment raises AssertionError.
    """

    __slots__ = ()
    __hash__ = None  # type: ignore[assignment]  # A set would compare the texts.

    def __eq__(self, other: object) -> bool:
        return isinstance(other, str) and _meaning(self) == _meaning(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    @property
    def labels(self) -> Mapping[str, str]:
        """The labels, with their values still escaped."""
        return _parse_series(self.rpartition(" ")[0])[1]

    @property
    def value(self) -> float:
        return float(self.rpartition(" ")[2])


def _meaning(line: str) -> object:
    if line.startswith("#"):
        return str(line)
    assert _SAMPLE.fullmatch(line), f"{line!r} is no sample"
    series, _, value = line.rpartition(" ")
    return _parse_series(series), float(value)


def lines_of(text: str | bytes, prefix: str = "", **common_labels: str) -> list[Line]:
    """Return the lines of an exposition, without the ``prefix`` of their names and without the ``common_labels``."""
    if isinstance(text, bytes):
        text = text.decode()
    for name, value in common_labels.items():
        label = re.escape(f'{name}="{value}"')
        text = re.sub(rf"\{{{label}\}}|(?<=\{{){label},|,{label}", "", text)
    return [Line(line.removeprefix(prefix)) for line in text.split("\n") if line]


@dataclass(frozen=True)
class Page:
    """The samples of a scrape by metric name: the labels and the value of each."""

    samples: Mapping[str, list[tuple[Mapping[str, str], float]]]

    def values(self, name: str, **labels: str) -> list[float]:
        """Return the values of all samples that have at least these labels."""
        return [value for found, value in self.samples.get(name, ()) if labels.items() <= found.items()]

    @property
    def agents(self) -> list[str]:
        """The names of the monitored agents."""
        return [labels["agent"] for labels, _ in self.samples.get("nomad_exporter_agent_info", ())]

    def value(self, name: str, **labels: str) -> float | None:
        """Return the value of the only sample with these labels, or None without one."""
        found = self.values(name, **labels)
        assert len(found) <= 1, f"{name}{labels} has {len(found)} samples"
        return found[0] if found else None


def parse_page(text: str) -> Page:
    """Return the samples in a response of ``/metrics``."""
    samples: dict[str, list[tuple[Mapping[str, str], float]]] = {}
    for line in text.splitlines():
        if line.startswith("nomad_"):
            series, _, value = line.rpartition(" ")
            name, labels = _parse_series(series)
            samples.setdefault(name, []).append((labels, float(value)))
    return Page(samples)


@lru_cache(maxsize=10_000)  # A simulation scrapes the same series every second.
def _parse_series(series: str) -> tuple[str, Mapping[str, str]]:
    name, _, labels = series.partition("{")
    return name, dict(_LABEL.findall(labels))
