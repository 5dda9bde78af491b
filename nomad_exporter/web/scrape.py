"""``/metrics``: the series of all or of some agents, in the format that the scraper prefers."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from dataclasses import replace
from functools import lru_cache
from itertools import chain

from nomad_exporter.agents.judge.cluster import ClusterState
from nomad_exporter.agents.metrics.page import render_page
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.discovery.metrics import render_discovery
from nomad_exporter.cluster.regions.render import RenderedListing, render_regions
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.output.metrics.compression import Part, compress, join
from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.problems.metrics import render_alerts
from nomad_exporter.problems.situation.verdicts import judge_alike, judge_clusters
from nomad_exporter.web.selection import select_agents
from nomad_exporter.web.site import Site

MAX_CHOICES = 50
"""How many choices are read from a header, and how many parts from a choice. Prometheus sends about five."""


def scrape(site: Site, request: Request, now: Instant) -> Response:
    """Return the series of all agents, of their clusters, of the problems and of the exporter.

    With ``?agent=NAME``, return only the series of the named agents.
    """
    is_about_all = not request.query_params.get("agent")
    if is_about_all and site.pacer and site.pacer.has_mass_failure:
        # The polls of dead clients would take so much CPU time that Prometheus gives up.
        # At other times, the polls go on, because a probe may be waiting for one.
        with site.pausing_polls():
            return _render(site, request, now)
    return _render(site, request, now)


def _render(site: Site, request: Request, now: Instant) -> Response:
    exposition_format = preferred_format(request.headers.get("accept", ""))
    entries = select_agents(site, request, now)
    groups = judge_alike(site, entries, now)
    max_age = site.thresholds.max_age
    parts: Iterable[Part]
    if request.query_params.get("agent"):
        parts = render_page(groups, [], now, max_age, exposition_format)
    else:
        judged_agents = [judged for judged, members in groups for _ in members]
        clusters = [cluster for cluster in judge_clusters(site, judged_agents, now) if cluster.is_polled]
        if site.pacer and site.store.pending:
            # Some clients of a large fleet have not been polled yet, so the numbers of clients would be too low.
            clusters = [replace(cluster, clients=None) for cluster in clusters]
        record = site.record(now)
        other_parts = [
            *render_regions(_listings_of(site, clusters, now), exposition_format),
            render_discovery(site.discoveries, [entry.snapshot for entry in entries], exposition_format),
            *site.problems_text.render(record.exported, exposition_format),
            render_alerts(record.alerts, exposition_format),
            site.self_metrics.recent_page(exposition_format, now),
        ]
        parts = chain(render_page(groups, clusters, now, max_age, exposition_format), other_parts)
    parts = chain(parts, [exposition_format.trailer])
    headers = {"Vary": "Accept, Accept-Encoding"}
    if accepts_gzip(request.headers.get("accept-encoding", "")):
        body = compress(parts)
        headers["Content-Encoding"] = "gzip"
    else:
        body = join(parts)
    return Response(200, body, exposition_format.value, headers)


def _listings_of(site: Site, clusters: Iterable[ClusterState], now: Instant) -> list[RenderedListing]:
    """Return what the servers of these clusters have recently said about their regions."""
    regions = {cluster.key for cluster in clusters}
    return [entry.rendered for entry in site.regions.fresh_entries(now) if entry.listing.region in regions]


def scrape_key(request: Request) -> Hashable:
    """Return the parts of a request on which the response to a scrape depends.

    Scrapes with equal keys share a response, so a client cannot cause more work by varying other headers or parameters.
    """
    agents = tuple(request.query_params.get("agent", ()))
    clusters = tuple(request.query_params.get("cluster", ())) if agents else ()
    exposition_format = preferred_format(request.headers.get("accept", ""))
    has_gzip = accepts_gzip(request.headers.get("accept-encoding", ""))
    return agents, clusters, exposition_format, has_gzip


@lru_cache(16)  # A scraper always sends the same header.
def preferred_format(accept: str) -> Format:
    """Return OpenMetrics 1.0.0 if the ``Accept`` header ranks it at least as high as text 0.0.4, otherwise text."""
    openmetrics_quality = 0.0
    text_quality = 0.0
    for kind, parameters, quality in _preferences(accept):
        if kind == "application/openmetrics-text" and parameters.get("version") == "1.0.0":
            openmetrics_quality = max(openmetrics_quality, quality)
        elif kind == "text/plain" and parameters.get("version", "0.0.4") == "0.0.4":
            text_quality = max(text_quality, quality)
    if openmetrics_quality > 0 and openmetrics_quality >= text_quality:
        return Format.OPENMETRICS
    return Format.TEXT


@lru_cache(16)
def accepts_gzip(accept_encoding: str) -> bool:
    """Return whether the ``Accept-Encoding`` header allows gzip."""
    qualities = {kind: quality for kind, _, quality in _preferences(accept_encoding)}
    return qualities.get("gzip", qualities.get("*", 0.0)) > 0


def _preferences(header: str) -> Iterator[tuple[str, dict[str, str], float]]:
    """Yield name, parameters and quality (``q``) of each choice in an ``Accept`` or ``Accept-Encoding`` header."""
    for choice in header.lower().split(",", MAX_CHOICES)[:MAX_CHOICES]:
        kind, *assignments = choice.split(";", MAX_CHOICES)[:MAX_CHOICES]
        parameters = {}
        for assignment in assignments:
            name, _, value = assignment.strip().partition("=")
            parameters[name.strip()] = value.strip('" ')
        quality = _quality(parameters.pop("q", "1"))
        yield kind.strip(), parameters, quality


def _quality(value: str) -> float:
    try:
        return float(value)
    except ValueError:
        return 0.0
