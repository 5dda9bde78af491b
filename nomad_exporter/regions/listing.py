"""Listings: the newest answer about one subject of one region, and where the answer came from."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Generic

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.sources import A
from nomad_exporter.regions.subject import J, Subject


@dataclass(frozen=True, slots=True)
class AskedServer:
    """The server that gave an answer, as the exporter knew it at that time."""

    agent: AgentKey
    id: str
    """The server's Raft ID. It is empty if the server may have restarted since it reported the ID."""
    cluster_ids: frozenset[str]
    """The Raft IDs of the server and of all its peers."""

    def is_in_same_cluster(self, other: AskedServer) -> bool:
        """Return whether both servers share a Raft log. A cluster that was rebuilt under its old name has a new log."""
        return not self.cluster_ids.isdisjoint(other.cluster_ids)


@dataclass(frozen=True, slots=True)
class Listing(Generic[A, J]):
    """An answer about a subject of a region, and its judgement."""

    region: RegionKey
    subject: Subject[A, J, Any]
    answer: A
    requested: Instant
    answered: Instant
    server: AskedServer
    judgement: J
    """What ``subject.judge`` has made of the answer."""
    skew: int = 0
    """By how many seconds the clock of the answer and of the judgement was ahead of the clock of ``requested``."""

    def skew_at(self, now: Instant) -> int:
        """Return the skew against the wall clock of ``now``, which may have been set since the read."""
        step = now.wall - self.requested.wall - now.since(self.requested)
        return self.skew - round(step)

    def is_fresh(self, now: Instant) -> bool:
        """Return whether the answer is recent enough to be shown."""
        return now.since(self.answered) <= self.subject.max_age


def describe_server(server: Snapshot, *, has_closed_connection: bool = False) -> AskedServer:
    """Return the Raft IDs of a server and of its cluster.

    Set ``has_closed_connection`` if the server has closed a connection since its snapshot was made. The server may then
    have restarted, so its own ID is left empty.
    """
    own_id = "" if has_closed_connection else confirmed_id(server)
    return AskedServer(server.agent.key, own_id, raft_ids(server))


def raft_ids(server: Snapshot) -> frozenset[str]:
    """Return the Raft IDs that a server has last reported for itself and for its peers."""
    ids: set[str] = set()
    answer = server.server_answer
    if answer and answer.configuration:
        ids.update(peer.id for peer in answer.configuration)
    if answer and answer.member and answer.member.id:
        ids.add(answer.member.id)
    return frozenset(ids)


def confirmed_id(server: Snapshot) -> str:
    """Return the Raft ID of a server. Return an empty text if another process may now answer at its address."""
    answer = server.server_answer
    if answer is None or answer.member is None:
        return ""
    if server.other_agent or server.history.may_have_restarted:
        return ""
    return answer.member.id
