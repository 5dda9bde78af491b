"""Region lists, which are read once for a whole region, and listings, which are the newest answers to such reads."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey, RegionKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import A, Source

J = TypeVar("J")
M = TypeVar("M")


@dataclass(frozen=True, kw_only=True, eq=False)
class RegionSource(Source[A], Generic[A, J]):
    """The source of a list, and its key in the stores. Its answers have the type ``A``, and its judgements ``J``.

    Unlike the ``RegionList``, the source stays the same when the configuration changes.
    """

    role: Role | None = Role.SERVER
    needs_leader: bool = True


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
    """An answer with one list of a region, and its judgement."""

    region: RegionKey
    region_list: RegionList[A, J, Any]
    answer: A
    requested: Instant
    answered: Instant
    server: AskedServer
    judgement: J
    """What ``region_list.judge`` has made of the answer."""
    skew: int = 0
    """By how many seconds the clock of the answer and of the judgement was ahead of the clock of ``requested``."""

    def skew_at(self, now: Instant) -> int:
        """Return the skew against the wall clock of ``now``, which may have been set since the read."""
        step = now.wall - self.requested.wall - now.since(self.requested)
        return self.skew - round(step)

    def is_fresh(self, now: Instant) -> bool:
        """Return whether the answer is recent enough to be shown."""
        return now.since(self.answered) <= self.region_list.max_age


def _unchanged(_: RegionKey, answer: A) -> A:
    return answer


@dataclass(frozen=True, slots=True, kw_only=True)
class RegionList(Generic[A, J, M]):
    """Everything that is specific to one region list, under the current configuration. Durations are in seconds."""

    source: RegionSource[A, J]
    read: Callable[[Session, Snapshot, A | None], A | Failure]
    """Sends all requests of one read, given the session, the server that is asked, and the previous answer or None."""
    clusters: frozenset[str] | None = None
    """The clusters whose regions are read, or None for all clusters."""
    is_due: Callable[[RegionKey], bool] = lambda _: True
    """Returns False if a region is not to be read now, although the ``interval`` has passed. It must be quick."""
    has_jobs_token: bool = False
    """Whether the readings of this region list say how long the jobs token is valid."""
    interval: float
    timeout: float
    """The time that one server has for all requests of a read."""
    max_age: float
    """How long an answer is shown if no server gives a newer answer."""
    metrics: M
    """The metric families that a judgement fills. Only the ``render`` function of the store reads this field."""
    annotate: Callable[[RegionKey, A], A] = _unchanged
    """Adds to an answer what only the exporter knows, such as the names that discovery has given to nodes.

    If ``judge`` recognizes an unchanged answer by its identity, the function must return the same object when it has
    nothing to add. Otherwise the answer is rendered again.
    """
    annotates_from: Source[Any] | None = None
    """The list from which ``annotate`` takes what it adds. After each of its reads, this list is judged again."""
    judge: Callable[[A, J | None, float], J]
    """Returns the judgement of an answer, given the previous judgement or None, and Nomad's time of the read."""
    shift: Callable[[J, float], J] = lambda judgement, _seconds: judgement
    """Moves the times that a judgement remembers by a step of Nomad's clock, so that their ages stay the same."""

    def covers(self, region: RegionKey) -> bool:
        """Return whether the region list is read from this region."""
        return self.clusters is None or region.cluster in self.clusters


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
