"""Reports as lines in the format of a Nagios plugin.

Most monitoring systems show only the first line, and cut off long output. So put the worst report first, and the
remedies after all reports.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import OK_REASON, Report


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
