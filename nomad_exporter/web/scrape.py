"""``/metrics``: the series of all or of some agents, in the format that the scraper prefers."""

from __future__ import annotations

import gzip
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import replace
from io import BytesIO

from prometheus_client.exposition import gzip_accepted

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.metrics.page import agent_sections
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.metrics import discovery_sections
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.output.metrics.formats import Format, Section, choose_format, encode, render_sections
from nomad_exporter.problems.metrics import PROBLEMS, alert_sections
from nomad_exporter.problems.situation.verdicts import judge_alike, judge_clusters
from nomad_exporter.regions.metrics import RenderedListing, region_sections
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.selection import select_agents

GZIP_LEVEL = 1
"""Level 1 already shrinks an exposition to a tenth, in a fifth of the time of level 9."""


def scrape(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the series of all agents, of their clusters, of the problems and of the exporter.

    With ``?agent=NAME``, return only the series of the named agents. With ``?name[]=NAME``, return only the
    named metrics.
    """
    is_about_all = not request.query_params.get("agent")
    if is_about_all and app_state.pacer and app_state.pacer.has_mass_failure:
        # The polls of dead clients would take so much CPU time that Prometheus gives up.
        # At other times, the polls go on, because a probe may be waiting for one.
        with app_state.pausing_polls():
            return _render(app_state, request, now)
    return _render(app_state, request, now)


def _render(app_state: AppState, request: Request, now: Instant) -> Response:
    exposition_format = choose_format(request.headers.get("accept", ""))
    parts = _parts(app_state, request, now, exposition_format)
    headers = {"Vary": "Accept, Accept-Encoding"}
    if not gzip_accepted(request.headers.get("accept-encoding", "")):
        return Response(200, b"".join(parts), exposition_format.value, headers)
    body = BytesIO()
    with gzip.GzipFile(fileobj=body, mode="wb", compresslevel=GZIP_LEVEL, mtime=0) as compressed:
        compressed.writelines(parts)
    return Response(200, body.getvalue(), exposition_format.value, {**headers, "Content-Encoding": "gzip"})


def _parts(app_state: AppState, request: Request, now: Instant, exposition_format: Format) -> Iterator[bytes]:
    """Yield the text family by family, because the whole text can have a hundred megabytes."""
    names = _wanted_names(request)
    sections = _sections(app_state, request, now)
    if names:
        sections = ((header, chunks) for header, chunks in sections if header.name in names)
    yield from render_sections(sections, exposition_format)
    own_metrics = () if request.query_params.get("agent") else app_state.self_metrics.collect(names)
    yield encode(own_metrics, exposition_format)


def _wanted_names(request: Request) -> frozenset[str]:
    """Return the metrics that a request names. As in the server of prometheus_client, an empty name does not count."""
    return frozenset(request.query_params.get("name[]", ())) - {""}


def _sections(app_state: AppState, request: Request, now: Instant) -> Iterator[Section]:
    entries = select_agents(app_state, request, now)
    groups = judge_alike(app_state, entries, now)
    max_age = app_state.thresholds.max_age
    if request.query_params.get("agent"):
        yield from agent_sections(groups, [], now, max_age, app_state.sections)
        return
    judged_agents = [judged for judged, members in groups for _ in members]
    clusters = [cluster for cluster in judge_clusters(app_state, judged_agents, now) if cluster.is_polled]
    if app_state.store.pending and app_state.pacer and app_state.pacer.is_fleet_large():
        # Some clients of a large fleet have not been polled yet, so the numbers of clients would be too low.
        clusters = [replace(cluster, clients=None) for cluster in clusters]
    # Everything is taken from the stores first, so that a long scrape shows one moment.
    record, alerts = app_state.record_with_alerts(now)
    listings = _listings_of(app_state, clusters, now)
    yield from agent_sections(groups, clusters, now, max_age, app_state.sections)
    yield from region_sections(listings)
    yield from discovery_sections(app_state.discoveries, [entry.snapshot for entry in entries], app_state.sections)
    yield app_state.sections.render(PROBLEMS, record.exported)
    yield from alert_sections(alerts, app_state.sections)


def _listings_of(app_state: AppState, clusters: Iterable[ClusterState], now: Instant) -> list[RenderedListing]:
    """Return what the servers of these clusters have recently said about their regions."""
    regions = {cluster.key for cluster in clusters}
    return [entry.rendered for entry in app_state.regions.fresh_entries(now) if entry.listing.region in regions]


def scrape_key(request: Request) -> Hashable:
    """Return the parts of a request on which the response to a scrape depends.

    Scrapes with equal keys share a response, so a client cannot cause more work by varying other headers or parameters.
    """
    agents = tuple(request.query_params.get("agent", ()))
    clusters = tuple(request.query_params.get("cluster", ())) if agents else ()
    names = _wanted_names(request)
    exposition_format = choose_format(request.headers.get("accept", ""))
    has_gzip = gzip_accepted(request.headers.get("accept-encoding", ""))
    return agents, clusters, names, exposition_format, has_gzip
