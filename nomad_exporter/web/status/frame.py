"""What all parts of the status page share in a browser: the menu, the search, the refresh and the foot."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_exporter.problems.situation.region_jobs import all_regions
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.health_jobs import single_value
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import first_value, is_number_in
from nomad_exporter.web.status.links import Links
from nomad_exporter.web.status.words import time_text
from nomad_exporter.web.templates import render_html

DEFAULT_REFRESH = "15"
"""The default of ``?refresh``, in seconds."""

BRIEF_SECONDS = 2
"""How soon a page is refreshed if it shows a fault that the list of problems does not have yet."""

_REFRESH_CHOICES = {"off": "off", "5": "5 s", "15": "15 s", "60": "60 s"}
"""The values of ``?refresh`` that the page offers, each with the text of its link."""


@dataclass(frozen=True, slots=True)
class PageFrame:
    """The frame of the page that answers one request. Its foot links to the ``routes``."""

    routes: Sequence[Route]
    links: Links
    refresh: str
    """The seconds after which the page is refreshed, or ``off``."""
    now: Instant

    def render(self, template: str, *, is_brief: bool = False, **values: Any) -> Response:
        """Render a template that extends ``frame.html``. A page that ``is_brief`` is refreshed sooner than chosen."""
        next_refresh = self.refresh
        if is_brief and self.refresh != "off":
            next_refresh = str(min(int(self.refresh), BRIEF_SECONDS))
        page = render_html(
            template,
            links=self.links,
            routes=[route for route in self.routes if route.title],
            refresh=self.refresh,
            next_refresh=next_refresh,
            refresh_links=self.links.choices("refresh", _REFRESH_CHOICES, DEFAULT_REFRESH),
            time=time_text(self.now.wall),
            **values,
        )
        return page if self.refresh == "off" else page.with_header("Refresh", next_refresh)


def build_frame(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> PageFrame:
    """Return the frame for a request. Raises HTTPError for an invalid ``?refresh``, and for several namespaces."""
    links = Links(app_state, request, all_regions(app_state.store, app_state.discoveries), _chosen_namespace(request))
    return PageFrame(routes, links, _refresh(request), now)


def _chosen_namespace(request: Request) -> str:
    parameters = request.query_params
    if not any(parameters.get("namespace", ())):
        return ""
    # Every link to a job names its namespace. That alone must not narrow the pages to which the reader goes on.
    if first_value(request, "job") and first_value(request, "keep") != "namespace":
        return ""
    return select_jobs(namespace=single_value(request, "namespace")).namespace


def _refresh(request: Request) -> str:
    value = request.query_params.get("refresh", [DEFAULT_REFRESH])[0]
    if value == "off" or is_number_in(value, range(1, 3601)):
        return value
    raise HTTPError(400, f"refresh must be off or 1 to 3600 seconds (got {value!r})")
