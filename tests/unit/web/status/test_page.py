"""The status page: its parameters, its texts and its headers."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from html import unescape
from unittest.mock import ANY
from urllib.parse import quote

import pytest
from msgspec.structs import replace as replace_reading

from nomad_exporter import __version__
from nomad_exporter.agents.events import AgentChange, poll_event
from nomad_exporter.agents.judge.live import live
from nomad_exporter.agents.judge.reasons import OUTAGE_RECOVERY_GUIDE
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import Rendered, render_agent
from nomad_exporter.agents.store import Store
from nomad_exporter.http_server.http import Response
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import Check, Health, HealthAnswer, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, SOURCES
from nomad_exporter.output.events.event import DatedEvent
from nomad_exporter.problems.record.record import first_record
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.web.status.recent_changes import MAX_CHANGES
from tests.support.answers import agent
from tests.support.html_pages import BROWSER, links_in, names_in, rows_of, text_of
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle, health, recorded, store_of
from tests.support.sentences import CLIENT_IS_READY, JOBS_NOT_MONITORED, NO_KNOWN_LEADER

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES]
SERVER = [recorded(source, "2.0.5/healthy/s1-follower") for source in (HEALTH, SELF, MEMBERS)]
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]

MARKUP = "<script>alert('\"&')</script>"


def status(store: Store[Rendered], target: str = "/", changes: Sequence[DatedEvent] = ()) -> Response:
    """Return the status page as a browser receives it."""
    app_state = replace(app_state_of(store), recent_events=lambda: changes)
    return handle(app_state, get(target, accept=BROWSER), NOW)


def page_of(store: Store[Rendered], target: str = "/", changes: Sequence[DatedEvent] = ()) -> str:
    response = status(store, target, changes)
    assert response.status_code == 200, response.body
    return response.body.decode()


def upgrade(name: str, version: str, seconds_ago: float = 0.0) -> DatedEvent:
    return DatedEvent(NOW + -seconds_ago, poll_event(agent(name), AgentChange.VERSION_CHANGED, {"to": version}))


def mixed() -> Store[Rendered]:
    """Return a store with a ready client and a dead server."""
    store = fleet("c1", "s1")
    for name, readings in (("c1", CLIENT), ("s1", [*SERVER, *[failed(HEALTH)] * 3])):
        for reading in readings:
            store.record(agent(name), reading)
    return store


# Content.


def test_page_begins_with_the_worst_problem_and_the_tiles() -> None:
    page = page_of(mixed())

    assert f"<title>✖ {NO_KNOWN_LEADER}</title>" in page
    assert f"✖ {NO_KNOWN_LEADER} 1 more problem. {JOBS_NOT_MONITORED.capitalize()}. Servers ✖ 0 of 1" in text_of(page)
    assert re.findall("<h2>([^<]+)</h2>", page) == ["Problems", "Notices", "Clusters", "Machines"]


def test_cluster_has_one_row() -> None:
    assert rows_of(page_of(store_of(*LEADER)), "Clusters") == [
        ["default/global", "✔ has a leader", "leader a1 · voters: 2 of 3 not monitored", "Last hour: working 1m"]
    ]


def test_server_has_one_row_that_says_in_words_why_it_must_not_stop() -> None:
    page = page_of(store_of(*LEADER))

    details = "leader · dc1 · 2.0.5 · do not stop (insufficient evidence)"
    assert rows_of(page, "Machines") == [["a1", "✔ ready", details, "Last hour: ready 1m"]]
    assert links_in(page)["insufficient evidence"] == "reasons#insufficient_evidence"


def test_healthy_single_server_is_told_only_once_that_it_must_not_stop() -> None:
    page = page_of(store_of(*[recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF, MEMBERS)]))

    assert rows_of(page, "Clusters")[0][1] == "✔ works with one server"
    assert rows_of(page, "Machines")[0][2].endswith(" · the only server")
    assert text_of(page).lower().count("do not stop") == 1


def test_dead_agent_has_reason_and_remedy() -> None:
    _, server = mixed().entries()
    verdict = live(server.snapshot, NOW, Thresholds())

    page = page_of(mixed())

    row = f"s1 for 0s · {verdict.message}"
    assert f"▲ s1 does not respond {row} What to do: {verdict.remedy}" in text_of(page)
    assert '<a href="runbooks#NomadAgentNotLive">Runbook</a>' in page
    assert '<a href="reasons#unresponsive">What this means</a>' in page
    assert rows_of(page, "Machines")[0][:2] == ["s1", "▲ not responding"]


def test_unpolled_agent_is_unknown() -> None:
    page = page_of(fleet("a1"))

    assert "? The state of a1 is unknown" in text_of(page)
    assert rows_of(page, "Machines") == [["a1", "? unknown", ANY, "Last hour: nothing to show"]]


def test_agents_of_several_clusters_have_their_cluster() -> None:
    agents = [replace(agent(name), cluster=name.upper()) for name in ("c1", "c2")]
    store = Store(agents, render_agent)
    for each in agents:
        for reading in CLIENT:
            store.record(each, reading)

    assert names_in(page_of(store)) == ["c1 in C1/global", "c2 in C2/global"]
    assert links_in(page_of(store))["C2"] == "./?cluster=C2"


def test_page_without_agents_says_so() -> None:
    assert "No machine is known." in page_of(fleet())
    assert "No machine matches the filters." in page_of(store_of(*CLIENT), "/?state=not_live")


def test_further_clients_are_behind_a_link() -> None:
    store = fleet(*(f"c{number}" for number in range(30)))
    for number in range(30):
        for reading in CLIENT:
            store.record(agent(f"c{number}"), reading)

    assert links_in(page_of(store))["All 30 machines"] == "machines"
    assert links_in(page_of(store, "/?state=ready"))["All 30 machines"] == "./?state=ready&all=1"
    assert len(names_in(page_of(store, "/?all=1"))) == 30


@pytest.mark.parametrize("target", ["/?agent=s1", "/?role=server"])
def test_only_agent_has_details(target: str) -> None:
    text = text_of(page_of(mixed(), target))

    assert "Address http://s1.example.org:4646" in text
    assert "Newest answers health 0s ago, self 0s ago, members 0s ago" in text
    assert "Last failed poll health, 0s ago: connection refused. What this means" in text
    assert "Newest answers" not in text_of(page_of(mixed()))


def test_page_of_an_agent_has_its_problems_only() -> None:
    store = mixed()
    store.record(agent("c1"), failed(HEALTH, FailureReason.DECODE, "a page"))
    store.record(agent("c1"), failed(SELF, FailureReason.STATUS, "HTTP 500"))

    text = text_of(page_of(store, "/?agent=c1"))
    assert "failed (decode: a page)." in text
    assert "c1 for at least 0s · Poll of self failed (HTTP 500)." in text
    assert "s1" not in text


def test_recent_changes_are_listed_newest_first() -> None:
    lines = [upgrade("a1", str(n), seconds_ago=n) for n in range(MAX_CHANGES, -1, -1)]
    rows = rows_of(page_of(store_of(*SERVER), changes=lines), "Recent changes")

    assert rows[:2] == [
        ["2026-11-24 06:00:00Z, 0s ago", "a1 version changed · to 0"],
        ["2026-11-24 05:59:59Z, 1s ago", "a1 version changed · to 1"],
    ]
    assert len(rows) == MAX_CHANGES


def test_page_of_an_agent_has_its_changes_only() -> None:
    lines = [upgrade(name, f"version of {name}") for name in ("c1", "s1")]
    text = text_of(page_of(mixed(), "/?agent=s1", lines))

    assert ("version of s1" in text, "version of c1" in text) == (True, False)


def test_strip_has_the_time_since_the_last_change() -> None:
    store, known, later = store_of(*CLIENT), FleetState(), NOW + 720.0
    for reading, at in ((CLIENT[0], NOW), (failed(HEALTH), NOW + 60.0)):
        store.record(agent("a1"), replace_reading(reading, began=at))
        fleet_now = [entry.snapshot for entry in store.entries()]
        known = next_state(known, fleet_now, store.polled_clusters, at, Thresholds(max_age=9000.0))
    app_state = replace(
        app_state_of(store, Thresholds(max_age=9000.0, health_interval=3000.0)), fleet_state=lambda: known
    )
    page = handle(app_state, get("/", accept=BROWSER), later).body.decode()

    assert "Last hour: impaired 12m, ready 1m" in text_of(page)
    assert '<rect class="warn" x="48" y="2" width="12" height="8"/>' in page
    assert "] a1 not responding for 11m" in handle(app_state, get("/"), later).body.decode()


# Parameters.


@pytest.mark.parametrize(
    ("target", "names"),
    [
        ("/", ["s1", "c1"]),
        ("/?state=ready", ["c1"]),
        ("/?state=ready&state=not_live", ["s1", "c1"]),
        ("/?role=server", ["s1"]),
        ("/?cluster=default&role=client", ["c1"]),
        ("/?agent=c1&agent=s1", ["s1", "c1"]),
    ],
)
def test_parameters_select_agents(target: str, names: list[str]) -> None:
    assert names_in(page_of(mixed(), target)) == names


@pytest.mark.parametrize(
    ("target", "code", "problem"),
    [
        ("/?agent=a9&agent=s1", 404, "unknown agent 'a9'"),
        ("/jobs?cluster=west", 404, "unknown cluster 'west' (known: default)"),
        ("/jobs?state=lost", 400, "state must be down or starting or "),
        ("/machines?page=-1", 400, "page must be a number below a million (got '-1')"),
        (f"/machines?page={'9' * 5000}", 400, "page must be a number below a million"),
        (f"/search?q={'x' * 301}", 400, "q must have at most 300 characters (got 301)"),
        ("/?cluster=west", 404, "unknown cluster 'west' (known: default)"),
        ("/?role=leader", 400, "role must be server or client (got 'leader')"),
        ("/?state=sad", 400, "state must be not_live or not_ready or unknown or ready (got 'sad')"),
        ("/?refresh=0", 400, "refresh must be off or 1 to 3600 seconds (got '0')"),
        ("/?refresh=1e3", 400, "refresh must be off or 1 to 3600 seconds (got '1e3')"),
        (f"/?refresh={'9' * 5000}", 400, f"refresh must be off or 1 to 3600 seconds (got '{'9' * 5000}')"),
        ("/?refresh=", 400, "refresh must be off or 1 to 3600 seconds (got '')"),
    ],
)
def test_wrong_parameter_is_refused_by_name(target: str, code: int, problem: str) -> None:
    as_text = handle(app_state_of(mixed()), get(target), NOW)
    as_html = status(mixed(), target)

    assert as_text.status_code == as_html.status_code == code
    assert as_text.body.decode().startswith(problem)
    assert problem in text_of(as_html.body.decode())
    assert links_in(as_html.body.decode())["Jobs"] == "jobs"


@pytest.mark.parametrize(("target", "seconds"), [("/", "15"), ("/?refresh=5", "5"), ("/?refresh=off", "")])
def test_refresh_is_a_parameter(target: str, seconds: str) -> None:
    assert status(mixed(), target).headers.get("Refresh", "") == seconds


@pytest.mark.parametrize(("target", "seconds"), [("/", "2"), ("/?refresh=1", "1"), ("/?refresh=off", "")])
def test_page_that_is_ahead_of_the_record_asks_again_soon(target: str, seconds: str) -> None:
    app_state = replace(app_state_of(mixed()), record_of=lambda *_: RecordWithAlerts(first_record(NOW)))

    response = handle(app_state, get(target, accept=BROWSER), NOW)

    assert b"Something has just changed" in response.body
    assert response.headers.get("Refresh", "") == seconds
    assert "".join(re.findall(r'<script data-seconds="(\d+)"', response.body.decode())) == seconds


def test_links_keep_the_other_parameters() -> None:
    links = links_in(page_of(mixed(), "/machines?role=server&refresh=off&page=1"))

    assert links["1 not responding"] == "machines?role=server&refresh=off&state=not_responding"
    assert links["Status"] == "./?refresh=off"
    assert links["s1"] == "./?agent=s1&refresh=off"


def test_text_has_the_selected_agents() -> None:
    response = handle(app_state_of(mixed()), get("/?role=client"), NOW)

    assert f"OK c1 ready: {CLIENT_IS_READY}" in response.body.decode()
    assert "s1 ready" not in response.body.decode()


# Safety.


def test_texts_of_agents_are_escaped() -> None:
    unhealthy = HealthAnswer(500, {Role.SERVER: Check(ok=False, message=MARKUP)})
    named = Agent(MARKUP, Address("http", "a1.example.org", 4646))
    store = Store((named,), render_agent)
    store.record(named, health(Health(plain=unhealthy, stale=unhealthy)))
    store.record(named, failed(SELF, FailureReason.DNS, MARKUP))
    changes = [DatedEvent(NOW, poll_event(named, AgentChange.VERSION_CHANGED, {"to": MARKUP}))]

    page = page_of(store, changes=changes)

    assert "<script>" not in page
    assert text_of(page).count(MARKUP) >= 4


def test_refused_search_stays_text_and_stays_in_its_field() -> None:
    page = status(mixed(), f"/search?q={quote(MARKUP)}&cluster={quote(MARKUP)}").body.decode()

    [words] = re.findall('<input type="search"[^>]* value="([^"]*)">', page)
    assert "<script" not in page
    assert "unknown cluster '<script>" in text_of(page)
    assert unescape(words) == MARKUP


def test_texts_of_agents_are_printable() -> None:
    unhealthy = HealthAnswer(500, {Role.SERVER: Check(ok=False, message="no\x1b[31m leader\u202e")})

    page = page_of(store_of(health(Health(plain=unhealthy, stale=unhealthy))))

    assert "no [31m leader " in page
    assert not re.search("[\x1b\u202e]", page)


def test_page_has_no_secrets() -> None:
    named = Agent("a1", Address("http", "nomad", 4646), Credentials(Secret("hidden-1"), None, Secret("user:hidden-2")))

    assert b"hidden-" not in status(Store((named,), render_agent)).body


@pytest.mark.parametrize("path", ["/", "/?agent=a1", "/search?q=a", "/reasons", "/runbooks", "/job"])
def test_page_allows_its_own_style_and_script_only(path: str) -> None:
    response = status(fleet("a1"), path)
    policy = response.all_headers["Content-Security-Policy"]

    assert response.media_type == "text/html; charset=utf-8"
    assert re.match(r"default-src 'none'; style-src 'sha256-[\w+/]{43}='; script-src 'sha256-[\w+/]{43}='; ", policy)
    assert "frame-ancestors 'none'" in policy
    assert response.all_headers["X-Content-Type-Options"] == "nosniff"
    # A link loads nothing until somebody follows it. This guide is the only address outside the exporter.
    body = response.body.decode().replace(f'<a href="{OUTAGE_RECOVERY_GUIDE}">', "<a>")
    body = body.replace('<script data-seconds="15">', "", 1)
    assert not re.search(r"<script|<style[^>]|\sstyle=|\son\w+=|(href|src)=.https?:", body)


def test_page_has_the_version() -> None:
    assert __version__ in page_of(fleet("a1"))


def test_page_of_a_client_in_an_unknown_state_has_no_tick() -> None:
    page = text_of(page_of(store_of(recorded(HEALTH, "2.0.5/healthy/c1-client"))))

    assert "a1 is unknown" in page
    assert "✔" not in page
