"""The notifications that were sent, those that should be, and the difference. Nothing here reads a clock."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

TICKETS = "tickets"
PAGER = "pager"
TEAM = "shop"
"""The receiver of the team route in ``alertmanager.yml``, and the value of ``team`` in the ``meta`` of its jobs."""


class Alert(NamedTuple):
    """One alert of a notification."""

    labels: Mapping[str, str]
    summary: str
    is_firing: bool = True

    def is_about(self, subjects: Collection[str]) -> bool:
        """Return whether the alert is about one of these jobs or agents, or about a run of such a job."""
        job, _, _ = self.labels.get("nomad_job", "").partition("/")
        member, _, _ = self.labels.get("member", "").partition(".")
        return any(name in subjects for name in (job, member, self.labels.get("agent", "")))


class Notification(NamedTuple):
    """What one receiver got at the time ``at`` of the monotonic clock."""

    at: float
    receiver: str
    alerts: Sequence[Alert]

    @property
    def text(self) -> str:
        """The summaries of the firing alerts. Descriptions are left out, because their advice lists possible causes."""
        return " ".join(alert.summary for alert in self.alerts if alert.is_firing)

    @property
    def is_firing(self) -> bool:
        """Whether the notification says more than that its alerts are resolved."""
        return any(alert.is_firing for alert in self.alerts)


@dataclass(frozen=True, slots=True)
class Told:
    """Who must be told about an incident. Each receiver in ``texts`` gets one notification, and the others get none."""

    texts: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """For each receiver, the regular expressions that its text must match."""
    within: float = 180.0
    """The seconds from the start of the fault until the notifications."""
    is_mended: bool = False
    """Whether the fault ends during the scenario. Otherwise none of its alerts may resolve."""
    mended_after: float | None = None
    """If set, each receiver must be told that the fault is resolved, and not before it has lasted so many seconds."""


def parse_webhook(body: Mapping[str, Any], at: float) -> Notification:
    """Return the notification in the body of a request from Alertmanager."""
    alerts = [
        Alert(each["labels"], " ".join(each["annotations"].get("summary", "").split()), each["status"] == "firing")
        for each in body["alerts"]
    ]
    return Notification(at, body["receiver"], alerts)


def share_out(notifications: Sequence[Notification], subjects: Sequence[Collection[str]]) -> list[list[Notification]]:
    """Return the notifications about each collection of subjects. The last also gets those that are about none."""
    shares: list[list[Notification]] = [[] for _ in subjects]
    for notification in notifications:
        owners = [
            share
            for share, names in zip(shares, subjects, strict=True)
            if any(alert.is_about(names) for alert in notification.alerts)
        ]
        for share in owners or shares[-1:]:
            share.append(notification)
    return shares


def find_misses(told: Told, notifications: Sequence[Notification], began: float) -> list[str]:
    """Return how the notifications about a fault miss the expectation. ``began`` is a time of their clock."""
    misses = []
    for receiver in sorted({*told.texts, *(each.receiver for each in notifications)}):
        received = [each for each in notifications if each.receiver == receiver]
        misses += [f"{receiver} {miss}" for miss in _misses_of_receiver(told, receiver, received, began)]
    return misses


def _misses_of_receiver(told: Told, receiver: str, received: Sequence[Notification], began: float) -> list[str]:
    misses = []
    firing = [each for each in received if each.is_firing]
    is_wanted = receiver in told.texts
    if is_wanted and len(firing) != 1:
        misses.append(f"must get one notification (got {len(firing)})")
    if firing and not is_wanted:
        misses.append(f"must get no notification (got {len(firing)})")
    resolved = {alert.labels["alertname"] for each in received for alert in each.alerts if not alert.is_firing}
    if resolved and not told.is_mended:
        misses.append(f"was told that the lasting fault is resolved ({', '.join(sorted(resolved))})")
    if is_wanted and told.mended_after is not None:
        ends = [each.at - began for each in received if not each.is_firing]
        if not ends or ends[0] < told.mended_after:
            misses.append(f"must be told of the end after the repair at {told.mended_after:.0f}s")
    if firing and is_wanted:
        delay = firing[0].at - began
        if not 0 <= delay <= told.within:
            misses.append(f"must be notified within {told.within:.0f}s (got {delay:.0f}s)")
        missing = [pattern for pattern in told.texts[receiver] if not re.search(pattern, firing[0].text)]
        if missing:
            misses.append(f"was not told: {', '.join(missing)}")
    return misses
