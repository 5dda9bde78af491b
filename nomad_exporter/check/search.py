"""The agents of a check: those that are listed, and those that discovery finds before each attempt."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from nomad_exporter.clock import now
from nomad_exporter.discovery.cluster import by_cluster, with_seeds
from nomad_exporter.discovery.fleet import describe, find_gap, whole_fleet, without_duplicates
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.round import Round
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.credentials import SharedCredentials, Warn
from nomad_exporter.nomad.sockets import Network
from nomad_exporter.nomad.transport import Transport
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import Report, build_gap_report
from nomad_exporter.verdicts.verdict import Verdict, list_known

DISCOVERY_SHARE = 0.5
"""The part of an attempt that discovery may take; the polls have the rest."""


class Search:
    """The ``agents`` of a check, after the newest ``run``."""

    def __init__(self, listed: Sequence[Agent], seeds: Iterable[Seed]) -> None:
        self._listed = self.agents = listed
        self._discoveries = [with_seeds(None, own) for own in by_cluster(seeds).values()]

    def run(self, seconds: float, warn: Warn) -> float:
        """Discover all clusters at the same time, and return how many of ``seconds`` are left."""
        if not self._discoveries:
            return seconds
        began, credentials, network = now(), SharedCredentials(warn=warn), Network()
        means = Round(
            connect=lambda agent: closing(Transport(agent, credentials, network)),
            clock=now,
            timeout=seconds,
            deadline=began + seconds * DISCOVERY_SHARE,
        )
        with ThreadPoolExecutor(len(self._discoveries)) as threads:
            found = [*threads.map(lambda each: refresh(each, means), self._discoveries)]
        self._discoveries = [without_duplicates(each, self._listed, ()) for each in found]
        self.agents = whole_fleet(self._listed, self._discoveries)
        return round(seconds - min(now().since(began), seconds * DISCOVERY_SHARE), 2)

    def find_gap(self, question: str, names: Collection[str]) -> Report | None:
        """Return the report if the question is about agents that were not discovered."""
        known = dict.fromkeys(agent.name for agent in self.agents)
        asked = Question.QUORUM if question == Question.QUORUM else Question.READY
        unknown = [name for name in names if name not in known]
        # As on the paths: for the quorum, a known name may also be that of a server in a cluster that is missing.
        gap = find_gap(asked, self._discoveries, names) if unknown or not names or asked is Question.QUORUM else None
        if unknown and not gap:
            message = f"No agent is called {min(unknown)} (known: {list_known(known)})."
            gap = Verdict(asked, VerdictReason.NOT_DISCOVERED, message, "Check --agent, or wait for the agent to join.")
        return build_gap_report(gap) if gap else None

    @property
    def warnings(self) -> list[str]:
        """What is missing although discovery has succeeded."""
        return [line for each in self._discoveries if not each.failure for line in describe(each)]
