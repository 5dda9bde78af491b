"""The values and the ages behind a verdict."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.quorum.state import QuorumState
from nomad_exporter.verdicts.ready import apply_lag
from nomad_exporter.verdicts.reasons import Question

NOMAD_HEALTH = "health"
"""The question beside those of ``Question``: what Nomad itself reports."""


Detail = str | int | float | bool | Sequence[str]


Details = Mapping[str, Detail]


def verdict_details(evaluation: Evaluation, question: str) -> Details:
    """Return the values behind a verdict by name, durations in seconds; unknown values are left out."""
    return known_values(_DETAILS[question](evaluation))


def known_values(values: Mapping[str, Detail | None]) -> Details:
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


def voter_details(state: QuorumState | None) -> Mapping[str, Detail | None]:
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
    Question.QUORUM: lambda evaluation: voter_details(evaluation.quorum_state),
    NOMAD_HEALTH: _health_details,
}


def source_ages(evaluation: Evaluation, question: str, now: Instant) -> Mapping[str, float]:
    """Return the age in seconds of the newest ``poll`` and of the newest answer of each source of the verdict."""
    snapshot = evaluation.snapshot
    found = {"poll": now.since(snapshot.last_poll_ended)} if snapshot.last_poll_ended else {}
    # The live verdict has no source: it depends on polls, whether or not they are answered.
    for source in SOURCES:
        if question in source.verdicts and (answered := snapshot[source].answered):
            found[source.name] = now.since(answered)
    return found


def verdict_age(evaluation: Evaluation, question: Question, now: Instant) -> float | None:
    """Return the age in seconds of a verdict as a whole; None before the first poll has ended.

    A quorum verdict is as old as the oldest health answer of the cluster's healthy servers. Any other verdict is as old
    as the newest poll.
    """
    state, last = evaluation.quorum_state, evaluation.snapshot.last_poll_ended
    if question is Question.QUORUM and state and state.oldest_evidence is not None:
        return state.oldest_evidence
    return now.since(last) if last else None
