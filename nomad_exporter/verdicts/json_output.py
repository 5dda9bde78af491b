"""Reports as output: the lines of ``check``, the worst first, and JSON objects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from nomad_exporter.base.text import format_list
from nomad_exporter.verdicts.details import NOMAD_HEALTH
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import Report
from nomad_exporter.verdicts.verdict import Verdict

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
