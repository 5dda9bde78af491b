"""The routing table: every path that is served, and the responses to all others."""

from __future__ import annotations

import asyncio
import html
import logging
import re
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from typing import Any, cast
from urllib.parse import urljoin

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import Rendered
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.http_server.asgi import Message, request_response
from nomad_exporter.http_server.http import TEXT, Request, text
from nomad_exporter.nomad.sources import SOURCES
from nomad_exporter.schedule.workers import Chore
from nomad_exporter.web import management
from nomad_exporter.web.app_state import AppState, ReloadError
from nomad_exporter.web.responder import responder
from nomad_exporter.web.routes import PROBE_ROUTES, ROUTES
from tests.support.pages import NOW, app_state_of, ask, fleet, get, handle, recorded, store_of
from tests.support.sentences import RELOAD_FAILED_IN_RESPONSE

PATHS = sorted(route.path for route in ROUTES if "GET" in route.methods)
PROBES = [route.path for route in PROBE_ROUTES]


def healthy_store() -> Store[Rendered]:
    """Return a store with recent activity and one agent of which every poll succeeded."""
    store = store_of(*(recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES))
    store.record_activity(NOW)
    return store


APP_STATE = app_state_of(healthy_store())


def test_paths_are_those_of_the_contract() -> None:
    verdicts = ["/health/live", "/health/ready", "/health/quorum"]

    assert sorted(route.path for route in ROUTES) == sorted(
        [
            *("/", "/-/healthy", "/-/ready", "/-/reload", "/health", "/metrics", "/reasons", "/runbooks"),
            *("/sd", "/v1/agent/health", "/health/jobs", "/health/problems", *verdicts),
            *("/jobs", "/machines", "/search"),
        ]
    )


@pytest.mark.parametrize(
    ("path", "media_type", "excerpt"),
    [
        ("/", "text/plain", b"OK a1 ready: "),
        ("/metrics", "text/plain; version=0.0.4", b"nomad_agent_up{"),
        ("/health", "application/json", b'{"server":{"ok":true,"message":"ok"}}'),
        ("/v1/agent/health", "application/json", b'{"server":{"ok":true,"message":"ok"}}'),
        ("/health/live", "application/json", b'"ok": true'),
        ("/health/ready", "application/json", b'"ok": true'),
        ("/-/healthy", "text/plain", b"healthy\n"),
        ("/-/ready", "text/plain", b"ready\n"),
    ],
)
def test_every_path_returns_its_page(path: str, media_type: str, excerpt: bytes) -> None:
    response = handle(APP_STATE, get(path), NOW)

    assert response.status_code == 200
    assert response.media_type.startswith(media_type)
    assert excerpt in response.body


@pytest.mark.parametrize("path", PATHS)
def test_head_is_handled_like_get(path: str) -> None:
    response = handle(APP_STATE, Request("HEAD", path), NOW)

    expected = handle(APP_STATE, get(path), NOW)
    assert (response.status_code, response.media_type) == (expected.status_code, expected.media_type)
    assert response.body


@pytest.mark.parametrize("method", ["POST", "PUT", "DELETE", "PATCH", "get"])
@pytest.mark.parametrize("path", PATHS)
def test_other_methods_are_405_with_the_allowed_ones(path: str, method: str) -> None:
    response = handle(APP_STATE, Request(method, path), NOW)

    assert (response.status_code, response.headers["Allow"]) == (
        405,
        "GET, HEAD, OPTIONS" if path in PROBES else "GET, HEAD",
    )


@pytest.mark.parametrize("app_state", [APP_STATE, app_state_of(fleet("a1"))], ids=["healthy", "not polled"])
@pytest.mark.parametrize("path", PROBES)
def test_probe_handles_options_like_get(path: str, app_state: AppState) -> None:
    assert handle(app_state, Request("OPTIONS", path), NOW) == handle(app_state, get(path), NOW)


@pytest.mark.parametrize("path", [path for path in PATHS if path not in PROBES])
def test_page_that_says_nothing_of_health_refuses_options(path: str) -> None:
    response = handle(APP_STATE, Request("OPTIONS", path), NOW)

    assert (response.status_code, response.headers["Allow"]) == (405, "GET, HEAD")


