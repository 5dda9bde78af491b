"""The handlers of the lists for people: ``/jobs``, ``/machines``, and ``/search``, which has both."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.tone import Status
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.gaps import find_undiscovered
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import JobsGap, RegionJobs
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.situation.region_jobs import of_clusters
from nomad_exporter.problems.situation.situation import Situation, in_clusters, whole_situation
from nomad_exporter.problems.situation.statuses import MachineStatus
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import enum_parameter, first_value, is_number_in, selected_clusters
from nomad_exporter.web.status.frame import Link, PageFrame, build_frame
from nomad_exporter.web.status.jobs import JobRow, ShownJob, find_jobs, job_row
from nomad_exporter.web.status.machines import Machine, find_machines
from nomad_exporter.web.status.matching import matching_jobs, matching_machines, split_words
from nomad_exporter.web.status.plain_text import job_line, render_lists_text
from nomad_exporter.web.status.rows import MachineRow, machine_row
from nomad_exporter.web.status.tiles import Count
from nomad_exporter.web.templates import accepts_html

ROWS_PER_PAGE = 100

Member = TypeVar("Member", Machine, ShownJob)
Row = TypeVar("Row", MachineRow, JobRow)


@dataclass(frozen=True, slots=True)
class RowList(Generic[Row]):
    """One page of a list."""

    rows: Sequence[Row]
    total: int
    """The number of rows on all pages."""
    page: int
    gaps: Sequence[str]
    """Why the list may be incomplete, in sentences."""

    @property
    def pages(self) -> int:
        """The number of pages."""
        return max(1, math.ceil(self.total / ROWS_PER_PAGE))


def job_list(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the jobs that ``?q``, ``?cluster``, ``?namespace`` and ``?state`` select. Raises HTTPError."""
    frame = build_frame(routes, app_state, request, now)
    regions = of_clusters(app_state.jobs(now), selected_clusters(app_state, request))
    jobs = matching_jobs(find_jobs(regions, app_state.fleet_state(), namespace=frame.links.namespace), _words(request))
    listed = list_jobs(app_state, regions, _with_status(jobs, JobStatus, request), _page(request), now)
    namespaces = {name for entry in regions if entry.last_known for name in entry.last_known.tally_by_namespace}
    filters = {
        "State": _status_choices(frame, jobs, JobStatus),
        "Namespace": frame.links.namespace_choices(namespaces),
        "Cluster": frame.links.cluster_choices(),
    }
    return respond_with_lists(frame, "Jobs", jobs=listed, filters=filters)


