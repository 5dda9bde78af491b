"""What is known about the jobs of a region and their service checks at this moment, and why the rest is not."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.judge.verdict import JudgedJobs, Tally
from nomad_exporter.jobs.read.check_results import Omission, RegionChecks
from nomad_exporter.jobs.read.model import Obstacle
from nomad_exporter.jobs.read.session import OBSTACLES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy


class GapReason(StrEnum):
    """Why the jobs of a region have no verdicts. The value is the ``reason`` of a report."""

    NOT_MONITORED = "not_monitored"
    """Jobs are switched off, no token has ``list-jobs``, or Nomad is too old."""
    UNREAD = "unread"
    """No read has succeeded yet."""
    OUTDATED = "outdated"
    """The newest successful read is too old."""
    CHECKS_UNKNOWN = "checks_unknown"
    """The jobs have verdicts, but the results of some of their service checks could not be read."""


@dataclass(frozen=True, slots=True)
class JobsGap:
    """The absence of verdicts about the jobs of a region."""

    reason: GapReason
    cause: str
    """A fragment, such as ``no valid token has the capability list-jobs``."""
    remedy: Remedy


@dataclass(frozen=True, slots=True)
class RegionJobs:
    """The jobs of one region."""

    region: RegionKey
    known: JudgedJobs | JobsGap
    age: float | None = None
    """The seconds since the newest successful read, or None if there was none."""

    outdated: JudgedJobs | None = None
    """The last verdicts, if they are too old to answer a question."""

    checks_age: float | None = None
    """The seconds since the oldest known result of a service check was read, or None if no result is known."""

    is_expected: bool = False
    """Whether an obstacle is a fault, because the user has asked for jobs, or because they could be read before."""

    skew: int = 0
    """By how many seconds Nomad's clock, which dates the verdicts, is ahead of the exporter's clock."""

    @property
    def last_known(self) -> JudgedJobs | None:
        """The newest verdicts, even if they are out of date."""
        return self.known if isinstance(self.known, JudgedJobs) else self.outdated

    def read_at(self, now: Instant) -> float:
        """Return the Unix time of the newest verdicts, by the exporter's clock."""
        return now.wall - (self.age or 0.0)


SWITCHED_OFF = JobsGap(GapReason.NOT_MONITORED, "they are switched off", Remedy("To monitor jobs, set --poll.jobs."))

NOT_SWITCHED_ON = JobsGap(
    GapReason.NOT_MONITORED,
    "they are read by default only if servers and clients are discovered",
    Remedy("To monitor jobs, set --poll.jobs."),
)

_FIRST_READ = JobsGap(GapReason.UNREAD, "the first read has not ended", Remedy("Wait a few seconds."))

_NO_SERVER_REMEDY = Remedy(
    "Check that the exporter monitors a server of the region, that its polls succeed, and that the servers have a "
    "leader (nomad server members)."
)


def obstacle_gap(obstacle: Obstacle) -> JobsGap:
    """Return the gap of a region in which an obstacle keeps the exporter from reading jobs."""
    failure = OBSTACLES[obstacle]
    return JobsGap(GapReason.NOT_MONITORED, failure.detail, Remedy(failure.remedy))


def failure_gap(failure: Failure, reason: GapReason = GapReason.UNREAD) -> JobsGap:
    """Return the gap of a region whose jobs could not be read."""
    if failure in OBSTACLES.values():
        return JobsGap(GapReason.NOT_MONITORED, failure.detail, Remedy(failure.remedy))
    return JobsGap(reason, f"the read has failed ({describe_failure(failure)})", Remedy(failure_remedy(failure)))


def waiting_gap(reason: GapReason, *, can_ask_server: bool) -> JobsGap:
    """Return the gap of a region whose jobs are unread or outdated, although no read has failed."""
    if not can_ask_server:
        return JobsGap(reason, "no monitored server is known to reach a leader", _NO_SERVER_REMEDY)
    if reason is GapReason.UNREAD:
        return _FIRST_READ
    return JobsGap(reason, "the next read has not ended", Remedy("Wait for the next read (--poll.jobs-interval)."))


class OmissionRow(NamedTuple):
    """What is not monitored and why, and how to change that."""

    message: str
    advice: str


OMISSIONS: Mapping[Omission, OmissionRow] = {
    Omission.ACLS: OmissionRow(
        "Nomad's own service checks are not monitored, because that is off by default with ACLs.",
        "To monitor Nomad's checks, set --poll.nomad-checks. Clients then receive the jobs token.",
    ),
    Omission.SWITCHED_OFF: OmissionRow(
        "Nomad's own service checks are not monitored, because they are switched off.",
        "To monitor Nomad's checks, set --poll.nomad-checks. With ACLs, clients then receive the jobs token.",
    ),
    Omission.NO_CONSUL: OmissionRow(
        "Service checks in Consul are not monitored.",
        "To monitor Consul's checks, set --consul.address.",
    ),
    Omission.OTHER_CONSUL: OmissionRow(
        "Service checks in Consul are not monitored, because Consul lists no allocation of the region.",
        "Let the Consul token read all services. If the region uses another Consul datacenter, give the region its "
        "own exporter.",
    ),
}

_WAIT = Remedy("Wait for the next reads. If a check was failing when it was first read, it must run a second time.")


class UnknownChecks(NamedTuple):
    """Results that should be known, and are not."""

    subject: str
    """Whose results are unknown, such as ``2 allocations``."""
    failure: Failure | None
    """None if the exporter only needs more reads, as it does after its start."""

    @property
    def cause(self) -> str:
        """A fragment that says which results are unknown, and why."""
        if self.failure is None:
            return f"the checks of {self.subject} have not been read often enough yet"
        return f"the checks of {self.subject} cannot be read ({self.failure})"

    @property
    def remedy(self) -> Remedy:
        """What to do."""
        return Remedy(failure_remedy(self.failure)) if self.failure else _WAIT


def find_unknown_checks(checks: RegionChecks, tally: Tally) -> UnknownChecks | None:
    """Return what is unknown about the checks of the jobs in a ``tally``, or None if nothing is unknown."""
    if tally.can_have_checks and not checks.is_current:
        return UnknownChecks("all allocations", checks.failure)
    if not tally.with_unknown_checks:
        return None
    return UnknownChecks(format_count(tally.unknown_checks, "allocation"), tally.with_unknown_checks[0].checks.failure)
