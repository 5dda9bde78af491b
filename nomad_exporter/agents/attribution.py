"""Attribution: whether an answer from the address of a discovered agent is that agent's answer.

Addresses get reused, shared and moved. Only ``/v1/agent/self`` has an ID, so it decides for all sources: once another
agent has answered it, every answer from the address is discarded until the discovered agent answers it again.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.nomad.agent import Agent, Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role

OTHER_AGENT = Failure(FailureReason.OTHER_AGENT, "an agent with another ID answers at this address")
"""The failure that replaces the answer of another agent."""


def is_answer_of(registration: Registration, answer: AgentSelf) -> bool:
    """Return whether ``answer`` can be that of the registered agent. A missing ID is no mismatch."""
    if registration.role not in answer.roles:
        return False
    if registration.role is Role.CLIENT:
        return answer.node_id in ("", registration.id)
    member = answer.member
    if member is None:
        return True
    has_other_id = bool(member.id and registration.id) and member.id != registration.id
    return member.name == registration.name and not has_other_id


def attribute(before: Snapshot, reading: Reading[Any]) -> tuple[Snapshot, Reading[Any]]:
    """Return the snapshot with who answers at its address, and the reading with a failure if that is another agent."""
    answer = reading.outcome
    if isinstance(answer, Failure):
        return before, reading
    snapshot = before
    if isinstance(answer, AgentSelf) and before.agent.is_discovered:
        snapshot = replace(before, other_agent=None if _is_own(before.agent, answer) else answer)
    if snapshot.other_agent is None:
        return snapshot, reading
    return snapshot, replace(reading, outcome=OTHER_AGENT, node_name=None)


def _is_own(agent: Agent, answer: AgentSelf) -> bool:
    return agent.registration is None or is_answer_of(agent.registration, answer)
