"""The evidence about each voter: whether the voter is healthy, why it is lost, or why that is unknown.

Many functions here have three results: True for proven healthy, False for proven unhealthy, and None for not known.
``leader`` is always the view of the group's leader. It is None if the leader is not known, or has no recent answer. If
that view is not fresh, it can speak against a voter, but not for a voter.

Some voters are silent only toward the exporter, and some leaders are not reached by their followers. A *witness* is a
healthy server with a credible view. It has just reached its leader, and a leader steps down when it stops hearing from
a majority. So a witness shows that a majority of the voters runs.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import StrEnum

from nomad_exporter.agents.judge.quorum.group import Evidence, EvidenceSource, quorum_size
from nomad_exporter.agents.judge.quorum.lookup import ServerLookup, keys_of
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import RaftServer, server_key

MISSING_EVIDENCE: Mapping[EvidenceSource, str] = {
    EvidenceSource.GOSSIP: "no server reports its members",
    EvidenceSource.DIRECT: "no poll proves it healthy and up to date",
    EvidenceSource.AUTOPILOT: "autopilot reports nothing new",
}
"""Why a voter is unknown, by the source that has no answer."""

NO_RESPONSE_YET = "no response, although gossip reports no failure"
"""Why a server is unknown if it has never answered. It may have just died, or it may listen elsewhere."""

OUT_OF_REACH = "out of the exporter's reach, while another server reaches the leader"
"""Why a voter is unknown if it does not respond, and the other servers contradict its loss."""

SEVERAL_NAMES = "gossip has its Raft ID or address under several names, so Nomad can remove its vote at any time"
"""Why a voter is unknown if it was renamed or cloned, or has the address of a server that has left."""

LEASE_SECONDS = 5.0
"""How long a leader may go on leading without a majority, with the highest ``raft_multiplier``."""

GOSSIP_SECONDS = 90.0
"""How long the polled gossip may call a dead server alive. Gossip itself needs up to 47 seconds."""


class Loss(StrEnum):
    """Why a voter is lost, which means that it acknowledges no entry. The value completes a message: "s2 is …"."""

    UNRESPONSIVE = "not responding"
    FORGOTTEN = "not in gossip any more"
    LAGGING = "not storing new entries"
    HANGING = "not applying entries"
    STILL = "not committing entries"
    """The follower's commit index stands still. The exporter cannot poll the leader, which may be at fault."""


def collect_evidence(voter: RaftServer, leader: View | None, lookup: ServerLookup, thresholds: Thresholds) -> Evidence:
    """Return what each source that should know a ``voter`` says about the voter."""
    evidence = {EvidenceSource.GOSSIP: _gossip_evidence(voter, lookup)}

    views = lookup.views_at_address_of(voter)
    unseen = lookup.unseen_server(voter)
    if _is_stalled_by_itself(voter, leader, lookup):
        evidence[EvidenceSource.DIRECT] = False
    elif views:
        evidence[EvidenceSource.DIRECT] = _direct_evidence(voter, views, leader, thresholds)
    elif unseen and unseen.is_lost:
        evidence[EvidenceSource.DIRECT] = False
    elif unseen or lookup.has_unidentified:
        # The voter is or may be a monitored agent, so the polls of that agent must confirm it.
        evidence[EvidenceSource.DIRECT] = None

    # If the exporter polls both the voter and its leader, these polls prove more than autopilot does. Then autopilot
    # counts only when it calls the voter unhealthy.
    is_polled_with_leader = bool(views and leader and leader.is_fresh)
    if thresholds.autopilot and (not is_polled_with_leader or voter.id in lookup.autopilot_unhealthy):
        evidence[EvidenceSource.AUTOPILOT] = _autopilot_evidence(voter, lookup)
    return evidence


def _gossip_evidence(voter: RaftServer, lookup: ServerLookup) -> bool | None:
    """Return whether the voter is alive in the gossip of every witness, or None if no witness reports its members.

    A witness is a healthy server with a credible view. Also return None if the voter has several names in gossip.
    """
    if lookup.alive_for_all is None:
        return None
    if server_key(voter) not in lookup.alive_for_all:
        return False
    # When one name has left, the leader removes the voter from Raft, although it runs under its other name. If
    # another of three servers is stopped at that moment, the quorum is lost.
    if server_key(voter) in lookup.duplicate_keys:
        return None
    return True


