"""The quorum verdict about a server."""

from __future__ import annotations

from functools import partial

from nomad_exporter.verdicts.quorum.count import (
    is_safe,
)
from nomad_exporter.verdicts.quorum.messages import describe_causes, describe_voters, format_names
from nomad_exporter.verdicts.quorum.remedies import (
    REPAIR_EACH_SERVER,
    evidence_remedy,
    shortage_remedy,
    silent_voters_remedy,
)
from nomad_exporter.verdicts.quorum.state import QuorumState, latest
from nomad_exporter.verdicts.quorum.view import View
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict

NO_CONFIGURATION = "No server of this cluster has recently reported its Raft configuration."


quorum_verdict = partial(Verdict, Question.QUORUM)


_MAY_BE_STALLED = quorum_verdict(
    VerdictReason.INSUFFICIENT_EVIDENCE,
    "Do not stop: the leader has an entry that too few voters have acknowledged so far.",
    "Ask again in a few seconds. If the reason persists, check the disk (df -h) and the log of each server.",
)


def quorum(server: View, state: QuorumState | None, thresholds: Thresholds) -> Verdict:
    """Return whether ``server`` may be stopped: its cluster has a leader and enough healthy voters without it."""
    if state is None:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    problems = (_find_server_problem(server, each, thresholds) for each in (state, *state.others))
    problem = next(filter(None, problems), None)
    if problem:
        return problem
    counts = state.would_lose(server, thresholds.trust_gossip)
    remaining = state.count.healthy - counts
    effect = f"{remaining} remain without this server" if counts else "this server is not a healthy voter"
    if _is_hanging_leader(server, state):
        effect = "this server leads and applies nothing, so the cluster takes no writes until it is stopped"
    return quorum_verdict(VerdictReason.OK, f"Safe to stop: {describe_voters(state, effect)}")


def _find_server_problem(server: View, state: QuorumState, thresholds: Thresholds) -> Verdict | None:
    counts = state.would_lose(server, thresholds.trust_gossip)
    effect = "stopping this server would lose quorum" if counts else "too few voters are healthy already"
    is_cure = _is_hanging_leader(server, state)
    problem = find_problem(state, effect, counts=counts, could_count=state.could_lose(server), is_cure=is_cure)
    if problem or counts:
        return problem
    return _find_outdated_evidence(server, state)


def _find_outdated_evidence(server: View, state: QuorumState) -> Verdict | None:
    """Return a no for a running voter that does not count, unless a quorum was confirmed after its trouble began.

    The cause of the trouble may be the death of another voter, which only the next poll of that voter will show.
    """
    if server.is_dead or not any(server.is_view_of(voter) for voter in state.evidence):
        return None
    began = server.changed_at
    if server.is_healthy:
        # It may have stopped counting because of what others report, such as a new leader to compare it with.
        began = latest([began, state.changed_at])
    if began is None:
        return None
    outdated = [voter for voter, at in state.confirmed_at.items() if at is None or at.since(began) < 0]
    if len(state.confirmed_at) - len(outdated) >= state.count.quorum_size:
        return None
    message = (
        "Do not stop: this server has only just stopped counting as healthy, perhaps because another one has failed "
        f"(not confirmed since then: {format_names(state, outdated)})."
    )
    return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, message, "Ask again in a few seconds.")


def _is_hanging_leader(server: View, state: QuorumState) -> bool:
    return state.hanging_leader is not None and server.is_view_of(state.hanging_leader)


def find_problem(
    state: QuorumState, effect: str, *, counts: bool, could_count: bool, is_cure: bool = False
) -> Verdict | None:
    """Return why a server may not be stopped; ``effect`` is what its stop would do if too few voters remain.

    ``counts`` is whether the server is a healthy voter, ``could_count`` whether it could be one. ``is_cure`` is whether
    the cluster needs the stop to get a working leader.
    """
    count = state.count
    if state.has_conflict:
        message = "Do not stop: healthy servers report different leaders or voters."
        return quorum_verdict(VerdictReason.CONFLICTING_VIEWS, message)
    if state.is_stalled:
        return _stalled_problem(state)
    if state.is_quorum_lost:
        return quorum_verdict(VerdictReason.QUORUM_LOST, describe_voters(state))
    if not state.is_current:
        return quorum_verdict(VerdictReason.UNKNOWN, NO_CONFIGURATION)
    if state.hanging_leader and not is_cure:
        leader = state.names[state.hanging_leader]
        message = f"The leader {leader} responds but applies nothing, so the cluster takes no writes."
        remedy = f"Restart {leader}, and no other server: within seconds, another server leads and takes writes."
        return quorum_verdict(VerdictReason.NO_LEADER, message, remedy)
    if not state.leader and not is_cure:
        message = describe_voters(state, "no healthy leader is known")
        return quorum_verdict(VerdictReason.NO_LEADER, message, silent_voters_remedy(state))
    if is_safe(count.healthy, count.quorum_size, counts):
        return _MAY_BE_STALLED if state.may_be_stalled and not is_cure else None
    if is_safe(count.healthy + count.unknown, count.quorum_size, could_count):
        return quorum_verdict(VerdictReason.INSUFFICIENT_EVIDENCE, describe_voters(state), evidence_remedy(state))
    message = f"Do not stop: {describe_voters(state, effect)}"
    return quorum_verdict(VerdictReason.WOULD_LOSE_QUORUM, message, shortage_remedy(state))


def _stalled_problem(state: QuorumState) -> Verdict:
    causes = "; ".join(describe_causes(state))
    message = "Too few voters acknowledge the leader's entries, so the cluster takes no writes"
    message += f" ({causes})." if causes else "."
    return quorum_verdict(VerdictReason.QUORUM_LOST, message, REPAIR_EACH_SERVER)
