"""The reports on agents, on clusters and on gaps in discovery, with the values and the ages behind their verdicts."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from typing import Any

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.ready import apply_lag
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict, describe_failure
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES
from nomad_exporter.output.reports.report import CheckState, Report, to_dict

_FAILED_POLL_REASONS = (VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR)
"""The reasons that a failed poll causes."""

NOMAD_HEALTH = "health"
"""The name by which a user asks for Nomad's own health check instead of a verdict.

The exporter only passes that check on, so the name is not a member of ``Question``.
"""

Detail = str | int | float | bool | Sequence[str]
Details = Mapping[str, Detail]
"""The values behind a verdict, by name. Durations are in seconds."""

_RawDetails = Mapping[str, Detail | None]
"""Details that may still include unknown values, which are None or empty."""


def check_state(verdict: Verdict, is_proven: bool) -> CheckState:
    """Return the state that ``check`` prints for a verdict."""
    if verdict.ok:
        return CheckState.OK
    if is_proven:
        return CheckState.CRITICAL
    return CheckState.UNKNOWN


def build_gap_report(gap: Verdict) -> Report:
    """Build the report on a gap in discovery: agents that should be monitored but are not known."""
    return Report("discovery", check_state(gap, is_proven=False), gap.reason, gap.message, gap.remedy)


def build_report(
    judged: JudgedAgent,
    question: str,
    now: Instant,
    verdict: Verdict | None = None,
    *,
    is_proven: bool = True,
    shared: Container[str] = (),
) -> Report:
    """Build the report on one agent at this instant. If ``verdict`` is given, it replaces the agent's own verdict.

    ``shared`` are the names that agents of several clusters have. The report on such an agent names its cluster.
    """
    if verdict is None:
        verdict = judged.verdicts[Question(question)]
    snapshot = judged.snapshot
    agent = snapshot.agent
    labels = {"agent": agent.name}
    if agent.name in shared:
        labels["nomad_cluster"] = agent.cluster
    failure = None
    if verdict.reason in _FAILED_POLL_REASONS:
        failure = snapshot[HEALTH].failure or snapshot[SELF].failure
    return Report(
        unique_name(agent.key, shared),
        check_state(verdict, is_proven),
        verdict.reason,
        verdict.message,
        verdict.remedy,
        labels=labels,
        details=verdict_details(judged, question),
        ages=source_ages(judged, question, now),
        failure=describe_failure(failure) if failure else "",
    )


def clusters_with_quorum(clusters: Sequence[ClusterState]) -> Sequence[ClusterState]:
    """Return the clusters that may have monitored servers. If there are none, return all clusters."""
    return [cluster for cluster in clusters if cluster.status or cluster.has_unpolled] or clusters


def build_cluster_report(
    cluster: ClusterState, verdict: Verdict, status: str | None, *, is_proven: bool = True
) -> Report:
    """Build the report on whether a cluster can lose any one healthy voter."""
    return Report(
        cluster.full_name,
        check_state(verdict, is_proven),
        verdict.reason,
        verdict.message,
        verdict.remedy,
        labels={"nomad_cluster": cluster.name, "nomad_region": cluster.region, "state": status},
        details=_voter_details(cluster.quorum),
    )


NO_AGENT = build_gap_report(Verdict(Question.READY, VerdictReason.NOT_DISCOVERED, "No agent is known."))
"""The answer to any question if there is no agent to report on."""

_NO_CLUSTER = build_gap_report(
    Verdict(Question.QUORUM, VerdictReason.UNKNOWN, "Do not stop a server: no cluster is known.")
)
_ALL_OK = Report("all", CheckState.OK, VerdictReason.OK, message="")

_CONDITIONS: Mapping[str, str] = {Question.QUORUM: "safe to stop", NOMAD_HEALTH: "healthy"}
"""What a summary calls an agent that is ok, by question. For any other question, the summary uses the question."""


def clusters_to_dict(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Return the reports on clusters as one JSON object.

    For one cluster, the object is that cluster's report. Otherwise it is a summary, with the reports under the key
    ``clusters``. Without any report, the summary is not ok.
    """
    if len(reports) == 1:
        return to_dict(reports[0])
    return {**_summarize_clusters(reports), "clusters": [to_dict(report) for report in reports]}


