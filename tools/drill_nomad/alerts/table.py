"""The results of a scenario as a table in Markdown: delay, number and text of the notifications for each incident."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from tools.drill_nomad.alerts.notifications import Notification

_HEADER = "| Incident | Result | Receiver | Delay | Notifications | Text |\n| --- | --- | --- | --- | --- | --- |"


class Result(NamedTuple):
    """A judged incident. Its fault has begun at the time ``began`` of the monotonic clock."""

    name: str
    began: float
    notifications: Sequence[Notification]
    misses: Sequence[str]
    seen: Sequence[tuple[float, str]] = ()
    """When the exporter's outputs have said what was expected, and their text."""


def format_results(scenario: str, results: Sequence[Result], seconds: float, loads: Sequence[float]) -> str:
    """Return a heading, one row for each incident and receiver, what the outputs have said, and the misses."""
    watched = f"Watched for {_minutes(seconds)}, at a load of {sum(loads) / len(loads):.1f} (at most {max(loads):.1f})."
    rows = [f"| {' | '.join(cells)} |" for result in results for cells in _rows(result)]
    seen = [f"- {each.name} at {_minutes(at - each.began)}, {text}" for each in results for at, text in each.seen]
    misses = [f"- MISS {result.name}: {miss}" for result in results for miss in result.misses]
    parts = [f"## {scenario}", watched, "\n".join([_HEADER, *rows]), "\n".join(seen), "\n".join(misses)]
    return "\n\n".join(filter(None, parts)) + "\n\n"


def _rows(result: Result) -> list[tuple[str, ...]]:
    verdict = "MISS" if result.misses else "ok"
    rows: list[tuple[str, ...]] = []
    for receiver in sorted({each.receiver for each in result.notifications}):
        received = [each for each in result.notifications if each.receiver == receiver]
        delays = [_minutes(each.at - result.began) + ("" if each.is_firing else " (resolved)") for each in received]
        count = sum(each.is_firing for each in received)
        rows.append((result.name, verdict, receiver, ", ".join(delays), str(count), _text(received[0])))
    return rows or [(result.name, verdict, "", "", "0", "")]


def _text(notification: Notification) -> str:
    names = sorted({alert.labels["alertname"] for alert in notification.alerts})
    return f"{', '.join(names)}: {notification.text}".replace("|", r"\|")


def _minutes(seconds: float) -> str:
    sign = "-" if seconds < 0 else ""
    return "{}{}:{:02}".format(sign, *divmod(round(abs(seconds)), 60))
