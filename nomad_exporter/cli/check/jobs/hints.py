"""What ``NOMAD_NAMESPACE`` means to ``check deployment``.

``nomad job run`` obeys the variable, unless the job file overrides it. So it cannot select a copy of the job. It only
shows where else the pipeline may have submitted the job. All is pure.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.read.session import is_denied
from nomad_exporter.jobs.report.deployment import DeploymentAnswer
from nomad_exporter.jobs.report.entries import SelectionReason
from nomad_exporter.jobs.report.selection import ALL_NAMESPACES, JobSelection
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report


def read_hint(environment: Mapping[str, str], selection: JobSelection) -> str:
    """Return the namespace to which the variable points. It is empty if there is none, or if an option settles it."""
    namespace = printable(environment.get("NOMAD_NAMESPACE", ""))
    if selection.namespace or namespace == ALL_NAMESPACES:
        return ""
    return namespace


def report_doubt(selection: JobSelection, hint: str, found: str, failure: Failure | None) -> DeploymentAnswer:
    """Return the answer if the job is in the namespace ``found``, and the namespace ``hint`` may have a copy.

    Without a ``failure``, that copy is known to exist.
    """
    if failure is None:
        finding = "which also has a job with that ID"
    elif is_denied(failure):
        finding = "which the token may not read"
    else:
        finding = f"which could not be read: {failure.detail}"
    message = (
        f"A job {selection.job} is in namespace {found}. But with NOMAD_NAMESPACE={hint}, you may have submitted your "
        f"job to namespace {hint}, {finding}."
    )
    advice = (
        f"To ask about namespace {hint}, add --namespace {shlex.quote(hint)}, with a token that has list-jobs and "
        f"read-job there. If your job file sends the job to namespace {found}, add --namespace {shlex.quote(found)} "
        "instead."
    )
    report = Report(str(selection), CheckState.UNKNOWN, SelectionReason.AMBIGUOUS_JOB, message, Remedy(advice))
    return DeploymentAnswer(report, is_final=failure is None or is_denied(failure))
