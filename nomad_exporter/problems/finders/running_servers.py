"""Servers that run, but are cut off from the exporter or from their leader.

The verdicts ``live`` and ``ready`` know only one agent. What the other servers say shows where to look for the fault.
"""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.live import may_listen_elsewhere
from nomad_exporter.agents.judge.quorum.remedies import unreachable_remedy
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.ready import JOIN_THE_SERVER
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import find_own_server
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.problem import Problem

_UNREACHABLE = "{names} cannot be reached by the exporter{place}"

_REASONS_OF_OUTSIDERS = (
    VerdictReason.NO_LEADER,
    VerdictReason.LEADER_UNREACHABLE,
    VerdictReason.LEADER_CONTACT_LOST,
    VerdictReason.NOT_YET_VOTER,
)

_CHECK_GOSSIP = (
    "Check that the gossip port (4648, TCP and UDP) is open between this server and the others, and that they have "
    "the same gossip key. Then check the RPC port (4647)."
)
_CHECK_RPC = (
    "Check that the RPC port (4647) is open in both directions between this server and the leader, and that they "
    "accept each other's TLS certificates."
)
_CHECK_CATCHING_UP = (
    "A server gets its vote when it has caught up with the leader, normally 15 seconds after its start. If that "
    "takes longer, search the logs of both for errors about snapshots, the disk or the RPC port (4647)."
)


def with_evidence_of_cluster(problem: Problem, server: Snapshot, cluster: ClusterState) -> Problem:
    """Return the problem of a server with the texts that follow from what the other servers say, if there are any."""
    quorum = cluster.quorum
    if quorum is None or not cluster.has_leader or quorum.is_quorum_lost:
        return problem
    if server.other_agent:
        if problem.reason is VerdictReason.NOT_YET_VOTER:
            return replace(problem, details=f"it was rebuilt and has not joined, and {problem.details}")
        return problem
    gossip_status = _gossip_status(server, quorum)
    # The verdict about a server that has never answered has its own advice, because the address is only a guess.
    has_never_answered = may_listen_elsewhere(server) and is_unresponsive(server)
    if has_never_answered or _is_out_of_reach(server, quorum):
        remedy = problem.remedy if has_never_answered else unreachable_remedy("the server")
        fact = f"the cluster has a quorum, and {_describe_gossip(gossip_status, quorum)}"
        problem = replace(problem, own_title=_UNREACHABLE, own_plural_title=_UNREACHABLE)
        return _with_fact(problem, fact, remedy)
    if problem.reason in _REASONS_OF_OUTSIDERS and quorum.leader not in ("", server.agent.name):
        return _as_outsider(problem, server, gossip_status, quorum)
    return problem


def _is_out_of_reach(server: Snapshot, quorum: QuorumState) -> bool:
    return quorum.is_quorum_proven and any(quorum.names[voter] == server.agent.name for voter in quorum.unreachable)


def _as_outsider(problem: Problem, server: Snapshot, gossip_status: str, quorum: QuorumState) -> Problem:
    """Return the problem of a server that responds, but does not follow the leader or does not vote."""
    answer = server.server_answer
    is_alive = gossip_status == "alive"
    is_peer = answer is not None and find_own_server(answer) is not None
    if answer and not is_peer and quorum.gossip and not gossip_status:
        return _with_fact(problem, "the server is new or was rebuilt, and has not joined", JOIN_THE_SERVER)

    fact = f"the server runs, but does not reach the leader {quorum.leader}"
    advice = _CHECK_RPC if is_alive else _CHECK_GOSSIP
    if problem.reason is VerdictReason.NOT_YET_VOTER:
        fact = "the server runs, but is not a voter"
        advice = _CHECK_CATCHING_UP if is_alive or is_peer else _CHECK_GOSSIP
    return _with_fact(problem, f"{fact}, and {_describe_gossip(gossip_status, quorum)}", Remedy(advice))


def _gossip_status(server: Snapshot, quorum: QuorumState) -> str:
    """Return the status of a server in the gossip of the healthy servers. Empty if they do not list the server."""
    answer = server.server_answer
    server_id = answer.member.id if answer and answer.member else server.agent.id
    return quorum.gossip.get(server_id, "")


def _describe_gossip(status: str, quorum: QuorumState) -> str:
    if not quorum.gossip:
        return "the server's status in gossip is not known"
    return f"gossip reports the server as {status}" if status else "gossip does not list the server"


def _with_fact(problem: Problem, fact: str, remedy: Remedy | None) -> Problem:
    """Return the problem with another remedy, and with a clause that both the page and the notification show."""
    message = f"{problem.message} {_capitalize(fact)}."
    return replace(problem, message=message, details=f"{fact}. {_capitalize(problem.details)}", remedy=remedy)


def _capitalize(text: str) -> str:
    return text[:1].upper() + text[1:]
