"""The evidence about each voter: from gossip, from the voter's own polls and from autopilot."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum

from nomad_exporter.nomad.models import RaftServer, server_key
from nomad_exporter.verdicts.quorum.count import (
    Evidence,
    EvidenceSource,
    quorum_size,
)
from nomad_exporter.verdicts.quorum.index import (
    Index,
)
from nomad_exporter.verdicts.quorum.view import View, keeps_up
from nomad_exporter.verdicts.thresholds import Thresholds

# Servers are assumed not to lie about their Raft state.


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
