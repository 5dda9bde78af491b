"""A watch whose stores and time the test sets."""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.nodes.events import KnownNodes
from nomad_exporter.output.events.limits import BURST_SECONDS
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.problems.watch import Watch
from tests.support.fleets import AT, THRESHOLDS


class Watched:
    """Agents, nodes, jobs and an instant, with a watch of them and its log."""

    def __init__(self, request_tick: Callable[[], None] = lambda: None) -> None:
        self.snapshots: list[Snapshot] = []
        self.nodes: KnownNodes = {}
        self.jobs: list[RegionJobs] = []
        self.now = AT
        self.log = EventLog(lambda: self.now)
        self.watch = Watch(self.log, self._stores, lambda: self.now, request_tick)

    def end_bursts(self) -> None:
        """Make the tick that the watch requests at the end of a burst."""
        self.now += BURST_SECONDS
        self.watch.tick()

    def _stores(self) -> Any:
        entries = [SimpleNamespace(snapshot=snapshot) for snapshot in self.snapshots]
        store = SimpleNamespace(entries=lambda: entries, polled_clusters={"default"}, regions=frozenset)
        return SimpleNamespace(
            store=store,
            listed_clusters={"default"},
            thresholds=THRESHOLDS,
            nodes=lambda _: self.nodes,
            jobs=lambda _: self.jobs,
        )
