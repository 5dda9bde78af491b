"""The quorum verdict about a server: whether its Raft group keeps a leader and a majority if the server is stopped."""

from __future__ import annotations

from functools import partial

from nomad_exporter.agents.judge.quorum.group import is_safe
from nomad_exporter.agents.judge.quorum.state import QuorumState, latest
from nomad_exporter.agents.judge.quorum.texts import (
    LIST_EVERY_SERVER,
    ONLY_THE_QUORUM,
    REPAIR_EACH_SERVER,
    UNSEEN_LINKS,
    blocked_leader_remedy,
    describe_blocked_leader,
    describe_lost_quorum,
    describe_stall,
    describe_unmonitored,
    describe_unreachable,
    describe_voters,
    evidence_remedy,
    format_names,
    lost_quorum_remedy,
    moved_voters_remedy,
    shortage_remedy,
    silent_voters_remedy,
    unread_leader_remedy,
)
from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.nomad.models import Role
from nomad_exporter.output.reports.remedy import Remedy

NO_CONFIGURATION = "No server of this cluster has recently reported its Raft configuration."

quorum_verdict = partial(Verdict, Question.QUORUM)

_MAY_BE_STALLED = quorum_verdict(
    VerdictReason.INSUFFICIENT_EVIDENCE,
    "Do not stop: the leader has an entry that too few voters have acknowledged so far.",
    Remedy("Ask again in a few seconds. If the reason persists, check the disk (df -h) and the log of each server."),
)


def server_verdict(server: View, state: QuorumState | None, thresholds: Thresholds) -> Verdict:
    """Return whether ``server`` may be stopped: its group has a leader and enough healthy voters without the server."""
    if state is None:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    for possible_state in (state, *state.alternatives):
        no = _judge_in_state(server, possible_state, thresholds)
        if no:
            return no

    if _is_hanging_leader(server, state):
        effect = "this server leads and applies nothing, so the cluster takes no writes until it is stopped"
    elif state.is_healthy_voter(server, thresholds.trust_gossip):
        effect = f"{state.count.healthy - 1} remain without this server"
    elif server.is_unresponsive:
        effect = "this server does not respond, so a restart costs no healthy voter"
    else:
        effect = "this server does not count as a healthy voter"
    message = f"Safe to stop: {describe_voters(state, effect)} {UNSEEN_LINKS}"
    if Role.CLIENT in server.agent_self.roles:
        message += f" The server is also a client. {ONLY_THE_QUORUM}"
    return quorum_verdict(VerdictReason.OK, message)


def _judge_in_state(server: View, state: QuorumState, thresholds: Thresholds) -> Verdict | None:
    """Return why ``server`` may not be stopped in this state, or None if it may be stopped."""
    is_healthy_voter = state.is_healthy_voter(server, thresholds.trust_gossip)
    effect = "stopping this server would lose quorum" if is_healthy_voter else "too few voters are healthy already"
    no = judge_stop(
        state,
        effect,
        is_healthy_voter=is_healthy_voter,
        may_be_healthy_voter=state.may_be_healthy_voter(server),
        is_hanging_leader=_is_hanging_leader(server, state),
        is_dead_or_hanging=state.is_dead_or_hanging(server),
    )
    if no:
        return no
    if is_healthy_voter:
        return None
    return _find_outdated_evidence(server, state)


def _is_hanging_leader(server: View, state: QuorumState) -> bool:
    return state.hanging_leader is not None and server.is_view_of(state.hanging_leader)


def judge_stop(
    state: QuorumState,
    effect: str,
    *,
    is_healthy_voter: bool,
    may_be_healthy_voter: bool,
    is_hanging_leader: bool = False,
    is_dead_or_hanging: bool = False,
) -> Verdict | None:
    """Return why a server may not be stopped, or None if the group keeps its quorum without the server.

    ``effect`` is a phrase for the message if too few voters would remain, such as "losing one more would lose quorum".
    The keyword arguments describe the server:

    - ``is_healthy_voter``: the server is proven healthy, so its stop costs a healthy voter.
    - ``may_be_healthy_voter``: the server is a voter that no source reports unhealthy.
    - ``is_hanging_leader``: the server leads, but hangs. Only its stop lets another server lead.
    - ``is_dead_or_hanging``: the server acknowledges no entry, so no news from the leader could make it needed.
    """
    no = _judge_group(state)
    if no:
        return no
    if not is_hanging_leader:
        no = _judge_leader(state)
        if no:
            return no

    count = state.count
    if is_safe(count.healthy, count.quorum_size, is_healthy_voter):
        if state.may_be_stalled and not is_hanging_leader:
            return _MAY_BE_STALLED
        if state.missing_leader_poll and not is_dead_or_hanging:
            return _unread_leader_verdict(state)
        return None
    # The stop is not proven safe. If it were safe with all unknown voters healthy, only evidence is missing.
    if is_safe(count.healthy + count.unknown, count.quorum_size, may_be_healthy_voter):
        if state.has_too_few_monitored:
            return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, describe_unmonitored(state), LIST_EVERY_SERVER)
        return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, describe_voters(state), evidence_remedy(state))
    message = f"Do not stop: {describe_voters(state, effect)}"
    return quorum_verdict(VerdictReason.WOULD_LOSE_QUORUM, message, shortage_remedy(state))


