"""The evidence about each voter: from gossip, from the voter's own polls and from autopilot."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.nomad.models import AutopilotServer, Member, Members, RaftServer, ServerKey, member_keys, server_key
from nomad_exporter.verdicts.verdict import Thresholds
from nomad_exporter.verdicts.view import Cluster, UnseenServer, View, credible_views, keeps_up

# Servers are assumed not to lie about their Raft state.


class EvidenceSource(StrEnum):
    """A source of evidence about the health of a voter."""

    GOSSIP = "gossip"
    """The members that healthy servers report. Slow: a failure is detected after about 30 seconds."""
    DIRECT = "direct"
    """The exporter's own polls of the voter, if the voter is monitored. Immediate."""
    AUTOPILOT = "autopilot"
    """The leader's autopilot health, if the exporter polls it."""


Evidence = Mapping[EvidenceSource, bool | None]
"""The evidence about one voter, by expected source: healthy, unhealthy, or None if the source has no answer."""


@dataclass(frozen=True, slots=True)
class VoterCount:
    """The number of voters in a cluster: all, proven ``healthy``, and ``unknown``.

    An unknown voter is neither proven healthy nor reported unhealthy.
    """

    total: int
    healthy: int
    unknown: int = 0

    @property
    def quorum_size(self) -> int:
        """The number of voters in a majority."""
        return quorum_size(self.total)

    @property
    def margin(self) -> int:
        """The number of healthy voters that can be lost; negative if there are too few already."""
        return self.healthy - self.quorum_size


def quorum_size(voters: int) -> int:
    """Return the number of voters in a majority of ``voters``."""
    return voters // 2 + 1


def is_proven_healthy(evidence: Evidence, trust_gossip: bool = False) -> bool:
    """Return whether a voter is proven healthy.

    Every expected source must report it healthy. Gossip must be one of the sources, but is not sufficient
    alone unless ``trust_gossip`` is set.
    """
    sufficient = trust_gossip or len(evidence) > 1
    return sufficient and EvidenceSource.GOSSIP in evidence and all(evidence.values())


def is_unhealthy(evidence: Evidence) -> bool:
    """Return whether any source reports a voter unhealthy."""
    return False in evidence.values()


def count_voters(all_evidence: Collection[Evidence], trust_gossip: bool = False) -> VoterCount:
    """Count the voters of a cluster, given the evidence about each voter in any order."""
    healthy = sum(is_proven_healthy(evidence, trust_gossip) for evidence in all_evidence)
    unhealthy = sum(is_unhealthy(evidence) for evidence in all_evidence)
    return VoterCount(len(all_evidence), healthy, len(all_evidence) - healthy - unhealthy)


def is_safe(healthy: int, quorum_size: int, counts: bool) -> bool:
    """Return whether a majority remains after a server stops; ``counts`` if it is one of the ``healthy`` voters."""
    return healthy - counts >= quorum_size


def basis(all_evidence: Collection[Evidence], trust_gossip: bool = False) -> EvidenceSource | None:
    """Return the weakest source that a healthy voter depends on, or None if no voter is healthy.

    A voter depends on its strongest source. Direct evidence is stronger than autopilot, and autopilot than gossip.
    """
    strongest = (max(evidence, key=_STRENGTH) for evidence in all_evidence if is_proven_healthy(evidence, trust_gossip))
    return min(strongest, key=_STRENGTH, default=None)


_STRENGTH = (EvidenceSource.GOSSIP, EvidenceSource.AUTOPILOT, EvidenceSource.DIRECT).index


# Collecting the evidence from the views of a cluster.


MISSING_EVIDENCE: Mapping[EvidenceSource, str] = {
    EvidenceSource.GOSSIP: "no server reports its members",
    EvidenceSource.DIRECT: "no poll proves it healthy and up to date",
    EvidenceSource.AUTOPILOT: "autopilot reports nothing new",
}
"""Why a voter is unknown, by the source that has no answer."""


class Loss(StrEnum):
    """Why a voter is lost for the quorum; the value completes a message such as "s2 is …"."""

    UNRESPONSIVE = "not responding"
    FORGOTTEN = "not in gossip any more"
    LAGGING = "not storing new entries"
    HANGING = "not applying entries"


