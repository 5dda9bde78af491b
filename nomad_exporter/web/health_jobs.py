"""``/health/jobs``: the report on jobs as JSON."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from nomad_exporter.agents.judge.reasons import JOBS_QUESTION
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import list_known
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.report.answer import report_jobs
from nomad_exporter.jobs.report.entries import SelectionReason
from nomad_exporter.jobs.report.output import jobs_to_dict
from nomad_exporter.jobs.report.selection import JobSelection, select_jobs
from nomad_exporter.output.reports.report import OK_REASON
from nomad_exporter.problems.situation.region_jobs import of_clusters
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.health import json_response

STATUSES: Mapping[str, int] = {
    OK_REASON: 200,
    SelectionReason.AMBIGUOUS_JOB: 400,
    SelectionReason.UNKNOWN_JOB: 404,
    SelectionReason.UNKNOWN_NAMESPACE: 404,
    SelectionReason.UNKNOWN_REGION: 404,
}
"""The HTTP status for a reason. Every other reason has 503."""

_ALIASES: Mapping[str, str] = {
    **dict.fromkeys(("job", "jobs", "job_id", "jobid", "id", "name", "nomad_job"), "job"),
    **dict.fromkeys(("namespace", "namespaces", "ns", "nomad_namespace"), "namespace"),
    **dict.fromkeys(("region", "regions", "nomad_region"), "region"),
    **dict.fromkeys(("cluster", "clusters", "nomad_cluster"), "cluster"),
}
"""The parameter that a client probably means, by the name that the client has used, in lower case.

If such a name were ignored, the answer would be about all jobs, and a stopped or purged job would get a yes.
"""


def jobs(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the report on the selected jobs. Raises HTTPError for an invalid query and for an unknown cluster."""
    selection = parse_selection(request)
    regions = _require_clusters(app_state.jobs(now), request.query_params.get("cluster", ()))
    report = report_jobs(regions, selection)
    status = STATUSES.get(report.answer.reason, 503)
    return json_response(status, {"verdict": JOBS_QUESTION, **jobs_to_dict(report)}, report.age)


def _require_clusters(regions: Sequence[RegionJobs], clusters: Collection[str]) -> Sequence[RegionJobs]:
    """Return the regions of these clusters, or all regions if none is given. Raises HTTPError for an unknown one."""
    known = dict.fromkeys(region.region.cluster for region in regions)
    for name in clusters:
        if name not in known:
            raise HTTPError(404, f"unknown cluster {name!r} (known: {list_known(known)})")
    return of_clusters(regions, clusters)


def parse_selection(request: Request) -> JobSelection:
    """Return the jobs that a request selects. Raises HTTPError for a parameter that is probably misspelt."""
    for name in request.query_params:
        meant = _ALIASES.get(name.lower(), name)
        if meant != name:
            raise HTTPError(400, f"unknown parameter {name!r}; select with ?{meant}=NAME")
    return select_jobs(
        job=single_value(request, "job"),
        namespace=single_value(request, "namespace"),
        region=single_value(request, "region"),
    )


def single_value(request: Request, name: str) -> str:
    """Return the value of a parameter, or an empty text if it is missing."""
    values = request.query_params.get(name)
    if values is None:
        return ""
    if len(set(values)) > 1:
        raise HTTPError(400, f"{name} must be given once (got {len(values)} values)")
    if not values[0]:
        raise HTTPError(400, f"{name} must not be empty")
    return values[0]