@pytest.mark.parametrize("method", ["GET", "POST"])
@pytest.mark.parametrize("path", ["", "/metrics/", "/Metrics", "//metrics", "/favicon.ico", "/v1/agent/self", "*"])
def test_other_paths_are_404_for_any_method(path: str, method: str) -> None:
    known = ", ".join(route.path for route in ROUTES)

    assert handle(APP_STATE, Request(method, path), NOW) == text(404, f"not found; paths: {known}")


@pytest.mark.parametrize("target", ["/job", "/metrics/", "/jobs/shop/web", "//example.org/", "/runbooks?alert=x"])
def test_browser_gets_a_404_whose_menu_works_below_any_prefix(target: str) -> None:
    response = handle(APP_STATE, get(target, accept="text/html"), NOW)

    links = re.findall('(?:<a href|action)="([^"]*)"', response.body.decode())
    # A browser resolves dots segment by segment, whereas urljoin drops the empty segments.
    address = f"http://e/nomad{target.replace('//', '/empty/')}"
    assert response.status_code == 404
    paths = [route.path for route in ROUTES if route.path != "/-/reload" and "?" not in target]
    assert [urljoin(address, link).removeprefix("http://e/nomad") for link in links] == [
        *("/", "/jobs", "/machines", "/search", *paths, "/runbooks", "/reasons")
    ]


@pytest.mark.parametrize(("target", "location"), [("/runbooks/", "../runbooks"), ("/jobs/?q=a%0Db", "../jobs?q=a%0Db")])
def test_page_with_a_final_slash_leads_to_the_page(target: str, location: str) -> None:
    response = handle(APP_STATE, get(target), NOW)

    assert (response.status_code, response.headers) == (302, {"Location": location})


@pytest.mark.parametrize("target", ["/metrics?agent=x", "/health/ready?agent=x", "/health/problems?severity=x"])
def test_error_for_programs_is_the_same_for_a_browser(target: str) -> None:
    assert handle(APP_STATE, get(target, accept="text/html"), NOW) == handle(APP_STATE, get(target), NOW)


def test_address_for_probes_has_no_page_for_an_unknown_path() -> None:
    respond = responder(lambda: APP_STATE, lambda: NOW, PROBE_ROUTES)

    response = asyncio.run(ask(respond, get("/jobs", accept="text/html")))

    assert (response.status_code, response.media_type) == (404, TEXT)


@pytest.mark.parametrize("path", ["/metrics", "/health"])
def test_query_with_too_many_parameters_is_400(path: str) -> None:
    query = "&".join(["agent=a1"] * 1002)

    assert handle(APP_STATE, Request("GET", path, query), NOW) == text(
        400, "query must have at most 1001 parameters (got 1002)"
    )


@pytest.mark.parametrize("path", ["/metrics", "/health/ready", "/health/quorum"])
@pytest.mark.parametrize("name", ["target", "instance", "name", "node", "server", "agents", "Agent", "%74arget"])
def test_parameter_that_may_select_an_agent_is_refused(path: str, name: str) -> None:
    response = handle(APP_STATE, get(f"{path}?agent=a1&{name}=a1"), NOW)

    assert response.status_code == 400
    assert response.body.endswith(b"; select agents with ?agent=NAME\n")


@pytest.mark.parametrize("path", PATHS)
def test_other_unknown_parameters_are_ignored(path: str) -> None:
    assert (
        handle(APP_STATE, get(f"{path}?debug=1&_=5"), NOW).status_code == handle(APP_STATE, get(path), NOW).status_code
    )


@pytest.mark.parametrize("path", ["/health/live", "/health", "/v1/agent/health"])
def test_probe_of_a_process_ignores_all_unknown_parameters(path: str) -> None:
    assert handle(APP_STATE, get(f"{path}?target=a1"), NOW).status_code == 200


