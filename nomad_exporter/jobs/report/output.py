"""A report on jobs as a JSON object, and as the lines that ``check`` prints."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from nomad_exporter.base.text import MAX_KNOWN, format_list
from nomad_exporter.jobs.judge.states import Condition
from nomad_exporter.jobs.report.answer import JobsReport
from nomad_exporter.jobs.report.entries import MAX_ENTRIES, Entry, deployment_details, job_labels
from nomad_exporter.jobs.report.survey import Survey
from nomad_exporter.verdicts.reasons import JOBS_QUESTION
from nomad_exporter.verdicts.text_output import to_plain_text


def jobs_to_dict(report: JobsReport) -> Mapping[str, Any]:
    """Return a report as a JSON object with the keys of the reports on agents."""
    ages = {}
    if report.age is not None:
        ages["jobs"] = round(report.age, 3)
    return {
        **_entry_to_dict(report.answer),
        "details": {**report.answer.details, **_survey_details(report.survey)},
        "ages": ages,
        "failing": [_entry_to_dict(entry) for entry in report.failing],
    }


def _entry_to_dict(entry: Entry) -> Mapping[str, Any]:
    return {
        "ok": entry.ok,
        **entry.labels,
        "reason": entry.reason,
        "message": entry.message,
        "remedy": str(entry.remedy),
        "details": entry.details,
    }


def _survey_details(survey: Survey) -> Mapping[str, Any]:
    """Return the numbers and the lists of a survey. If no region was read, even a 0 would be a claim."""
    if not survey.read:
        return {}
    details: dict[str, Any] = {
        "jobs": survey.total,
        "conditions": survey.counts,
        "namespaces": survey.namespaces[:MAX_KNOWN],
        "not_checked": survey.not_checked,
    }
    deployments = [
        {**job_labels(placed), **deployment_details(placed.judged.job.deployment)}
        for placed in survey.with_deployment
        if placed.judged.job.deployment
    ]
    if deployments:
        details["deployments"] = deployments
    return details


def format_jobs_lines(report: JobsReport) -> str:
    """Return a line with the answer, a line for each failing job or region, and one indented line per remedy.

    The first line ends with performance data, if any jobs were counted.
    """
    answer = report.answer
    is_answer_enough = all(entry.message in answer.message for entry in report.failing)
    entries = [answer] if is_answer_enough else [answer, *report.failing]
    lines = [*map(_entry_line, entries), *_omission_lines(report), *_remedy_lines(report)]
    lines = [to_plain_text(line) for line in lines]
    if report.survey.total:
        lines[0] += f" | {_performance_data(report.survey)}"
    return "\n".join(lines)


def _entry_line(entry: Entry) -> str:
    subject = f"{entry.state.name} {entry.name} {JOBS_QUESTION}"
    message = entry.message.removeprefix(f"{entry.name}: ")
    if entry.ok:
        return f"{subject}: {message}"
    return f"{subject}: {entry.reason}: {message}"


def _remedy_lines(report: JobsReport) -> list[str]:
    if report.answer.ok:
        return []
    if len(report.failing) <= 1:
        return [f"  Remedy: {report.answer.remedy}"]
    entries_by_advice: dict[str, list[Entry]] = defaultdict(list)
    for entry in report.failing:
        entries_by_advice[entry.remedy.advice].append(entry)
    # Jobs with the same advice share a line, whose command is about the first of them.
    return [
        f"  Remedy for {format_list([entry.name for entry in entries])}: {entries[0].remedy}"
        for entries in entries_by_advice.values()
    ]


def _omission_lines(report: JobsReport) -> list[str]:
    """Return a line that counts the jobs for which the list of failing jobs has no room, if there are any."""
    not_ok = report.survey.total - report.survey.counts[Condition.OK]
    omitted = not_ok - sum(1 for entry in report.failing if "nomad_job" in entry.labels)
    if len(report.failing) < MAX_ENTRIES or omitted <= 0:
        return []
    return [f"  Not listed: {omitted} more. Select with --namespace or --job."]


def _performance_data(survey: Survey) -> str:
    """Return the numbers of jobs for Nagios, such as ``jobs=28 down=1 starting=0 degraded=2 faulty=0 unknown=0``."""
    counts = [f"{condition}={count}" for condition, count in survey.counts.items() if condition is not Condition.OK]
    return " ".join([f"jobs={survey.total}", *counts])
