"""The explanations of quorum verdicts: their messages, and remedies that fit better than the general remedy.

A function for a remedy returns None if the general remedy in ``VERDICT_REASONS`` applies.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace

from nomad_exporter.agents.judge.quorum.evidence import NO_RESPONSE_YET, Loss
from nomad_exporter.agents.judge.quorum.group import EvidenceSource, is_unhealthy
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.ready import COMPARE_WITH_LEADER
from nomad_exporter.agents.judge.reasons import LAST_RESORT, RECOVER, TASKS_STOP
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT
from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.output.reports.remedy import Remedy, nomad_command

MONITOR_WHOLE_CLUSTER = (
    "To monitor the whole cluster, add --nomad.discover, or an entry under discover if --config.file lists your agents."
)

AWAIT_DISCOVERY = "Discovery has not added every server. Follow its warnings, or ask again in a minute if it has none."

_UNTIL_THEN = "Until then, check that every server responds (nomad server members) before you stop one."

LIST_EVERY_SERVER = Remedy(f"{MONITOR_WHOLE_CLUSTER} {_UNTIL_THEN}")
"""The remedy if the exporter monitors too few servers of a cluster. With discovery, see ``with_monitoring_advice``."""


REPAIR_EACH_SERVER = Remedy(
    "Stop no server that works. Check the disk (df -h) and the log of each server. Repair those that store or apply "
    "nothing, one after the other. If the disks work, check whether the network loses large packets (MTU)."
)
"""The remedy if every server responds, and too few acknowledge entries."""


ACCEPT_THE_OUTAGE = Remedy(
    f"While the only server is stopped, Nomad schedules nothing. {TASKS_STOP} If you accept that, restart the server "
    "without this check (systemctl restart nomad). An agent that runs with -dev stops its tasks and forgets all jobs."
)
"""The remedy if the only server of a cluster is healthy."""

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


def with_monitoring_advice(verdict: Verdict, advice: str) -> Verdict:
    """Return the verdict with other ``advice`` on how to monitor all servers, if its remedy asks for discovery."""
    if verdict.own_remedy != LIST_EVERY_SERVER:
        return verdict
    return replace(verdict, own_remedy=Remedy(f"{advice} {_UNTIL_THEN}"))


def evidence_remedy(state: QuorumState) -> Remedy | None:
    """Return a specific remedy for a verdict that lacks evidence, or None."""
    if state.unreachable:
        return unreachable_remedy(format_names(state, state.unreachable))
    if state.duplicates and not state.lost:
        return duplicates_remedy(state)
    all_evidence = state.evidence.values()
    monitored_voters = [evidence for evidence in all_evidence if EvidenceSource.DIRECT in evidence]
    has_autopilot = any(EvidenceSource.AUTOPILOT in evidence for evidence in all_evidence)
    if len(monitored_voters) <= 1 and not has_autopilot:
        return LIST_EVERY_SERVER
    return silent_voters_remedy(state) or unread_leader_remedy(state)


def unread_leader_remedy(state: QuorumState) -> Remedy | None:
    """Return the remedy that names the leader's missing poll, or None if no such poll is missing."""
    if not state.missing_leader_poll:
        return None
    return Remedy(
        f"Ask again in half a minute. If the reason persists, check that the exporter monitors {state.leader}, and "
        f"repair its poll of /v1/agent/{state.missing_leader_poll}. The status page shows why a poll fails."
    )


def unreachable_remedy(servers: str) -> Remedy:
    """Return the remedy for voters that are silent only toward the exporter."""
    return Remedy(
        f"Check the firewall and the network from the exporter to the HTTP port (4646) of {servers}. Restart no "
        "server that responds on its own machine (nomad agent-info)."
    )


def running_voters_remedy(state: QuorumState) -> Remedy | None:
    """Return the remedy for voters that run, but do not count because of a firewall or of gossip. Otherwise None."""
    if state.unreachable:
        return unreachable_remedy(format_names(state, state.unreachable))
    if state.duplicates and not state.lost:
        return duplicates_remedy(state)
    if not state.disputed_in_gossip:
        return None
    names = format_names(state, state.disputed_in_gossip)
    return Remedy(
        f"Compare nomad server members on each server, and check the gossip port (4648, TCP and UDP) of {names}. If "
        "gossip keeps a returned server as leaving, restart that server when /health/quorum allows it."
    )


def duplicates_remedy(state: QuorumState) -> Remedy:
    """Return the remedy for a state with ``duplicates``: a server was renamed, rebuilt or cloned."""
    old_names = [member.name for member in state.duplicates if member.is_given_up]
    if not old_names:
        names = format_list(sorted({member.name for member in state.duplicates}))
        return Remedy(
            f"Gossip lists {names} with a shared Raft ID. After a rename, wait a minute. If a server has a copy of "
            "another server's data_dir, stop the copy, and no other server."
        )
    old_name = min(old_names)
    # A server without a vote may be the renamed one, or a dead one that autopilot has removed.
    first_step = "Stop no server."
    if state.absent:
        first_step = f"Stop no server, and make sure that Nomad runs on {format_list(state.absent)}."
    advice = (
        f"{first_step} {old_name} has a running server's Raft ID or address. "
        "When all other servers are healthy, remove that name from gossip, on each server that still lists it."
    )
    return Remedy(advice, nomad_command("server force-leave -prune", old_name, region=state.region), is_action=True)


def blocked_leader_remedy(state: QuorumState, leader: RaftServer) -> Remedy:
    """Return the remedy for a leader that no follower reaches."""
    name = state.names[leader]
    return Remedy(
        f"Open {leader.address} to the other servers and the clients: check the firewall, advertise.rpc and the TLS "
        f"certificate of {name}. Restart no other machine. As a last resort, stop {name}, but only if the followers "
        "reach each other's RPC port."
    )


