"""Restarts: what proves that an agent was restarted between two answers to ``self``.

Nomad does not report when an agent was started, so the exporter compares two answers. A restart that leaves no proof
between two polls is not detected.

``PROOFS`` lists what can differ between the two answers. A new ID counts only after the agent has reported it twice.

One more proof, ``refused``, is a connection that the agent has refused between the answers. A 502 from a proxy proves
no restart. If a proxy refuses a connection, or an agent does so while it reloads its certificates, the exporter
counts that as a restart. So this proof alone discards nothing that is known about the Raft log.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf

Proof = Callable[[AgentSelf, AgentSelf], bool]
"""Returns whether an earlier and a later answer must come from different processes."""


def find_restart_proofs(
    before: AgentSelf, after: AgentSelf, requested_at: Instant, refused_at: Instant | None
) -> tuple[str, ...]:
    """Return the names of all proofs that the agent was restarted between two answers to ``self``.

    ``requested_at`` is when the poll for the second answer began. ``refused_at`` is when the agent last refused a
    connection, or None if it has refused none since the first answer.
    """
    names = [name for name, proof in PROOFS.items() if proof(before, after)]
    # An agent listens for as long as it runs, except for a few milliseconds while a reload with new certificates
    # reopens the listener. So after a refused connection, the next answer comes from another process.
    if refused_at is not None and requested_at.since(refused_at) >= 0:
        names.append("refused")
    return tuple(names)


def _change_of(read_value: Callable[[AgentSelf], object]) -> Proof:
    """Return the proof for a value that is constant while an agent runs. An answer without the value proves nothing."""

    def has_changed(before: AgentSelf, after: AgentSelf) -> bool:
        old_value = read_value(before)
        new_value = read_value(after)
        return bool(old_value and new_value) and old_value != new_value

    return has_changed


def _decrease_of(path: str) -> Proof:
    """Return the proof for a stat that never decreases while an agent runs."""

    def has_decreased(before: AgentSelf, after: AgentSelf) -> bool:
        return path in after.numbers and after.numbers[path] < before.numbers.get(path, 0)

    return has_decreased


def _has_left_shutdown(before: AgentSelf, after: AgentSelf) -> bool:
    return before.texts.get("raft.state") == "Shutdown" and after.texts.get("raft.state") not in (None, "Shutdown")


def _has_lost_heartbeat_ttl(before: AgentSelf, after: AgentSelf) -> bool:
    return "client.heartbeat_ttl" in before.numbers and "client.heartbeat_ttl" in after.null_paths


def _has_rejoined(before: AgentSelf, after: AgentSelf) -> bool:
    if before.member is None or after.member is None:
        return False
    return before.member.status in ("leaving", "left") and after.member.status == "alive"


PROOFS: Mapping[str, Proof] = {
    "version": _change_of(lambda answer: answer.version),
    "roles": _change_of(lambda answer: answer.roles),
    "member_id": _change_of(lambda answer: answer.member and answer.member.id),
    "node_id": _change_of(lambda answer: answer.node_id),
    # Neither index decreases while a server runs. A snapshot restored into a running cluster gets an index above all
    # others, and a snapshot installed by the leader is newer than what the server had applied.
    "commit_index": _decrease_of("raft.commit_index"),
    "applied_index": _decrease_of("raft.applied_index"),
    # Raft does not run again after a shutdown.
    "raft_state": _has_left_shutdown,
    # A server that has begun to leave gossip does not become alive again.
    "member_status": _has_rejoined,
    # A client keeps the TTL of its newest heartbeat until the process ends.
    "heartbeat_ttl": _has_lost_heartbeat_ttl,
}
"""What proves a restart, by the name that the log field ``proof`` shows."""
