"""The responder: finds the route of a request, validates the request, and calls the handler."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from urllib.parse import quote, urlencode

from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.http_server.http import HTTPError, Request, Respond, Response
from nomad_exporter.http_server.lanes import Lane
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.resting_clients import end_rests
from nomad_exporter.web.route import HandlerResult, Route
from nomad_exporter.web.routes import ROUTES
from nomad_exporter.web.selection import with_agent_labels
from nomad_exporter.web.templates import accepts_html, render_error

AGENT_ALIASES = frozenset({"agent", "agents", "instance", "name", "node", "server", "target"})
"""The parameters with which a client may try to select an agent, in lower case. Only ``agent`` itself is valid."""

MAX_PARAMETERS = 1001
"""The maximum number of parameters in a query."""


def responder(get_app_state: Callable[[], AppState], clock: Clock, routes: Sequence[Route] = ROUTES) -> Respond:
    """Return the function that responds to requests.

    It calls ``get_app_state`` for each response, because a reload replaces the app state.
    """
    lanes = defaultdict[str, Lane[HandlerResult]](Lane)
    routes_by_path = {route.path: route for route in routes}

    async def respond(request: Request) -> Response:
        try:
            route = _find_route(request, routes_by_path)
            _validate_query(request, route)
            app_state = get_app_state()
            if route.is_probe and route.has_default_agent and app_state.own_agent:
                request = _with_default_agent(request, app_state.own_agent)
            if route.ends_rests and app_state.pacer:
                request = with_agent_labels(app_state, request, clock())
                await end_rests(app_state.pacer, app_state, request, clock())
            if route.lane and route.is_slow(app_state, request):
                # On the event loop, a slow handler would delay the health probes.
                call = partial(_handle_in_lane, route, get_app_state, request, clock)
                # The lane alternates between an HTTP client's requests with and without ?agent.
                # Otherwise, many scrapes of single agents would delay the scrape of all agents.
                has_agent = "agent" in request.query
                result = await lanes[route.lane].run(request, route.key(request), call, turn=has_agent)
            else:
                result = _handle(route, app_state, request, clock())
            if isinstance(result, Response):
                return result
            return await result
        except HTTPError as error:
            return error.to_response()

    return respond


def _handle(route: Route, app_state: AppState, request: Request, now: Instant) -> HandlerResult:
    if route.takes_agent:
        request = with_agent_labels(app_state, request, now)
    return route.handler(app_state, request, now)


def _handle_in_lane(
    route: Route, get_app_state: Callable[[], AppState], request: Request, clock: Clock
) -> HandlerResult:
    """Call a handler in the thread of a lane, and turn its HTTPError into a response."""
    # If the exception left the thread, its traceback would keep the whole fleet in memory.
    try:
        return _handle(route, get_app_state(), request, clock())
    except HTTPError as error:
        if route.is_for_people and accepts_html(request):
            return render_error(error, request)
        return error.to_response()


def _find_route(request: Request, routes: Mapping[str, Route]) -> Route:
    """Return the route of a request. Raises HTTPError for an unknown path, and for a method that is not allowed."""
    route = routes.get(request.path)
    if route is None:
        return _route_of_unknown_path(request, routes)
    if request.method not in route.methods:
        raise HTTPError(405, "method not allowed", {"Allow": ", ".join(route.methods)})
    return route


def _route_of_unknown_path(request: Request, routes: Mapping[str, Route]) -> Route:
    """Return a route that refuses a browser with a page.

    Raises HTTPError with 404 for other clients, and if the exporter serves no pages.
    Raises HTTPError with a redirect if the path is that of a page with a slash added, such as ``/jobs/``.
    """
    meant = routes.get(request.path.removesuffix("/"))
    if meant and meant.is_for_people and meant.path != "/":
        query = urlencode(request.query_params, doseq=True, errors="replace")
        location = f"..{meant.path}?{query}".removesuffix("?")  # It is relative, so it works behind any proxy.
        raise HTTPError(302, f"see {meant.path}", {"Location": location})
    lane = next((route.lane for route in routes.values() if route.is_for_people), "")
    if not lane or not accepts_html(request):
        raise HTTPError(404, f"not found; paths: {', '.join(routes)}")

    def refuse(*_: object) -> Response:
        paths = {route.path: route.summary for route in routes.values() if "GET" in route.methods}
        return render_error(HTTPError(404, "The exporter serves these paths:"), request, paths)

    return Route(path=request.path, handler=refuse, summary="", is_for_people=True, lane=lane)


def _validate_query(request: Request, route: Route) -> None:
    """Raise HTTPError for too many parameters, and for an alias of ``agent`` if the route ``has_strict_query``."""
    if not request.query:
        return
    count = request.query.count("&") + 1
    if count > MAX_PARAMETERS:
        raise HTTPError(400, f"query must have at most {MAX_PARAMETERS} parameters (got {count})")
    if not route.has_strict_query:
        return
    for name in request.query_params:
        if name != "agent" and name.lower() in AGENT_ALIASES:
            raise HTTPError(400, f"unknown parameter {name!r}; select agents with ?agent=NAME")


def _with_default_agent(request: Request, agent: str) -> Request:
    """Add ``?agent`` to a request that names neither an agent nor a cluster."""
    if "agent" in request.query_params or "cluster" in request.query_params:
        return request
    return replace(request, query=f"agent={quote(agent)}&{request.query}")