def test_thresholds_of_the_app_state_limit_ages() -> None:
    strict = app_state_of(healthy_store(), Thresholds(max_age=10.0, health_interval=1.0))

    assert handle(strict, get("/health"), NOW + 3.0).status_code == 200
    assert handle(strict, get("/health"), NOW + 3.1).status_code == 503
    assert b"nomad_agent_leader{" in handle(strict, get("/metrics"), NOW + 10.0).body
    assert b"nomad_agent_leader{" not in handle(strict, get("/metrics"), NOW + 10.1).body


@pytest.mark.ci
@pytest.mark.parametrize("target", ["/", "/?agent=a1", "/?state=ready&refresh=off", "/machines", "/search?q=a"])
def test_every_link_of_the_status_page_works(target: str) -> None:
    page = handle(APP_STATE, get(target, accept="text/html"), NOW).body.decode()
    found = (html.unescape(link) for link in re.findall(r'href="([^"]*)"', page) if not link.startswith("data:"))
    links = [urljoin(f"http://e{target}", link).removeprefix("http://e").partition("#") for link in found]
    paths = {path for path, _, _ in links}

    assert {"/metrics", "/-/ready", "/reasons", "/runbooks"} <= {path.removesuffix("?agent=a1") for path in paths}
    assert any(path.startswith("/?agent=a1") for path in paths)
    assert {handle(APP_STATE, get(path, accept="text/html"), NOW).status_code for path in paths} <= {200, 503}
    for path, _, fragment in links:
        if fragment:
            assert f'id="{fragment}"' in handle(APP_STATE, get(path, accept="text/html"), NOW).body.decode()


@pytest.mark.parametrize(
    ("names", "own_agent", "target", "expected"),
    [
        (["a1"], "", "/", ["health"]),
        (["a1", "a2"], "", "/", []),
        (["a1", "a2"], "a1", "/", ["health"]),
        (["a1", "a2"], "", "/?agent=a2", ["health?agent=a2"]),
    ],
)
def test_bridge_is_linked_only_where_it_has_an_agent(names, own_agent, target, expected) -> None:
    app_state = replace(app_state_of(fleet(*names)), own_agent=own_agent)

    page = handle(app_state, get(target, accept="text/html"), NOW).body.decode()

    assert re.findall(r'<a href="([^"]*)">Health bridge</a>', page) == expected


def test_page_of_one_agent_links_its_pages() -> None:
    page = handle(APP_STATE, get("/?agent=a1", accept="text/html"), NOW).body.decode()

    for path in ("metrics", "health", "health/live", "health/ready", "health/quorum"):
        assert f'<a href="{path}?agent=a1">' in page


def app_state_with_reload(error: str = "") -> tuple[AppState, list[str]]:
    """Return an app state that can be reloaded, and the list of its reloads; with an ``error``, every reload fails."""
    reloads: list[str] = []

    def reload() -> None:
        reloads.append("reloaded")
        if error:
            raise ReloadError(error)

    return replace(APP_STATE, reload=Chore("reload", reload).request), reloads


def test_post_reloads_if_enabled() -> None:
    app_state, reloads = app_state_with_reload()

    assert handle(app_state, Request("POST", "/-/reload"), NOW) == text(200, "reloaded")
    assert reloads == ["reloaded"]


@pytest.mark.parametrize(
    "headers",
    [
        {"origin": "http://evil.example.org"},
        {"origin": "null"},
        {"sec-fetch-site": "cross-site"},
        {"sec-fetch-site": "same-origin"},
    ],
)
def test_web_pages_cannot_reload(headers: dict[str, str]) -> None:
    app_state, reloads = app_state_with_reload()

    assert handle(app_state, Request("POST", "/-/reload", headers=headers), NOW).status_code == 403
    assert reloads == []


def test_failed_reload_is_500_without_the_error() -> None:
    app_state, _ = app_state_with_reload("fleet.yml:3: agents[0].adress: unknown key")

    assert handle(app_state, Request("POST", "/-/reload"), NOW) == text(500, RELOAD_FAILED_IN_RESPONSE)


