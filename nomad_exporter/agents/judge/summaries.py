"""Summaries of the reports on several agents or clusters, as JSON objects for probes and for ``check``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from nomad_exporter.agents.judge.details import NOMAD_HEALTH
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.report import build_gap_report
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import format_list
from nomad_exporter.output.reports.report import CheckState, Report, to_dict

NO_AGENT = build_gap_report(Verdict(Question.READY, VerdictReason.NOT_DISCOVERED, "No agent is known."))
"""The answer to any question if there is no agent to report on."""

_NO_CLUSTER = build_gap_report(
    Verdict(Question.QUORUM, VerdictReason.UNKNOWN, "Do not stop a server: no cluster is known.")
)
_ALL_OK = Report("all", CheckState.OK, VerdictReason.OK, message="")

_CONDITIONS: Mapping[str, str] = {Question.QUORUM: "safe to stop", NOMAD_HEALTH: "healthy"}
"""What a summary calls an agent that is ok, by question. For any other question, the summary uses the question."""


def clusters_to_dict(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Return the reports on clusters as one JSON object.

    For one cluster, the object is that cluster's report. Otherwise it is a summary, with the reports under the key
    ``clusters``. Without any report, the summary is not ok.
    """
    if len(reports) == 1:
        return to_dict(reports[0])
    return {**_summarize_clusters(reports), "clusters": [to_dict(report) for report in reports]}


def _summarize_clusters(reports: Sequence[Report]) -> Mapping[str, Any]:
    """Summarize the reports on clusters. The first report that is not ok decides the reason."""
    if not reports:
        return _summary(_NO_CLUSTER.message, _NO_CLUSTER)
    failing = [report for report in reports if not report.ok]
    message = f"{len(reports) - len(failing)} of {len(reports)} clusters can lose any one voter."
    if not failing:
        return _summary(message, _ALL_OK)
    names = [f"{report.name} ({report.reason})" for report in failing]
    return _summary(f"{message} Not: {format_list(names)}.", failing[0])


def summarize(question: str, agents: int, healthy: int, failing: Sequence[Report]) -> dict[str, Any]:
    """Summarize the reports on several agents as a JSON object, which is ok if there are agents and none is failing.

    ``agents`` is the number of all reports, and ``healthy`` is the number of reports that are ok. ``failing`` are the
    reports that are not ok, or only the first few of them. The first failing report decides the reason.

    The message looks like ``96 of 98 agents ready. Not ready: c57 (connection refused), c80 (no_leader).``

    Raise ValueError if ``failing`` is empty although some agents are not healthy.
    """
    if not agents:
        return _summary(NO_AGENT.message, NO_AGENT)
    if healthy < agents and not failing:
        raise ValueError(f"failing must have a report unless all agents are healthy (got {healthy} of {agents})")
    condition = _CONDITIONS.get(question, question)
    message = f"{healthy} of {agents} agents {condition}"
    if question == Question.QUORUM and healthy > 1:
        # Each quorum verdict assumes that all other agents keep running.
        message += ", one at a time"
    if not failing:
        return _summary(f"{message}.", _ALL_OK)
    names = [f"{report.name} ({report.failure or report.reason})" for report in failing]
    omitted = agents - healthy - len(failing)
    return _summary(f"{message}. Not {condition}: {format_list(names, omitted=omitted)}.", failing[0])


def _summary(message: str, deciding: Report) -> dict[str, Any]:
    """Return a summary with ``message``, and with the answer, the reason and the remedy of the ``deciding`` report."""
    return {"ok": deciding.ok, "reason": deciding.reason, "message": message, "remedy": str(deciding.remedy)}
