"""The text that a running exporter shows, in which tests search for secrets."""

from __future__ import annotations

import requests

from tests.support.exporter import Exporter

PATHS = (
    "/",
    "/metrics",
    "/metrics?agent=s1",
    "/metrics?agent=nobody",
    "/health",
    "/health?type=server",
    "/health?type=nothing",
    "/v1/agent/health?stale",
    "/v1/agent/health?stale=maybe",
    "/-/healthy",
    "/-/ready",
    "/nothing",
)


def visible_text(exporter: Exporter) -> str:
    """Return everything that the exporter shows: every page with its headers, and the log."""
    responses = (
        [exporter.get(path) for path in PATHS]
        + [exporter.get("/", headers={"Accept": "text/html"})]
        + [requests.post(exporter.url + "/metrics", timeout=5)]
    )
    pages = [f"{response.headers} {response.text}" for response in responses]
    return "\n".join([*pages, *exporter.log])