def _summarize_clusters(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Summarize the reports on clusters. The first report that is not ok decides the reason."""
    if not reports:
        return _summary(_NO_CLUSTER.message, _NO_CLUSTER)
    failing = [report for report in reports if not report.ok]
    message = f"{len(reports) - len(failing)} of {len(reports)} clusters can lose any one voter."
    if not failing:
        return _summary(message, _ALL_OK)
    names = [f"{report.name} ({report.reason})" for report in failing]
    return _summary(f"{message} Not: {format_list(names)}.", failing[0])


def summarize(question: str, agents: int, healthy: int, failing: Sequence[Report]) -> dict[str, Any]:
    """Summarize the reports on several agents as a JSON object, which is ok if there are agents and none is failing.

    ``agents`` is the number of all reports, and ``healthy`` is the number of reports that are ok. ``failing`` are the
    reports that are not ok, or only the first few of them. The first failing report decides the reason.

    The message looks like ``96 of 98 agents ready. Not ready: c57 (connection refused), c80 (no_leader).``

    Raise ValueError if ``failing`` is empty although some agents are not healthy.
    """
    if not agents:
        return _summary(NO_AGENT.message, NO_AGENT)
    if healthy < agents and not failing:
        raise ValueError(f"failing must have a report unless all agents are healthy (got {healthy} of {agents})")
    condition = _CONDITIONS.get(question, question)
    message = f"{healthy} of {agents} agents {condition}"
    if question == Question.QUORUM and healthy > 1:
        # Each quorum verdict assumes that all other agents keep running.
        message += ", one at a time"
    if not failing:
        return _summary(f"{message}.", _ALL_OK)
    names = [f"{report.name} ({report.failure or report.reason})" for report in failing]
    omitted = agents - healthy - len(failing)
    return _summary(f"{message}. Not {condition}: {format_list(names, omitted=omitted)}.", failing[0])


def _summary(message: str, deciding: Report) -> dict[str, Any]:
    """Return a summary with ``message``, and with the answer, the reason and the remedy of the ``deciding`` report."""
    return {"ok": deciding.ok, "reason": deciding.reason, "message": message, "remedy": str(deciding.remedy)}


def verdict_details(judged: JudgedAgent, question: str) -> Details:
    """Return the known values behind a verdict."""
    return _without_unknown(_DETAILS[question](judged))


def _voter_details(state: QuorumState | None) -> Details:
    """Return the known values about the voters of a Raft group."""
    if state is None:
        return {}
    details: dict[str, Detail | None] = {"voters": state.count.total}
    for health, number in state.voters_by_health.items():
        details[str(health)] = number
    details["quorum_size"] = state.count.quorum_size
    details["failure_tolerance"] = state.failure_tolerance
    details["basis"] = state.basis
    details["leader"] = state.leader
    details["expected"] = state.expected
    return _without_unknown(details)


def _without_unknown(details: _RawDetails) -> Details:
    return {name: value for name, value in details.items() if value is not None and value not in ("", ())}


def _live_details(judged: JudgedAgent) -> _RawDetails:
    failure = judged.snapshot[HEALTH].failure
    return {
        "consecutive_failures": judged.snapshot.consecutive_failures,
        "failure": str(failure) if failure else None,
    }


def _ready_details(judged: JudgedAgent) -> _RawDetails:
    details = dict(_health_details(judged))
    verdict = judged.verdicts.get(Question.READY)
    agent_self = judged.snapshot[SELF].answer
    if verdict and verdict.not_checked:
        details["not_checked"] = verdict.not_checked
    elif agent_self:
        if Role.SERVER in agent_self.roles:
            details.update(_server_details(agent_self))
        details.update(_client_details(agent_self))
    return details


def _health_details(judged: JudgedAgent) -> _RawDetails:
    """Return Nomad's message about the health of each role, named ``server_health`` and ``client_health``."""
    health = judged.snapshot[HEALTH]
    if health.answer is None or health.failure:
        return {}
    return {f"{role}_health": check.message for role, check in sorted(health.answer.plain.checks.items())}


def _server_details(agent_self: AgentSelf) -> _RawDetails:
    server = find_own_server(agent_self)
    return {
        "leader_address": agent_self.leader_address,
        "raft_state": agent_self.texts.get("raft.state"),
        "suffrage": server.suffrage if server else None,
        "last_contact_seconds": agent_self.numbers.get("raft.last_contact"),
        "commit_index": agent_self.numbers.get("raft.commit_index"),
        "apply_lag": apply_lag(agent_self),
    }


def _client_details(agent_self: AgentSelf) -> _RawDetails:
    return {
        "heartbeat_seconds": agent_self.numbers.get("client.last_heartbeat"),
        "heartbeat_ttl_seconds": agent_self.numbers.get("client.heartbeat_ttl"),
    }


_DETAILS: Mapping[str, Callable[[JudgedAgent], _RawDetails]] = {
    Question.LIVE: _live_details,
    Question.READY: _ready_details,
    Question.QUORUM: lambda judged: _voter_details(judged.quorum_state),
    NOMAD_HEALTH: _health_details,
}


def source_ages(judged: JudgedAgent, question: str, now: Instant) -> Mapping[str, float]:
    """Return the age in seconds of the newest answer from each source that a verdict uses, by the source's name.

    The key ``poll`` has the age of the newest poll, answered or not. That is the only age of the live verdict.
    """
    snapshot = judged.snapshot
    ages = {}
    if snapshot.last_poll_ended:
        ages["poll"] = now.since(snapshot.last_poll_ended)
    for source in SOURCES:
        if question not in source.verdicts:
            continue
        answered_at = snapshot[source].answered
        if answered_at:
            ages[source.name] = now.since(answered_at)
    return ages


def verdict_age(judged: JudgedAgent, question: Question, now: Instant) -> float | None:
    """Return the age in seconds of a verdict as a whole, or None before the first poll has ended.

    A quorum verdict is as old as the oldest health answer of the group's healthy servers. Any other verdict is as old
    as the newest poll.
    """
    state = judged.quorum_state
    if question is Question.QUORUM and state and state.oldest_evidence_age is not None:
        return state.oldest_evidence_age
    last_poll_ended = judged.snapshot.last_poll_ended
    if last_poll_ended is None:
        return None
    return now.since(last_poll_ended)
