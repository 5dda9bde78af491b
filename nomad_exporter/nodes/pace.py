"""The pace of polls in a fleet: a healthy client rests, and any other client is polled at the usual intervals.

A client *rests* for the time by which its polls are further apart than usual. Each reading says how long a rest may
follow it (``Reading.rest``), so that verdicts and metrics do not take its answer for outdated meanwhile.

A rest ends early in three cases: the client has trouble, the servers report a change of its node, or a probe asks about
the client by name. The first two cases have a budget, because they can hit thousands of clients at once.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.ready import ready
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.poller import sources_to_poll
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Agent, AgentKey, RegionKey
from nomad_exporter.nomad.sources import HEALTH, SELF, AgentSource

MAX_TROUBLED = 250
"""How many clients with trouble a large fleet polls at the usual intervals. With more of them, their intervals grow."""

CHANGES_PER_SECOND = 50
"""How many clients are polled each second because the servers have reported a change of their nodes."""

MAX_CHANGE_DELAY = 120.0
"""How long such a poll may wait for its turn. By then, every client has had a regular poll of its health."""

PROBED_SECONDS = 120.0
"""For how long after a probe a client is polled at the usual intervals."""

_SOURCES: Sequence[AgentSource[Any]] = (HEALTH, SELF)

Hasten = Callable[[Agent, AgentSource[Any], float, bool], None]
"""Polls a source of an agent in so many seconds, unless the poll is due earlier. The flag also ends a backoff."""


class _Probes(NamedTuple):
    """When the first and the newest probe of an unbroken series asked about a client."""

    first: Instant
    newest: Instant


class Pacer:
    """Decides how long each client waits for its next poll. Safe for threads.

    ``interval_of`` returns the usual interval of a source, and ``thresholds`` the thresholds of the verdicts.
    ``is_fleet_large`` returns whether the exporter could not poll all clients at the usual intervals.
    """

    def __init__(
        self,
        store: Store[Any],
        *,
        clock: Clock,
        hasten: Hasten,
        interval_of: Callable[[AgentSource[Any]], float],
        thresholds: Callable[[], Thresholds],
        is_fleet_large: Callable[[], bool],
    ) -> None:
        self.is_fleet_large = is_fleet_large
        self._store = store
        self._clock = clock
        self._hasten = hasten
        self._interval_of = interval_of
        self._thresholds = thresholds
        self._troubled: set[AgentKey] = set()
        self._probes: dict[AgentKey, _Probes] = {}
        self._nodes: dict[RegionKey, Sequence[Node]] = {}
        self._next_turn = 0.0

    @property
    def has_mass_failure(self) -> bool:
        """Whether so many clients have trouble that their intervals grow."""
        return self.is_fleet_large() and len(self._troubled) > MAX_TROUBLED

    def interval(self, agent: Agent, source: AgentSource[Any]) -> float:
        """Return the interval that follows the newest poll of ``source``."""
        usual = self._interval_of(source)
        snapshot = self._snapshot(agent)
        newest = snapshot[source].last if snapshot else None
        if newest is None or not newest.rest or self._is_probed(agent.key, self._clock()):
            return usual
        with_rest = usual + newest.rest
        if agent.key not in self._troubled:
            return with_rest
        if self.has_mass_failure:
            return min(usual * self._overload(), with_rest)
        return usual

    def review(self, agent: Agent, polled: AgentSource[Any]) -> None:
        """Find out after a poll whether a client has trouble. If so, also end the rest of its other source."""
        snapshot = self._snapshot(agent)
        now = self._clock()
        if snapshot is None or not _may_rest(snapshot) or not has_trouble(snapshot, now, self._thresholds()):
            self._troubled.discard(agent.key)
            return
        self._troubled.add(agent.key)
        if polled is SELF:
            self._hasten(agent, HEALTH, self.interval(agent, HEALTH), False)
        elif snapshot[HEALTH].failure:
            # The poll of self will most likely fail, too, and may occupy a thread until its timeout.
            self._hasten(agent, SELF, self.interval(agent, SELF), False)
        else:
            # Only self can show that the trouble is over.
            self._hasten(agent, SELF, max(0.0, self._seconds_until_due(snapshot, SELF, now)), True)

    def follow_nodes(self, region: RegionKey, nodes: Sequence[Node]) -> None:
        """Poll the resting clients that are affected by the changes since the region's previous list of ``nodes``."""
        before = self._nodes.get(region)
        self._nodes[region] = nodes
        if before is None or before is nodes:
            return
        now = self._clock().monotonic
        snapshots = (entry.snapshot for entry in self._store.entries())
        for agent in _affected_clients(snapshots, region, before, nodes):
            delay = max(0.0, self._next_turn - now)
            if delay > MAX_CHANGE_DELAY:
                break
            self._next_turn = now + delay + 1 / CHANGES_PER_SECOND
            for source in _SOURCES:
                self._hasten(agent, source, delay, False)

    def record_probe(self, snapshot: Snapshot, now: Instant) -> None:
        """Record that a probe asks about an agent. End the rest of a client, and poll it at once if that is due."""
        if not _may_rest(snapshot):
            return
        key = snapshot.agent.key
        probes = self._probes.get(key)
        if probes and self._is_probed(key, now):
            self._probes[key] = probes._replace(newest=now)
            return
        self._probes[key] = _Probes(first=now, newest=now)
        for source in _SOURCES:
            self._hasten(snapshot.agent, source, max(0.0, self._seconds_until_due(snapshot, source, now)), True)

    def is_outdated(self, snapshot: Snapshot) -> bool:
        """Return whether the polls of a probed client are too old for an answer.

        In a large fleet, that is the case until the polls have ended that were due when the first probe ended the
        client's rest. In any other fleet, the last poll of health is only seconds old.
        """
        probes = self._probes.get(snapshot.agent.key)
        health = snapshot[HEALTH].last
        if probes is None or health is None or not self.is_fleet_large():
            return False
        if probes.newest.since(health.ended) > self._thresholds().stall_timeout:
            return True
        if snapshot[HEALTH].failure:
            return False  # Polls that fail can be in backoff in any fleet.
        sources = sources_to_poll(snapshot, _SOURCES)
        return any(self._seconds_until_due(snapshot, source, probes.first) < 0 for source in sources)

    def forget_removed(self) -> None:
        """Forget the clients and the regions that are no longer monitored."""
        for cluster, name in [*self._troubled, *self._probes]:
            if self._store.get(name, cluster) is None:
                self._troubled.discard((cluster, name))
                self._probes.pop((cluster, name), None)
        for region in self._nodes.keys() - self._store.regions():
            self._nodes.pop(region, None)

    def _seconds_until_due(self, snapshot: Snapshot, source: AgentSource[Any], now: Instant) -> float:
        """Return the time until the next poll of ``source`` at its usual interval. Negative if that poll is overdue."""
        newest = snapshot[source].last
        if newest is None:
            return -math.inf
        return self._interval_of(source) - now.since(newest.ended)

    def _overload(self) -> float:
        """Return by what factor the intervals of the clients with trouble must grow, so that they keep their budget."""
        # The factor only doubles, because each new interval moves the phase of a poll, which brings the poll forward.
        factor = 1
        while len(self._troubled) > factor * MAX_TROUBLED:
            factor *= 2
        return factor

    def _is_probed(self, key: AgentKey, now: Instant) -> bool:
        probes = self._probes.get(key)
        return probes is not None and now.since(probes.newest) <= PROBED_SECONDS

    def _snapshot(self, agent: Agent) -> Snapshot | None:
        entry = self._store.get(agent.name, agent.cluster)
        return entry.snapshot if entry else None


