"""The notifications that were sent, those that should be, and the difference. Nothing here reads a clock."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

TICKETS = "tickets"
PAGER = "pager"
TEAM = "shop"
"""The receiver of the team route in ``alertmanager.yml``, and the value of ``team`` in the ``meta`` of its jobs."""

ALL_CLEAR_SECONDS = 240.0
"""The deadline for the all-clear, from the moment at which the exporter has seen the repair."""

MAX_TITLE_LENGTH = 120
MAX_TEXT_LENGTH = 3500

ALERTS_TEMPLATE = (
    '{{ range .Alerts }}{ {{ range .Labels.SortedPairs }}{{ printf "%q: %q" .Name .Value }}, {{ end }}'
    '"status": "{{ .Status }}", "summary": {{ printf "%q" .Annotations.summary }} }\n{{ end }}'
)
"""The template of Alertmanager for the ``footer`` of a message, with one line of JSON for each alert."""

Labels = Mapping[str, str]


class Alert(NamedTuple):
    """One alert of a notification."""

    labels: Labels
    summary: str
    is_firing: bool = True


class Notification(NamedTuple):
    """What one receiver got at the time ``at`` of the monotonic clock."""

    at: float
    receiver: str
    title: str
    text: str
    alerts: Sequence[Alert]

    @property
    def firing(self) -> list[Alert]:
        """The alerts that have not ended. An all-clear has none."""
        return [alert for alert in self.alerts if alert.is_firing]

    def says(self, pattern: str) -> bool:
        """Return whether a summary states something, and the text shows it or counts the alerts that do not fit."""
        # The text alone is not enough, because its advice lists possible causes.
        if not any(re.search(pattern, alert.summary) for alert in self.firing):
            return False
        return bool(re.search(pattern, self.text) or re.search(r"Alertmanager lists \d+ more", self.text))


@dataclass(frozen=True, slots=True)
class ExpectedMessages:
    """Who must be told. Each receiver in ``texts`` gets one warning and one all-clear, and the others get nothing."""

    texts: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """For each receiver, the regular expressions that its warning must match."""
    within: float = 180.0
    """The seconds from the start of the fault until the warnings."""
    subject: str = ""
    """The regular expression that every title must match, so that the all-clear is recognized as the warning's end."""
    cause: str = ""
    """The regular expression that the title of the first warning must also match."""
    still_broken: Sequence[str] = ()
    """The jobs that a partial repair leaves broken. If there are any, a second warning must be about just these."""


class FaultTimes(NamedTuple):
    """The times of a fault, on the monotonic clock."""

    began: float
    repaired: float | None = None
    """When the repair has begun."""
    seen_repaired: float | None = None
    """When the exporter was first found without a problem of this fault, after the repair had begun."""


def parse_slack_message(body: Mapping[str, Any], at: float) -> Notification:
    """Return the notification in the body of a request from Alertmanager."""
    [message] = body["attachments"]
    alerts = []
    for line in message["footer"].splitlines():
        labels = json.loads(line)
        summary = " ".join(labels.pop("summary").split())
        # The template shows an alert as ended as soon as its summary says so.
        is_firing = labels.pop("status") == "firing" and not summary.startswith("Ended: ")
        alerts.append(Alert(labels, summary, is_firing))
    return Notification(at, body["channel"], message["title"], message["text"], alerts)


def find_owners(series: Sequence[Labels], subjects: Sequence[Collection[str]]) -> list[int]:
    """Return the indexes of the collections of jobs and agents that alerts or problems are about, or else the last."""
    names = set()
    for labels in series:
        job, _, _ = labels.get("nomad_job", "").partition("/")
        member, _, _ = labels.get("member", "").partition(".")
        names |= {job, member, labels.get("agent", "")}
    return [index for index, each in enumerate(subjects) if names.intersection(each)] or [len(subjects) - 1]


def share_out(notifications: Sequence[Notification], subjects: Sequence[Collection[str]]) -> list[list[Notification]]:
    """Return the notifications about each collection of subjects. The last also gets those that are about none."""
    shares: list[list[Notification]] = [[] for _ in subjects]
    for notification in notifications:
        for index in find_owners([alert.labels for alert in notification.alerts], subjects):
            shares[index].append(notification)
    return shares


