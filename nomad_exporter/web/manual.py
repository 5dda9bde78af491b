"""``/reasons`` and ``/runbooks``: the built-in manual.

``/reasons`` explains the reason codes of verdicts and failed polls. ``/runbooks`` says what to do about each alert.

``make docs`` generates ``runbooks.md`` and ``runbooks.html`` of this package from ``docs/runbooks.md``.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, ReasonRow
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import HTTPError, Request, Response, text
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureRow
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.selection import first_value
from nomad_exporter.web.templates import accepts_html, render_html

SECTIONS: Mapping[str, Mapping[Any, ReasonRow | FailureRow]] = {
    "Reasons of verdicts": VERDICT_REASONS,
    "Reasons of failed polls": FAILURE_REASONS,
}
"""All reasons, by the heading of their section. ``docs/troubleshooting.md`` has the same sections."""


def reasons(_: AppState, request: Request, __: Instant) -> Response:
    """Return all reasons: HTML for browsers, text for other clients."""
    page = _reasons_html() if accepts_html(request) else _reasons_text()
    return page.with_header("Vary", "Accept")


@cache
def _reasons_html() -> Response:
    return render_html("reasons.html", sections=SECTIONS)


@cache
def _reasons_text() -> Response:
    lines = []
    for title, rows in SECTIONS.items():
        lines.append(f"{title}:")
        for reason, row in rows.items():
            lines.append(f"  {reason}: {row.meaning} Remedy: {row.remedy}")
        lines.append("")
    return Response(200, "\n".join(lines).encode())


def runbooks(_: AppState, request: Request, __: Instant) -> Response:
    """Return the runbooks of all alerts: HTML for browsers, Markdown for other clients.

    ``?alert=NAME`` selects one runbook, and ``?alert=Notices`` the advice for problems that have no alert.
    Raises HTTPError for an unknown alert.
    """
    alert = _selected_alert(request)
    is_html = accepts_html(request)
    if alert and is_html:
        page = text(302, f"see runbooks#{alert}", {"Location": f"runbooks#{alert}"})
    elif is_html:
        page = _runbooks_html()
    elif alert:
        page = Response(200, _runbooks_by_alert()[alert].encode())
    else:
        page = Response(200, _read("runbooks.md").encode())
    return page.with_header("Vary", "Accept")


def _selected_alert(request: Request) -> str:
    """Return the alert in ``?alert``, spelled as in the runbooks, or an empty text if the request names none.

    The case of the name is ignored. Raises HTTPError for an unknown alert.
    """
    name = first_value(request, "alert")
    if not name:
        return ""
    alerts = {alert.lower(): alert for alert in _runbooks_by_alert()}
    if name.lower() in alerts:
        return alerts[name.lower()]
    matches = get_close_matches(name.lower(), alerts, n=1, cutoff=0.3)
    closest = alerts[matches[0]] if matches else "none"
    raise HTTPError(404, f"unknown alert {name!r} (closest: {closest})")


@cache
def _runbooks_html() -> Response:
    return render_html("runbooks.html", runbooks=_read("runbooks.html"))


@cache
def _runbooks_by_alert() -> Mapping[str, str]:
    """Return the Markdown section of each alert and of the notices, by its heading."""
    sections = {}
    for section in re.split(r"^(?=## )", _read("runbooks.md"), flags=re.MULTILINE):
        heading = re.match(r"## (\w+)\n", section)
        if heading:
            sections[heading[1]] = section
    return sections


@cache
def _read(name: str) -> str:
    return files(__package__).joinpath(name).read_text()
