"""The words of the status page for agents, clusters, times and durations."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey, RegionKey, shared_names, unique_name
from nomad_exporter.nomad.sources import MEMBERS, SELF

_MINUTE = 60
_DAY = 86400


@dataclass(frozen=True, slots=True)
class Moment:
    """A past instant as two texts: the time in UTC, and how long ago that was."""

    time: str
    age: str


class Names:
    """Looks up names in a fleet.

    Two clusters may use the same address or gossip name. So a server is always looked up in the cluster of the
    ``reporter``, the agent that mentioned the server.
    """

    def __init__(self, fleet: Iterable[Snapshot]) -> None:
        self._snapshots = {snapshot.agent.key: snapshot for snapshot in fleet}
        self.shared = shared_names(snapshot.agent for snapshot in self._snapshots.values())
        """The names that agents of several clusters have."""
        servers = {key: snapshot for key, snapshot in self._snapshots.items() if not snapshot.agent.is_client}
        regions = {snapshot.server_region for snapshot in servers.values()}
        self._has_several_regions = len(regions - {None}) > 1
        self._servers: dict[tuple[str, str], AgentKey] = {}
        """The monitored servers, by cluster and gossip name, and also by cluster and RPC address."""
        for key, snapshot in servers.items():
            answer = snapshot[SELF].answer
            if answer and answer.member:
                self._servers[snapshot.agent.cluster, answer.member.name] = key
                self._servers[snapshot.agent.cluster, answer.member.address] = key

    def agent_name(self, agent: AgentKey) -> str:
        """Return the name of an agent, with its cluster if another agent has the same name."""
        return unique_name(agent, self.shared)

    def in_region(self, name: str, region: RegionKey) -> str:
        """Return the name of a job or a node, followed by its region if the fleet has servers in several regions."""
        if self._has_several_regions:
            return f"{name} in {region.place}"
        return name

    def cluster_of(self, agent: AgentKey) -> str:
        """Return the name of an agent's cluster, or an empty text if a reload has removed the agent."""
        snapshot = self._snapshots.get(agent)
        if snapshot is None:
            return ""
        return RegionKey(snapshot.agent.cluster, snapshot.known_region).place

    def may_be_server(self, agent: AgentKey) -> bool:
        """Return whether an agent is monitored, and is not known to be only a client."""
        snapshot = self._snapshots.get(agent)
        return snapshot is not None and snapshot.may_be_server

    def is_monitored(self, reporter: AgentKey, gossip_name: str) -> bool:
        """Return whether the server with this name in gossip is one of the agents."""
        return self._find_server(reporter, gossip_name) is not None

    def server_name(self, reporter: AgentKey, address: str) -> str:
        """Return the name of the server at an RPC address.

        Prefer its name as an agent, then its name in gossip. Return the address if neither is known.
        """
        server = self._find_server(reporter, address)
        if server:
            return self.agent_name(server)
        snapshot = self._snapshots.get(reporter)
        gossip = snapshot[MEMBERS].answer if snapshot else None
        if gossip is None:
            return address
        return next((member.name for member in gossip.members if member.address == address), address)

    def _find_server(self, reporter: AgentKey, name_or_address: str) -> AgentKey | None:
        if reporter not in self._snapshots:
            return None
        cluster, _ = reporter
        return self._servers.get((cluster, name_or_address))


def moment(at: Instant, now: Instant) -> Moment:
    """Format the past instant ``at``."""
    return Moment(time_text(at.wall), age_text(now.since(at)))


def time_text(wall: float) -> str:
    """Format a Unix time, as in ``2026-11-30 12:00:00Z``."""
    return f"{datetime.fromtimestamp(wall, UTC):%Y-%m-%d %H:%M:%S}Z"


def age_text(seconds: float) -> str:
    """Format a duration in whole seconds, as in ``1m30s``."""
    return durations.text(max(0, round(seconds)))


def span_text(seconds: float) -> str:
    """Format a duration coarsely, as in ``36s``, ``12m``, ``3h5m`` or ``12 days``."""
    if seconds < _MINUTE:
        return age_text(seconds)
    if seconds < 2 * _DAY:
        return durations.text(seconds // _MINUTE * _MINUTE)
    return f"{seconds // _DAY:.0f} days"


def duration_text(seconds: float, *, is_exact: bool) -> str:
    """Say how long a state has lasted, as in ``for 12m``. It is not exact if it began before the exporter saw it."""
    span = span_text(seconds)
    if is_exact:
        return f"for {span}"
    # Minutes are rounded down, so "over" is true of them. Of a few seconds, it would sound like a measurement.
    return f"for at least {span}" if seconds < _MINUTE else f"for over {span}"
