"""The result of a check: its reports, its overall state, and its forms as text and as JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from nomad_exporter.jobs.report.answer import JobsReport
from nomad_exporter.jobs.report.entries import Entry
from nomad_exporter.jobs.report.output import jobs_to_dict
from nomad_exporter.verdicts.json_output import clusters_to_dict, summarize, to_dict
from nomad_exporter.verdicts.reasons import JOBS_QUESTION
from nomad_exporter.verdicts.report import CheckState, Report
from nomad_exporter.verdicts.text_output import format_lines, to_plain_text, worst_first


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a check."""

    agents: Sequence[Report]
    clusters: Sequence[Report] = ()
    """The reports about clusters. If there are any, they decide instead of the reports about agents."""
    notes: Sequence[str] = ()
    """The lines about nodes that follow the reports in the text. They do not change the state."""

    @property
    def reports(self) -> Sequence[Report]:
        """The reports that decide."""
        return self.clusters or self.agents

    @property
    def state(self) -> CheckState:
        """The worst state of the reports that decide."""
        return worst_first(self.reports)[0].state


def downgrade_critical(result: Result) -> Result:
    """Return the result with WARNING instead of CRITICAL."""
    return replace(
        result,
        agents=[_downgrade(report) for report in result.agents],
        clusters=[_downgrade(report) for report in result.clusters],
    )


def _downgrade(report: Report) -> Report:
    if report.state is CheckState.CRITICAL:
        return report._replace(state=CheckState.WARNING)
    return report


def format_text(question: str, result: Result) -> str:
    """Return the lines of the reports and their remedies, followed by the notes."""
    return "\n".join([format_lines(question, result.reports), *map(to_plain_text, result.notes)])


def format_json(question: str, result: Result) -> str:
    """Return the JSON object that the exporter serves for the same question, with the state of the check added.

    A result about several agents or about clusters also lists each of them. In the list ``clusters``, ``state`` is the
    state of the cluster, such as ``quorum_lost``. Everywhere else, ``state`` is the state of the check.
    """
    document = {"verdict": question, **_summarize(question, result), "state": result.state.name}
    if result.clusters or len(result.agents) > 1:
        document["agents"] = [{"state": report.state.name, **to_dict(report)} for report in result.agents]
    return json.dumps(document, indent=2)


def _summarize(question: str, result: Result) -> Mapping[str, Any]:
    reports = worst_first(result.reports)
    if result.clusters:
        return {**clusters_to_dict(reports), "clusters": [to_dict(report) for report in result.clusters]}
    if len(reports) == 1:
        return to_dict(reports[0])
    failing = [report for report in reports if not report.verdict.ok]
    return summarize(question, len(reports), len(reports) - len(failing), failing)


def downgrade_critical_jobs(report: JobsReport) -> JobsReport:
    """Return the report on jobs with WARNING instead of CRITICAL."""
    failing = [_downgrade_entry(entry) for entry in report.failing]
    return replace(report, answer=_downgrade_entry(report.answer), failing=failing)


def _downgrade_entry(entry: Entry) -> Entry:
    if entry.state is CheckState.CRITICAL:
        return replace(entry, state=CheckState.WARNING)
    return entry


def format_jobs_json(report: JobsReport) -> str:
    """Return the JSON object of ``/health/jobs``, with the state of the check added."""
    return json.dumps({"verdict": JOBS_QUESTION, **jobs_to_dict(report), "state": report.state.name}, indent=2)
