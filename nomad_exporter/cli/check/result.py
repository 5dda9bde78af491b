"""The result of a check of agents: its reports, its overall state, and its forms as text and as JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.report import clusters_to_dict, summarize
from nomad_exporter.output.reports.report import (
    CheckState,
    Report,
    downgrade,
    join_lines,
    remedy_lines,
    report_lines,
    to_dict,
    to_plain_text,
    worst_first,
)

_VOTER_DETAILS = ("voters", "healthy", "quorum_size")
"""The details of a quorum report that become performance data for Nagios."""


@dataclass(frozen=True, slots=True)
class CommandResult:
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

    def downgraded(self) -> CommandResult:
        """Return the result with WARNING instead of CRITICAL."""
        agents = [downgrade(report) for report in self.agents]
        clusters = [downgrade(report) for report in self.clusters]
        return replace(self, agents=agents, clusters=clusters)


def format_text(question: str, result: CommandResult) -> str:
    """Return one line for each report, the worst first, followed by the remedies and the notes."""
    reports = worst_first(result.reports)
    lines = [*report_lines(question, reports), *remedy_lines(reports), *map(to_plain_text, result.notes)]
    return join_lines(lines, _performance_data(question, result))


def _performance_data(question: str, result: CommandResult) -> str:
    """Return the numbers of voters for Nagios, such as ``voters=3 healthy=3 quorum_size=2``, or an empty text.

    With reports on several clusters, each label begins with the name of its cluster. With reports on agents, there are
    performance data only if all agents report the same numbers.
    """
    if question != Question.QUORUM:
        return ""
    has_several_clusters = len(result.clusters) > 1
    texts = [_voter_numbers(report, has_several_clusters) for report in result.reports]
    distinct_texts = dict.fromkeys(text for text in texts if text)
    if len(distinct_texts) > 1 and not has_several_clusters:
        return ""
    return " ".join(distinct_texts)


def _voter_numbers(report: Report, has_several_clusters: bool) -> str:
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


def format_json(question: str, result: CommandResult) -> str:
    """Return the JSON object that the exporter serves for the same question, with the state of the check added.

    A result about several agents or about clusters also lists each of them. In the list ``clusters``, ``state`` is the
    state of the cluster, such as ``quorum_lost``. Everywhere else, ``state`` is the state of the check.
    """
    document = {"verdict": question, **_summarize(question, result), "state": result.state.name}
    if result.clusters or len(result.agents) > 1:
        document["agents"] = [{"state": report.state.name, **to_dict(report)} for report in result.agents]
    return json.dumps(document, indent=2)


def _summarize(question: str, result: CommandResult) -> Mapping[str, Any]:
    reports = worst_first(result.reports)
    if result.clusters:
        return {**clusters_to_dict(reports), "clusters": [to_dict(report) for report in result.clusters]}
    if len(reports) == 1:
        return to_dict(reports[0])
    failing = [report for report in reports if not report.ok]
    return summarize(question, len(reports), len(reports) - len(failing), failing)
