"""Finds the regions of a check, and in each region the agents through which its leader can be asked."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.app.open_files import raise_file_limit
from nomad_exporter.base.clock import Clock
from nomad_exporter.base.text import format_list
from nomad_exporter.cli.check.budget import plan_budget
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.cli.check.jobs.regions import SOURCES, RegionAccess, choose_candidates, find_access, find_unplaced
from nomad_exporter.cli.check.search import Search
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import Warn

SEARCH_SHARE = 0.5
"""The largest share of an attempt's time that finding the agents may take. The reads get the rest."""


class RegionFinder:
    """Discovers and polls the agents of a ``selection``. ``connect`` returns an agent's transport."""

    def __init__(
        self,
        selection: Selection,
        poll_timeout: float,
        connect: Callable[[Agent], PollTransport],
        clock: Clock,
        warn: Warn,
    ) -> None:
        self._seeds = [replace(seed, servers_only=True) for seed in selection.seeds]
        self._search = Search(selection.listed, self._seeds, Question.READY, names=())
        self._poll_timeout = poll_timeout
        self._connect = connect
        self._clock = clock
        self._warn = warn

    def find(self, attempt_seconds: float) -> Sequence[RegionAccess]:
        """Return the way to each region, within a part of the time of an attempt. Discovery may fail."""
        seconds = min(self._poll_timeout, attempt_seconds * SEARCH_SHARE)
        seconds_left = self._search.run(seconds, self._warn)
        for warning in self._search.warnings:
            self._warn(warning)
        candidates = choose_candidates(self._search.agents, self._seeds)
        collector = Collector(self._connect, self._clock, plan_budget(seconds, len(candidates), raise_file_limit()))
        collector.poll(candidates, SOURCES, seconds_left)
        unplaced = find_unplaced(collector.snapshots())
        if unplaced:
            self._warn(
                f"No leader is reached through {format_list(unplaced)}. If that is another region, its jobs are not "
                "checked. Set the key region of each agent in --config.file."
            )
        return find_access(collector.snapshots())