def _direct_evidence(
    voter: RaftServer, views: Sequence[View], leader: View | None, thresholds: Thresholds
) -> bool | None:
    """Return whether all ``views`` at the voter's address prove that the voter is healthy and keeps up."""
    unconfirming = [view for view in views if not view.confirms(voter)]
    # A view that does not confirm the voter speaks against the voter, unless the view's polls prove nothing at all.
    if any(not view.is_unproven for view in unconfirming):
        return False
    if unconfirming:
        return None
    results = {_keeps_up(view, leader, thresholds) for view in views}
    if False in results:
        return False
    if None in results:
        return None
    return True


def _keeps_up(server: View, leader: View | None, thresholds: Thresholds) -> bool | None:
    """Return whether a server stores and applies what its leader commits, or None if that is not known."""
    own_log = server.replication
    if own_log is None:
        return None
    leader_log = leader.replication if leader else None

    # Proofs of a fault come first.
    if own_log.is_hanging or own_log.is_still or own_log.lagging_answers >= thresholds.lagging_answers:
        return False
    if leader_log and own_log.lacks_entries_of(leader_log):
        return False

    # A suspicion of a fault is enough to keep the server from counting.
    if own_log.may_hang or own_log.lagging_answers or server.is_outdated:
        return None
    if not server.is_fresh:  # A network that loses large packets stops both the poll and the entries.
        return None
    if leader_log and (own_log.may_have_delayed(leader_log) or own_log.shows_unseen_hang_of(leader_log)):
        return None

    if own_log.is_compared or server is leader:
        # A follower's newest answer was compared with its leader's commit index, and no entry was missing.
        return True
    # The answer could not be compared when it arrived, as happens right after the exporter's start or in an election.
    # Missing entries prove no fault now, because a busy leader may have committed them after the server answered.
    if leader_log and not own_log.has_stored(leader_log):
        return None
    if leader and leader.is_fresh:
        return True
    # There is no current log to compare with. So autopilot must vouch for the server, unless gossip alone is trusted.
    return True if thresholds.autopilot or thresholds.trust_gossip else None


def _is_stalled_by_itself(voter: RaftServer, leader: View | None, lookup: ServerLookup) -> bool:
    """Return whether a voter leads, and does not commit an entry that a majority of the voters has stored."""
    leader_log = leader.replication if leader else None
    if leader is None or leader_log is None or not leader_log.is_stalled or not leader.is_view_of(voter):
        return False

    def has_acknowledged(server: View) -> bool:
        is_following = server.is_healthy and server.term == leader.term
        return is_following and server.replication is not None and server.replication.has_acknowledged(leader_log)

    acknowledgements = sum(any(map(has_acknowledged, lookup.views_of(each))) for each in leader.voters)
    return acknowledgements >= quorum_size(len(leader.voters))


def _autopilot_evidence(voter: RaftServer, lookup: ServerLookup) -> bool | None:
    """Return whether every autopilot answer calls the voter healthy, or None if the answers are missing or outdated."""
    if lookup.autopilot_healthy is None:
        return None
    if voter.id not in lookup.autopilot_healthy:
        return False
    if voter.id in lookup.autopilot_outdated:
        return None
    return True


