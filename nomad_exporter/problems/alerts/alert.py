"""An alert as a value."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts.table import AlertRow
from nomad_exporter.problems.problem import Problem

Labels = tuple[tuple[str, str], ...]


class AlertKey(NamedTuple):
    """What tells an alert from all others."""

    row: AlertRow
    region: RegionKey
    subject: str
    severity: str


class Alert(NamedTuple):
    """An alert that is due, or that waits to begin."""

    problem: Problem
    """The last problem that the alert was about."""

    first_seen: Instant
    is_old: bool
    """Whether the exporter's first look has found the problem, so that a predecessor may have called the alert due."""

    labels: Labels = ()
    """The labels of its series. They are empty until the alert is pending or begins, and stay once it has begun."""

    due_at: float = 0.0
    """The Unix time at which the exporter last saw that the alert is due or pending."""

    has_begun: bool = False
    """Whether the wait is over, so that the alert is due."""

    pending_at: Instant | None = None
    """When the alert was last pending."""
