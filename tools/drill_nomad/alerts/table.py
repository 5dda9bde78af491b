"""The results of a scenario as a table in Markdown: each repair and each notification, with its time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from tools.drill_nomad.alerts.notifications import FaultTimes, Notification

_HEADER = "| Incident | Result | Time | Receiver | Title or event |\n| --- | --- | --- | --- | --- |"


class Result(NamedTuple):
    """A judged incident."""

    name: str
    times: FaultTimes
    notifications: Sequence[Notification]
    misses: Sequence[str]
    seen: Sequence[tuple[float, str]] = ()
    """When the exporter's outputs have said what was expected, and their text."""


def format_results(scenario: str, results: Sequence[Result], seconds: float, loads: Sequence[float]) -> str:
    """Return a heading, the rows of each incident, what the outputs have said, and the misses."""
    watched = f"Watched for {_minutes(seconds)}, at a load of {sum(loads) / len(loads):.1f} (at most {max(loads):.1f})."
    rows = [f"| {' | '.join(cells)} |" for result in results for cells in _rows(result)]
    seen = [f"- {each.name} at {_minutes(at - each.times.began)}, {text}" for each in results for at, text in each.seen]
    misses = [f"- MISS {result.name}: {miss}" for result in results for miss in result.misses]
    parts = [f"## {scenario}", watched, "\n".join([_HEADER, *rows]), "\n".join(seen), "\n".join(misses)]
    return "\n\n".join(filter(None, parts)) + "\n\n"


def _rows(result: Result) -> Sequence[tuple[str, ...]]:
    verdict = "MISS" if result.misses else "ok"
    times = result.times
    events = [(each.at, each.receiver, each.title.replace("|", r"\|")) for each in result.notifications]
    if times.repaired is not None:
        events.append((times.repaired, "", "the repair begins"))
    if times.seen_repaired is not None:
        events.append((times.seen_repaired, "", "the exporter has seen the repair"))
    rows = [(result.name, verdict, _minutes(at - times.began), receiver, text) for at, receiver, text in sorted(events)]
    return rows or [(result.name, verdict, "", "", "no notification")]


def _minutes(seconds: float) -> str:
    sign = "-" if seconds < 0 else ""
    return "{}{}:{:02}".format(sign, *divmod(round(abs(seconds)), 60))