def machine_list(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the machines that ``?q``, ``?cluster``, ``?role`` and ``?state`` select. Raises HTTPError."""
    frame = build_frame(routes, app_state, request, now)
    roles = enum_parameter(Role, "role", request.query_params)
    situation = _situation(app_state, request, now)
    machines = matching_machines(find_machines(situation), _words(request), situation.leaders)
    machines = [machine for machine in machines if not roles or machine.roles & roles]
    listed = list_machines(situation, _with_status(machines, MachineStatus, request), _page(request))
    filters = {
        "Role": frame.links.choices("role", {"": "all", **{str(role): f"{role}s" for role in Role}}),
        "State": _status_choices(frame, machines, MachineStatus),
        "Cluster": frame.links.cluster_choices(),
    }
    return respond_with_lists(frame, "Machines", machines=listed, filters=filters)


def search(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the first jobs and the first machines that match ``?q``. Raises HTTPError for an invalid parameter."""
    frame = build_frame(routes, app_state, request, now)
    words = _words(request)
    situation = _situation(app_state, request, now)
    all_jobs = find_jobs(situation.jobs, situation.fleet_state, namespace=frame.links.namespace)
    jobs = list_jobs(app_state, situation.jobs, matching_jobs(all_jobs, words), 1, now)
    machines = list_machines(situation, matching_machines(find_machines(situation), words, situation.leaders), 1)
    filters = {"Namespace": frame.links.namespace_choices(), "Cluster": frame.links.cluster_choices()}
    return respond_with_lists(frame, "Search", jobs=jobs, machines=machines, filters=filters)


def list_jobs(
    app_state: AppState, regions: Sequence[RegionJobs], jobs: Sequence[ShownJob], page: int, now: Instant
) -> RowList[JobRow]:
    """Return a page of some ``jobs`` of these ``regions``."""
    page, shown = _slice(jobs, page)
    fleet_state = app_state.fleet_state()
    gaps = [
        f"The jobs of {entry.region.place} are not known, because {entry.known.cause}. {entry.known.remedy}"
        for entry in regions
        if isinstance(entry.known, JobsGap)
    ]
    return RowList([job_row(job, fleet_state, now) for job in shown], len(jobs), page, gaps)


def list_machines(situation: Situation, machines: Sequence[Machine], page: int) -> RowList[MachineRow]:
    """Return a page of some ``machines`` of a situation."""
    page, shown = _slice(machines, page)
    gaps = [
        f"The exporter has no current list of the nodes of {region.place}, so clients may be missing here."
        for region, nodes in situation.nodes.items()
        if not isinstance(nodes, JudgedNodes)
    ]
    undiscovered = [find_undiscovered(Question.READY, discovery) for discovery in situation.discoveries]
    gaps += [f"{gap.message} {gap.remedy}" for gap in undiscovered if gap]
    return RowList([machine_row(machine, situation) for machine in shown], len(machines), page, gaps)


def respond_with_lists(
    frame: PageFrame,
    heading: str,
    *,
    jobs: RowList[JobRow] | None = None,
    machines: RowList[MachineRow] | None = None,
    filters: Mapping[str, Sequence[Link]] | None = None,
) -> Response:
    """Return the page with these lists: HTML for browsers, text for other clients."""
    if accepts_html(frame.links.request):
        page = frame.render("lists.html", heading=heading, jobs=jobs, machines=machines, filters=filters or {})
    else:
        page = render_lists_text([(heading, []), *_text_sections(frame, jobs, machines)])
    return page.with_header("Vary", "Accept")


def _text_sections(
    frame: PageFrame, jobs: RowList[JobRow] | None, machines: RowList[MachineRow] | None
) -> Iterator[tuple[str, list[str]]]:
    has_several_regions = frame.links.has_several_regions

    def name(machine: Machine) -> str:
        return f"{machine.name} in {machine.region.place}" if has_several_regions else machine.name

    if jobs:
        lines = [job_line(row.job, has_several_regions=has_several_regions) for row in jobs.rows]
        yield f"Jobs: {jobs.total} (page {jobs.page} of {jobs.pages})", [*jobs.gaps, *lines]
    if machines:
        lines = [f"{row.machine.status.text:<16} {name(row.machine)}: {row.role}" for row in machines.rows]
        yield f"Machines: {machines.total} (page {machines.page} of {machines.pages})", [*machines.gaps, *lines]


def _slice(members: Sequence[Member], page: int) -> tuple[int, Sequence[Member]]:
    """Return the number of a page and its members. A list can shrink while its last page is open."""
    page = max(1, min(page, math.ceil(len(members) / ROWS_PER_PAGE)))
    return page, members[(page - 1) * ROWS_PER_PAGE : page * ROWS_PER_PAGE]


def _status_choices(frame: PageFrame, members: Sequence[Member], statuses: type[Status]) -> list[Link]:
    """Return a link for each status that occurs, and for a chosen status even if nothing has it."""
    numbers = Counter[Status](member.status for member in members)
    chosen = frame.links.request.query_params.get("state", ())
    offered = [status for status in statuses if numbers[status] or status.label in chosen]
    texts = {status.label: str(Count(status, numbers[status])) for status in offered}
    return frame.links.choices("state", {"": f"all {len(members):,}", **texts})


def _situation(app_state: AppState, request: Request, now: Instant) -> Situation:
    clusters = selected_clusters(app_state, request)
    return in_clusters(whole_situation(app_state, now), clusters)


def _words(request: Request) -> Sequence[str]:
    return split_words(first_value(request, "q"))


def _with_status(members: Sequence[Member], statuses: type[Status], request: Request) -> Sequence[Member]:
    by_label = {status.label: status for status in statuses}
    chosen = set()
    for label in filter(None, request.query_params.get("state", ())):
        if label not in by_label:
            raise HTTPError(400, f"state must be {' or '.join(by_label)} (got {label!r})")
        chosen.add(by_label[label])
    return [member for member in members if member.status in chosen] if chosen else members


def _page(request: Request) -> int:
    value = first_value(request, "page") or "1"
    if not is_number_in(value, range(1_000_000)):
        raise HTTPError(400, f"page must be a number below a million (got {value!r})")
    return int(value)
