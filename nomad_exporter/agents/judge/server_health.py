"""What the polls of one server prove: whether the server is healthy, unresponsive or lost, or nothing at all.

``nomad/failures.py`` lists what each reason of a failed poll proves. A server without a recent poll counts as unknown.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import LOCKED_OUT, Failure
from nomad_exporter.nomad.sources import HEALTH, SELF


def is_healthy(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether a server has recently passed the health check that must reach its leader.

    Return False if a later poll had no response.
    """
    return (
        snapshot.reaches_leader
        and snapshot[HEALTH].age(now) <= thresholds.max_evidence_age
        and not _is_unresponsive_since_health(snapshot)
    )


def are_polls_overdue(servers: Iterable[Snapshot], now: Instant, thresholds: Thresholds) -> bool:
    """Return whether a server reached its leader in its newest poll, and no server has answered recently.

    The exporter has then not asked, as after a pause of its process. That says nothing about the leader.
    """
    responding = [server for server in servers if not is_unresponsive(server)]
    has_recent_answer = any(server[HEALTH].age(now) <= thresholds.max_evidence_age for server in responding)
    return not has_recent_answer and any(server.reaches_leader for server in responding)


def find_lockout(server: Snapshot) -> Failure | None:
    """Return the failure if a server runs, but TLS or its connection limit keeps the exporter from asking it."""
    failure = server[HEALTH].failure
    if failure and failure.reason in LOCKED_OUT and not is_unresponsive(server):
        return failure
    return None


def find_lockout_from_all(servers: Sequence[Snapshot]) -> Failure | None:
    """Return the first lockout if no server answers ``health``. The servers may then well have a leader."""
    if any(server[HEALTH].answer and not server[HEALTH].failure and not is_unresponsive(server) for server in servers):
        return None
    return next(filter(None, map(find_lockout, servers)), None)


def is_unresponsive(snapshot: Snapshot) -> bool:
    """Return whether the agent itself did not respond to its newest poll, not even with an error."""
    if snapshot.other_agent:
        # Another agent has usually taken over the address. But a seed may be a load balancer, which can send the poll
        # to another agent while the expected agent still runs.
        return not snapshot.agent.is_at_seed
    # Not every failure counts. An unknown host name, for example, proves nothing about the agent.
    failure = snapshot[HEALTH].failure
    if failure and failure.counts_as_lost_voter:
        return True
    return _is_unresponsive_since_health(snapshot)


def is_lost(server: Snapshot) -> bool:
    """Return whether a server does not respond, and gossip says that it has failed or left.

    Discovery may have guessed a wrong address for the server, so failed polls alone are not enough.
    """
    registration = server.agent.registration
    return registration is not None and registration.is_given_up and is_unresponsive(server)


def is_unproven(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> bool:
    """Return whether the exporter has failed to learn anything recent about a server's health.

    That is the case if the newest poll of ``health`` failed without showing whether the server runs, if the exporter
    is locked out, or if the newest answer is too old.
    """
    if is_unresponsive(snapshot):
        return False
    if may_be_other_server(snapshot):
        return True
    health = snapshot[HEALTH]
    if health.failure:
        return health.failure.reason in LOCKED_OUT or not health.failure.proves_life
    return health.age(now) > thresholds.max_evidence_age


def may_be_other_server(snapshot: Snapshot) -> bool:
    """Return whether a load balancer at a seed may have sent the poll of ``health`` to another server.

    Only ``self`` reports an ID. Its poll fails if another server answers, and also if the token is rejected.
    """
    return snapshot.agent.is_at_seed and (snapshot.other_agent is not None or snapshot[SELF].failure is not None)


def _is_unresponsive_since_health(snapshot: Snapshot) -> bool:
    """Return whether the server did not respond to a poll that began after its newest answer to ``health``."""
    answered_at = snapshot[HEALTH].answered
    if answered_at is None:
        return False
    for state in snapshot.states.values():
        # The server forwards some requests to its leader. If those fail, the leader may be the unresponsive server.
        if state.source.needs_leader or state.last is None:
            continue
        failure = state.failure
        if failure and failure.counts_as_lost_voter and state.last.began.since(answered_at) >= 0:
            return True
    return False
