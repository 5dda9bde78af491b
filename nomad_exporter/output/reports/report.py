"""Reports: the answer to a question about an agent, a cluster, a region or a job, as a JSON object or as lines.

As lines, reports have the format of a Nagios plugin. Most monitoring systems show only the first line, and cut off long
output. So put the worst report first, and the remedies after all reports.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from types import MappingProxyType
from typing import Any, NamedTuple

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy

OK_REASON = "ok"
"""The reason of a yes that needs no explanation."""


class CheckState(IntEnum):
    """The result of a check, as Nagios names it. The value is the exit code."""

    OK = 0
    WARNING = 1
    CRITICAL = 2
    UNKNOWN = 3


_SEVERITY = (CheckState.CRITICAL, CheckState.UNKNOWN, CheckState.WARNING, CheckState.OK)
"""The states, the worst first. This order differs from the order of the exit codes."""


class Report(NamedTuple):
    """The answer to a question, with the values behind it."""

    name: str
    """What the report is about, for people."""
    state: CheckState
    reason: str
    """A value from one of the closed lists of reasons, such as ``VerdictReason`` or ``JobState``."""
    message: str
    remedy: Remedy = NO_REMEDY
    labels: Mapping[str, str | None] = MappingProxyType({})
    """The JSON keys that say what the report is about."""
    details: Mapping[str, Any] = MappingProxyType({})
    ages: Mapping[str, float] | None = None
    """The ages in seconds of the data behind the answer, by source. If None, the JSON object has no such key."""
    failure: str = ""
    """The description of the failed poll that caused the answer. Empty if no failed poll did."""
    is_message_fragment: bool = False
    """Whether the message makes sense only after the name, as ``0 of 2 running.`` does."""

    @property
    def ok(self) -> bool:
        """Whether the answer is yes."""
        return self.state is CheckState.OK

    @property
    def full_message(self) -> str:
        """The message for a place that does not show the name."""
        if self.is_message_fragment:
            return f"{self.name}: {self.message}"
        return self.message


def worst_first(reports: Iterable[Report]) -> list[Report]:
    """Return the reports, the worst first. Reports with the same state keep their order."""
    return sorted(reports, key=lambda report: _SEVERITY.index(report.state))


def downgrade(report: Report) -> Report:
    """Return the report with WARNING instead of CRITICAL, as ``check --warn`` prints it."""
    if report.state is CheckState.CRITICAL:
        return report._replace(state=CheckState.WARNING)
    return report


def to_dict(report: Report) -> Mapping[str, Any]:
    """Return a report as a JSON object, with ages rounded to milliseconds."""
    result: dict[str, Any] = {
        "ok": report.ok,
        **report.labels,
        "reason": report.reason,
        "message": report.full_message,
        "remedy": str(report.remedy),
        "details": dict(report.details),
    }
    if report.ages is not None:
        result["ages"] = {source: round(age, 3) for source, age in report.ages.items()}
    return result


def report_lines(question: str, reports: Iterable[Report]) -> list[str]:
    """Return one line for each report, in the given order and without remedies.

    A line looks like ``CRITICAL s2 ready: no_leader: The server's health check fails: No cluster leader.``
    """
    return [to_plain_text(_report_line(question, report)) for report in reports]


def _report_line(question: str, report: Report) -> str:
    subject = f"{report.state.name} {report.name} {question}"
    if report.reason == OK_REASON:
        return f"{subject}: {report.message}"
    return f"{subject}: {report.reason}: {report.message}"


def remedy_lines(reports: Sequence[Report]) -> list[str]:
    """Return an indented line for each remedy of the reports that are not ok.

    Reports with the same advice share a line, whose first look is about the first of these reports. With several
    reports, each line names the reports that its remedy is for.
    """
    groups: dict[Remedy | str, list[Report]] = {}
    for report in reports:
        if report.ok:
            continue
        # An action must be taken for each subject, so the command for one subject cannot stand for the others.
        key = report.remedy if report.remedy.is_action else report.remedy.advice
        groups.setdefault(key, []).append(report)
    lines = []
    for group in groups.values():
        title = "Remedy"
        if len(reports) > 1:
            title += f" for {format_list([report.name for report in group])}"
        remedy = group[0].remedy if len(group) == 1 else group[0].remedy.for_several()
        lines.append(to_plain_text(f"  {title}: {remedy}"))
    return lines


def join_lines(lines: Sequence[str], performance_data: str) -> str:
    """Return the lines as one text. The first line ends with the ``performance_data``, unless they are empty."""
    first_line, *other_lines = lines
    if performance_data:
        first_line += f" | {performance_data}"
    return "\n".join([first_line, *other_lines])


def to_plain_text(text: str) -> str:
    """Return ``text`` as one printable line without a vertical bar."""
    # Nagios parses the text after a vertical bar as performance data.
    return printable(text).replace("|", "/")