@dataclass(frozen=True, slots=True)
class Index:
    """What the views of a cluster report about servers, so that no voter is compared with every view or member."""

    names: Mapping[ServerKey, str]
    views: Mapping[ServerKey, Sequence[View]]
    """The views by what can identify their servers."""
    alive: frozenset[ServerKey] | None
    """The members that are alive for each healthy server; None if none of these reports its members."""
    alive_for_some: frozenset[ServerKey]
    """The members that are alive for at least one of them."""
    present_for_some: frozenset[ServerKey]
    """The members that at least one of them reports and that have not left."""
    confirmed: frozenset[str] | None
    """The IDs of the healthy voters in each autopilot answer from a healthy server; None if there is no answer."""
    warned: frozenset[str]
    """The IDs of the unhealthy servers in any of these answers."""
    repeated: frozenset[str]
    """The IDs of the servers of which one of these answers proves nothing."""
    has_unidentified: bool
    """Whether a voter that is not monitored under its own name may be one of the monitored agents."""
    unseen: Mapping[ServerKey, UnseenServer]
    """The monitored servers without a view, by what can identify them."""

    def name(self, server: RaftServer) -> str:
        """Return the server's name as a monitored agent, else its name in gossip, else its address."""
        if unseen := self.unseen_server(server):
            return unseen.agent
        return self.names.get(server_key(server), server.address)

    def views_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``."""
        return self.views.get(server_key(server), ())

    def unseen_server(self, server: RaftServer) -> UnseenServer | None:
        """Return what discovery knows of ``server``; None if the server has a view, or was not discovered."""
        return None if self.views_of(server) else self.unseen.get(server_key(server))

    def views_at_address_of(self, server: RaftServer) -> Sequence[View]:
        """Return the views of ``server``, and of another server that has taken over its address; some of them twice."""
        return *self.views.get(("address", server.address), ()), *self.views.get(("id", server.id), ())


def build_index(cluster: Cluster, has_unidentified: bool, unseen: Iterable[UnseenServer]) -> Index:
    """Return what the views of a cluster report; ``has_unidentified`` and ``unseen`` are as in ``Index``."""
    healthy = [view for view in credible_views(cluster) if view.is_healthy]
    alive = [_member_keys(view.gossip, lambda status: status == "alive") for view in healthy if view.gossip]
    present = [_member_keys(view.gossip, lambda status: status != "left") for view in healthy if view.gossip]
    autopilot = [{server.id: server for server in view.autopilot.servers} for view in healthy if view.autopilot]
    return Index(
        names=dict(reversed([(key, name) for member, name in _named_members(cluster) for key in member_keys(member)])),
        views=_by_server(cluster),
        alive=frozenset.intersection(*alive) if alive else None,
        alive_for_some=frozenset().union(*alive),
        present_for_some=frozenset().union(*present),
        confirmed=frozenset.intersection(*map(_healthy_voters, autopilot)) if autopilot else None,
        warned=frozenset(server.id for known in autopilot for server in known.values() if not server.healthy),
        repeated=frozenset().union(*(view.repeated for view in healthy if view.autopilot)),
        has_unidentified=has_unidentified,
        unseen={key: server for server in unseen for key in server.keys},
    )


def _by_server(cluster: Cluster) -> Mapping[ServerKey, Sequence[View]]:
    views: dict[ServerKey, list[View]] = defaultdict(list)
    for view in cluster:
        for key in member_keys(view.agent_self.member) if view.agent_self.member else ():
            views[key].append(view)
    return views


def _healthy_voters(servers: Mapping[str, AutopilotServer]) -> frozenset[str]:
    return frozenset(server.id for server in servers.values() if server.healthy and server.voter)


def _named_members(cluster: Cluster) -> Iterator[tuple[Member, str]]:
    """Yield each member with a name of its server; the name of a monitored agent comes before those in gossip."""
    yield from ((view.agent_self.member, view.agent) for view in cluster if view.agent_self.member)
    yield from ((member, member.name) for view in cluster for member in view.members)


def _member_keys(gossip: Members, has_status: Callable[[str], bool]) -> frozenset[ServerKey]:
    return frozenset(key for member in gossip.members if has_status(member.status) for key in member_keys(member))


def collect_evidence(
    voter: RaftServer,
    authoritative: View,
    leading: View | None,
    index: Index,
    thresholds: Thresholds,
) -> Evidence:
    """Return the evidence about a voter; ``leading`` is the view of the leader, None if it is not monitored."""
    is_alive = None if index.alive is None else server_key(voter) in index.alive
    evidence: dict[EvidenceSource, bool | None] = {EvidenceSource.GOSSIP: is_alive}
    monitored = index.views_at_address_of(voter)
    if monitored:
        evidence[EvidenceSource.DIRECT] = _direct_evidence(voter, authoritative, leading, monitored, thresholds)
    elif unseen := index.unseen_server(voter):
        evidence[EvidenceSource.DIRECT] = False if unseen.is_lost else None
    elif index.has_unidentified:
        evidence[EvidenceSource.DIRECT] = None
    # The exporter's own polls prove more, if they include the leader's. Only a warning of autopilot counts beside them.
    if thresholds.autopilot and (voter.id in index.warned or not (monitored and leading)):
        evidence[EvidenceSource.AUTOPILOT] = _autopilot_evidence(voter, index)
    return evidence


def _direct_evidence(
    voter: RaftServer, authoritative: View, leading: View | None, monitored: Sequence[View], thresholds: Thresholds
) -> bool | None:
    """Return whether every view at the voter's address proves it healthy; None if nothing speaks against it."""
    missing = [view for view in monitored if not view.confirms(voter, authoritative)]
    if missing:
        return None if all(view.is_unproven for view in missing) else False
    proofs = {keeps_up(view, leading, thresholds) for view in monitored}
    return False if False in proofs else None if None in proofs else True