def test_reload_that_takes_long_is_503(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(management, "RELOAD_SECONDS", 0.01)
    endless: Future[None] = Future()

    response = handle(replace(APP_STATE, reload=lambda: endless), Request("POST", "/-/reload"), NOW)

    assert response.status_code == 503
    assert not endless.cancelled()


def test_reload_is_403_if_disabled() -> None:
    assert handle(APP_STATE, Request("POST", "/-/reload"), NOW).status_code == 403


def test_get_does_not_reload() -> None:
    app_state, reloads = app_state_with_reload()
    response = handle(app_state, Request("GET", "/-/reload"), NOW)

    assert (response.status_code, response.headers["Allow"], reloads) == (405, "POST", [])


class BrokenStore(Store[Rendered]):
    """A store whose agents cannot be read."""

    def __init__(self, error: Exception) -> None:
        super().__init__((), lambda *_: cast(Any, None))
        self.error = error

    def entries(self) -> Any:
        raise self.error


async def staying() -> Message:
    """Return what a client sends after its request: nothing, and no end."""
    return await asyncio.Future()


def status_codes(app_state: Callable[[], AppState], *paths: str, clock: Clock = lambda: NOW) -> list[int]:
    """Return the status codes with which the application responds to requests for the paths, one after the other."""
    codes: list[int] = []

    async def send(message: Message) -> None:
        codes.extend([message["status"]] if "status" in message else [])

    async def request_all() -> None:
        app = request_response(responder(app_state, clock))
        for path in paths:
            await app({"method": "GET", "path": path, "query_string": b"", "headers": []}, staying, send)

    asyncio.run(request_all())
    return codes


@pytest.mark.parametrize(
    ("target", "on_the_loop"),
    [
        *((f"{path}{query}", False) for path in ("/metrics", "/", "/health/quorum") for query in ("", "?agent=a1")),
        *(
            (f"/health/{verdict}{query}", False)
            for verdict in ("live", "ready")
            for query in ("", "?cluster=default", "?agent=a1&agent=a2")
        ),
        *((f"{path}?agent=a1", True) for path in ("/health/live", "/health/ready", "/health", "/v1/agent/health")),
        ("/-/healthy", True),
        ("/-/ready", True),
    ],
)
def test_work_that_grows_with_the_fleet_is_done_off_the_event_loop(target: str, on_the_loop: bool) -> None:
    app_state, threads = app_state_of(fleet("a1", "a2", "a3")), set[threading.Thread]()

    def clock() -> Instant:
        threads.add(threading.current_thread())
        return NOW

    respond: Any = responder(lambda: app_state, clock)
    asyncio.run(respond(get(target)))

    assert {thread is threading.main_thread() for thread in threads} == {on_the_loop}


@pytest.mark.parametrize("error", [RuntimeError("hidden-1"), ValueError("a bug")], ids=["runtime-error", "value-error"])
@pytest.mark.parametrize("path", ["/", "/metrics", "/health/ready"])
def test_exception_of_a_page_is_a_500_and_one_log_line(
    path: str, error: Exception, caplog: pytest.LogCaptureFixture
) -> None:
    with caplog.at_level(logging.ERROR, "nomad_exporter"):
        assert status_codes(lambda: app_state_of(BrokenStore(error)), path) == [500]

    (line,) = caplog.records
    fields = vars(line)["fields"]
    assert line.getMessage() == "internal error"
    assert (fields["path"], fields["error"]) == (path, type(error).__name__)
    assert str(error) not in str(fields)


def test_clock_is_read_for_each_request() -> None:
    times = iter([NOW, NOW + 100.0])

    assert status_codes(lambda: APP_STATE, "/health", "/health", clock=lambda: next(times)) == [200, 503]


def test_app_state_is_looked_up_for_each_request() -> None:
    app_states = iter([APP_STATE, app_state_of(store_of())])

    assert status_codes(lambda: next(app_states), "/health", "/health") == [200, 503]


def test_unknown_agent_is_a_404_in_the_form_of_the_page() -> None:
    line = b"unknown agent 'b1' (known: a1)"
    responses = {path: handle(APP_STATE, get(f"{path}?agent=b1"), NOW) for path in ("/", "/metrics", "/health/live")}

    assert {response.status_code for response in responses.values()} == {404}
    assert {response.body for response in responses.values()} == {line + b"\n"}
    assert handle(APP_STATE, get("/health?agent=b1"), NOW).media_type == "application/json"
