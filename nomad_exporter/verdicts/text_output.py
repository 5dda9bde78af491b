"""Reports as the lines that ``check`` prints."""

from __future__ import annotations

from collections.abc import Sequence

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import SEVERITY, Report


def format_lines(question: str, reports: Sequence[Report]) -> str:
    """Return one line per report, the worst first, then one indented line per remedy.

    Such as ``CRITICAL s2 ready: no_leader: The server's health check fails: No cluster leader.`` The first line ends
    with performance data, if there are any.
    """
    # Most monitoring systems show only the first line, and cut off long output: the reports come before the remedies.
    ordered = worst_first(reports)
    lines = [
        f"{report.state.name} {report.name} {question}: {reason}{report.verdict.message}"
        for report in ordered
        for reason in ["" if report.verdict.reason is VerdictReason.OK else f"{report.verdict.reason}: "]
    ]
    first, *others = map(to_plain_text, [*lines, *_remedies(ordered)])
    return "\n".join([first + _performance_data(question, reports), *others])


def _performance_data(question: str, reports: Sequence[Report]) -> str:
    """Return the numbers of voters for Nagios, after a bar; those of several clusters have the clusters' names.

    The text is empty if the reports are about agents that do not agree on one cluster.
    """
    if question != Question.QUORUM:
        return ""
    is_named = len(reports) > 1 and "nomad_region" in reports[0].labels
    numbers = dict.fromkeys(filter(None, (_voter_numbers(report, is_named) for report in reports)))
    return f" | {' '.join(numbers)}" if len(numbers) == 1 or (numbers and is_named) else ""


def _voter_numbers(report: Report, is_named: bool) -> str:
    names = (name for name in ("voters", "healthy", "quorum_size") if name in report.details)
    if not is_named:
        return " ".join(f"{name}={report.details[name]}" for name in names)
    cluster = to_plain_text(report.name).replace("'", "''")
    return " ".join(f"'{cluster} {name}'={report.details[name]}" for name in names)


def _remedies(reports: Sequence[Report]) -> list[str]:
    """Return a line for each remedy, with the names that it is for unless there is only one report."""
    names: dict[str, list[str]] = {}
    for report in reports:
        if not report.verdict.ok:
            names.setdefault(report.verdict.remedy, []).append(report.name)
    if len(reports) == 1:
        return [f"  Remedy: {remedy}" for remedy in names]
    return [f"  Remedy for {format_list(failing)}: {remedy}" for remedy, failing in names.items()]


def worst_first(reports: Sequence[Report]) -> list[Report]:
    """Return the reports, the worst first."""
    return sorted(reports, key=lambda report: SEVERITY.index(report.state))


def to_plain_text(text: str) -> str:
    """Return ``text`` in one printable line without the bar."""
    # Nagios parses the text after a bar as performance data.
    return printable(text).replace("|", "/")
