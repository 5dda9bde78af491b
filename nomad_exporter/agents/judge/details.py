"""The values and the ages behind a verdict."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.ready import apply_lag
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES

NOMAD_HEALTH = "health"
"""The name by which a user asks for Nomad's own health check instead of a verdict.

The exporter only passes that check on, so the name is not a member of ``Question``.
"""

Detail = str | int | float | bool | Sequence[str]
Details = Mapping[str, Detail]
"""The values behind a verdict, by name. Durations are in seconds."""

_RawDetails = Mapping[str, Detail | None]
"""Details that may still include unknown values, which are None or empty."""


def verdict_details(judged: JudgedAgent, question: str) -> Details:
    """Return the known values behind a verdict."""
    return _without_unknown(_DETAILS[question](judged))


def voter_details(state: QuorumState | None) -> Details:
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
    Question.QUORUM: lambda judged: voter_details(judged.quorum_state),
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
