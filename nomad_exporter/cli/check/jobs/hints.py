"""What ``NOMAD_NAMESPACE`` and ``NOMAD_REGION`` mean to ``check deployment``.

``nomad job run`` obeys both variables, unless the job file overrides them. So they cannot select a copy of the job.
They only show where else the pipeline may have submitted it. All is pure.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Mapping
from typing import NamedTuple

from nomad_exporter.base.text import printable
from nomad_exporter.cluster.jobs.read.session import is_denied
from nomad_exporter.cluster.jobs.report.deployment import DeploymentAnswer
from nomad_exporter.cluster.jobs.report.entries import SelectionReason
from nomad_exporter.cluster.jobs.report.selection import ALL_NAMESPACES, JobSelection
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

_OWN_REGION = "global"
"""Nomad registers a job for this region in the region of the agent that receives the job, whatever its name is."""


class Place(NamedTuple):
    """A namespace in a region."""

    namespace: str
    region: str

    def __str__(self) -> str:
        return f"namespace {self.namespace} of region {self.region}"


def read_hint(environment: Mapping[str, str], selection: JobSelection) -> Place:
    """Return the place to which the variables point. A part is empty if they name none, or if an option settles it."""
    namespace = printable(environment.get("NOMAD_NAMESPACE", ""))
    if selection.namespace or namespace == ALL_NAMESPACES:
        namespace = ""
    region = printable(environment.get("NOMAD_REGION", ""))
    if selection.region or region == _OWN_REGION:
        region = ""
    return Place(namespace, region)


def other_places(found: Place, hint: Place, selection: JobSelection) -> list[Place]:
    """Return the places that must have no copy, so that the copy that was ``found`` is the one that was submitted."""
    namespace = hint.namespace or found.namespace
    region = hint.region or found.region
    # The job file may override either variable alone.
    places = [Place(namespace, region), Place(namespace, found.region), Place(found.namespace, region)]
    if region != found.region and not selection.namespace:
        places.append(Place(ALL_NAMESPACES, region))
    return [place for place in dict.fromkeys(places) if place != found]


def report_doubt(
    selection: JobSelection, hint: Place, found: Place, other: Place, copy: str | Failure
) -> DeploymentAnswer:
    """Return the answer if an ``other`` place has a copy in the namespace ``copy``, or could not be read."""
    if isinstance(copy, str):
        other = other._replace(namespace=copy)
        finding = "which also has a job with that ID"
    elif is_denied(copy):
        finding = "which the token may not read"
    else:
        finding = f"which could not be read: {copy.detail}"
    variables = []
    options = []
    if hint.namespace not in ("", found.namespace):
        variables.append(f"NOMAD_NAMESPACE={hint.namespace}")
        options += ["--namespace", found.namespace]
    if hint.region not in ("", found.region):
        variables.append(f"NOMAD_REGION={hint.region}")
        options += ["--region", found.region]
    message = (
        f"A job {selection.job} is in {found}. But with {' and '.join(variables)}, you may have submitted your job to "
        f"{other}, {finding}."
    )
    advice = (
        f"To ask about {other}, {_way_to(other, found)}. "
        f"If your job file sends the job to {found}, add {shlex.join(options)} instead."
    )
    report = Report(str(selection), CheckState.UNKNOWN, SelectionReason.AMBIGUOUS_JOB, message, Remedy(advice))
    return DeploymentAnswer(report, is_final=isinstance(copy, str) or is_denied(copy))


def _way_to(other: Place, found: Place) -> str:
    steps = []
    if other.region != found.region:
        steps.append("set --nomad.address to an agent of that region")
    if other.namespace not in (found.namespace, ALL_NAMESPACES):
        steps.append(f"add --namespace {shlex.quote(other.namespace)}")
    return f"{' and '.join(steps)}, with a token that has list-jobs and read-job there"


def mention_region(report: Report, hint: Place, regions_read: Collection[str]) -> Report:
    """Return a report. If its job is unknown, but may be in a region that was not read, say how to ask there."""
    if report.reason is not SelectionReason.UNKNOWN_JOB or hint.region in ("", *regions_read):
        return report
    advice = f"NOMAD_REGION is {hint.region}, so check that --nomad.address or NOMAD_ADDR is an agent of that region."
    return report._replace(remedy=Remedy(f"{advice} Also check the spelling of the job's ID."))
