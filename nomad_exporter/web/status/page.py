"""The status page on ``/``: HTML for browsers, text for curl; filters and refresh are parameters of its address."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from urllib.parse import quote, urlencode

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import HTTPError, Request, Response
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation, evaluate
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.web.site import (
    Route,
    Site,
    chosen_values,
    evaluate_agents,
    evaluate_clusters,
    require_clusters,
    select_agents,
)
from nomad_exporter.web.status.names import Names
from nomad_exporter.web.status.overview import Overview, Selection, build_overview
from nomad_exporter.web.status.plain_text import render_text
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.rows import agent_facts
from nomad_exporter.web.status.times import time_text
from nomad_exporter.web.templates import render_html

REFRESH_SECONDS = ("5", "15", "60")
"""The choices of ``?refresh=`` that the page offers; any whole number of seconds and ``off`` are accepted."""

DEFAULT_REFRESH = "15"

_REFRESH_TEXTS = {"off": "off", **{seconds: f"{seconds} s" for seconds in REFRESH_SECONDS}}

MAX_CLUSTER_LINKS = 20
"""The maximum number of clusters that the page offers as a filter."""


@dataclass(frozen=True, slots=True)
class Link:
    """A choice: its text, its address, and whether it is the current one."""

    text: str
    url: str
    is_current: bool = False


def status(routes: Sequence[Route], site: Site, request: Request, now: Instant) -> Response:
    """Return the status of the selected agents and of their clusters.

    ``routes`` are the pages to link. A client that does not ask for HTML, such as curl, receives text. Raises HTTPError
    for an unknown agent or cluster, and for a parameter with another value than the documented ones.
    """
    selection, refresh = _selection(site, request), _refresh(request)
    evaluations = evaluate_agents(site, select_agents(site, request), now)
    named = {each.snapshot.agent.key for each in evaluations} if request.query_params.get("agent") else set()
    overview = build_overview(
        evaluations,
        _clusters(site, evaluations, now, is_complete=not named),
        selection,
        site.fleet_state(),
        now,
        has_all="all" in request.query_params,
        has_clusters=not named,
        discoveries=() if named else site.discoveries_of(selection.clusters),
    )
    names = Names(entry.snapshot for entry in site.store.entries())
    changes = recent_changes(site.recent_events(), named, names, now)
    facts = _facts(site, evaluations, overview, now)
    if "text/html" in request.headers.get("accept", ""):
        page = _html(routes, site, request, overview, facts, changes, refresh, now)
    else:
        page = render_text(overview, evaluations, selection, facts, changes, now, shared=names.shared)
    return page.with_header("Vary", "Accept")


def _clusters(site: Site, evaluations: Sequence[Evaluation], now: Instant, *, is_complete: bool) -> list[ClusterState]:
    """Return the clusters of the agents, which are all agents if that ``is_complete``."""
    if not is_complete:
        names = {each.snapshot.agent.cluster for each in evaluations}
        fleet = [entry.snapshot for entry in site.store.entries() if entry.snapshot.agent.cluster in names]
        servers = [snapshot for snapshot in fleet if snapshot.known_roles != {Role.CLIENT}]
        evaluations = evaluate(servers, servers, now, site.thresholds, [Question.QUORUM])
    return [cluster for cluster in evaluate_clusters(site, evaluations, now) if cluster.is_polled]


def _facts(site: Site, evaluations: Iterable[Evaluation], overview: Overview, now: Instant) -> Mapping[str, str]:
    """Return the values of the only listed agent; nothing if there are several."""
    only = overview.only_agent
    evaluation = next((each for each in evaluations if only and each.snapshot.agent.key == only.key), None)
    if evaluation is None:
        return {}
    elected = evaluation.quorum_state.elected if evaluation.quorum_state else None
    leader = site.store.get(elected.agent, evaluation.snapshot.agent.cluster) if elected else None
    return agent_facts(evaluation.snapshot, leader.snapshot if leader else None, now)


# Parameters.


def _selection(site: Site, request: Request) -> Selection:
    parameters = request.query_params
    require_clusters(site, parameters.get("cluster", []))
    return Selection(
        frozenset(parameters.get("cluster", [])),
        chosen_values(Role, "role", parameters),
        chosen_values(AgentState, "state", parameters),
    )


def _refresh(request: Request) -> str:
    """Return the seconds until the page reloads itself, as a text; empty if it does not."""
    value = request.query_params.get("refresh", [DEFAULT_REFRESH])[0]
    if value == "off":
        return ""
    # Python refuses to convert thousands of digits.
    if not (value.isascii() and value.isdigit() and len(value) <= 4 and 0 < int(value) <= 3600):
        raise HTTPError(400, f"refresh must be off or 1 to 3600 seconds (got {value!r})")
    return value


# HTML.


def _html(
    routes: Sequence[Route],
    site: Site,
    request: Request,
    overview: Overview,
    facts: Mapping[str, str],
    changes: Sequence[ChangeRow],
    refresh: str,
    now: Instant,
) -> Response:
    page = render_html(
        "status.html",
        overview=overview,
        filters=_filters(site, request, overview),
        refresh_links=_choices(request, "refresh", _REFRESH_TEXTS, DEFAULT_REFRESH),
        facts=facts,
        changes=changes,
        routes=routes,
        agent_query=partial(_agent_query, site.store.shared_names),
        all_url=_url(request, "all", "1"),
        # Links to other agents keep the chosen refresh.
        refresh_query=urlencode({"refresh": request.query_params.get("refresh", [])}, doseq=True),
        time=time_text(now.wall),
    )
    return page.with_header("Refresh", refresh) if refresh else page


def _filters(site: Site, request: Request, overview: Overview) -> Mapping[str, Sequence[Link]]:
    """Return the choices of each filter, by the label of the filter; none on the page of named agents."""
    if request.query_params.get("agent"):
        return {}
    names = list(dict.fromkeys(entry.snapshot.agent.cluster for entry in site.store.entries()))[:MAX_CLUSTER_LINKS]
    states = {str(state): f"{overview.counts[state]} {state.text}" for state in AgentState}
    filters = {
        "State": _choices(request, "state", {"": f"all {overview.total}", **states}),
        "Role": _choices(request, "role", {"": "all", **{str(role): f"{role}s" for role in Role}}),
    }
    if len(names) > 1:
        filters["Cluster"] = _choices(request, "cluster", {"": "all", **{name: name for name in names}})
    return filters


def _choices(request: Request, name: str, texts: Mapping[str, str], default: str = "") -> list[Link]:
    """Return a link for each value of a parameter; an empty value removes the parameter."""
    current = request.query_params.get(name, [default])
    return [Link(text, _url(request, name, value), [value] == list(current)) for value, text in texts.items()]


def _url(request: Request, name: str, value: str) -> str:
    """Return the address of the page with another value of a parameter, relative to the page."""
    others = {key: values for key, values in request.query_params.items() if key != name}
    query = urlencode({**others, **({name: [value]} if value else {})}, doseq=True)
    return f"?{query}" if query else "./"


def _agent_query(shared: Container[str], key: AgentKey) -> str:
    """Return the query that selects an agent."""
    cluster, name = key
    return f"agent={quote(name)}" + (f"&cluster={quote(cluster)}" if name in shared else "")
