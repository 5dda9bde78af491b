"""What exporters have served, and the alerts of a Prometheus that has scraped some of it.

An exporter does not change its cluster. So an incident is played once, and each test chooses among the scrapes:
``first + second`` is a pair, and ``first.until(9) + late`` is a restart if ``late`` was started in minute 9.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Container, Iterable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from tests.simulation.prometheus import SimulatedPrometheus, Timeline
from tests.support.alertmanager import Labels
from tests.support.rule_tests import shipped_rules
from tests.support.staleness import Markers

FORMING_MINUTES = 2
"""The Unix time of minute 0, on the clocks of the cluster, the exporters and Prometheus."""

_ALERT_ID = re.compile(r'^nomad_alert_.*?[{,]id="(?!"|kept")', re.MULTILINE)
"""Matches a line up to the ID of an alert, which depends on its cluster and its region."""

_ALERT_TIME = re.compile(r"^(nomad_alert_\w+_timestamp_seconds.*) ([1-9]\S*)$", re.MULTILINE)


class Scrape(NamedTuple):
    """One scrape of the target with these labels. ``body`` is None if the scrape has failed."""

    minute: int
    target: Labels
    body: str | None
    is_after_restart: bool = False
    """Whether Prometheus has restarted since the minute before."""


class Scrapes(tuple[Scrape, ...]):
    """The scrapes of one Prometheus. Its ``rules`` are texts of rule files, by default the ``shipped_rules``."""

    __slots__ = ()

    def __add__(self, other: Iterable[Scrape]) -> Scrapes:
        return Scrapes((*self, *other))

    def until(self, minute: int) -> Scrapes:
        """Return the scrapes of targets that vanish after a minute."""
        return Scrapes(scrape for scrape in self if scrape.minute <= minute)

    def since(self, minute: int) -> Scrapes:
        """Return the scrapes of targets that appear in a minute."""
        return Scrapes(scrape for scrape in self if scrape.minute >= minute)

    def failing(self, minutes: Container[int]) -> Scrapes:
        """Return the scrapes, of which those in some minutes have failed."""
        return Scrapes(scrape._replace(body=None) if scrape.minute in minutes else scrape for scrape in self)

    def with_prometheus_restarts(self, minutes: Container[int]) -> Scrapes:
        """Return the scrapes of a Prometheus that restarts just before each of some minutes."""
        return Scrapes(scrape._replace(is_after_restart=scrape.minute in minutes) for scrape in self)

    def labelled(self, **labels: str) -> Scrapes:
        """Return the scrapes with other or further labels of the targets, such as ``instance``."""
        return Scrapes(scrape._replace(target={**scrape.target, **labels}) for scrape in self)

    def renamed(self, label: str, old: str, new: str) -> Scrapes:
        """Return the scrapes of exporters that serve another value of a label, such as the name of their cluster."""

        def rename(body: str) -> str:
            body = body.replace(f'{label}="{old}"', f'{label}="{new}"')
            if label == "nomad_region":
                body = re.sub(rf'((?:scope|premise)="[a-z ]+ ){old}\b', lambda found: found[1] + new, body)
            if label in ("nomad_cluster", "nomad_region") and new != old:
                body = _ALERT_ID.sub(lambda found: f"{found[0]}{new} ", body)
            return body

        return Scrapes(scrape._replace(body=scrape.body and rename(scrape.body)) for scrape in self)

    def shifted(self, seconds: float) -> Scrapes:
        """Return the scrapes of exporters whose clock dates the alerts so many seconds later."""

        def shift(body: str) -> str:
            return _ALERT_TIME.sub(lambda found: f"{found[1]} {float(found[2]) + seconds}", body)

        return Scrapes(scrape._replace(body=scrape.body and shift(scrape.body)) for scrape in self)

    def without(self, prefix: str) -> Scrapes:
        """Return the scrapes of a Prometheus that drops the metrics with a prefix."""
        dropped = re.compile(rf"^{prefix}.*\n", re.MULTILINE)
        return Scrapes(scrape._replace(body=scrape.body and dropped.sub("", scrape.body)) for scrape in self)

    def alerts(
        self, until: int = 0, rules: Sequence[str] = (), state: str = "firing", markers: Markers = Markers.LATE
    ) -> Timeline:
        """Return the alerts that have a state, up to the last scrape or to the minute ``until``."""
        last = until or max(scrape.minute for scrape in self)
        with TemporaryDirectory() as folder:
            prometheus = self._stored(rules or shipped_rules(), markers)
            timeline = prometheus.alerts(Path(folder), state, FORMING_MINUTES + last)
        return {minute - FORMING_MINUTES: alerts for minute, alerts in timeline.items()}

    def texts(self, names: Iterable[str], minute: int, rules: Sequence[str] = ()) -> list[tuple[Labels, Labels]]:
        """Return the labels and the annotations of the alerts with these names that are firing in a minute."""
        with TemporaryDirectory() as folder:
            return self._stored(rules or shipped_rules()).texts(names, FORMING_MINUTES + minute, Path(folder))

    def _stored(self, rules: Sequence[str], markers: Markers = Markers.LATE) -> SimulatedPrometheus:
        prometheus = SimulatedPrometheus(rules, markers=markers)
        for minute, target, body, is_after_restart in self:
            if is_after_restart:
                prometheus.restart(FORMING_MINUTES + minute)
            prometheus.store(FORMING_MINUTES + minute, target, body)
        return prometheus


class Span(NamedTuple):
    """An alert that fires without a break, from its first minute to its last: one warning and one all-clear."""

    labels: Labels
    first: int
    last: int


def spans(timeline: Timeline) -> list[Span]:
    """Return the spans of all alerts. An alert that pauses or changes a label has several."""
    found: defaultdict[frozenset[tuple[str, str]], list[Span]] = defaultdict(list)
    for minute, alerts in sorted(timeline.items()):
        for labels in alerts:
            own = found[frozenset(labels.items())]
            if own and own[-1].last == minute - 1:
                own[-1] = own[-1]._replace(last=minute)
            else:
                own.append(Span(labels, minute, minute))
    return [span for own in found.values() for span in own]


_USUAL = {"job": "nomad", "nomad_cluster": "default", "nomad_region": "global", "severity": "warning"}
_NOT_DESCRIBED = ("alertname", "alert_source")


def describe(alert: Labels) -> str:
    """Return the name of an alert and the values of its labels, except the usual ones, in the order of their names."""
    labels = sorted(alert.items() - _USUAL.items())
    return " ".join([alert["alertname"], *(value for name, value in labels if name not in _NOT_DESCRIBED)])


def told(timeline: Timeline) -> dict[str, Span]:
    """Return the span of each alert by its description. Raise AssertionError if an alert ends and fires again."""
    found = [(describe(span.labels), span) for span in spans(timeline)]
    assert len(dict(found)) == len(found), f"an alert repeats: {[(name, *span[1:]) for name, span in found]}"
    return dict(found)
