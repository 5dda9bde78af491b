"""The handler of ``/``: the first page, or that of a job, a machine or a namespace, as HTML or as text."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from heapq import nsmallest
from typing import Any

from nomad_exporter.agents.judge.all_agents import AgentState
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.jobs.report.selection import JobSelection, select_jobs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.situation.region_jobs import of_clusters
from nomad_exporter.problems.situation.region_nodes import failing_node_ids
from nomad_exporter.problems.situation.situation import (
    Situation,
    in_clusters,
    reduced_situation,
    situation_of_agents,
    situation_of_fleet,
    whole_situation,
)
from nomad_exporter.problems.situation.statuses import MachineStatus, node_statuses
from nomad_exporter.problems.situation.stores import Stores
from nomad_exporter.problems.situation.verdicts import judge_with_advice
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import enum_parameter, first_value, select_agents, selected_clusters
from nomad_exporter.web.status.facts import MachineFacts, machine_facts
from nomad_exporter.web.status.frame import PageFrame, build_frame
from nomad_exporter.web.status.headline import JUST_CHANGED
from nomad_exporter.web.status.job_page import build_job_page
from nomad_exporter.web.status.jobs import ShownJob, find_jobs
from nomad_exporter.web.status.lists import list_jobs, list_machines, respond_with_lists
from nomad_exporter.web.status.machine_page import build_machine_page, machines_named
from nomad_exporter.web.status.machines import find_machines, sortable_name
from nomad_exporter.web.status.matching import MAX_SEARCH_LENGTH, fold, matching_jobs, matching_machines, split_words
from nomad_exporter.web.status.namespace_page import build_namespace_page
from nomad_exporter.web.status.overview import MAX_ROWS, build_overview
from nomad_exporter.web.status.plain_text import render_job_text, render_namespace_text, render_text
from nomad_exporter.web.status.recent_changes import recent_changes
from nomad_exporter.web.status.words import Names
from nomad_exporter.web.templates import accepts_html


def status(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the page that the request selects. The foot of the HTML page links to the ``routes``.

    Raises HTTPError for an unknown cluster, and for an invalid value of a parameter.
    """
    frame = build_frame(routes, app_state, request, now)
    clusters = selected_clusters(app_state, request)
    agents = request.query_params.get("agent", ())
    region = first_value(request, "region")
    selection = select_jobs(job=first_value(request, "job"), namespace=first_value(request, "namespace"), region=region)

    if selection.job and not agents:
        page = _job_page(frame, app_state, clusters, selection)
    elif len(agents) == 1 and accepts_html(request):
        page = _machine_page(frame, app_state, clusters, agents[0], region)
    elif frame.links.namespace and not agents:
        page = _namespace_page(frame, app_state, clusters)
    else:
        page = _first_page(frame, app_state, clusters)
    return page.with_header("Vary", "Accept")


def _first_page(frame: PageFrame, app_state: AppState, clusters: Collection[str]) -> Response:
    request = frame.links.request
    now = frame.now
    states = enum_parameter(AgentState, "state", request.query_params)
    roles = enum_parameter(Role, "role", request.query_params)
    has_all_rows = "all" in request.query_params
    situation = _selected_situation(app_state, request, clusters, now)
    overview = build_overview(
        situation, app_state.record_with_alerts(now), states, roles, cluster_names=clusters, has_all_rows=has_all_rows
    )

    named_agents = set()
    if request.query_params.get("agent"):
        named_agents = {judged.snapshot.agent.key for judged in situation.agents}
    names = Names(entry.snapshot for entry in app_state.store.entries())
    changes = recent_changes(app_state.recent_events(), named_agents, names, now)
    row = overview.only_agent_row
    facts = machine_facts(app_state, row.machine, now) if row else MachineFacts(general={}, stats={})

    if not accepts_html(request):
        links = frame.links.to_scrape_and_probe(frame.routes, row.machine) if row else []
        endpoints = {link.text: frame.links.spell_out(link) for link in links}
        return render_text(
            overview, facts, changes, now, endpoints=endpoints, base_url=app_state.base_url, shared_names=names.shared
        )
    return frame.render(
        "status.html", overview=overview, facts=facts, changes=changes, is_brief=overview.has_just_changed
    )


def _selected_situation(app_state: AppState, request: Request, clusters: Collection[str], now: Instant) -> Situation:
    """Return the situation of the agents that ``?agent`` names, or of all, in these clusters."""
    if request.query_params.get("agent"):
        situation = situation_of_agents(app_state, select_agents(app_state, request, now), now)
    elif accepts_html(request) and not request.query_params.keys() & {"state", "role", "all"}:
        situation = _situation_with_few_ready_clients(app_state, now, MAX_ROWS)
    else:
        situation = whole_situation(app_state, now)
    return in_clusters(situation, clusters)


