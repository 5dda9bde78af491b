"""The handler of the status page. Browsers receive HTML, and clients such as curl receive text."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from urllib.parse import urlencode

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.conclusions.problems.find import find_problems
from nomad_exporter.conclusions.situation import (
    Situation,
    in_clusters,
    situation_of_agents,
    whole_situation,
    with_roles,
)
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import HTTPError, Request, Response
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import enum_parameter, require_clusters, select_agents
from nomad_exporter.web.site import Site
from nomad_exporter.web.status.facts import agent_facts
from nomad_exporter.web.status.links import DEFAULT_REFRESH, agent_query, filter_links, refresh_links, url_with
from nomad_exporter.web.status.names import Names, region_name
from nomad_exporter.web.status.overview import Overview, build_overview
from nomad_exporter.web.status.plain_text import render_text
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.times import time_text
from nomad_exporter.web.templates import accepts_html, render_html


def status(routes: Sequence[Route], site: Site, request: Request, now: Instant) -> Response:
    """Return the status of the selected agents, their clusters, nodes and jobs. The HTML page links to the ``routes``.

    Raises HTTPError for an unknown agent or cluster, and for an invalid value of a parameter.
    """
    states = enum_parameter(AgentState, "state", request.query_params)
    refresh = _refresh(request)
    situation = _selected_situation(site, request, now)
    overview = build_overview(situation, find_problems(situation), states, has_all_rows="all" in request.query_params)

    named_agents = set()
    if request.query_params.get("agent"):
        named_agents = {evaluation.snapshot.agent.key for evaluation in situation.agents}
    names = Names(entry.snapshot for entry in site.store.entries())
    changes = recent_changes(site.recent_events(), named_agents, names, now)
    facts = _facts(site, overview, now)

    if accepts_html(request):
        page = _render_html(routes, site, request, overview, facts, changes, now)
        if refresh != "off":
            page = page.with_header("Refresh", refresh)
    else:
        page = render_text(overview, facts, changes, now, shared_names=names.shared)
    return page.with_header("Vary", "Accept")


def _selected_situation(site: Site, request: Request, now: Instant) -> Situation:
    """Return the situation that ``?agent``, ``?cluster`` and ``?role`` select."""
    clusters = request.query_params.get("cluster", [])
    require_clusters(site, clusters)
    roles = enum_parameter(Role, "role", request.query_params)

    if request.query_params.get("agent"):
        situation = situation_of_agents(site, select_agents(site, request, now), now)
    else:
        situation = whole_situation(site, now)
    if clusters:
        situation = in_clusters(situation, frozenset(clusters))
    if roles:
        situation = with_roles(situation, roles)
    return situation


def _refresh(request: Request) -> str:
    """Return the value of ``?refresh``: "off", or the seconds after which the page reloads itself."""
    value = request.query_params.get("refresh", [DEFAULT_REFRESH])[0]
    # Check the length before the conversion, because ``int`` raises an error for thousands of digits.
    is_number = value.isascii() and value.isdigit() and len(value) <= 4
    if value == "off" or (is_number and 1 <= int(value) <= 3600):
        return value
    raise HTTPError(400, f"refresh must be off or 1 to 3600 seconds (got {value!r})")


def _facts(site: Site, overview: Overview, now: Instant) -> Mapping[str, str]:
    """Return the facts about the only agent on the page. Return nothing unless the page shows exactly one agent."""
    if len(overview.agents) != 1:
        return {}
    [evaluation] = overview.agents
    return agent_facts(evaluation.snapshot, _find_leader(site, evaluation), now)


def _find_leader(site: Site, evaluation: Evaluation) -> Snapshot | None:
    """Return the leader of an agent's region, or None if the leader is unknown or not monitored."""
    quorum = evaluation.quorum_state
    if quorum is None or quorum.elected is None:
        return None
    entry = site.store.get(quorum.elected.agent, evaluation.snapshot.agent.cluster)
    return entry.snapshot if entry else None


def _render_html(
    routes: Sequence[Route],
    site: Site,
    request: Request,
    overview: Overview,
    facts: Mapping[str, str],
    changes: Sequence[ChangeRow],
    now: Instant,
) -> Response:
    return render_html(
        "status.html",
        overview=overview,
        filters=filter_links(site, request, overview),
        refresh_links=refresh_links(request),
        facts=facts,
        region_name=region_name,
        changes=changes,
        routes=routes,
        agent_query=partial(agent_query, site.store.shared_names),
        all_url=url_with(request, "all", "1"),
        has_all_rows="all" in request.query_params,
        # Links to other agents keep the chosen refresh interval.
        refresh_query=urlencode({"refresh": request.query_params.get("refresh", [])}, doseq=True),
        time=time_text(now.wall),
    )