def find_lost(
    authoritative: View, leader: View | None, lookup: ServerLookup, thresholds: Thresholds
) -> Mapping[RaftServer, Loss]:
    """Return the voters of the ``authoritative`` view that acknowledge no entry, each with the cause.

    A voter that has a view is judged by the exporter's polls. Any other voter is also judged by gossip.
    """
    lost_by_polls = {}
    for voter in authoritative.voters:
        polled_loss = _find_loss_by_polls(voter, leader, lookup, thresholds)
        if polled_loss:
            lost_by_polls[voter] = polled_loss

    if not lookup.witnesses:
        # A server without a leader may itself be cut off. So believe its gossip only if that shows a lost quorum.
        lost = lost_by_polls | _find_given_up(authoritative, lookup)
        return lost_by_polls if _leaves_quorum(authoritative, lost) else lost

    lost = dict(lost_by_polls)
    may_be_new = authoritative.stable_since is None
    for voter in authoritative.voters:
        gossip_loss = _find_loss_in_gossip(voter, lookup, may_be_new)
        if gossip_loss:
            lost[voter] = gossip_loss
    # The gossip comes from servers that reach their leader, so a quorum exists. Gossip that denies this is old.
    return lost if _leaves_quorum(authoritative, lost) else lost_by_polls


def _leaves_quorum(authoritative: View, lost: Collection[RaftServer]) -> bool:
    total = len(set(authoritative.voters))
    return total - len(lost) >= quorum_size(total)


def _find_given_up(leaderless: View, lookup: ServerLookup) -> dict[RaftServer, Loss]:
    """Return the voters without a view that have failed or left according to a server that has no leader."""
    if leaderless.is_unproven:
        return {}
    given_up = keys_of(member for member in leaderless.members if member.is_given_up)
    voters = [voter for voter in leaderless.voters if server_key(voter) in given_up and not lookup.views_of(voter)]
    return dict.fromkeys(voters, Loss.UNRESPONSIVE)


def _find_loss_by_polls(
    voter: RaftServer, leader: View | None, lookup: ServerLookup, thresholds: Thresholds
) -> Loss | None:
    """Return why the exporter's polls show that a voter is lost, or None if they do not."""
    views = lookup.views_of(voter)
    if not views:
        unseen = lookup.unseen_server(voter)
        return Loss.UNRESPONSIVE if unseen and unseen.is_lost else None
    if all(view.is_unresponsive for view in views):
        return Loss.UNRESPONSIVE
    if any(view.replication and view.replication.is_hanging for view in views):
        return Loss.HANGING
    if _is_stalled_by_itself(voter, leader, lookup):
        return Loss.HANGING
    if any(view.replication and view.replication.is_still for view in views):
        return Loss.STILL
    if any(_keeps_up(view, leader, thresholds) is False for view in views):
        return Loss.LAGGING
    return None


def _find_loss_in_gossip(voter: RaftServer, lookup: ServerLookup, may_be_new: bool) -> Loss | None:
    """Return why a voter without a view is lost if no witness has it alive in gossip. Otherwise return None.

    ``may_be_new`` says that the Raft configuration has just changed, so gossip may not have reported the voter yet.
    """
    key = server_key(voter)
    has_gossip = lookup.alive_for_all is not None
    if lookup.views_of(voter) or not has_gossip or key in lookup.alive_for_some:
        return None
    if may_be_new or key in lookup.present_for_some:
        return Loss.UNRESPONSIVE
    return Loss.FORGOTTEN


def find_doubt(voter: RaftServer, evidence: Evidence, lookup: ServerLookup) -> str:
    """Return why a voter is neither proven healthy nor reported unhealthy, as a part of a message."""
    unseen = lookup.unseen_server(voter)
    if unseen and unseen.is_unresponsive:
        return NO_RESPONSE_YET
    if server_key(voter) in lookup.duplicate_keys:
        return SEVERAL_NAMES
    replications = [view.replication for view in lookup.views_of(voter) if view.replication]
    if any(replication.may_hang for replication in replications):
        return "its state machine may hang"
    if any(replication.lagging_answers for replication in replications):
        return "it seems to store no new entries"
    silent_sources = sorted(source for source, is_healthy in evidence.items() if is_healthy is None)
    if silent_sources:
        return ", ".join(MISSING_EVIDENCE[source] for source in silent_sources)
    return "gossip is the only evidence"


