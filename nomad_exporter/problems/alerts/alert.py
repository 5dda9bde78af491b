"""An alert as a value."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from hashlib import blake2s
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts.row import AlertRow, Topic
from nomad_exporter.problems.problem import Problem

Labels = tuple[tuple[str, str], ...]

_OF_EVERY_ALERT = ("alert", "severity", "nomad_cluster")
_OF_A_JOB = ("nomad_region", "nomad_namespace", "nomad_job")
_OF_OTHER_SUBJECTS = ("nomad_region", "nomad_fault", "agent", "member", "driver", "reason", "kind")
_JUDGED_BY = ("topic", "scope")


class Aside(StrEnum):
    """Why another exporter may need longer to judge an alert than others of its name. See ``coverage.py``."""

    UNKNOWN_JOB = "unknown jobs"
    RECURRING = "recurring"
    BESIDE_CAUSE = "beside a cause"

    def mark(self, topic_or_scope: str) -> str:
        """Return the topic or the scope of the alerts that are set aside for this reason."""
        return f"{topic_or_scope}, {self}"


class AlertKey(NamedTuple):
    """What has a wait of its own. Keys that differ only in their ``part`` are served as one alert."""

    row: AlertRow
    region: RegionKey
    subject: str
    severity: str
    part: str = ""


class Alert(NamedTuple):
    """An alert that is due, or that waits to begin."""

    problem: Problem
    """The last problem that the alert was about."""

    first_seen: Instant
    last_seen: Instant
    """When the alert last had a problem."""

    is_old: bool
    """Whether the exporter's first look has found the problem, so that a predecessor may have called the alert due."""

    labels: Labels = ()
    """The labels, which stay once the alert has begun. While it waits, only an old alert has labels."""

    due_at: float = 0.0
    """The Unix time at which the exporter last saw the fault, or that its all-clear is not due."""

    has_begun: bool = False
    """Whether the alert is due."""

    is_held_back: bool = False
    """Whether the wait is over, but the alert has not begun because its cause is due."""

    aside: Aside | None = None
    """Why the alert is judged apart from the other alerts of its name, or None if it is not."""

    @property
    def is_waiting(self) -> bool:
        """Whether the alert's own wait is not over yet."""
        return not self.has_begun and not self.is_held_back

    @property
    def series(self) -> Labels:
        """The labels of the alert's series. The rules drop ``topic`` and ``scope``, so these two can change."""
        if self.aside is None:
            return self.labels
        return tuple((name, self.aside.mark(value) if name in _JUDGED_BY else value) for name, value in self.labels)


def id_of(labels: Mapping[str, str]) -> str:
    """Return the label ``id``, which is equal for all exporters that report the same fault.

    It depends only on labels that the rules keep. Otherwise two alerts of a rule could have equal labels, which fails
    the whole rule. It leaves out what a restarted exporter may not know, such as the region of a dead agent.
    """
    subject: tuple[str, ...] = _OF_OTHER_SUBJECTS
    if labels.get("nomad_job"):
        subject = _OF_A_JOB
    elif labels.get("agent") and labels["topic"] == Topic.AGENTS:
        subject = ("agent",)
    values = [labels.get(name, "") for name in (*_OF_EVERY_ALERT, *subject)]
    return blake2s(ascii(list(map(str, values))).encode(), digest_size=8).hexdigest()
