"""A report on a drain as the texts that ``check`` prints."""

from __future__ import annotations

import json

from nomad_exporter.agents.judge.reasons import DRAIN_QUESTION
from nomad_exporter.drain.report import DrainReport
from nomad_exporter.output.reports.lines import remedy_lines, report_lines
from nomad_exporter.output.reports.report import to_dict


def format_drain_lines(report: DrainReport) -> str:
    """Return a line with the answer, a line for each job on the client, and one indented line per remedy."""
    failing = [job for job in report.jobs if not job.ok]
    lines = report_lines(DRAIN_QUESTION, [report.answer, *report.jobs])
    return "\n".join([*lines, *remedy_lines(failing or [report.answer])])


def format_drain_json(report: DrainReport) -> str:
    """Return a JSON object with the keys of the other questions, and with the list ``jobs``."""
    jobs = [{"state": job.state.name, **to_dict(job)} for job in report.jobs]
    document = {"verdict": DRAIN_QUESTION, **to_dict(report.answer), "state": report.state.name, "jobs": jobs}
    return json.dumps(document, indent=2)
