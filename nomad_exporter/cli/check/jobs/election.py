"""Whether the leader of a region is too new, or too patient, to have noticed the death of a client."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

from nomad_exporter.agents.failover import FAILOVER_SECONDS, heartbeat_timeouts_of
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_token_at_fault
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.reply import Reply, Send
from nomad_exporter.nomad.session import Read, Session, T
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.sources.autopilot import ELECTION


@dataclass(frozen=True, slots=True)
class Asker:
    """Asks one agent of a region until a deadline."""

    agent: Snapshot
    options: JobOptions
    send: Send
    clock: Clock
    deadline: Instant

    @property
    def seconds_left(self) -> float:
        """The time until the deadline."""
        return max(0.0, round(self.deadline.since(self.clock()), 2))

    def with_share(self, share: float) -> Asker:
        """Return an asker that has only this share of the remaining time."""
        return replace(self, deadline=self.clock() + self.seconds_left * share)

    def read(self, read: Read[T]) -> T | Failure:
        """Read something other than jobs. If the agent token may not, try the jobs token."""
        outcome = read(Session(self.send, self.clock, self.seconds_left))
        if self.options.has_jobs_token and is_token_at_fault(outcome):
            return read(Session(partial(_send_with_jobs_token, self.send), self.clock, self.seconds_left))
        return outcome

    def get(self, request: JobRequest[T]) -> T | Failure:
        """Send a request about jobs."""
        return JobSession(Session(self.send, self.clock, self.seconds_left), self.options).get(request)


def _send_with_jobs_token(
    send: Send, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, **_: bool
) -> Reply | Failure:
    return send(path, seconds, body_limit, accepts_gzip=accepts_gzip, with_jobs_token=True)


class BlindSpot(NamedTuple):
    """The time in which a client can have died without the leader noticing. Wall times are the leader's."""

    began: Instant
    """A sign of life counts only from then on."""
    noticed_at: Instant
    """When the leader has noticed every client that was dead at the election, or at the start of the check."""
    is_from_grace: bool = False
    """Whether a long ``heartbeat_grace`` decides when that is, and not the election."""


def read_self(asker: Asker) -> AgentSelf | Failure:
    """Return what the agent says about itself. Its poll had only the agent token."""
    return asker.agent[SELF].answer or asker.read(SELF.poll)


def read_blind_spot(asker: Asker, agents: Iterable[AgentSelf], check_began: Instant) -> BlindSpot | Failure:
    """Ask autopilot for the election. Nomad's default settings count unless one of the ``agents`` has longer ones."""
    elected = asker.read(partial(_read_time, asker.clock))
    if isinstance(elected, Failure):
        return elected
    timeouts = heartbeat_timeouts_of(agents)
    if timeouts.after_death() <= FAILOVER_SECONDS:
        return BlindSpot(elected, elected + timeouts.seconds_to_notice)
    # Such a leader is never old enough. A sign of life is then believed for as long as after a usual election.
    age = asker.clock().since(elected)
    seconds_by_grace = check_began.since(elected) + timeouts.after_death()
    return BlindSpot(
        began=elected + max(0.0, age - FAILOVER_SECONDS),
        noticed_at=elected + max(timeouts.seconds_to_notice, seconds_by_grace),
        is_from_grace=seconds_by_grace > timeouts.seconds_to_notice,
    )


def _read_time(clock: Clock, session: Session) -> Instant | Failure:
    elected = session.get(ELECTION)
    if isinstance(elected, Failure):
        return elected
    # The clock of this machine may be wrong, so the date of the reply says how long ago that was.
    now = clock()
    age = (session.date or now.wall) - elected
    return Instant(elected, now.monotonic - age)
