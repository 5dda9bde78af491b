"""The messages of quorum verdicts: how many voters are healthy, and why the other voters are not."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from nomad_exporter.agents.judge.quorum.count import is_unhealthy
from nomad_exporter.agents.judge.quorum.evidence import Loss
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.models import RaftServer

ONLY_THE_QUORUM = (
    "This answer covers only the quorum. Before you drain the client, ask whether its jobs have a place elsewhere "
    "(nomad-exporter check drain --agent NAME)."
)
"""The end of each yes about a client. It is in the message, because ``check`` prints no remedy for a yes.

The text has no real name, so that all clients of a large fleet can share one verdict.
"""

UNSEEN_LINKS = "This assumes that the followers reach each other, which the exporter cannot see."
"""The limit of each yes about a server. Until an election, Raft uses only the connections of the leader."""

_NOT_READY = "not ready"
"""The condition of a voter that is unhealthy but not lost."""

_DISPUTED = "not alive in every server's gossip"
"""The condition of a voter that passes its own polls, but that another server does not list as alive."""

_CONDITIONS = (*Loss, _NOT_READY, _DISPUTED)
"""The conditions of unhealthy voters, in the order in which a message names them."""


def describe_voters(state: QuorumState, effect: str = "") -> str:
    """Format a message such as "1 of 3 voters healthy, 2 needed; EFFECT (s1, s2 are not responding)."."""
    count = state.count
    message = f"{count.healthy} of {count.total} voters healthy, {count.quorum_size} needed"
    if state.expected and state.expected > count.total:
        message += f", {state.expected} expected"
    if effect:
        message += f"; {effect}"
    return _end_with_causes(message, state)


def describe_unmonitored(state: QuorumState) -> str:
    """Format the message about a group whose state is unknown only because it ``has_too_few_monitored``."""
    total = state.count.total
    monitored = total - len(state.unmonitored)
    return (
        f"The exporter monitors only {monitored} of {total} voters, so it cannot confirm that the others are healthy "
        f"(not monitored: {format_names(state, state.unmonitored)})."
    )


def describe_visible_voters(state: QuorumState) -> str:
    """Format a message such as "The cluster has a leader and 3 voters (s3 is not responding; not monitored: s2).".

    Unlike ``describe_voters``, do not count the healthy voters. So few are monitored that quorum would seem lost.
    """
    message = f"The cluster has a leader and {state.count.total} voters"
    if state.expected and state.expected > state.count.total:
        message += f", but expects {state.expected}"
    causes = [*_describe_unhealthy_voters(state), f"not monitored: {format_names(state, state.unmonitored)}"]
    return f"{message} ({'; '.join(causes)})."


def describe_lost_quorum(state: QuorumState) -> str:
    """Format the message about too few voters. If they are silent, add that the network may be split."""
    message = describe_voters(state)
    if state.may_be_hidden:
        message += " The exporter cannot tell dead servers from a split network."
    return message


def describe_unreachable(state: QuorumState) -> str:
    """Format the message about a group that cannot be counted, because some voters are ``unreachable``."""
    names = format_names(state, state.unreachable)
    if state.is_quorum_proven:
        return f"The cluster has a quorum, because a server reaches the leader. The exporter cannot reach {names}."
    return f"The exporter cannot reach {names}, but another server reached the leader at its last poll."


def describe_blocked_leader(state: QuorumState, leader: RaftServer) -> str:
    """Format the message about a leader that no follower reaches."""
    return (
        f"{state.names[leader]} still leads, but no follower reaches its RPC port at {leader.address}. "
        "Writes and heartbeats that go through the followers fail."
    )


def describe_stall(state: QuorumState) -> str:
    """Format the message about a leader that cannot commit its entries."""
    return _end_with_causes("Too few voters acknowledge the leader's entries, so the cluster takes no writes", state)


def _end_with_causes(message: str, state: QuorumState) -> str:
    """End a sentence, and add in brackets which voters are not proven healthy and why."""
    causes = _describe_unhealthy_voters(state) + _describe_unknown_voters(state)
    if not causes:
        return f"{message}."
    return f"{message} ({'; '.join(causes)})."


def _describe_unhealthy_voters(state: QuorumState) -> list[str]:
    """Return one phrase for each condition of unhealthy voters, such as "s1, s2 are not responding"."""
    voters_by_condition: dict[str, list[RaftServer]] = defaultdict(list)
    conditions = {**dict.fromkeys(state.disputed_in_gossip, _DISPUTED), **state.lost}
    for voter, evidence in state.evidence.items():
        if is_unhealthy(evidence):
            voters_by_condition[conditions.get(voter, _NOT_READY)].append(voter)
    phrases = []
    for condition in _CONDITIONS:
        voters = voters_by_condition.get(condition)
        if voters:
            verb = "is" if len(voters) == 1 else "are"
            phrases.append(f"{format_names(state, voters)} {verb} {condition}")
    return phrases


def _describe_unknown_voters(state: QuorumState) -> list[str]:
    """Return one phrase for each doubt about voters, such as "s2, s3 unknown: gossip is the only evidence"."""
    voters_by_doubt: dict[str, list[RaftServer]] = defaultdict(list)
    for voter, doubt in state.unknown.items():
        voters_by_doubt[doubt].append(voter)
    return [f"{format_names(state, voters)} unknown: {doubt}" for doubt, voters in voters_by_doubt.items()]


def format_names(state: QuorumState, voters: Iterable[RaftServer]) -> str:
    """Format the sorted names of ``voters`` as a list for a message."""
    return format_list(sorted(state.names[voter] for voter in voters))
