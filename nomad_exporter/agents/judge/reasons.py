"""The reasons of verdicts: a closed list, with the meaning and the remedy of each reason.

The texts are plain, without markup: they appear in JSON, in logs and on the status page. The documentation's table of
reasons is generated from ``VERDICT_REASONS``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum

from nomad_exporter.nomad.agent import RECOVERY_ANSWERS
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT
from nomad_exporter.output.reports.remedy import NO_REMEDY
from nomad_exporter.output.reports.report import OK_REASON

OUTAGE_RECOVERY_GUIDE = "https://developer.hashicorp.com/nomad/docs/manage/outage-recovery"

TASKS_STOP = "After five minutes without any server, tasks stop if their templates read Nomad variables or services."
"""The warning that must follow any advice to stop the last server."""

RECOVER = (
    f"stop each server, copy its data_dir, and follow Nomad's outage recovery guide ({OUTAGE_RECOVERY_GUIDE}). "
    f"{TASKS_STOP}"
)
"""The steps of an outage recovery, and its cost. They complete a sentence that begins with the condition for them."""

LAST_RESORT = f"Only if too many servers are lost for good, {RECOVER}"
"""The end of a remedy for a lost quorum."""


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

REASONS_OF_OUTSIDERS = (*LEADERLESS_REASONS, VerdictReason.NOT_YET_VOTER)
"""The reasons of a server that does not reach a leader, or has no vote."""


@dataclass(frozen=True, slots=True)
class ReasonRow:
    """The meaning of a reason and what to do about it, in plain sentences."""

    questions: tuple[Question, ...]
    """The questions that the reason may answer."""
    meaning: str
    """Only ``/reasons`` and the manual show the meaning, so rare causes belong here."""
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
        "If allocations must move first, ask whether they have a place elsewhere (nomad-exporter check drain --agent "
        "NAME). Then drain the node from your own machine (nomad node drain -enable NODE_ID).",
        yes=_QUORUM,
    ),
    VerdictReason.STARTING: ReasonRow(
        _ALL,
        "The exporter or the agent has just started, or a probe has just begun to ask about a client of a large fleet. "
        "Until its polls have ended, the agent counts as live.",
        "Wait a few seconds. If the reason persists, check the exporter's log for failed polls.",
        yes=_LIVE,
    ),
    VerdictReason.NOT_DISCOVERED: ReasonRow(
        _ALL,
        "No seed has answered since the exporter started, or the exporter is not allowed to contact the agents that it "
        "has found. For a client that is polled without its token, no current list of nodes may be known. Nomad itself "
        "may work.",
        "Wait a few seconds. If the reason persists, fix the failure or the refusal that the status page names. Stop "
        "no server meanwhile.",
        is_conclusive=False,
    ),
    VerdictReason.EXPORTER_STALLED: ReasonRow(
        _ALL,
        "The exporter has stopped polling the agent. The agent counts as live, although nothing is known about it.",
        "Check /-/healthy and the log of the exporter, then restart the exporter, not the agent.",
        yes=_LIVE,
    ),
    VerdictReason.UNRESPONSIVE: ReasonRow(
        (Question.LIVE, Question.READY),
        "The agent refuses or closes connections, or its polls time out. One failed poll makes the agent not ready. "
        "After --verdict.failure-threshold failed polls in a row, it is not live. A lost or disconnected client "
        "keeps this reason after it is no longer polled. If discovery has the wrong address, "
        f"{LIST_THE_AGENT}",
        "Check the agent's process (systemctl status nomad). Start the agent if it is down, and restart it if it "
        "hangs. If it works on its own machine, do not restart it, but check the network.",
    ),
    VerdictReason.POLL_ERROR: ReasonRow(
        (Question.LIVE, Question.READY),
        "A poll failed although the agent may be healthy, as with a rejected certificate or token. The agent stays "
        "live, unless a proxy or load balancer returns 502, 503 or 504 for --verdict.failure-threshold polls in a row.",
        "Fix the failure of the poll that the message names. The exporter's log has its remedy. Restarting the agent "
        "does not help, unless the agent is down behind a proxy or load balancer.",
        is_conclusive=False,
    ),
    VerdictReason.SEVERAL_AGENTS: ReasonRow(
        (Question.READY, Question.QUORUM),
        "Different agents answer at the agent's address in turn, or another agent answers at the address of a "
        "discovered agent. The reason ends with a reload that changes the address, or after the same agent has "
        f"answered {RECOVERY_ANSWERS} polls of /v1/agent/self in a row (five minutes by default). The quorum verdict "
        "also has this reason for a client that has the name of a server. To ask about that client, rename it.",
        "Set the address of one agent, not of a load balancer. List every other agent with an address of its own.",
        is_conclusive=False,
    ),
    VerdictReason.NO_LEADER: ReasonRow(
        (Question.READY, Question.QUORUM),
        "The server knows no leader, or its leader is not healthy. If /health/quorum says that the leader applies "
        "nothing, restart only that leader.",
        "Ask on another server's machine whether the cluster has a leader (nomad server members). If it has, check "
        "this server's ports 4647 and 4648, its gossip key and its certificate. Otherwise bring back the missing "
        "servers. Unless /health/quorum advises it, restart no server that responds on its own machine.",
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
        "than its TTL plus --verdict.heartbeat-grace. Nomad's own health check may still report the client as healthy.",
        "Check that the servers are up (nomad server members), then the network from the client to their RPC port "
        "(4647).",
    ),
    VerdictReason.UNHEALTHY: ReasonRow(
        _READY,
        "The agent reports itself as unhealthy.",
        "Check the agent's log (journalctl -u nomad) for the cause quoted in the message.",
    ),
    VerdictReason.NOT_YET_VOTER: ReasonRow(
        _READY,
        "The server is not a voter, or has not caught up with its leader since its start. After a restart, this is "
        "normal for about 15 seconds. During an upgrade migration of Nomad Enterprise, new servers wait as non-voters "
        "until there are enough of them.",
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
        "The server responds, but does not keep up with its leader, so it does not count as a healthy voter. Its disk "
        "may be full, or the network from the leader may lose large packets (MTU). Its state machine may hang, or be "
        "more than --verdict.max-apply-lag entries behind.",
        "Wait if the server has just started. Otherwise check its disk (df -h), its log, its load and the network from "
        "its leader. Stop no other server until this one is ready.",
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
        "Healthy servers report different leaders or voters. That is normal for 15 seconds after an election or the "
        "return of a server. Otherwise the cluster may have split in two.",
        "Stop no server until the servers agree. If this lasts 15 seconds, compare the peers on each server (nomad "
        "operator api '/v1/status/peers?stale'). If you monitor several clusters, set the key cluster of each agent in "
        "--config.file.",
    ),
    VerdictReason.QUORUM_LOST: ReasonRow(
        _QUORUM,
        "So many voters have stopped responding or storing Raft entries that the rest is not a quorum. The cluster "
        "takes no writes until more voters return, unless the voters are cut off only from the exporter.",
        "First ask on the other servers' machines whether the cluster has a leader (nomad server members). If it has, "
        "repair only the network. Otherwise bring back the voters that do not respond. Restart a server only if it "
        f"hangs on its own machine (timeout 10 nomad agent-info). {LAST_RESORT}",
    ),
    VerdictReason.INSUFFICIENT_EVIDENCE: ReasonRow(
        _QUORUM,
        "The exporter cannot confirm that enough voters are healthy. A poll may have no recent answer, or a server may "
        "seem to be behind the leader. A voter may be known only from gossip, which can be 47 seconds out of date.",
        "Do not stop the server yet. Ask again in a few seconds, and monitor every server with a token for node:read. "
        "Do not rely on --poll.autopilot or --verdict.trust-gossip alone, because both notice a dead server late.",
        is_conclusive=False,
    ),
    VerdictReason.WOULD_LOSE_QUORUM: ReasonRow(
        _QUORUM,
        "Without the server, too few healthy voters would remain. A cluster with only one or two voters cannot spare "
        "any voter. If the cluster is meant to have only one server, restart that server without this check, when no "
        f"job needs to start. {TASKS_STOP}",
        "Do not stop the server until the other voters are healthy again, or new servers are added.",
    ),
}
