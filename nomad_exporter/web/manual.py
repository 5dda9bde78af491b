"""The pages that say what to do: about each reason, and about each alert."""

from __future__ import annotations

import re
from collections.abc import Mapping
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import FAILURE_REASONS, Remedy
from nomad_exporter.server.http import HTTPError, Request, Response, text
from nomad_exporter.verdicts.reasons import VERDICT_REASONS, ReasonRow
from nomad_exporter.web.site import Site
from nomad_exporter.web.templates import render_html

SECTIONS: Mapping[str, Mapping[Any, ReasonRow | Remedy]] = {
    "Reasons of verdicts": VERDICT_REASONS,
    "Reasons of failed polls": FAILURE_REASONS,
}
"""All reasons, as in docs/troubleshooting.md."""


def reasons(_: Site, request: Request, __: Instant) -> Response:
    """Return all reasons: HTML for browsers, text for other clients."""
    return _reasons_page("text/html" in request.headers.get("accept", "")).with_header("Vary", "Accept")


@cache
def _reasons_page(is_html: bool) -> Response:
    if is_html:
        return render_html("reasons.html", sections=SECTIONS)
    lines = []
    for title, rows in SECTIONS.items():
        lines += [f"{title}:", *(f"  {reason}: {row.meaning} Remedy: {row.remedy}" for reason, row in rows.items()), ""]
    return Response(200, "\n".join(lines).encode())


# Runbooks. ``make docs`` writes their text and HTML from docs/runbooks.md.


def runbooks(_: Site, request: Request, __: Instant) -> Response:
    """Return the runbooks of all alerts, or with ``?alert=NAME`` of one: HTML for browsers, Markdown for other clients.

    Raises HTTPError for an unknown alert.
    """
    alert = _alert(request.query_params.get("alert", [""])[0])
    if "text/html" not in request.headers.get("accept", ""):
        page = Response(200, (_sections()[alert] if alert else _read("runbooks.md")).encode())
    elif alert:
        page = text(302, f"see runbooks#{alert}", {"Location": f"runbooks#{alert}"})
    else:
        page = _html()
    return page.with_header("Vary", "Accept")


def _alert(name: str) -> str:
    """Return the name of an alert as the runbooks have it, empty if none is selected. Raises HTTPError if unknown."""
    names = {known.lower(): known for known in _sections()}
    if name and name.lower() not in names:
        closest = get_close_matches(name.lower(), names, n=1, cutoff=0.3)
        raise HTTPError(404, f"unknown alert {name!r} (closest: {names[closest[0]] if closest else 'none'})")
    return names[name.lower()] if name else ""


@cache
def _html() -> Response:
    return render_html("runbooks.html", runbooks=_read("runbooks.html"))


@cache
def _sections() -> Mapping[str, str]:
    """Return the section of each alert, by its name."""
    sections = re.split(r"^(?=## )", _read("runbooks.md"), flags=re.MULTILINE)
    return {found[1]: section for section in sections if (found := re.match(r"## (\w+)\n", section))}


@cache
def _read(name: str) -> str:
    return files(__package__).joinpath(name).read_text()
