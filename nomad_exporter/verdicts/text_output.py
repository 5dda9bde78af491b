"""Reports as the lines that ``check`` prints."""

from __future__ import annotations

from collections.abc import Sequence

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import SEVERITY, Report

_VOTER_DETAILS = ("voters", "healthy", "quorum_size")
"""The details of a quorum report that become performance data for Nagios."""


def format_lines(question: str, reports: Sequence[Report]) -> str:
    """Return one line per report, the worst first, followed by one indented line per remedy.

    A report looks like ``CRITICAL s2 ready: no_leader: The server's health check fails: No cluster leader.`` The first
    line ends with performance data, if there are any.
    """
    # Most monitoring systems show only the first line, and cut off long output. So the reports precede the remedies.
    ordered = worst_first(reports)
    lines = [_report_line(question, report) for report in ordered]
    lines.extend(_remedy_lines(ordered))
    lines = [to_plain_text(line) for line in lines]
    performance_data = _performance_data(question, reports)
    if performance_data:
        lines[0] += f" | {performance_data}"
    return "\n".join(lines)


def _report_line(question: str, report: Report) -> str:
    subject = f"{report.state.name} {report.name} {question}"
    verdict = report.verdict
    if verdict.reason is VerdictReason.OK:
        return f"{subject}: {verdict.message}"
    return f"{subject}: {verdict.reason}: {verdict.message}"


def _performance_data(question: str, reports: Sequence[Report]) -> str:
    """Return the numbers of voters as performance data for Nagios, or an empty text.

    With reports on several clusters, each label begins with the name of its cluster. With reports on agents, there are
    performance data only if all agents report the same numbers.
    """
    if question != Question.QUORUM:
        return ""
    has_several_clusters = len(reports) > 1 and "nomad_region" in reports[0].labels
    texts = [_voter_numbers(report, has_several_clusters) for report in reports]
    distinct_texts = dict.fromkeys(text for text in texts if text)
    if len(distinct_texts) > 1 and not has_several_clusters:
        return ""
    return " ".join(distinct_texts)


def _voter_numbers(report: Report, has_several_clusters: bool) -> str:
    """Return the performance data of one report, such as ``voters=3 healthy=3 quorum_size=2``."""
    items = []
    for name in _VOTER_DETAILS:
        if name not in report.details:
            continue
        label = name
        if has_several_clusters:
            label = _quote_label(f"{to_plain_text(report.name)} {name}")
        items.append(f"{label}={report.details[name]}")
    return " ".join(items)


def _quote_label(label: str) -> str:
    escaped = label.replace("'", "''")
    return f"'{escaped}'"


def _remedy_lines(reports: Sequence[Report]) -> list[str]:
    """Return one line for each remedy. With several reports, each line names the reports that its remedy is for."""
    names_by_remedy: dict[str, list[str]] = {}
    for report in reports:
        if not report.verdict.ok:
            names_by_remedy.setdefault(str(report.verdict.remedy), []).append(report.name)
    if len(reports) == 1:
        return [f"  Remedy: {remedy}" for remedy in names_by_remedy]
    return [f"  Remedy for {format_list(names)}: {remedy}" for remedy, names in names_by_remedy.items()]


def worst_first(reports: Sequence[Report]) -> list[Report]:
    """Return the reports, the worst first."""
    return sorted(reports, key=lambda report: SEVERITY.index(report.state))


def to_plain_text(text: str) -> str:
    """Return ``text`` as one printable line without a vertical bar."""
    # Nagios parses the text after a vertical bar as performance data.
    return printable(text).replace("|", "/")
