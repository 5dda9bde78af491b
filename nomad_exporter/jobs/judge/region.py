"""What is known about the jobs of a region at this moment: their verdicts, or the reason why there are none."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.model import Obstacle
from nomad_exporter.jobs.read.obstacles import OBSTACLES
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
