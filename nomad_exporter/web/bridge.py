"""``/health``: selects the agent whose health the bridge (``agents/bridge.py``) repeats."""

from __future__ import annotations

from nomad_exporter.agents.bridge import error_response, repeat_health
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.web.selection import find_selection_gap, select_agent
from nomad_exporter.web.site import Site


def bridge(site: Site, request: Request, now: Instant) -> Response:
    """Return the health of one agent. An invalid request gets a 400, and an unknown agent gets a 404."""
    gap = find_selection_gap(Question.LIVE, site, request)
    if gap:
        return error_response(503, gap.message)
    try:
        snapshot = select_agent(site, request, now).snapshot
        return repeat_health(snapshot, request, now, site.thresholds.max_health_age)
    except HTTPError as error:
        return error_response(error.status_code, error.detail)
