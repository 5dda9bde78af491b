"""The routing table: every path that the exporter serves."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.health import bridge, probe, quorum
from nomad_exporter.web.health_jobs import jobs
from nomad_exporter.web.health_problems import problems
from nomad_exporter.web.management import healthy, ready, reload
from nomad_exporter.web.manual import reasons, runbooks
from nomad_exporter.web.route import Route
from nomad_exporter.web.scrape import scrape, scrape_key
from nomad_exporter.web.sd import service_discovery
from nomad_exporter.web.selection import has_several_agents, is_about_several_agents

# The names of the lanes (see ``Route.lane``).
# With separate lanes, a page for people delays neither a scrape nor a verdict about many agents.
SCRAPES = "scrapes"
VERDICTS = "verdicts"
PAGES = "pages"

_BRIDGE_SUMMARY = "the health bridge: the agent's cached answer to /v1/agent/health"

_PAGES = {
    "/": "the status page: HTML for browsers, text for curl; ?agent, ?job or ?namespace narrows it",
    "/jobs": "all jobs, or those of ?namespace, for people",
    "/machines": "all servers and clients, for people",
    "/search": "the jobs and machines that match ?q, for people",
}
"""The summary of each part of the status page."""

_METRICS = Route(
    path="/metrics",
    handler=scrape,
    summary="all metrics; with ?agent, those of the named agents; with ?name[], the named metrics",
    lane=SCRAPES,
    key=scrape_key,
    has_strict_query=True,
    title="Metrics",
    takes_agent=True,
    is_per_agent=True,
)

# HAProxy's "option httpchk PATH" sends OPTIONS.
_probe = partial(Route, is_probe=True, methods=("GET", "HEAD", "OPTIONS"))
_verdict = partial(_probe, takes_agent=True, is_per_agent=True, lane=VERDICTS)
_for_people = partial(Route, is_for_people=True, lane=PAGES)
_bridge = partial(_probe, handler=bridge, summary=_BRIDGE_SUMMARY, takes_agent=True, ends_rests=True)

_LINKED = (
    _bridge(path="/health", title="Health bridge", is_per_agent=True, needs_selection=True),
    _verdict(
        path="/health/live",
        handler=partial(probe, Question.LIVE),
        summary="the verdict live",
        title="Live",
        needs_selection=True,
        ends_rests=True,
        is_slow=is_about_several_agents,
    ),
    _verdict(
        path="/health/ready",
        handler=partial(probe, Question.READY),
        summary="the verdict ready",
        title="Ready",
        needs_selection=True,
        ends_rests=True,
        has_strict_query=True,
        is_slow=is_about_several_agents,
    ),
    _verdict(
        path="/health/quorum",
        handler=quorum,
        summary="the verdict quorum: whether a server is safe to stop, or whether each cluster can lose a voter",
        title="Safe to stop",
        has_strict_query=True,
        is_slow=has_several_agents,
    ),
    _probe(
        path="/health/jobs",
        handler=jobs,
        summary="whether the jobs run as they should; ?job, ?namespace, ?cluster and ?region select",
        title="Verdict on jobs",
        takes_namespace=True,
    ),
    _probe(
        path="/health/problems",
        handler=problems,
        summary="all problems, with 503 if one is confirmed; ?severity, ?agent and those of /health/jobs select",
        title="Problems",
        takes_namespace=True,
        takes_agent=True,
        lane=VERDICTS,
        has_default_agent=False,
    ),
    Route(
        path="/sd",
        handler=service_discovery,
        summary="Prometheus' service discovery of the agents' own telemetry; ?role and ?cluster select",
        lane=VERDICTS,
        title="Scrape targets",
    ),
    _probe(
        path="/-/healthy",
        handler=healthy,
        summary="200 while the exporter keeps polling, even if the polls fail; for the exporter's liveness probe",
        title="Exporter healthy",
    ),
    _probe(
        path="/-/ready",
        handler=ready,
        summary="200 once every agent has been polled, successfully or not",
        title="Exporter ready",
    ),
    _for_people(
        path="/reasons",
        handler=reasons,
        summary="what each reason means, and what to do about it",
    ),
    _for_people(
        path="/runbooks",
        handler=runbooks,
        summary="what to do about each alert; with ?alert, about one",
    ),
)
"""The routes to which the status page links, apart from the metrics."""

_UNLINKED = (
    _bridge(path="/v1/agent/health"),
    Route(
        path="/-/reload",
        handler=reload,
        summary="reload the configuration, if --web.enable-lifecycle is set",
        methods=("POST",),
    ),
)


def _page(linked: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> Response:
    # Most exporters are only scraped and probed, so the code of the status page waits for its first visitor.
    from nomad_exporter.web.status.lists import job_list, machine_list, search
    from nomad_exporter.web.status.page import status

    handlers = {"/": status, "/jobs": job_list, "/machines": machine_list, "/search": search}
    return handlers[request.path](linked, app_state, request, now)


def build_routes(metrics_path: str = _METRICS.path) -> tuple[Route, ...]:
    """Return all routes, with the metrics at ``metrics_path``.

    The metrics replace a part of the status page that has the same path. At ``/``, they replace all its parts.
    """
    linked = (replace(_METRICS, path=metrics_path), *_LINKED)
    pages = [
        _for_people(path=path, handler=partial(_page, linked), summary=summary, takes_agent=path == "/")
        for path, summary in _PAGES.items()
        if metrics_path not in ("/", path)
    ]
    return (*pages, *linked, *_UNLINKED)


ROUTES = build_routes()

PROBE_ROUTES = tuple(route for route in ROUTES if route.is_probe)
