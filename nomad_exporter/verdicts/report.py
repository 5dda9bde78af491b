"""Reports: a verdict about an agent or a cluster, with the values behind it."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.quorum import QuorumState
from nomad_exporter.verdicts.ready import apply_lag
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict, describe

NOMAD_HEALTH = "health"
"""The question beside those of ``Question``: what Nomad itself reports."""

_BY_POLL = (VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR)
"""The reasons that a failed poll causes."""

Detail = str | int | float | bool | Sequence[str]
Details = Mapping[str, Detail]


class CheckState(IntEnum):
    """The result of a check, as Nagios names it; the value is the exit code."""

    OK = 0
    WARNING = 1
    CRITICAL = 2
    UNKNOWN = 3


SEVERITY = (CheckState.CRITICAL, CheckState.UNKNOWN, CheckState.WARNING, CheckState.OK)
"""The states, the worst first."""


def check_state(verdict: Verdict, is_proven: bool) -> CheckState:
    """Return the state that ``check`` prints for a verdict."""
    return CheckState.OK if verdict.ok else CheckState.CRITICAL if is_proven else CheckState.UNKNOWN


class Report(NamedTuple):
    """A verdict about an agent or a cluster, with the values behind it."""

    name: str
    """The agent's name, or the cluster's name and region."""
    verdict: Verdict
    state: CheckState
    labels: Mapping[str, str | None]
    """What the report is about, in JSON."""
    details: Details
    ages: Mapping[str, float] | None = None
    """Ages in seconds, of an agent's polls."""
    failure: str = ""
    """The failed poll that caused the verdict, if there is one."""


def build_report(
    evaluation: Evaluation,
    question: str,
    now: Instant,
    verdict: Verdict | None = None,
    *,
    is_proven: bool = True,
    shared: Container[str] = (),
) -> Report:
    """Build the report on one agent at this instant, with ``verdict`` in place of the evaluated one.

    The report names the cluster if the agent has one of the ``shared`` names.
    """
    snapshot, verdict = evaluation.snapshot, verdict or evaluation.verdicts[Question(question)]
    cluster, name = snapshot.agent.key
    failure = (snapshot[HEALTH].failure or snapshot[SELF].failure) if verdict.reason in _BY_POLL else None
    return Report(
        unique_name((cluster, name), shared),
        verdict,
        check_state(verdict, is_proven),
        labels={"agent": name, "nomad_cluster": cluster} if name in shared else {"agent": name},
        details=details(evaluation, question),
        ages=ages(evaluation, question, now),
        failure=describe(failure) if failure else "",
    )


def clusters_with_quorum(clusters: Sequence[ClusterState]) -> Sequence[ClusterState]:
    """Return the clusters of which a quorum can be reported: those of clients alone only if there is no other."""
    return [cluster for cluster in clusters if cluster.status or cluster.has_unpolled] or clusters


def build_cluster_report(
    cluster: ClusterState, verdict: Verdict, status: str | None, *, is_proven: bool = True
) -> Report:
    """Build the report on whether a cluster can lose any one healthy voter."""
    return Report(
        cluster.full_name,
        verdict,
        check_state(verdict, is_proven),
        labels={"nomad_cluster": cluster.name, "nomad_region": cluster.region, "state": status},
        details=_known(_voter_details(cluster.quorum)),
    )


def build_gap_report(gap: Verdict) -> Report:
    """Build the report on agents that discovery has not delivered."""
    return Report("discovery", gap, check_state(gap, is_proven=False), labels={}, details={})


# The values behind a verdict.


def details(evaluation: Evaluation, question: str) -> Details:
    """Return the values behind a verdict by name, durations in seconds; unknown values are left out."""
    return _known(_DETAILS[question](evaluation))


def _known(values: Mapping[str, Detail | None]) -> Details:
    return {name: value for name, value in values.items() if value is not None and value not in ("", ())}


def _live_details(evaluation: Evaluation) -> Mapping[str, Detail | None]:
    failure = evaluation.snapshot[HEALTH].failure
    failures = evaluation.snapshot.consecutive_failures
    return {"consecutive_failures": failures, "failure": str(failure) if failure else None}


def _ready_details(evaluation: Evaluation) -> Mapping[str, Detail | None]:
    agent_self, verdict = evaluation.snapshot[SELF].answer, evaluation.verdicts.get(Question.READY)
    if verdict and verdict.not_checked:
        return {**_health_details(evaluation), "not_checked": verdict.not_checked}
    return {
        **_health_details(evaluation),
        **(_server_details(agent_self) if agent_self and Role.SERVER in agent_self.roles else {}),
        **(_client_details(agent_self) if agent_self else {}),
    }


def _health_details(evaluation: Evaluation) -> Details:
    """Return Nomad's message about the health of each role, named ``server_health`` and ``client_health``."""
    health = evaluation.snapshot[HEALTH]
    checks = health.answer.plain.checks if health.answer and not health.failure else {}
    return {f"{role}_health": check.message for role, check in sorted(checks.items())}


def _server_details(agent_self: AgentSelf) -> Mapping[str, Detail | None]:
    server = find_own_server(agent_self)
    return {
        "leader_address": agent_self.leader_address,
        "raft_state": agent_self.texts.get("raft.state"),
        "suffrage": server.suffrage if server else None,
        "last_contact_seconds": agent_self.numbers.get("raft.last_contact"),
        "apply_lag": apply_lag(agent_self),
    }


def _client_details(agent_self: AgentSelf) -> Mapping[str, Detail | None]:
    return {
        "heartbeat_seconds": agent_self.numbers.get("client.last_heartbeat"),
        "heartbeat_ttl_seconds": agent_self.numbers.get("client.heartbeat_ttl"),
    }


def _voter_details(state: QuorumState | None) -> Mapping[str, Detail | None]:
    if state is None:
        return {}
    return {
        "voters": state.count.total,
        **{str(health): number for health, number in state.voters_by_health.items()},
        "quorum_size": state.count.quorum_size,
        "failure_tolerance": state.failure_tolerance,
        "basis": state.basis,
        "leader": state.leader,
        "expected": state.expected,
    }


_DETAILS: Mapping[str, Callable[[Evaluation], Mapping[str, Detail | None]]] = {
    Question.LIVE: _live_details,
    Question.READY: _ready_details,
    Question.QUORUM: lambda evaluation: _voter_details(evaluation.quorum_state),
    NOMAD_HEALTH: _health_details,
}


def ages(evaluation: Evaluation, question: str, now: Instant) -> Mapping[str, float]:
    """Return the age in seconds of the newest ``poll`` and of the newest answer of each source of the verdict."""
    snapshot = evaluation.snapshot
    found = {"poll": now.since(snapshot.last_poll_ended)} if snapshot.last_poll_ended else {}
    # The live verdict has no source: it depends on polls, whether or not they are answered.
    for source in SOURCES:
        if question in source.verdicts and (answered := snapshot[source].answered):
            found[source.name] = now.since(answered)
    return found


def age(evaluation: Evaluation, question: Question, now: Instant) -> float | None:
    """Return the age in seconds of a verdict as a whole; None before the first poll has ended.

    A quorum verdict is as old as the oldest health answer of the cluster's healthy servers. Any other verdict is as old
    as the newest poll.
    """
    state, last = evaluation.quorum_state, evaluation.snapshot.last_poll_ended
    if question is Question.QUORUM and state and state.oldest_evidence is not None:
        return state.oldest_evidence
    return now.since(last) if last else None
