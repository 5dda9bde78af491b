"""Times and names as people read them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import shared_names, unique_name
from nomad_exporter.nomad.sources import MEMBERS, SELF

DAY = 86400


@dataclass(frozen=True, slots=True)
class Moment:
    """A past instant for people: the time in UTC, and the time since then."""

    time: str
    age: str


def moment(at: Instant, now: Instant) -> Moment:
    """Return a past instant for people."""
    return Moment(time_text(at.wall), age_text(now.since(at)))


def time_text(wall: float) -> str:
    """Return a Unix time as text, such as ``2026-11-30 12:00:00Z``."""
    return f"{datetime.fromtimestamp(wall, UTC):%Y-%m-%d %H:%M:%S}Z"


def age_text(seconds: float) -> str:
    """Return a duration in whole seconds, such as ``1m30s``."""
    return durations.text(max(0, round(seconds)))


def span_text(seconds: float) -> str:
    """Return a duration without the digits that nobody needs, such as ``36s``, ``12m``, ``3h5m`` or ``12 days``."""
    if seconds < 60:
        return age_text(seconds)
    return durations.text(seconds // 60 * 60) if seconds < 2 * DAY else f"{seconds // DAY:.0f} days"


# Names of clusters, and of the servers whose addresses agents report.


def cluster_name(*labels: str) -> str:
    """Return the name and the region of a cluster, such as ``prod/east``; a single text if they are equal."""
    return "/".join(dict.fromkeys(filter(None, labels)))


class Names:
    """The names in a fleet. What its agents report depends on who reports it: two clusters may use one address."""

    def __init__(self, fleet: Iterable[Snapshot]) -> None:
        snapshots = [*fleet]
        self.shared = shared_names(snapshot.agent for snapshot in snapshots)
        self._agents = {unique_name(snapshot.agent.key, self.shared): snapshot for snapshot in snapshots}
        self._servers = {
            (snapshot.agent.cluster, key): name
            for name, snapshot in self._agents.items()
            if (answer := snapshot[SELF].answer) and answer.member
            for key in (answer.member.name, answer.member.address)
        }

    def cluster_of(self, agent: str) -> str:
        """Return the cluster of an agent; empty if a reload has removed the agent."""
        snapshot = self._agents.get(agent)
        return cluster_name(snapshot.agent.cluster, snapshot.known_region) if snapshot else ""

    def find_agent(self, reporter: str, server: str) -> str:
        """Return the agent that is a server, given its gossip name or RPC address; empty if it is not monitored."""
        snapshot = self._agents.get(reporter)
        return self._servers.get((snapshot.agent.cluster, server), "") if snapshot else ""

    def find_server(self, reporter: str, address: str) -> str:
        """Return the name of the server at an RPC address: of its agent, else in gossip, else the address."""
        snapshot = self._agents.get(reporter)
        answer = snapshot[MEMBERS].answer if snapshot else None
        members = answer.members if answer else ()
        in_gossip = next((member.name for member in members if member.address == address), address)
        return self.find_agent(reporter, address) or in_gossip
