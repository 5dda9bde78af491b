"""Whether the leader of a region is too new to have noticed the death of a client."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

from nomad_exporter.agents.failover import seconds_to_notice
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cluster.jobs.read.options import JobOptions
from nomad_exporter.cluster.jobs.read.session import JobRequest, JobSession, is_token_at_fault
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


class Election(NamedTuple):
    """The election of the present leader."""

    at: Instant
    """Its wall time is that of the leader's clock."""
    noticed_at: Instant
    """When the leader has noticed every client that was dead at the election."""


def read_self(asker: Asker) -> AgentSelf | Failure:
    """Return what the agent says about itself. Its poll had only the agent token."""
    return asker.agent[SELF].answer or asker.read(SELF.poll)


def read_election(asker: Asker, agents: Iterable[AgentSelf]) -> Election | Failure:
    """Ask autopilot for the election. Nomad's default settings count unless one of the ``agents`` has longer ones."""
    elected = asker.read(partial(_read_time, asker.clock))
    if isinstance(elected, Failure):
        return elected
    return Election(elected, elected + seconds_to_notice(agents))


def _read_time(clock: Clock, session: Session) -> Instant | Failure:
    elected = session.get(ELECTION)
    if isinstance(elected, Failure):
        return elected
    # The clock of this machine may be wrong, so the date of the reply says how long ago that was.
    now = clock()
    age = (session.date or now.wall) - elected
    return Instant(elected, now.monotonic - age)