def silent_voters_remedy(state: QuorumState) -> Remedy | None:
    """Return the remedy for monitored voters that have never answered, or None if there are none."""
    silent = [voter for voter, doubt in state.unknown.items() if doubt == NO_RESPONSE_YET]
    if not silent:
        return None
    return Remedy(
        f"Stop no server. Start Nomad on {format_names(state, silent)} if it is down (systemctl status nomad). If "
        f"Nomad runs there, let the exporter reach its HTTP API. If that has another address, {LIST_THE_AGENT}"
    )


def moved_voters_remedy(state: QuorumState) -> Remedy | None:
    """Return the remedy for voters that look for each other at their old addresses, or None if none has moved."""
    if not state.moved:
        return None
    moves = [f"{state.names[voter]} from {voter.address} to {address}" for voter, address in state.moved.items()]
    step = "Restart each moved server at its old address."
    down = [voter for voter in _lost_voters(state, Loss.UNRESPONSIVE) if voter not in state.moved]
    if down:
        # A moved server can still win an election, with the votes of the servers that it finds.
        names = format_names(state, down)
        step = f"Start {names} if you can. If there is still no leader, restart each moved server at its old address."
    return Remedy(
        f"Raft still has the old addresses of servers that have moved: {format_list(sorted(moves))}. {step} Only if "
        "the old addresses are not available, and no server shows a leader on its own machine (nomad server members), "
        f"{RECOVER}"
    )


def lost_quorum_remedy(state: QuorumState) -> Remedy:
    """Return the remedy for a lost quorum. It names only the lost voters, because the others just lack a leader."""
    if Loss.STILL in state.lost.values():
        return COMPARE_WITH_LEADER
    absent = absent_voters(state)
    if absent and state.has_single_server:
        return Remedy(
            f"Check Nomad on {format_names(state, absent)}, the only server (systemctl status nomad). Restart it if it "
            "hangs there (timeout 10 nomad agent-info). If it works there, check the network from the exporter. While "
            f"the server is down, Nomad schedules nothing. {TASKS_STOP}"
        )
    sentences = ["Stop no server that works."]
    last_resort = LAST_RESORT
    if absent:
        sentences = [
            f"Start Nomad on {format_names(state, absent)} if it is down (systemctl status nomad).",
            "Restart Nomad only where it hangs (timeout 10 nomad agent-info).",
            "Where it responds (nomad server members), repair only the network.",
        ]
        # The network may only be split. The runbook warns that an outage recovery then creates a second cluster.
        last_resort = "If too many servers are lost for good, follow the runbook NomadQuorumLost."
    stuck = _lost_voters(state, Loss.LAGGING, Loss.HANGING)
    if stuck:
        sentences.append(f"Check the disk (df -h) and the log of {format_names(state, stuck)}.")
    others = [voter for voter in state.evidence if voter not in state.lost]
    if others:
        sentences.append(f"Do not restart {format_names(state, others)}.")
    return Remedy(" ".join([*sentences, last_resort]))


def shortage_remedy(state: QuorumState) -> Remedy | None:
    """Return a specific remedy for too few healthy voters, or None if it is not known what they lack."""
    forgotten = _lost_voters(state, Loss.FORGOTTEN)
    if forgotten:
        commands = "; ".join(_remove_peer_command(voter, state.region) for voter in forgotten)
        advice = (
            f"Do not stop the server. Gossip does not know {format_names(state, forgotten)} any more. Bring back what "
            "can return. Only if a server is gone for good, remove it from Raft."
        )
        return Remedy(advice, commands, is_action=True)
    if Loss.STILL in state.lost.values():
        return COMPARE_WITH_LEADER
    stuck = _lost_voters(state, Loss.LAGGING, Loss.HANGING)
    if stuck:
        names = format_names(state, stuck)
        return Remedy(
            f"Do not stop the server. Check the disk (df -h) and the log of {names}, then restart {names} first. "
            "If the disk works, check whether the network loses large packets (MTU)."
        )
    if state.duplicates and not state.lost:
        return duplicates_remedy(state)
    # Autopilot soon removes a dead server from the voters. That must not change the advice.
    silent = [state.names[voter] for voter in _lost_voters(state, Loss.UNRESPONSIVE)] or state.absent
    if silent:
        return _bring_back(format_list(sorted(silent)))
    are_all_healthy = state.count.healthy == state.count.total
    are_voters_missing = state.count.total < (state.expected or 0)
    if are_voters_missing and (are_all_healthy or state.has_too_few_monitored):
        return _bring_back("the servers that are missing (nomad server members)")
    if not are_all_healthy:
        return running_voters_remedy(state)
    if state.has_single_server:
        return ACCEPT_THE_OUTAGE
    return Remedy(
        "Do not stop the server. Every voter is healthy, but there are too few: add servers, for three at least."
    )


def _bring_back(servers: str) -> Remedy:
    return Remedy(f"Do not stop any server that responds. Bring back {servers} first, or add new servers.")


def absent_voters(state: QuorumState) -> list[RaftServer]:
    """Return the lost voters that do not run, as far as the exporter can tell."""
    return _lost_voters(state, Loss.UNRESPONSIVE, Loss.FORGOTTEN)


def _lost_voters(state: QuorumState, *losses: Loss) -> list[RaftServer]:
    return [voter for voter, loss in state.lost.items() if loss in losses]


def _remove_peer_command(voter: RaftServer, region: str) -> str:
    # Below Raft protocol 3, the ID is the address.
    option = "peer-address" if voter.id == voter.address else "peer-id"
    return nomad_command("operator raft remove-peer", region=region, options={option: voter.id})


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