def _autopilot_evidence(voter: RaftServer, index: Index) -> bool | None:
    """Return whether each autopilot answer from a healthy server has the voter healthy; None if that proves nothing."""
    if index.confirmed is None:
        return None
    if voter.id not in index.confirmed:
        return False
    return None if voter.id in index.repeated else True


def find_lost(
    authoritative: View, leading: View | None, index: Index, thresholds: Thresholds
) -> Mapping[RaftServer, Loss]:
    """Return the voters that are lost to the exporter, or if they are not monitored, to all healthy servers."""
    views = {voter: index.views_of(voter) for voter in authoritative.voters}
    polled = {voter: loss for voter, own in views.items() if own and (loss := _find_loss(own, leading, thresholds))}
    for voter in views:
        unseen = index.unseen_server(voter)
        if unseen and unseen.is_lost:
            polled[voter] = Loss.UNRESPONSIVE
    in_gossip = {
        voter: loss
        for voter, own in views.items()
        if not own and (loss := _find_loss_in_gossip(voter, index, is_new=authoritative.stable_since is None))
    }
    # Gossip counts only if it leaves a quorum: it comes from a server that reaches its leader, so otherwise it is old.
    lost = {**polled, **in_gossip}
    return lost if len(views) - len(lost) >= quorum_size(len(views)) else polled


def _find_loss_in_gossip(voter: RaftServer, index: Index, *, is_new: bool) -> Loss | None:
    """Return why a voter is lost to all healthy servers, None if it is not; ``is_new`` is whether it may be new."""
    key = server_key(voter)
    if index.alive is None or key in index.alive_for_some:
        return None
    return Loss.UNRESPONSIVE if is_new or key in index.present_for_some else Loss.FORGOTTEN


def _find_loss(views: Sequence[View], leading: View | None, thresholds: Thresholds) -> Loss | None:
    """Return why a voter with these views is lost; None if it is not."""
    if all(view.is_unresponsive for view in views):
        return Loss.UNRESPONSIVE
    known = [view.replication for view in views if view.replication]
    if any(replication.is_hanging for replication in known):
        return Loss.HANGING
    return Loss.LAGGING if any(keeps_up(view, leading, thresholds) is False for view in views) else None


NO_RESPONSE_YET = "no response, although gossip reports no failure"
"""Why a discovered server is unknown that has never answered: it may have just died, or listen elsewhere."""


def find_doubt(voter: RaftServer, evidence: Evidence, index: Index) -> str:
    """Return why a voter is unknown, for a message."""
    unseen = index.unseen_server(voter)
    if unseen and unseen.is_unresponsive:
        return NO_RESPONSE_YET
    known = [view.replication for view in index.views_of(voter) if view.replication]
    if any(replication.may_hang for replication in known):
        return "its state machine may hang"
    if any(replication.lagging_answers for replication in known):
        return "it seems to store no new entries"
    missing = sorted(source for source, healthy in evidence.items() if healthy is None)
    return ", ".join(MISSING_EVIDENCE[source] for source in missing) or "gossip is the only evidence"
