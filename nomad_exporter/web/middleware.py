"""What surrounds the pages: each function returns what responds as ``respond`` does, with one addition."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Mapping
from dataclasses import replace
from http.client import responses
from typing import Any

from nomad_exporter.metrics.self_metrics import SelfMetrics
from nomad_exporter.server.http import JSON, Request, Respond, Response, text
from nomad_exporter.web.scrape import scrape_key

PUBLIC_KEYS = ("verdict", "ok", "reason")
"""What a probe may know: no names, no numbers and no messages."""


def with_prefix(respond: Respond, prefix: str) -> Respond:
    """Serve all paths below ``prefix``, which is empty or like ``/nomad``; redirect ``/`` to it."""

    async def respond_below(request: Request) -> Response:
        if request.path in ("/", prefix):
            return text(302, f"see {prefix}/", {"Location": f"{prefix}/"})
        if not request.path.startswith(f"{prefix}/"):
            return text(404, f"not found; all paths begin with {prefix}/")
        return await respond(replace(request, path=request.path.removeprefix(prefix)))

    return respond_below if prefix else respond


def with_limit(respond: Respond, path: str, limit: int) -> Respond:
    """Refuse scrapes of named agents at ``path`` while ``limit`` others are being answered; 0 is no limit.

    Equal requests count once. Scrapes of all agents are never refused: they are equal, so they share a response.
    """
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

    return respond_within_limit if limit else respond


def with_metrics(respond: Respond, paths: Collection[str], metrics: SelfMetrics, clock: Callable[[], float]) -> Respond:
    """Count the requests by path, and the time that they take; all others than ``paths`` count as one."""

    async def respond_and_count(request: Request) -> Response:
        began, code = clock(), 500  # The response to an exception.
        metrics.requests.in_flight += 1
        try:
            response = await respond(request)
            code = response.status_code
        finally:
            metrics.requests.in_flight -= 1
            metrics.requests.count(request.path if request.path in paths else "other", code, clock() - began)
        return response

    return respond_and_count


def without_details(respond: Respond) -> Respond:
    """Reduce each response to its status, and to ``PUBLIC_KEYS`` if it is JSON."""

    async def respond_briefly(request: Request) -> Response:
        response = await respond(request)
        if response.media_type != JSON:
            return response._replace(body=f"{responses.get(response.status_code, '')}\n".encode())
        return response._replace(body=json.dumps(_public(json.loads(response.body))).encode() + b"\n")

    return respond_briefly


def _public(report: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the public entries of a verdict, or of each role in an answer of the health bridge."""
    entries = {key: report[key] for key in PUBLIC_KEYS if key in report}
    return entries or {role: _public(check) for role, check in report.items()}