def find_unreachable(
    authoritative: View, leader: RaftServer | None, lost: Mapping[RaftServer, Loss], lookup: ServerLookup
) -> frozenset[RaftServer]:
    """Return the voters that seem ``lost`` because they do not respond, although the witnesses contradict that.

    They do so if their leader would have no quorum without the silent voters, if they still reach a silent leader, or
    if gossip calls a silent voter alive after ``GOSSIP_SECONDS``.
    """
    silent = {voter for voter, loss in lost.items() if loss is Loss.UNRESPONSIVE}
    # A witness whose log stands still shows that a majority runs, but not that the majority takes writes.
    if not silent or all(view.replication and view.replication.is_still for view in lookup.witnesses):
        return frozenset()
    total = len(set(authoritative.voters))
    spare = total - quorum_size(total)
    alive = {voter for voter in silent if server_key(voter) in lookup.alive_for_some}
    if len(silent) > spare:
        # A refused connection suggests a death, which the witness may not have noticed when it last answered.
        refusing = [voter for voter in silent if any(view.unavailable_at for view in lookup.views_of(voter))]
        if not has_witness_since(refusing, lookup, seconds=0):
            return frozenset()
        is_gossip_outdated = len(silent - alive) > spare
        return frozenset(silent if is_gossip_outdated else alive)
    # A voter that stores nothing still keeps its leader in office. Then only a new commit proves a quorum.
    if len(lost) > spare and _has_committed_since(lost, lookup):
        return frozenset(alive)

    unreachable = {voter for voter in alive if has_witness_since([voter], lookup, GOSSIP_SECONDS)}
    if leader in silent and _is_still_followed(leader, authoritative, lookup):
        unreachable.add(leader)
    return frozenset(unreachable)


def has_witness_since(silent: Collection[RaftServer], lookup: ServerLookup, seconds: float = LEASE_SECONDS) -> bool:
    """Return whether a server has reached its leader at least ``seconds`` after each of these voters fell silent."""
    views = _views_of(silent, lookup)
    return any(_is_after_trouble(witness.health_answered_at, views, seconds) for witness in lookup.witnesses)


def _is_still_followed(leader: RaftServer, follower: View, lookup: ServerLookup) -> bool:
    """Return whether a follower has reached a silent leader, and not a successor of that leader."""
    views = lookup.views_of(leader)
    answers = (follower.health_answered_at, follower.self_answered_at)
    return bool(views) and follower.is_healthy and all(_is_after_trouble(at, views, LEASE_SECONDS) for at in answers)


def _has_committed_since(lost: Collection[RaftServer], lookup: ServerLookup) -> bool:
    views = _views_of(lost, lookup)
    logs = [witness.replication for witness in lookup.witnesses if witness.replication]
    return any(_is_after_trouble(log.progress.moved_after, views, LEASE_SECONDS) for log in logs)


def is_leader_blocked(leader: View, lookup: ServerLookup) -> bool:
    """Return whether a leader still leads, although no follower reaches it, as if its RPC port were closed.

    Such a leader keeps its majority, because it opens the connections for Raft itself.
    """
    if not leader.is_healthy or not all(witness.agent_self.is_leader for witness in lookup.witnesses):
        return False

    def has_complained(follower: View) -> bool:
        # The followers of a leader that has just died say the same, so the leader must have answered since.
        has_leader_answered = _is_after_trouble(leader.health_answered_at, [follower], LEASE_SECONDS)
        return follower.is_leader_unreachable and follower.leader == leader.leader and has_leader_answered

    # The fault may be that of a few followers, so a majority must complain.
    complaints = sum(any(map(has_complained, lookup.views_of(voter))) for voter in leader.voters)
    return complaints >= quorum_size(len(leader.voters))


def _views_of(voters: Iterable[RaftServer], lookup: ServerLookup) -> list[View]:
    return [view for voter in voters for view in lookup.views_of(voter)]


def _is_after_trouble(instant: Instant | None, servers: Collection[View], seconds: float) -> bool:
    """Return whether an instant is at least ``seconds`` after the trouble of each of these servers began."""
    if instant is None:
        return False
    starts = [server.changed_at for server in servers]
    # A server can have been without a leader long before it fell silent.
    starts += [server.health_answered_at for server in servers if server.is_unresponsive]
    return all(instant.since(start) >= seconds for start in starts if start)
