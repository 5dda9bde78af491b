"""The routing table: every path that is served, with the short handlers of the paths about the exporter itself."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from urllib.parse import quote

from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.server.http import HTTPError, Request, Respond, Response, text
from nomad_exporter.server.lanes import Lane
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.web.health import bridge, quorum, verdict
from nomad_exporter.web.manual import reasons, runbooks
from nomad_exporter.web.scrape import scrape, scrape_key
from nomad_exporter.web.sd import service_discovery
from nomad_exporter.web.site import Handler, Made, ReloadError, Route, Site, has_several, selects_several
from nomad_exporter.web.status.page import status

SELECTORS = frozenset({"agent", "agents", "instance", "name", "node", "server", "target"})
"""Parameters, in lower case, that a client may take for the one that selects an agent, which is ``agent``."""

MAX_PARAMETERS = 1001
"""Maximum number of parameters in a query."""

SCRAPES, VERDICTS, PAGES = "scrapes", "verdicts", "pages"
"""The lanes: a page delays no scrape, and no verdict about many agents."""

RELOAD_SECONDS = 10.0
"""How long a client waits for the end of a reload."""


def healthy(site: Site, _: Request, now: Instant) -> Response:
    """Return 200 while polls start or end as often as they are due, else 503; their outcome does not matter."""
    return text(200, "healthy") if site.is_polling(now) else text(503, "no poll has started or ended for too long")


def ready(site: Site, _: Request, __: Instant) -> Response:
    """Return 200 once health and self of every agent have been polled, successfully or not; until then 503.

    Only the agents that were configured or discovered first count, so the exporter stays ready after a reload.
    """
    if not site.store.size and (gap := find_gap(Question.READY, site.discoveries)):
        return text(503, f"{gap.reason}: {gap.message}")
    pending = site.store.pending
    return text(503, f"agents not polled yet: {pending}") if pending else text(200, "ready")


async def reload(site: Site, request: Request, _: Instant) -> Response:
    """Reload the configuration.

    Raises HTTPError: 500 if that fails, 503 if it takes long, 403 if it is disabled or a web page sent the request.
    """
    if "origin" in request.headers or request.headers.get("sec-fetch-site", "none") != "none":
        raise HTTPError(403, "requests of web pages are refused")
    if site.reload is None:
        raise HTTPError(403, "reload over HTTP is disabled: start with --web.enable-lifecycle or send SIGHUP")
    try:
        # The reload goes on without the client.
        await asyncio.wait_for(asyncio.shield(asyncio.wrap_future(site.reload())), RELOAD_SECONDS)
    except TimeoutError:
        raise HTTPError(503, f"reload has not ended after {RELOAD_SECONDS:g}s, and goes on; see the log") from None
    except ReloadError:
        # The error quotes the configuration, and everyone can read this answer.
        raise HTTPError(500, "reload failed, configuration unchanged; see the log") from None
    return text(200, "reloaded")


_BRIDGE = "what Nomad would answer to its own health request, without delay"

_METRICS = Route(
    path="/metrics",
    handler=scrape,
    summary="all metrics; with ?agent, those of the named agents",
    lane=SCRAPES,
    key=scrape_key,
    strict=True,
    title="Metrics",
    per_agent=True,
)

# HAProxy's "option httpchk PATH" sends OPTIONS.
_probe = partial(Route, is_probe=True, methods=("GET", "HEAD", "OPTIONS"))
_verdict = partial(_probe, per_agent=True, lane=VERDICTS)

_LINKED = (
    _probe(path="/health", handler=bridge, summary=_BRIDGE, per_agent=True),
    _verdict(
        path="/health/live",
        handler=partial(verdict, Question.LIVE),
        summary="the verdict live",
        takes_long=selects_several,
    ),
    _verdict(
        path="/health/ready",
        handler=partial(verdict, Question.READY),
        summary="the verdict ready",
        strict=True,
        takes_long=selects_several,
    ),
    _verdict(
        path="/health/quorum",
        handler=quorum,
        summary="the verdict quorum; without ?agent and with several agents, about each cluster or those of ?cluster",
        strict=True,
        takes_long=has_several,
    ),
    Route(
        path="/sd",
        handler=service_discovery,
        summary="Prometheus' service discovery of the agents' own telemetry; ?role and ?cluster select",
        lane=VERDICTS,
        title="Targets",
    ),
    _probe(
        path="/-/healthy",
        handler=healthy,
        summary="200 while polls start and end, whatever their outcome; for the exporter's liveness probe",
        title="Exporter healthy",
    ),
    _probe(
        path="/-/ready",
        handler=ready,
        summary="200 once every agent has been polled, successfully or not",
        title="Exporter ready",
    ),
    Route(
        path="/reasons",
        handler=reasons,
        summary="what each reason means, and what to do about it",
        lane=PAGES,
        title="Reasons",
    ),
    Route(
        path="/runbooks",
        handler=runbooks,
        summary="what to do about each alert; with ?alert, about one",
        lane=PAGES,
        title="Runbooks",
    ),
)
"""The routes that the status page links, beside the metrics."""

_OTHERS = (
    _probe(path="/v1/agent/health", handler=bridge, summary=_BRIDGE),
    Route(
        path="/-/reload",
        handler=reload,
        summary="reload the configuration, if --web.enable-lifecycle is set",
        methods=("POST",),
    ),
)


def build_routes(metrics_path: str = _METRICS.path) -> tuple[Route, ...]:
    """Return all routes, with the metrics at ``metrics_path``; at ``/``, they replace the status page."""
    linked = (replace(_METRICS, path=metrics_path), *_LINKED)
    page = Route(
        path="/",
        handler=partial(status, linked),
        summary="the status page: HTML for browsers, text for curl",
        lane=PAGES,
    )
    return (*([] if metrics_path == "/" else [page]), *linked, *_OTHERS)


ROUTES = build_routes()

PROBE_ROUTES = tuple(route for route in ROUTES if route.is_probe)


def responder(get_site: Callable[[], Site], clock: Clock, routes: Sequence[Route] = ROUTES) -> Respond:
    """Return what responds to requests; it calls ``get_site`` for each response, as a reload replaces the site."""
    lanes, by_path = defaultdict[str, Lane[Made]](Lane), {route.path: route for route in routes}

    async def respond(request: Request) -> Response:
        try:
            route, site = _route(request, by_path), get_site()
            if route.is_probe and site.own_agent and not request.query_params.keys() & {"agent", "cluster"}:
                request = replace(request, query=f"agent={quote(site.own_agent)}&{request.query}")
            if route.lane and route.takes_long(site, request):
                # On the event loop, it would delay health probes.
                make = partial(_make, route.handler, get_site, request, clock)
                made = await lanes[route.lane].run(request, route.key(request), make, turn="agent" in request.query)
            else:
                made = route.handler(site, request, clock())
            return made if isinstance(made, Response) else await made
        except HTTPError as error:
            return error.to_response()

    return respond


def _make(handler: Handler, get_site: Callable[[], Site], request: Request, clock: Clock) -> Made:
    """Return the response, also to a request that the handler refuses."""
    # An exception that left the thread of a lane would keep the whole fleet in its traceback.
    try:
        return handler(get_site(), request, clock())
    except HTTPError as error:
        return error.to_response()


def _route(request: Request, routes: Mapping[str, Route]) -> Route:
    """Return the route of a request. Raises HTTPError if there is none, or if it does not allow the request."""
    route = routes.get(request.path)
    if route is None:
        raise HTTPError(404, f"not found; paths: {', '.join(routes)}")
    if request.method not in route.methods:
        raise HTTPError(405, "method not allowed", {"Allow": ", ".join(route.methods)})
    parameters = request.query.count("&") + 1
    if parameters > MAX_PARAMETERS:
        raise HTTPError(400, f"query must have at most {MAX_PARAMETERS} parameters (got {parameters})")
    names = request.query_params if route.strict and request.query else ()
    mistaken = [name for name in names if name != "agent" and name.lower() in SELECTORS]
    if mistaken:
        raise HTTPError(400, f"unknown parameter {mistaken[0]!r}; select agents with ?agent=NAME")
    return route
