"""Which deaths of clients the servers of a region have had the time to notice.

Only after that time does a ready node prove that a silent client has sent heartbeats. An exporter does not ask how long
a leader has led, so after the exporter's start, every leader counts as new.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from nomad_exporter.agents.failover import FAILOVER_SECONDS, HeartbeatTimeouts, Tenure, heartbeat_timeouts_of
from nomad_exporter.agents.judge.ready import HEARTBEAT_TTL
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import HEALTH, SELF


class Detection(NamedTuple):
    """What the leaders of a region were able to notice."""

    timeouts: HeartbeatTimeouts
    """The longest settings in the last answers of the servers, including those that no longer answer."""
    tenures: Sequence[Tenure]
    """The complete tenures. An election does not undo what they prove."""
    is_prompt: bool
    """Whether the present leader would notice a death within about a minute."""

    @property
    def is_slow(self) -> bool:
        """Whether the settings let a death stay unnoticed for longer than an election does by default."""
        return self.timeouts.seconds_to_notice > FAILOVER_SECONDS

    def noticed_until(self, client_ttl: float = 0.0) -> Instant | None:
        """Return the instant before which every death has been noticed, if there is one."""
        instants = [tenure.seen_at + -tenure.timeouts.after_death(client_ttl) for tenure in self.tenures]
        return max(instants, key=lambda instant: instant.monotonic, default=None)

    def has_proven_heartbeats(self, client: Snapshot) -> bool:
        """Return whether a client has been silent for so long that a leader would have noticed its death."""
        answer = client[SELF].answer
        noticed_until = self.noticed_until(answer.numbers.get(HEARTBEAT_TTL, 0.0) if answer else 0.0)
        silent_since = client[HEALTH].failing_since
        return noticed_until is not None and silent_since is not None and noticed_until.since(silent_since) > 0


def find_detection(servers: Iterable[Snapshot], restored_at: Instant | None) -> Detection:
    """Return the detection of a region's servers. ``restored_at`` is when they were seen to restore a snapshot."""
    servers = list(servers)
    timeouts = heartbeat_timeouts_of(filter(None, (server.server_answer for server in servers)))
    tenures = []
    is_leader_old = False
    for server in servers:
        tenure = _complete_tenure(server, timeouts, restored_at)
        if tenure:
            tenures.append(tenure)
            is_leader_old |= tenure.seen_at == server[SELF].answered and _is_in_newest_term(server, servers)
    return Detection(timeouts, tenures, is_prompt=is_leader_old and not timeouts.has_long_grace)


def _complete_tenure(server: Snapshot, timeouts: HeartbeatTimeouts, restored_at: Instant | None) -> Tenure | None:
    """Return the newest complete tenure that a server has seen, unless it is too short by what is known now."""
    tenure = server.failover.complete
    if tenure is None:
        return None
    # The server with the longest settings may have answered for the first time since.
    tenure = tenure._replace(timeouts=tenure.timeouts.longest(timeouts))
    # A restore can bring back a node that the leader had found dead, and the leader waits for all heartbeats anew.
    if restored_at and restored_at.since(tenure.began) > 0:
        tenure = tenure._replace(began=restored_at)
    return tenure if tenure.is_complete else None


def _is_in_newest_term(server: Snapshot, servers: Iterable[Snapshot]) -> bool:
    """Return whether a server answers, and no other server that answers knows of a later election."""
    terms = [each.failover.term or 0 for each in servers if each[SELF].failure is None]
    return server[SELF].failure is None and (server.failover.term or 0) == max(terms)
