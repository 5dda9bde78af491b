"""The paths about the exporter itself: ``/-/healthy``, ``/-/ready`` and ``/-/reload``."""

from __future__ import annotations

import asyncio

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.http_server.http import HTTPError, Request, Response, text
from nomad_exporter.web.app_state import AppState, ReloadError

RELOAD_SECONDS = 10.0
"""How long a client waits for the end of a reload."""


def healthy(app_state: AppState, _: Request, now: Instant) -> Response:
    """Return 200 if a poll has recently started or ended, whatever its outcome. Otherwise return 503."""
    if app_state.is_polling(now):
        return text(200, "healthy")
    return text(503, "no poll has started or ended for too long")


def ready(app_state: AppState, _: Request, __: Instant) -> Response:
    """Return 200 once ``health`` and ``self`` of every agent have been polled, successfully or not. Until then, 503.

    Only the agents that were configured or discovered first count, so the exporter stays ready after a reload.
    """
    if not app_state.store.size:
        gap = find_gap(Question.READY, app_state.discoveries)
        if gap:
            return text(503, f"{gap.reason}: {gap.message}")
    pending = app_state.store.pending
    if pending:
        return text(503, f"agents not polled yet: {pending}")
    return text(200, "ready")


async def reload(app_state: AppState, request: Request, _: Instant) -> Response:
    """Reload the configuration.

    Raises HTTPError with 500 if the reload fails, and with 503 if it takes longer than ``RELOAD_SECONDS``.
    Raises HTTPError with 403 if reloading over HTTP is disabled, or if a web page sent the request.
    """
    if "origin" in request.headers or request.headers.get("sec-fetch-site", "none") != "none":
        raise HTTPError(403, "requests of web pages are refused")
    if app_state.reload is None:
        raise HTTPError(403, "reload over HTTP is disabled: start with --web.enable-lifecycle or send SIGHUP")
    try:
        reloading = asyncio.wrap_future(app_state.reload())
        # The shield lets the reload continue after the timeout, or after the client has left.
        await asyncio.wait_for(asyncio.shield(reloading), RELOAD_SECONDS)
    except TimeoutError:
        raise HTTPError(503, f"reload has not ended after {RELOAD_SECONDS:g}s, and goes on; see the log") from None
    except ReloadError:
        # The error may quote the configuration, and anyone may read this response, so only the log has the error.
        raise HTTPError(500, "reload failed, configuration unchanged; see the log") from None
    return text(200, "reloaded")
