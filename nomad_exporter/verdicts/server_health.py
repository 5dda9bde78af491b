"""What the polls of one server prove: whether it is healthy, unresponsive or lost."""

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.verdicts.thresholds import Thresholds


def is_lost(server: Snapshot) -> bool:
    """Return whether a server does not respond, and gossip says that it has failed or left.

    Discovery may have guessed a wrong address for the server, so failed polls alone are not enough.
    """
    registration = server.agent.registration
    return registration is not None and registration.is_given_up and is_unresponsive(server)


def is_unresponsive(snapshot: Snapshot) -> bool:
    """Return whether the agent itself did not respond to its newest poll, not even with an error."""
    if snapshot.other_agent:
        return True
    # A failure such as an unknown host name proves nothing about the agent.
    failure = snapshot[HEALTH].failure
    return bool(failure and failure.counts_as_lost_voter) or _is_unresponsive_since_health(snapshot)


def is_healthy(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether a server has recently reported itself healthy through its leader and has responded since."""
    return (
        snapshot.reaches_leader
        and snapshot[HEALTH].age(now) <= thresholds.max_evidence_age
        and not _is_unresponsive_since_health(snapshot)
    )


def is_unproven(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether nothing recent is known about the health: the fault is the exporter's, not the agent's."""
    if is_unresponsive(snapshot):
        return False
    failure = snapshot[HEALTH].failure
    return not failure.proves_life if failure else snapshot[HEALTH].age(now) > thresholds.max_evidence_age


def _is_unresponsive_since_health(snapshot: Snapshot) -> bool:
    """Return whether any later poll of the server itself was unresponsive."""
    # Other polls prove nothing: the server forwards them to the leader, which may be the unresponsive one.
    answered = snapshot[HEALTH].answered
    return any(
        state.failure.counts_as_lost_voter and state.last.began.since(answered) >= 0
        for state in snapshot.states.values()
        if not state.source.needs_leader and state.failure and state.last and answered
    )
