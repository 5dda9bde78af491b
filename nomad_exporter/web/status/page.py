"""The handler of the status page. Browsers receive HTML, and clients such as curl receive text."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from urllib.parse import urlencode

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.conclusions.evaluations import evaluate_agents, evaluate_clusters
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import HTTPError, Request, Response
from nomad_exporter.verdicts.cluster import ClusterState
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation, evaluate
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import enum_parameter, require_clusters, select_agents
from nomad_exporter.web.site import Site
from nomad_exporter.web.status.facts import agent_facts
from nomad_exporter.web.status.jobs import build_jobs_overview
from nomad_exporter.web.status.links import DEFAULT_REFRESH, agent_query, filter_links, refresh_links, url_with
from nomad_exporter.web.status.names import Names
from nomad_exporter.web.status.node_regions import find_region_nodes
from nomad_exporter.web.status.nodes import build_nodes_overview, build_overview_of_named
from nomad_exporter.web.status.overview import Overview, Selection, build_overview
from nomad_exporter.web.status.plain_text import render_text
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.silent_clients import find_silences, node_id_of, with_advice, without_retired
from nomad_exporter.web.status.times import time_text
from nomad_exporter.web.templates import accepts_html, render_html


def status(routes: Sequence[Route], site: Site, request: Request, now: Instant) -> Response:
    """Return the status of the selected agents, their clusters, nodes and jobs. The HTML page links to the ``routes``.

    Raises HTTPError for an unknown agent or cluster, and for an invalid value of a parameter.
    """
    selection = _selection(site, request)
    refresh = _refresh(request)
    has_all_rows = "all" in request.query_params
    evaluations = evaluate_agents(site, select_agents(site, request, now), now)
    silences = find_silences(evaluations, site.nodes(now), now)
    evaluations = with_advice(evaluations, silences)
    if request.query_params.get("agent"):
        named_agents = {evaluation.snapshot.agent.key for evaluation in evaluations}
        clusters = _clusters_of(site, named_agents, now)
        discoveries = []
        regions = []
        node_ids = {node_id_of(evaluation.snapshot) for evaluation in evaluations}
        nodes = build_overview_of_named(find_region_nodes(site, clusters, now), node_ids, now)
    else:
        named_agents = set()
        clusters = evaluate_clusters(site, without_retired(evaluations, silences), now)
        discoveries = site.discoveries_of(selection.clusters)
        regions = [entry for entry in site.jobs(now) if selection.has_cluster(entry.region.cluster)]
        selected_clusters = [cluster for cluster in clusters if selection.has_cluster(cluster.name)]
        nodes = build_nodes_overview(find_region_nodes(site, selected_clusters, now), now, has_all_rows=has_all_rows)
    overview = build_overview(
        evaluations,
        [cluster for cluster in clusters if cluster.is_polled],
        selection,
        site.fleet_state(),
        now,
        has_all_rows=has_all_rows,
        has_cluster_rows=not named_agents,
        discoveries=discoveries,
        nodes=nodes,
        silences=silences,
        jobs=build_jobs_overview(regions, now, has_all_rows=has_all_rows),
    )
    names = Names(entry.snapshot for entry in site.store.entries())
    changes = recent_changes(site.recent_events(), named_agents, names, now)
    facts = _facts(site, evaluations, overview, now)
    if accepts_html(request):
        page = _render_html(routes, site, request, overview, facts, changes, now)
        if refresh != "off":
            page = page.with_header("Refresh", refresh)
    else:
        page = render_text(overview, evaluations, selection, facts, changes, now, shared_names=names.shared)
    return page.with_header("Vary", "Accept")


def _selection(site: Site, request: Request) -> Selection:
    parameters = request.query_params
    clusters = parameters.get("cluster", [])
    require_clusters(site, clusters)
    return Selection(
        clusters=frozenset(clusters),
        roles=enum_parameter(Role, "role", parameters),
        states=enum_parameter(AgentState, "state", parameters),
    )


def _refresh(request: Request) -> str:
    """Return the value of ``?refresh``: "off", or the seconds after which the page reloads itself."""
    value = request.query_params.get("refresh", [DEFAULT_REFRESH])[0]
    # Check the length before the conversion, because ``int`` raises an error for thousands of digits.
    is_number = value.isascii() and value.isdigit() and len(value) <= 4
    if value == "off" or (is_number and 1 <= int(value) <= 3600):
        return value
    raise HTTPError(400, f"refresh must be off or 1 to 3600 seconds (got {value!r})")


def _clusters_of(site: Site, agents: Iterable[AgentKey], now: Instant) -> list[ClusterState]:
    """Return the states of the clusters to which the ``agents`` belong. Only servers are evaluated for this."""
    cluster_names = {cluster for cluster, _ in agents}
    fleet = [entry.snapshot for entry in site.store.entries() if entry.snapshot.agent.cluster in cluster_names]
    servers = [snapshot for snapshot in fleet if snapshot.known_roles != {Role.CLIENT}]
    evaluations = evaluate(servers, servers, now, site.thresholds, [Question.QUORUM])
    return evaluate_clusters(site, evaluations, now)


def _facts(site: Site, evaluations: Iterable[Evaluation], overview: Overview, now: Instant) -> Mapping[str, str]:
    """Return the facts about the only agent on the page. Return nothing unless the page shows exactly one agent."""
    only_agent = overview.only_agent
    if only_agent is None:
        return {}
    evaluation = next(candidate for candidate in evaluations if candidate.snapshot.agent.key == only_agent.key)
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
        changes=changes,
        routes=routes,
        agent_query=partial(agent_query, site.store.shared_names),
        all_url=url_with(request, "all", "1"),
        has_all_rows="all" in request.query_params,
        # Links to other agents keep the chosen refresh interval.
        refresh_query=urlencode({"refresh": request.query_params.get("refresh", [])}, doseq=True),
        time=time_text(now.wall),
    )
