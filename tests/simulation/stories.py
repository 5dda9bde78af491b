"""Stories about jobs and nodes: faults that several exporters watch, and the minutes in which their alerts fire."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from types import SimpleNamespace
from typing import NamedTuple

from nomad_sim.setup import Setup
from tests.simulation.fleet.play import TIMING
from tests.simulation.scrapes import Scrapes, spans
from tests.simulation.watched import Document, WatchedCluster, WatchedExporter
from tests.support.alertmanager import Labels
from tests.support.rule_tests import shipped_rules
from tools.rules import JOB_RULES, RULES

Minutes = Mapping[str, Sequence[range]]
"""The minutes in which each alert fires, by its ``title``. After a pause or a change of labels, a new range begins."""


POLLS = {"interval": "30s", "health_interval": "15s"}
"""Agents are polled less often than by default, which halves the time of a story."""

SERVER = "s1.global"

EXPORTER_DOWN = "critical NomadExporterDown"
NO_LEADER = "critical NomadNoLeader"

OF_BLIND_EXPORTER = ("NomadDiscoveryFailing", "NomadExportersDisagree")
"""What an exporter of a pair raises if it reaches no agent."""


class Story(WatchedCluster):
    """A cluster whose exporters have names, but all the same ``instance``. ``config`` is their usual configuration."""

    def __init__(self, setups: Sequence[Setup], config: Document) -> None:
        super().__init__(setups, TIMING)
        self.exporters: dict[str, WatchedExporter] = {}
        self._config = config

    def start(self, name: str, config: Document | None = None) -> None:
        """Start an exporter."""
        config = config or self._config
        self.exporters[name] = self.start_exporter({**config, "poll": {**POLLS, **config.get("poll", {})}})

    def blind(self, name: str) -> None:
        """Let an exporter reach no agent."""
        self.exporters[name].cut_off = set(self.cluster.world.agents)

    def separate_servers(self) -> None:
        """Let no server reach another, so that there is no leader."""
        servers = [server.name for server in self.datacenter.servers()]
        for server in servers:
            self.cluster.partition(server, servers)

    def reunite_servers(self) -> None:
        """End the partitions between servers, and keep those of clients."""
        servers = {server.name for server in self.datacenter.servers()}
        world = self.cluster.world
        world.partitions = frozenset(ends for ends in world.partitions if not ends <= servers)

    def watch_until(self, minute: int) -> None:
        """Let everything run, up to and including the scrape of a minute."""
        self.watch(minute - self.minute)

    def scrapes(self) -> SimpleNamespace:
        """Return the scrapes of each exporter, as an attribute with its name."""
        return SimpleNamespace(**{name: exporter.scrapes for name, exporter in self.exporters.items()})


class Once(NamedTuple):
    """One warning and one all-clear."""

    fires_by: int
    repair: int
    """The minute of the repair, or else the last minute of the story. The alert still fires then."""
    ends_within: int = 3
    """So many minutes after the repair, the alert no longer fires."""


def title(alert: Labels) -> str:
    """Return the name of an alert with its subject, and with the word "critical" if it is critical."""
    subject = alert.get("nomad_job") or alert.get("agent") or alert.get("driver")
    severity = "critical" if alert["severity"] == "critical" else ""
    return " ".join(filter(None, (severity, alert["alertname"], alert.get("kind"), subject)))


def alert_minutes(scrapes: Scrapes, rules: Sequence[str] = (), until: int = 0) -> Minutes:
    """Evaluate the ``rules``, by default the shipped rules that need no telemetry."""
    minutes: dict[str, list[range]] = {}
    for labels, first, last in spans(scrapes.alerts(until, rules or shipped_rules((RULES, JOB_RULES)))):
        minutes.setdefault(title(labels), []).append(range(first, last + 1))
    return minutes


def deviations(minutes: Minutes, expected: Mapping[str, Once], ignored: Container[str] = ()) -> Minutes:
    """Return the minutes of the alerts that are unexpected, missing or repeated, begin late, or end at a wrong time."""
    found = {name: minutes.get(name, []) for name in (*expected, *minutes) if name not in ignored}
    return {
        name: ranges for name, ranges in found.items() if name not in expected or not _meets(ranges, expected[name])
    }


def _meets(ranges: Sequence[range], once: Once) -> bool:
    if len(ranges) != 1:
        return False
    [firing] = ranges
    return firing.start <= once.fires_by and once.repair < firing.stop <= once.repair + once.ends_within


def restart(first: Scrapes, second: Scrapes, *, outage: int = 0) -> Scrapes:
    """Return the scrapes of two processes of one target. Before the ``second``, scrapes fail for ``outage`` minutes."""
    start = second[0].minute
    return first.until(start - 1).failing(range(start - outage, start)) + second


def move(first: Scrapes, second: Scrapes, *, outage: int = 0) -> Scrapes:
    """Return the scrapes of a target that vanishes, and of its successor at another address."""
    return first.until(second[0].minute - 1 - outage) + second.labelled(instance="new:9441")


def pair(first: Scrapes, second: Scrapes) -> Scrapes:
    """Return the scrapes of two exporters whose targets differ in further labels."""
    return first.labelled(pod="p1", zone="a") + second.labelled(instance="e2:9441", pod="p2", zone="b")
