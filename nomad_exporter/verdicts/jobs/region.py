"""What is known about the jobs of a region at this moment: their verdicts, or the reason why there are none."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.verdicts.jobs.verdict import JudgedJobs


class GapReason(StrEnum):
    """Why the jobs of a region have no verdicts. The value is the ``reason`` of a report."""

    NOT_MONITORED = "not_monitored"
    """Jobs are switched off, the token lacks ``list-jobs``, or Nomad is too old."""
    UNREAD = "unread"
    """No read has succeeded yet."""
    OUTDATED = "outdated"
    """The newest successful read is too old."""


@dataclass(frozen=True, slots=True)
class JobsGap:
    """The absence of verdicts about the jobs of a region."""

    reason: GapReason
    cause: str
    """A fragment, such as ``the token lacks the capability list-jobs``."""
    remedy: str


@dataclass(frozen=True, slots=True)
class RegionJobs:
    """The jobs of one region."""

    region: RegionKey
    known: JudgedJobs | JobsGap
    age: float | None = None
    """The seconds since the newest successful read, or None if there was none."""
