"""The reasons of verdicts: a closed list, with the meaning and the remedy of each reason.

The texts are plain, without markup: they appear in JSON, in logs and on the status page. The documentation's table of
reasons is generated from ``VERDICT_REASONS``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum

from nomad_exporter.nomad.agent import RECOVERY_ANSWERS
from nomad_exporter.output.reports.remedy import NO_REMEDY
from nomad_exporter.output.reports.report import OK_REASON

OUTAGE_RECOVERY_GUIDE = "https://developer.hashicorp.com/nomad/docs/manage/outage-recovery"

ASK_ELSEWHERE = (
    "First ask on the other servers' machines whether the cluster has a leader (nomad server members). If "
    "it has, repair only the network."
)
"""The beginning of each remedy for a quorum that may only be hidden. A recovery would then create a second cluster."""

LAST_RESORT = (
    f"Only if too many servers are lost for good, follow Nomad's outage recovery guide ({OUTAGE_RECOVERY_GUIDE})."
)
"""The end of each remedy for a lost quorum."""


class Question(StrEnum):
    """A question about an agent. The value is the ``verdict`` label, and the last part of the endpoint's path."""

    LIVE = "live"
    READY = "ready"
    QUORUM = "quorum"


JOBS_QUESTION = "jobs"
"""The question whether jobs run as they should. It is not about an agent, so it is no member of ``Question``."""

DEPLOYMENT_QUESTION = "deployment"
"""The question whether the newest version of a job works. Only ``check`` answers it."""

DRAIN_QUESTION = "drain"
"""The question whether the services on a client have a place on other clients. Only ``check`` answers it."""

QUESTIONS_ON_JOBS = (JOBS_QUESTION, DEPLOYMENT_QUESTION, DRAIN_QUESTION)
"""The questions for which jobs are read."""


class VerdictReason(StrEnum):
    """The reason of a verdict. The value is the ``reason`` label of ``nomad_agent_verdict_reason``."""

    OK = OK_REASON
    STARTING = "starting"
    NOT_DISCOVERED = "not_discovered"
    EXPORTER_STALLED = "exporter_stalled"
    UNRESPONSIVE = "unresponsive"
    POLL_ERROR = "poll_error"
    SEVERAL_AGENTS = "several_agents"
    NO_LEADER = "no_leader"
    LEADER_UNREACHABLE = "leader_unreachable"
    SERVERS_UNREACHABLE = "servers_unreachable"
    UNHEALTHY = "unhealthy"
    NOT_YET_VOTER = "not_yet_voter"
    LEADER_CONTACT_LOST = "leader_contact_lost"
    RAFT_APPLY_LAG = "raft_apply_lag"
    NOT_REGISTERED = "not_registered"
    NOT_A_VOTER = "not_a_voter"
    UNKNOWN = "unknown"
    CONFLICTING_VIEWS = "conflicting_views"
    QUORUM_LOST = "quorum_lost"
    INSUFFICIENT_EVIDENCE = "insufficient_evidence"
    WOULD_LOSE_QUORUM = "would_lose_quorum"


NOT_POLLED_REASONS = (VerdictReason.STARTING, VerdictReason.EXPORTER_STALLED)
"""The reasons that only say that polls are missing."""

LEADERLESS_REASONS = (VerdictReason.NO_LEADER, VerdictReason.LEADER_UNREACHABLE, VerdictReason.LEADER_CONTACT_LOST)
"""The reasons for which a server that does not reach a leader is not ready."""


@dataclass(frozen=True, slots=True)
class ReasonRow:
    """The meaning of a reason and what to do about it, in plain sentences."""

    questions: tuple[Question, ...]
    """The questions that the reason may answer."""
    meaning: str
    remedy: str
    _: KW_ONLY
    yes: tuple[Question, ...] = ()
    """The questions that the reason answers with yes."""
    is_conclusive: bool = True
    """Whether the reason needs no further proof. If False, the cause may be a fault of the exporter's polls."""


_LIVE = (Question.LIVE,)
_READY = (Question.READY,)
_QUORUM = (Question.QUORUM,)
_ALL = tuple(Question)