def find_misses(expected: ExpectedMessages, notifications: Sequence[Notification], times: FaultTimes) -> list[str]:
    """Return how the notifications about a fault miss the expectation."""
    misses = []
    if expected.texts and times.seen_repaired is None:
        misses.append("the exporter has not seen the repair")
    for receiver in sorted({*expected.texts, *(each.receiver for each in notifications)}):
        received = [each for each in notifications if each.receiver == receiver]
        misses += [f"{receiver} {miss}" for miss in _misses_of_receiver(expected, receiver, received, times)]
    return misses


def _misses_of_receiver(
    expected: ExpectedMessages, receiver: str, received: Sequence[Notification], times: FaultTimes
) -> Iterator[str]:
    story = ", ".join("warning" if each.firing else "all-clear" for each in received) or "nothing"
    if receiver not in expected.texts:
        yield f"must get nothing (got {story})"
        return
    wanted = "warning, warning, all-clear" if expected.still_broken else "warning, all-clear"
    if story != wanted:
        yield f"must get {wanted} (got {story})"

    warnings = [each for each in received if each.firing]
    if warnings:
        yield from _misses_of_first_warning(expected, warnings[0], times)
    if expected.still_broken:
        for warning in warnings[1:]:
            yield from _misses_of_update(expected, warning)
    for notification in received:
        yield from _misses_of_form(notification)
        yield from _misses_of_title(expected, notification, is_first=notification is received[0])
        if not notification.firing:
            yield from _misses_of_all_clear(notification, times)


def _misses_of_first_warning(expected: ExpectedMessages, warning: Notification, times: FaultTimes) -> Iterator[str]:
    delay = warning.at - times.began
    if not 0 <= delay <= expected.within:
        yield f"must be notified within {expected.within:.0f}s (got {delay:.0f}s)"
    missing = [pattern for pattern in expected.texts[warning.receiver] if not warning.says(pattern)]
    if missing:
        yield f"was not told: {', '.join(missing)}"
    resolved = {alert.labels["alertname"] for alert in warning.alerts if not alert.is_firing}
    if resolved:
        yield f"was told that the lasting fault is resolved ({', '.join(sorted(resolved))})"


def _misses_of_update(expected: ExpectedMessages, warning: Notification) -> Iterator[str]:
    jobs = {alert.labels.get("nomad_job", "") for alert in warning.firing}
    if jobs != set(expected.still_broken) or not all(map(warning.says, expected.still_broken)):
        still_broken = ", ".join(expected.still_broken)
        yield f"must be told that only {still_broken} is still broken (got {', '.join(sorted(jobs))})"


def _misses_of_all_clear(all_clear: Notification, times: FaultTimes) -> Iterator[str]:
    if times.repaired is None or all_clear.at < times.repaired:
        yield "got an all-clear before the repair"
    elif times.seen_repaired is not None:
        delay = all_clear.at - times.seen_repaired
        if not 0 <= delay <= ALL_CLEAR_SECONDS:
            yield f"must get the all-clear within {ALL_CLEAR_SECONDS:.0f}s (got {delay:.0f}s)"


def _misses_of_title(expected: ExpectedMessages, notification: Notification, *, is_first: bool) -> Iterator[str]:
    detail = expected.cause if is_first else "|".join(expected.still_broken)
    for pattern in (expected.subject, detail):
        if not re.search(pattern, notification.title):
            yield f"must get a title with {pattern} (got {notification.title})"


def _misses_of_form(notification: Notification) -> Iterator[str]:
    if not notification.firing:
        prefix = "[ENDED]"
    elif any(alert.labels.get("severity") == "critical" for alert in notification.firing):
        prefix = "[CRITICAL]"
    else:
        prefix = "[WARNING]"
    if not notification.title.startswith(prefix):
        yield f"must get a title that begins with {prefix} (got {notification.title})"
    if len(notification.title) > MAX_TITLE_LENGTH:
        yield f"must get a title of at most {MAX_TITLE_LENGTH} characters (got {len(notification.title)})"
    if not 0 < len(notification.text) <= MAX_TEXT_LENGTH:
        yield f"must get a text of 1 to {MAX_TEXT_LENGTH} characters (got {len(notification.text)})"
