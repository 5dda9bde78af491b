"""The type of a route: a path, its handler, and how its requests are scheduled."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass

from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.web.app_state import AppState

HandlerResult = Response | Awaitable[Response]
"""A response, or the coroutine of a handler that has to wait for something."""

Handler = Callable[[AppState, Request, Instant], HandlerResult]
"""Returns the response to a request. Raises HTTPError to respond with an error."""


def default_key(request: Request) -> Hashable:
    """Return the parts of a request on which the response of most routes depends."""
    return request.path, request.query, request.headers.get("accept")


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """A path and its handler."""

    path: str
    handler: Handler
    summary: str
    """A phrase for the table of paths in the documentation."""
    methods: tuple[str, ...] = ("GET", "HEAD")
    has_strict_query: bool = False
    """Whether to reject a query that tries to select an agent with a wrong parameter, such as ``?target``."""
    title: str = ""
    """The text of the route's link at the foot of the status page. If empty, there is no such link."""
    takes_agent: bool = False
    """Whether the route takes ``?agent``. Its handler then gets an agent's label in place of its name in Nomad."""
    takes_namespace: bool = False
    """Whether the page of a namespace links to the route with ``?namespace``."""
    is_per_agent: bool = False
    """Whether the page of a machine links to the route with ``?agent``."""
    needs_selection: bool = False
    """Whether a request must select among several agents. The status page links only where the agent is clear."""
    is_for_people: bool = False
    """Whether a browser gets an error as a page with the menu. Such a route needs a ``lane`` to render that page."""
    is_probe: bool = False
    """Whether the route is a health probe. Probes are also served at the separate listen addresses for probes."""
    has_default_agent: bool = True
    """Whether a probe that selects nothing is about the agent beside which the exporter runs, if there is one."""
    ends_rests: bool = False
    """Whether the clients that a request names get the usual intervals for a while, even if they rest."""
    lane: str = ""
    """The name of the lane in which the handler runs. If empty, the handler runs on the event loop.

    A lane runs slow handlers one at a time, outside the event loop (see ``http_server/lanes.py``).
    """
    is_slow: Callable[[AppState, Request], bool] = lambda *_: True
    """Returns whether a request needs the lane. The handler of any other request runs on the event loop."""
    key: Callable[[Request], Hashable] = default_key
    """Requests that wait in the lane share one response if their keys are equal."""