def has_trouble(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether anything suggests that a client is not healthy, or is no longer the same process."""
    if snapshot[HEALTH].failure or snapshot[SELF].failure or snapshot.history.may_have_restarted:
        return True
    registration = snapshot.agent.registration
    if registration and registration.is_given_up:
        return True
    return snapshot.is_polled and not ready(snapshot, now, thresholds).ok


def _may_rest(snapshot: Snapshot) -> bool:
    """Return whether a rest may follow the newest poll of any source."""
    return any(state.last and state.last.rest for state in snapshot.states.values())


def _affected_clients(
    fleet: Iterable[Snapshot], region: RegionKey, before: Iterable[Node], after: Iterable[Node]
) -> list[Agent]:
    """Return the resting clients whose nodes have changed, or at whose address another node has registered."""
    known = {node.id: node for node in before}
    changed_ids = set()
    new_hosts = set()
    for node in after:
        old = known.pop(node.id, None)
        if old is None or old.address != node.address:
            new_hosts.add(node.address)
        if old is not None and old != node:
            changed_ids.add(node.id)
    changed_ids.update(known)  # The servers no longer list these nodes.
    return [
        snapshot.agent
        for snapshot in fleet
        if (snapshot.node_id in changed_ids or snapshot.agent.address.host in new_hosts)
        and snapshot.agent.cluster == region.cluster
        and _may_rest(snapshot)
    ]
