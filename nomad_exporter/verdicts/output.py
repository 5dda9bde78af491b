"""Reports as output: the lines of ``check``, the worst first, and JSON objects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import NOMAD_HEALTH, SEVERITY, Report
from nomad_exporter.verdicts.verdict import Verdict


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
    label = "'" + to_plain_text(report.name).replace("'", "''") + " {}'" if is_named else "{}"
    return " ".join(f"{label.format(name)}={report.details[name]}" for name in names)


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


# JSON.


def to_dict(report: Report) -> Mapping[str, Any]:
    """Return a report as a JSON object, with ages rounded to milliseconds."""
    verdict, ages = report.verdict, report.ages
    return {
        "ok": verdict.ok,
        **report.labels,
        "reason": verdict.reason,
        "message": verdict.message,
        "remedy": verdict.remedy,
        "details": report.details,
        **({} if ages is None else {"ages": {source: round(age, 3) for source, age in ages.items()}}),
    }


def clusters_to_dict(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Return the report on one cluster as a JSON object; on several, a summary and the reports on each.

    Without any report, the object is not ok.
    """
    if len(reports) == 1:
        return to_dict(reports[0])
    return {**_summarize_clusters(reports), "clusters": [to_dict(report) for report in reports]}


def _summarize_clusters(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Summarize the reports on several clusters; the first that is not ok decides the reason."""
    if not reports:
        return _summary(_NO_CLUSTER.message, _NO_CLUSTER)
    failing = [report for report in reports if not report.verdict.ok]
    message = f"{len(reports) - len(failing)} of {len(reports)} clusters can lose any one voter."
    if failing:
        message += f" Not: {format_list([f'{report.name} ({report.verdict.reason})' for report in failing])}."
    return _summary(message, failing[0].verdict if failing else _ALL_OK)


_ALL_OK = Verdict(Question.LIVE, VerdictReason.OK, "")
_NO_CLUSTER = Verdict(Question.QUORUM, VerdictReason.UNKNOWN, "Do not stop a server: no cluster is known.")
_NO_AGENT = Verdict(Question.READY, VerdictReason.NOT_DISCOVERED, "No agent is known.")


def _summary(message: str, deciding: Verdict) -> dict[str, Any]:
    """Return a summary with ``message``, and with the answer, the reason and the remedy of the ``deciding`` verdict."""
    return {"ok": deciding.ok, "reason": deciding.reason, "message": message, "remedy": deciding.remedy}


_CONDITIONS: Mapping[str, str] = {Question.QUORUM: "safe to stop", NOMAD_HEALTH: "healthy"}


def summarize(question: str, agents: int, healthy: int, failing: Sequence[Report]) -> dict[str, Any]:
    """Summarize the reports on several agents as a JSON object, which is ok if there are agents and none is failing.

    ``agents`` and ``healthy`` are the numbers of all reports and of those that are ok. ``failing`` are the first of the
    others; the first of these decides the reason. The message is such as ``96 of 98 agents ready. Not ready: c57
    (connection refused), c80 (no_leader).``

    Raises ValueError if ``failing`` is empty although some agents are not healthy.
    """
    if not agents:
        return _summary(_NO_AGENT.message, _NO_AGENT)
    if healthy < agents and not failing:
        raise ValueError(f"failing must have a report unless all agents are healthy (got {healthy} of {agents})")
    condition = _CONDITIONS.get(question, question)
    # Each may be stopped while the others run; together they may not.
    limit = ", one at a time" if question == Question.QUORUM and healthy > 1 else ""
    message = f"{healthy} of {agents} agents {condition}{limit}."
    if failing:
        names = [f"{report.name} ({report.failure or report.verdict.reason})" for report in failing]
        message += f" Not {condition}: {format_list(names, omitted=agents - healthy - len(failing))}."
    return _summary(message, failing[0].verdict if failing else _ALL_OK)