def _unread_leader_verdict(state: QuorumState) -> Verdict:
    message = f"Do not stop: the leader {state.leader} cannot be read, so a fault of a voter could go unnoticed."
    return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, message, unread_leader_remedy(state))


def _judge_group(state: QuorumState) -> Verdict | None:
    """Return a no that forbids the stop of every server, or None."""
    if state.has_conflict:
        message = "Do not stop: healthy servers report different leaders or voters."
        return quorum_verdict(VerdictReason.CONFLICTING_VIEWS, message)
    if state.is_stalled:
        return quorum_verdict(VerdictReason.QUORUM_LOST, describe_stall(state), REPAIR_EACH_SERVER)
    if state.is_quorum_lost:
        remedy = moved_voters_remedy(state) or lost_quorum_remedy(state)
        return quorum_verdict(VerdictReason.QUORUM_LOST, describe_lost_quorum(state), remedy)
    if not state.is_current:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    if state.blocked_leader:
        message = describe_blocked_leader(state, state.blocked_leader)
        return quorum_verdict(VerdictReason.NO_LEADER, message, blocked_leader_remedy(state, state.blocked_leader))
    if _depends_on_unreachable(state):
        return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, describe_unreachable(state), evidence_remedy(state))
    return None


def _depends_on_unreachable(state: QuorumState) -> bool:
    """Return whether a group works only thanks to voters that the exporter cannot reach."""
    if not state.unreachable or state.hanging_leader:
        return False
    is_leader_unreachable = any(state.names[voter] == state.leader for voter in state.unreachable)
    return is_leader_unreachable or state.count.margin < 0


def _judge_leader(state: QuorumState) -> Verdict | None:
    """Return a no if the group has no leader that works, or None."""
    if state.hanging_leader:
        leader = state.names[state.hanging_leader]
        message = f"The leader {leader} responds but applies nothing, so the cluster takes no writes."
        remedy = Remedy(
            f"Restart {leader}, and no other server, so that the other voters can elect a new leader. Check the disk "
            f"of {leader}, which may hang."
        )
        return quorum_verdict(VerdictReason.NO_LEADER, message, remedy)
    if not state.leader:
        message = describe_voters(state, "no healthy leader is known")
        specific_remedy = moved_voters_remedy(state) or silent_voters_remedy(state)
        return quorum_verdict(VerdictReason.NO_LEADER, message, specific_remedy)
    return None


def _find_outdated_evidence(server: View, state: QuorumState) -> Verdict | None:
    """Return a no unless a majority was confirmed healthy after ``server`` stopped counting as a healthy voter.

    Stopping a voter that is not proven healthy seems to cost nothing. But the voter may be in trouble only because
    another voter has just died, and the exporter learns of that death only with the next poll of the other voter.

    The check does not apply to a non-voter, or to a server whose process is not running.
    """
    is_voter = any(server.is_view_of(voter) for voter in state.evidence)
    if server.is_process_down or not is_voter:
        return None
    trouble_began = server.changed_at
    if server.is_healthy:
        # A healthy server may have stopped counting because of what other servers report, such as a new leader.
        trouble_began = latest([server.changed_at, state.changed_at])
    if trouble_began is None:
        return None

    outdated_voters = [
        voter
        for voter, confirmed_at in state.confirmed_at.items()
        if confirmed_at is None or confirmed_at.since(trouble_began) < 0
    ]
    confirmed_since = len(state.confirmed_at) - len(outdated_voters)
    if confirmed_since >= state.count.quorum_size:
        return None
    message = (
        "Do not stop: this server has only just stopped counting as healthy, perhaps because another one has failed "
        f"(not confirmed since then: {format_names(state, outdated_voters)})."
    )
    return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, message, Remedy("Ask again in a few seconds."))
