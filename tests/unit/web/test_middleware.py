"""What surrounds the pages: a prefix, a limit, metrics, and no details for probes."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Sequence

import pytest

from nomad_exporter.http_server.http import JSON, Request, Respond, Response, text
from nomad_exporter.web.middleware import with_limit, with_metrics, with_prefix, without_details
from nomad_exporter.web.responder import responder
from nomad_exporter.web.selection import SELECTION_REQUIRED
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.pages import NOW, app_state_of, fleet
from tests.support.rendering import own_page
from tests.support.scraping import lines_of


async def respond(request: Request) -> Response:
    return text(200, request.path)


def ask(respond: Respond, *paths: str) -> Sequence[Response]:
    """Return the responses to requests that arrive at the same time."""

    async def ask_all() -> Sequence[Response]:
        return await asyncio.gather(*(respond(Request("GET", *path.partition("?")[::2])) for path in paths))

    return asyncio.run(ask_all())


@pytest.mark.parametrize(
    ("path", "status", "answer"),
    [
        ("/nomad/metrics", 200, "/metrics"),
        ("/nomad/", 200, "/"),
        ("/nomad", 302, "see https://example.org/ops/"),
        ("/", 302, "see /nomad/"),
        ("/metrics", 404, "not found; all paths begin with /nomad/"),
        ("/nomadic", 404, "not found; all paths begin with /nomad/"),
    ],
)
def test_paths_are_below_the_prefix(path: str, status: int, answer: str) -> None:
    (response,) = ask(with_prefix(respond, "/nomad", "https://example.org/ops"), path)

    assert (response.status_code, response.body.decode()) == (status, f"{answer}\n")


def test_no_prefix_changes_nothing() -> None:
    assert with_prefix(respond, "", "https://example.org/ops") is respond


async def respond_slowly(request: Request) -> Response:
    await asyncio.sleep(0)
    return await respond(request)


def test_requests_beyond_the_limit_are_refused() -> None:
    limited = with_limit(respond_slowly, "/metrics", 2)

    for _ in range(2):  # The first requests have ended when the next ones arrive.
        responses = ask(limited, *(f"/metrics?agent={name}" for name in "abca"), "/metrics", "/")
        assert [response.status_code for response in responses] == [200, 200, 503, 200, 200, 200]


def test_requests_are_counted_by_known_path() -> None:
    metrics, ticks = SelfMetrics(), itertools.count()
    ask(with_metrics(respond, {"/a"}, metrics, lambda: float(next(ticks))), "/a", "/a", "/b", "/c")
    page = own_page(metrics)

    assert 'nomad_exporter_http_requests_total{path="/a",code="200"} 2.0' in lines_of(page)
    assert 'nomad_exporter_http_requests_total{path="other",code="200"} 2.0' in lines_of(page)
    assert 'nomad_exporter_http_request_seconds_total{path="/a"} 2.0' in lines_of(page)
    assert "nomad_exporter_http_requests_in_flight 0.0" in lines_of(page)


def test_exception_counts_as_status_500() -> None:
    async def fail(_: Request) -> Response:
        raise RuntimeError

    metrics = SelfMetrics()
    with pytest.raises(RuntimeError):
        ask(with_metrics(fail, {"/a"}, metrics, lambda: 0.0), "/a")

    assert 'nomad_exporter_http_requests_total{path="/a",code="500"} 1.0' in lines_of(own_page(metrics))


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (
            b'{"verdict": "ready", "ok": false, "agent": "s1", "reason": "unresponsive", "details": {"n": 1}}',
            b'{"verdict": "ready", "ok": false, "reason": "unresponsive"}\n',
        ),
        (b'{"server": {"ok": false, "message": "No leader"}}', b'{"server": {"ok": false}}\n'),
    ],
)
def test_probe_learns_status_and_reason_alone(body: bytes, expected: bytes) -> None:
    async def report(_: Request) -> Response:
        return Response(503, body, JSON)

    (response,) = ask(without_details(report), "/health")

    assert (response.status_code, response.body) == (503, expected)


def test_probe_learns_no_names_from_errors() -> None:
    async def refuse(_: Request) -> Response:
        return text(404, "unknown agent 's9' (known: s1, s2)")

    (response,) = ask(without_details(refuse), "/health/ready")

    assert response.body == b"Not Found\n"


def test_probe_that_selects_nothing_learns_how_to_select_but_no_names() -> None:
    respond = responder(lambda: app_state_of(fleet("s1", "s2")), lambda: NOW)

    (response,) = ask(without_details(respond), "/health/ready")

    assert (response.status_code, response.body.decode()) == (400, f"{SELECTION_REQUIRED}\n")