VERDICT_REASONS: Mapping[VerdictReason, ReasonRow] = {
    VerdictReason.OK: ReasonRow(_ALL, "No problem was found.", NO_REMEDY.advice, yes=_ALL),
    VerdictReason.NOT_A_VOTER: ReasonRow(
        _QUORUM,
        "The agent is a client, and no quorum depends on it. The verdict says nothing about the client's allocations.",
        "None for the servers. If allocations must move first, ask whether they have a place elsewhere (nomad-exporter "
        "check drain --agent NAME). Then drain the node on its own machine (nomad node drain -enable -self).",
        yes=_QUORUM,
    ),
    VerdictReason.STARTING: ReasonRow(
        _ALL,
        "Not every poll that the verdict needs has ended. The exporter or the agent has just started, or a probe has "
        "just begun to ask about a client of a large fleet. Nothing proves that the agent is dead, so the agent counts "
        "as live; nothing else is known about it.",
        "Wait a few seconds. If the reason persists, check the exporter's log for failed polls.",
        yes=_LIVE,
    ),
    VerdictReason.NOT_DISCOVERED: ReasonRow(
        _ALL,
        "The exporter does not know the agents that the question is about. Either no address for discovery has "
        "answered since the exporter started, or the exporter is not allowed to contact the agents that it has found. "
        "Nomad itself may work.",
        "Wait a few seconds. If the reason persists, fix the failure or the refusal that the status page names. Stop "
        "no server meanwhile.",
        is_conclusive=False,
    ),
    VerdictReason.EXPORTER_STALLED: ReasonRow(
        _ALL,
        "The exporter has stopped polling the agent. The fault is the exporter's, so the agent counts as live; nothing "
        "else is known about it.",
        "Check /-/healthy and the log of the exporter, then restart the exporter, not the agent.",
        yes=_LIVE,
    ),
    VerdictReason.UNRESPONSIVE: ReasonRow(
        (Question.LIVE, Question.READY),
        "The agent refuses or closes connections, or its polls time out. One failed poll makes the agent not ready; "
        "--verdict.failure-threshold failed polls in a row make it not live.",
        "Check the agent's process (systemctl status nomad) and log. Start the agent if it does not run, and restart "
        "it if it hangs. If it works on its own machine, do not restart it, but check the network from the exporter.",
    ),
    VerdictReason.POLL_ERROR: ReasonRow(
        (Question.LIVE, Question.READY),
        "A poll that the verdict needs failed, although the agent may be healthy: for example, a certificate or the "
        "token was rejected, a host name was not resolved, or the response was not Nomad's. After such a failure, the "
        "agent normally stays live. It stops being live only if a proxy or load balancer has returned 502, 503 or 504 "
        "for --verdict.failure-threshold polls in a row.",
        "Fix the failure of the poll that the message names. The exporter's log has its remedy. Restarting the agent "
        "does not help, unless the agent is down behind a proxy or load balancer.",
        is_conclusive=False,
    ),
    VerdictReason.SEVERAL_AGENTS: ReasonRow(
        (Question.READY, Question.QUORUM),
        "It is not clear which agent the answers are about. Usually, different agents answer at the agent's address in "
        "turn, as behind a load balancer, or another agent answers at the address of a discovered agent. "
        "The quorum verdict also has this reason if you ask about a client that has the same name as a server. Then "
        "rename the client, or ask an exporter that monitors the server under this name.",
        "Check what the agent's address refers to. Then set the address of one agent, not of a load balancer, and list "
        "every other agent with an address of its own. The reason ends with a reload that changes the address, or "
        f"after the same agent has answered {RECOVERY_ANSWERS} polls of /v1/agent/self in a row (five minutes by "
        "default).",
        is_conclusive=False,
    ),
    VerdictReason.NO_LEADER: ReasonRow(
        (Question.READY, Question.QUORUM),
        "The server knows no leader, or the leader that it knows is not healthy: for example, it responds but applies "
        "nothing.",
        "Ask on another server's machine whether the cluster has a leader (nomad server members). If it has, this "
        "server is cut off: check the RPC port (4647), the gossip port (4648), the gossip key and the certificates. "
        "Otherwise bring back the servers that are down or cut off. Do not restart servers that are running. But if "
        "/health/quorum says that the leader applies nothing, restart only that leader.",
    ),
    VerdictReason.LEADER_UNREACHABLE: ReasonRow(
        _READY,
        "The server knows a leader but cannot reach it.",
        "Find the leader (nomad server members), then check the network from this server to the leader's RPC port "
        "(4647). If no follower reaches that port, look for the fault on the leader's machine.",
    ),
    VerdictReason.SERVERS_UNREACHABLE: ReasonRow(
        _READY,
        "The client cannot reach a server: it knows none, it cannot validate a token, or its last heartbeat is older "
        "than its TTL plus --verdict.heartbeat-grace.",
        "Check that the servers are up (nomad server members), then the network from the client to their RPC port "
        "(4647). Nomad's own health check may still report the client as healthy.",
    ),
    VerdictReason.UNHEALTHY: ReasonRow(
        _READY,
        "The agent reports itself as unhealthy, for the cause quoted in the message.",
        "Check the agent's log (journalctl -u nomad) for the cause quoted in the message.",
    ),
    VerdictReason.NOT_YET_VOTER: ReasonRow(
        _READY,
        "The server is not a voter in its own Raft configuration, or has not caught up with its leader since its "
        "start. After a restart, this is normal for about 15 seconds. During an upgrade migration of Nomad Enterprise "
        "it is normal for longer: new servers of a newer version (or ap_version tag) wait as non-voters until there "
        "are enough of them.",
        "Wait 15 seconds, or for the end of an upgrade migration. If the reason persists, check whether the server is "
        "a peer (nomad operator api /v1/status/peers), then the leader's log.",
    ),
    VerdictReason.LEADER_CONTACT_LOST: ReasonRow(
        _READY,
        "The server has not heard from its leader within --verdict.max-leader-contact.",
        "Find the leader (nomad server members). Check the network between it and this server, and the load of both.",
    ),
    VerdictReason.RAFT_APPLY_LAG: ReasonRow(
        _READY,
        "The server responds, but does not keep up with its leader. It may be unable to store what the leader commits, "
        "as with a full disk. Or its state machine hangs, or has more than --verdict.max-apply-lag committed entries "
        "left to apply. Or its commit index has stood still for more than a minute. "
        "Such a server does not count as a healthy voter.",
        "Wait if the server has just started. If the reason persists, check the server's disk (df -h), its log, its "
        "load and the network from its leader. Stop no other server until this one is ready.",
    ),
    VerdictReason.NOT_REGISTERED: ReasonRow(
        _READY,
        "The client has not registered with a server since it started.",
        "Wait a few seconds. If the reason persists, list the client's server addresses on its own machine (nomad node "
        "config -servers), and check the network to them.",
    ),
    VerdictReason.UNKNOWN: ReasonRow(
        _QUORUM,
        "No server of the agent's cluster has recently reported its Raft configuration.",
        "Check why polls of /v1/agent/self and /v1/agent/members fail. The exporter's log has each failure with its "
        "remedy. Do not stop the server meanwhile.",
        is_conclusive=False,
    ),
    VerdictReason.CONFLICTING_VIEWS: ReasonRow(
        _QUORUM,
        "Healthy servers reported different leaders or voters in two polls in a row, or more than four sets of voters "
        "at once.",
        "If a server has just returned or was just elected, ask again in 15 seconds. "
        "If the servers belong to several Nomad clusters, give each cluster its own name. To do that, set the key "
        "cluster in each agent's entry in --config.file. If they belong to one cluster, compare the peers on each "
        "server (nomad operator api '/v1/status/peers?stale'). If the peers differ, the cluster may have split in two: "
        "stop no server until the servers agree.",
    ),
    VerdictReason.QUORUM_LOST: ReasonRow(
        _QUORUM,
        "So many voters have stopped responding or storing Raft entries that the rest is not a quorum. The cluster "
        "takes no writes until more voters return, unless the voters are cut off only from the exporter.",
        f"{ASK_ELSEWHERE} Otherwise bring back the voters that do not respond, and do not restart a server that only "
        f"lacks a leader. {LAST_RESORT}",
    ),
    VerdictReason.INSUFFICIENT_EVIDENCE: ReasonRow(
        _QUORUM,
        "The exporter cannot confirm that enough voters are healthy, although they may be. This happens if a poll has "
        "no recent answer, if the leader is not monitored, or if a server seems to be behind the leader. It also "
        "happens if a voter is known only from gossip, which can be 47 seconds out of date.",
        "Ask again in a few seconds. If the reason persists, check that every server responds (nomad server members) "
        "before you stop the server. For a lasting fix, monitor every server with a token for node:read. Do not base a "
        "restart on --poll.autopilot or --verdict.trust-gossip alone, because both count a dead server as healthy for "
        "a while.",
        is_conclusive=False,
    ),
    VerdictReason.WOULD_LOSE_QUORUM: ReasonRow(
        _QUORUM,
        "Without the server, too few healthy voters would remain. A cluster with only one or two voters cannot spare "
        "any voter.",
        "Do not stop the server until the other voters are healthy again, or new servers are added. If the cluster is "
        "meant to have only one server, restart that server without this check, when no job needs to start.",
    ),
}
