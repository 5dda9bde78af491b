"""The visits of a soak: the pages that people, scripts and balancers open between two reloads."""

from __future__ import annotations

from collections.abc import Mapping

from tests.support.exporter import Exporter

BROWSER = {"Accept": "text/html,application/xhtml+xml"}

VISITS: tuple[tuple[str, Mapping[str, str]], ...] = (
    ("/", BROWSER),
    ("/?all=1", BROWSER),
    ("/?all=1&state=not_live", BROWSER),
    ("/?all=1", {}),
    ("/jobs", BROWSER),
    ("/machines", BROWSER),
    ("/search?q=1", BROWSER),
    ("/health/quorum", {}),
    ("/health/ready?cluster=default", {}),
    ("/health/jobs", {}),
    ("/reasons", BROWSER),
    ("/runbooks", BROWSER),
)
"""Each path, and the headers with which it is requested."""


def visit(exporter: Exporter) -> None:
    """Open every page once. Raise HTTPError for another status than that of a page or of a verdict."""
    for path, headers in VISITS:
        response = exporter.get(path, headers=headers)
        if response.status_code != 503:  # The answer no of a verdict.
            response.raise_for_status()


def browse(exporter: Exporter, pages: int) -> None:
    """Open the status page with all agents ``pages`` times."""
    for _ in range(pages):
        exporter.get("/?all=1", headers=BROWSER).raise_for_status()
