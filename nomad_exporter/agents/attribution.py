"""Attribution: whether an answer from the address of a discovered agent really comes from that agent.

Addresses get reused, shared and moved. Only ``/v1/agent/self`` reports an ID, so ``self`` decides for all sources. Once
another agent has answered ``self``, every answer from the address is discarded until the discovered agent answers
``self`` again.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role, find_own_server

OTHER_AGENT = Failure(FailureReason.OTHER_AGENT, "an agent with another ID answers at this address")
"""The failure that replaces the answer of another agent."""


def is_answer_of(registration: Registration, answer: AgentSelf) -> bool:
    """Return whether ``answer`` can come from the registered agent. A missing ID is not a mismatch."""
    if registration.role not in answer.roles:
        return False
    if registration.role is Role.CLIENT:
        return answer.node_id in ("", registration.id)
    member = answer.member
    if member is None:
        return True
    has_other_id = bool(member.id and registration.id) and member.id != registration.id
    return member.name == registration.name and not has_other_id


def is_rebuilt(snapshot: Snapshot) -> bool:
    """Return whether an agent with the expected name and role, but a new ID, answers and has joined no cluster."""
    answer = snapshot.other_agent
    registration = snapshot.agent.registration
    if answer is None or registration is None or registration.role not in answer.roles:
        return False
    # A client that takes its name from its host reports only its ID.
    if answer.name not in (answer.node_id, registration.name):
        return False
    if registration.role is Role.SERVER:
        # The leader sends its log to the old address, so the new server can know the leader and the other voters.
        return find_own_server(answer) is None
    return not answer.numbers.get("client.heartbeat_ttl")


def attribute(snapshot: Snapshot, reading: Reading[Any]) -> tuple[Snapshot, Reading[Any]]:
    """Return the snapshot and the reading after checking which agent answers at the address.

    The snapshot records whether another agent answers. While another agent does, the failure ``OTHER_AGENT`` replaces
    the answer in the reading.
    """
    answer = reading.outcome
    if isinstance(answer, Failure):
        return snapshot, reading
    if isinstance(answer, AgentSelf) and snapshot.agent.is_discovered:
        registration = snapshot.agent.registration
        is_expected_agent = registration is None or is_answer_of(registration, answer)
        snapshot = replace(snapshot, other_agent=None if is_expected_agent else answer)
    if snapshot.other_agent is None:
        return snapshot, reading
    return snapshot, replace(reading, outcome=OTHER_AGENT, node_name=None)
