"""A report on jobs as a JSON object, and as the texts that ``check`` prints."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from nomad_exporter.agents.judge.reasons import JOBS_QUESTION
from nomad_exporter.base.text import MAX_KNOWN
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.report.answer import JobsReport
from nomad_exporter.jobs.report.entries import deployment_details, job_labels
from nomad_exporter.jobs.report.survey import Survey
from nomad_exporter.output.reports.report import join_lines, remedy_lines, report_lines, to_dict


def jobs_to_dict(report: JobsReport) -> Mapping[str, Any]:
    """Return a report as a JSON object with the keys of the reports on agents."""
    ages = {}
    if report.age is not None:
        ages["jobs"] = report.age
    if report.checks_age is not None:
        ages["checks"] = report.checks_age
    details = {**report.answer.details, **_survey_details(report.survey)}
    answer = report.answer._replace(details=details, ages=ages)
    return {**to_dict(answer), "failing": [to_dict(failing) for failing in report.failing]}


def format_jobs_json(report: JobsReport) -> str:
    """Return the JSON object of ``/health/jobs``, with the state of the check added."""
    return json.dumps({"verdict": JOBS_QUESTION, **jobs_to_dict(report), "state": report.state.name}, indent=2)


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
    lines = report_lines(JOBS_QUESTION, [report.answer])
    if not report.is_answer_enough:
        lines += report_lines(JOBS_QUESTION, report.failing)
    if report.omitted:
        lines.append(f"  Not listed: {report.omitted} more. Select with --namespace or --job.")
    lines += remedy_lines(report.failing or [report.answer])
    return join_lines(lines, _performance_data(report.survey))


def _performance_data(survey: Survey) -> str:
    """Return the numbers of jobs for Nagios, such as ``jobs=28 down=1 starting=0 degraded=2 faulty=0 unknown=0``."""
    if not survey.total:
        return ""
    counts = [f"{condition}={count}" for condition, count in survey.counts.items() if condition is not Condition.OK]
    return " ".join([f"jobs={survey.total}", *counts])