def _namespace_page(frame: PageFrame, app_state: AppState, clusters: Collection[str]) -> Response:
    request = frame.links.request
    situation = in_clusters(reduced_situation(app_state, frame.now), clusters)
    has_all_rows = "all" in request.query_params
    page = build_namespace_page(app_state, situation, frame.links.namespace, clusters, has_all_rows=has_all_rows)
    if accepts_html(request):
        return frame.render("namespace.html", page=page, is_brief=page.headline.main == JUST_CHANGED)
    return render_namespace_text(page, app_state.base_url, has_several_regions=frame.links.has_several_regions)


def _machine_page(frame: PageFrame, app_state: AppState, clusters: Collection[str], name: str, region: str) -> Response:
    """Return the page of the machine with this name, or else a list of the machines that the reader may mean."""
    situation = whole_situation(app_state, frame.now)
    machines = find_machines(situation)
    found = machines_named(machines, name, clusters, region)
    if len(found) == 1:
        has_all_rows = "all" in frame.links.request.query_params
        machine_page = build_machine_page(app_state, found[0], situation, has_all_rows=has_all_rows)
        return frame.render("machine.html", page=machine_page)
    similar = list_machines(situation, found or matching_machines(machines, _words_of(name), situation.leaders), 1)
    page = respond_with_lists(frame, _ask_to_choose("machine", name, found), machines=similar)
    return page._replace(status_code=400 if found else 404)


def _job_page(frame: PageFrame, app_state: AppState, clusters: Collection[str], selection: JobSelection) -> Response:
    """Return the page of the selected job, or else a list of the jobs that the reader may mean."""
    regions = [entry for entry in of_clusters(app_state.jobs(frame.now), clusters) if selection.includes(entry.region)]
    jobs = find_jobs(regions, app_state.fleet_state())
    found = _jobs_named(jobs, selection)
    if len(found) == 1:
        job_page = build_job_page(
            app_state,
            found[0],
            frame.now,
            has_several_regions=frame.links.has_several_regions,
            has_all_rows="all" in frame.links.request.query_params,
        )
        if accepts_html(frame.links.request):
            return frame.render("job.html", page=job_page)
        return render_job_text(job_page, app_state.base_url)
    similar = list_jobs(app_state, regions, found or matching_jobs(jobs, _words_of(selection.job)), 1, frame.now)
    page = respond_with_lists(frame, _ask_to_choose("job", str(selection), found), jobs=similar)
    return page._replace(status_code=400 if found else 404)


def _jobs_named(jobs: Sequence[ShownJob], selection: JobSelection) -> list[ShownJob]:
    """Return the jobs with the selected ID. Otherwise, accept ``namespace/ID`` as the page shows it, in any case."""
    candidates = [job for job in jobs if selection.namespace in ("", job.judged.job.key.namespace)]
    folded = fold(selection.job)
    return (
        [job for job in candidates if job.judged.job.key.id == selection.job]
        or [job for job in candidates if job.name == selection.job]
        or [job for job in candidates if folded in (fold(job.name), fold(job.judged.job.key.id))]
    )


def _words_of(name: str) -> Sequence[str]:
    return split_words(name[:MAX_SEARCH_LENGTH])


def _ask_to_choose(noun: str, name: str, found: Sequence[object]) -> str:
    return f"Several {noun}s are called {name}" if found else f"No {noun} is known as {name}"


def _situation_with_few_ready_clients(known: Stores, now: Instant, number: int) -> Situation:
    """Return the whole situation, but of the discovered and ready clients of each region only the first ``number``."""
    entries, ready = _separate_ready_clients(known, now)
    left_out = {}
    for region, by_id in ready.items():
        first = nsmallest(number, by_id.values(), key=lambda entry: sortable_name(entry.snapshot.agent.name))
        entries += first
        left_out[region] = by_id.keys() - {entry.snapshot.agent.id for entry in first}
    situation = situation_of_fleet(known, judge_with_advice(known, entries, now), now)
    return replace(situation, left_out_nodes=left_out)


def _separate_ready_clients(
    known: Stores, now: Instant
) -> tuple[list[Entry[Any]], dict[RegionKey, dict[str, Entry[Any]]]]:
    """Return the other agents, and the discovered clients that are healthy and have a ready node, by their node IDs."""
    state = known.fleet_state()
    nodes = known.nodes(now)
    failing = failing_node_ids(known.jobs(now), nodes, now)
    statuses = {region: node_statuses(state, region, listed, failing) for region, listed in nodes.items()}

    others = []
    ready: dict[RegionKey, dict[str, Entry[Any]]] = defaultdict(dict)
    for entry in known.store.entries():
        agent = entry.snapshot.agent
        profile = state.profile_at(entry.snapshot, now, known.thresholds) if agent.is_discovered else None
        if profile and statuses.get(profile.region, {}).get(agent.id) is MachineStatus.READY:
            ready[profile.region][agent.id] = entry
        else:
            others.append(entry)
    return others, ready
