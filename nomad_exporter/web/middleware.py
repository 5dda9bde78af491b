"""Middleware: each function wraps a ``Respond`` function and adds one behaviour to it."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Mapping
from dataclasses import replace
from http.client import responses
from typing import Any

from nomad_exporter.http_server.http import JSON, Request, Respond, Response, text
from nomad_exporter.web.scrape import scrape_key
from nomad_exporter.web.selection import SELECTION_REQUIRED
from nomad_exporter.web.self_metrics import SelfMetrics

PUBLIC_KEYS = ("verdict", "ok", "reason")
"""The keys of a JSON response that are served at the addresses for probes. They reveal no name, number or message."""


def with_prefix(respond: Respond, prefix: str, base_url: str) -> Respond:
    """Serve all paths below a ``prefix`` such as ``/nomad``, and redirect ``/`` there. The prefix may be empty.

    Redirect the prefix without its final slash to ``base_url``, because a proxy may have replaced the path.
    """
    if not prefix:
        return respond

    async def respond_below(request: Request) -> Response:
        # A request for / has bypassed the proxy, as with a forwarded port, so its redirect stays at the same host.
        if request.path == "/":
            return _redirect(f"{prefix}/")
        if request.path == prefix:
            return _redirect(f"{base_url}/")
        if not request.path.startswith(f"{prefix}/"):
            return text(404, f"not found; all paths begin with {prefix}/")
        return await respond(replace(request, path=request.path.removeprefix(prefix)))

    return respond_below


def _redirect(url: str) -> Response:
    return text(302, f"see {url}", {"Location": url})


def with_limit(respond: Respond, path: str, limit: int) -> Respond:
    """Limit the concurrent scrapes of named agents at ``path``, and reject further scrapes with 503.

    A ``limit`` of 0 means no limit. Equal scrapes count once, because they share a response. For the same reason,
    scrapes of all agents are never rejected.
    """
    if not limit:
        return respond
    running: Counter[Hashable] = Counter()

    async def respond_within_limit(request: Request) -> Response:
        if request.path != path or "agent" not in request.query_params:
            return await respond(request)
        key = scrape_key(request)
        if key not in running and len(running) >= limit:
            return text(503, f"limit of {limit} concurrent requests reached, try again later")
        running[key] += 1
        try:
            return await respond(request)
        finally:
            running[key] -= 1
            if not running[key]:
                del running[key]

    return respond_within_limit


def with_metrics(respond: Respond, paths: Collection[str], metrics: SelfMetrics, clock: Callable[[], float]) -> Respond:
    """Count the requests and their durations by path. A path that is not in ``paths`` counts as "other"."""

    async def respond_and_count(request: Request) -> Response:
        path = request.path if request.path in paths else "other"
        began = clock()
        code = 500  # The server responds with 500 if ``respond`` raises an exception.
        metrics.requests.in_flight += 1
        try:
            response = await respond(request)
            code = response.status_code
        finally:
            metrics.requests.in_flight -= 1
            metrics.requests.count(path, code, clock() - began)
        return response

    return respond_and_count


def without_details(respond: Respond) -> Respond:
    """Reduce a JSON body to ``PUBLIC_KEYS``, and replace any other body by the reason phrase of the HTTP status.

    A probe that selects nothing still learns how to select, but no names.
    """

    async def respond_briefly(request: Request) -> Response:
        response = await respond(request)
        if response.media_type == JSON:
            body = json.dumps(_public(json.loads(response.body)))
        elif response.body.startswith(SELECTION_REQUIRED.encode()):
            body = SELECTION_REQUIRED
        else:
            body = responses.get(response.status_code, "")
        return response._replace(body=f"{body}\n".encode())

    return respond_briefly


def _public(report: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the public entries of a verdict, or of each role in an answer of the health bridge."""
    entries = {key: report[key] for key in PUBLIC_KEYS if key in report}
    if entries:
        return entries
    return {role: _public(check) for role, check in report.items()}
