"""The lists of jobs and of machines, and the search."""

from __future__ import annotations

import re
from urllib.parse import quote

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import SOURCES
from nomad_exporter.web.routes import build_routes
from nomad_exporter.web.status.lists import ROWS_PER_PAGE
from tests.support.html_pages import html_of, links_in, names_in, text_of
from tests.support.node_lists import app_state_with_nodes, down, node
from tests.support.pages import NOW, app_state_of, get, handle, recorded, store_of
from tests.support.region_jobs import app_state_with, gap, given_up, read, service

JOBS = app_state_with(
    read(service("shop/Payments"), service("shop/Straße"), service("lab/café"), given_up("lab/pay-old"))
)

MACHINES = app_state_with_nodes(
    node("c1"),
    down("c10"),
    node("Worker-7", id="5f0c6e1a-93b7-4c52", address="10.0.0.7", pool="spot"),
    node("worker-70", address="10.0.0.70", datacenter="dc2"),
)


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("PAY", ["lab/pay-old", "shop/Payments"]),
        ("  pay   SHOP ", ["shop/Payments"]),
        ("shop/pay", ["shop/Payments"]),
        ("STRASSE", ["shop/Straße"]),
        ("CAFE\u0301", ["lab/café"]),
        (".*", []),
    ],
)
def test_search_finds_jobs_in_any_letter_case(words, expected):
    assert names_in(html_of(JOBS, f"/search?q={quote(words)}"), "Jobs") == expected


@pytest.mark.parametrize("target", ["/search?q=front", "/search?q=shop/storefront", "/search?q=web"])
def test_search_finds_a_job_by_its_id_and_by_its_name(target):
    app_state = app_state_with(read(replace(service("shop/web"), name="Storefront"), service("shop/cart")))

    assert names_in(html_of(app_state, target), "Jobs") == ["shop/web"]
    assert "Storefront" in text_of(html_of(app_state, "/?job=web"))


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("C1", ["c1", "c10"]),
        ("worker", ["Worker-7", "worker-70"]),
        ("worker dc2", ["worker-70"]),
        ("spot", ["Worker-7"]),
        ("10.0.0.7", ["Worker-7"]),
        ("5F0C6E1A", ["Worker-7"]),
    ],
)
def test_search_finds_machines_by_a_part_of_their_name_or_a_whole_fact(words, expected):
    assert names_in(html_of(MACHINES, f"/search?q={quote(words)}")) == expected


SERVER = app_state_of(store_of(*(recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES)))


@pytest.mark.parametrize("label", ["Name in Nomad", "Address", "Cluster", "Version"])
def test_search_finds_a_server_by_what_its_page_shows(label):
    [fact] = re.findall(f"<dt>{label}</dt><dd>(.*?)</dd>", html_of(SERVER, "/?agent=a1"))

    assert names_in(html_of(SERVER, f"/search?q={quote(fact)}")) == ["a1"]


@pytest.mark.parametrize(
    ("words", "expected"), [("dc1", ["a1"]), ("s2", ["a1"]), ("a1.example.org:4646", ["a1"]), ("dc", []), ("lob", [])]
)
def test_search_finds_a_server_by_a_part_of_its_name_in_nomad_or_a_whole_fact(words, expected):
    assert names_in(html_of(SERVER, f"/search?q={quote(words)}")) == expected


@pytest.mark.parametrize(
    ("app_state", "words", "table", "expected"),
    [
        (JOBS, "down", "Jobs", ["lab/pay-old"]),
        (JOBS, "giv", "Jobs", ["lab/pay-old"]),
        (JOBS, "running lab", "Jobs", ["lab/café"]),
        (MACHINES, "lost", "Machines", ["c10"]),
        (MACHINES, "ready client worker", "Machines", ["Worker-7", "worker-70"]),
        (MACHINES, "server", "Machines", ["a1"]),
        (SERVER, "leader", "Machines", ["a1"]),
    ],
)
def test_search_finds_roles_and_states(app_state, words, table, expected):
    assert names_in(html_of(app_state, f"/search?q={quote(words)}"), table) == expected


@pytest.mark.parametrize(
    ("target", "action", "fields"),
    [
        ("/machines?state=lost&role=client&page=2&q=c", "machines", [("state", "lost"), ("role", "client")]),
        ("/machines?cluster=default&refresh=5", "search", [("cluster", "default"), ("refresh", "5")]),
        ("/?agent=c1&cluster=default", "search", []),
    ],
)
def test_search_keeps_the_filters(target, action, fields):
    page = html_of(MACHINES, target)

    assert f'<form role="search" action="{action}">' in page
    assert re.findall('type="hidden" name="(.*?)" value="(.*?)"', page) == fields


def test_list_has_each_of_several_states():
    assert names_in(html_of(MACHINES, "/machines?state=lost&state=ready&q=c1")) == ["c1", "c10"]


def test_search_finds_a_job_by_its_cluster_as_the_pages_write_it():
    assert names_in(html_of(JOBS, "/search?q=default/global+payments"), "Jobs") == ["shop/Payments"]


def test_one_search_has_both_lists_also_as_text():
    app_state = app_state_with(read(service("shop/a1-exporter")))

    assert handle(app_state, get("/search?q=A1"), NOW).body.decode().splitlines() == [
        "Search",
        "",
        "Jobs: 1 (page 1 of 1)",
        "  running          shop/a1-exporter: 2 of 2 running",
        "",
        "Machines: 1 (page 1 of 1)",
        "  ready            a1: client",
    ]


def test_words_of_a_search_stay_text():
    words = '"><script>x</script>'
    page = html_of(JOBS, f"/search?q={quote(words)}&refresh=off")

    assert "<script" not in page
    assert f"Search: {words}" in text_of(page)


def test_every_job_is_on_exactly_one_page():
    names = [f"shop/job-{number:03}" for number in range(2 * ROWS_PER_PAGE + 1)]
    app_state = app_state_with(read(*map(service, names)))

    listed = []
    link = links_in(html_of(app_state, "/search?q=job"))["More jobs"]
    while link:
        page = html_of(app_state, f"/{link}")
        listed += names_in(page, "Jobs")
        link = links_in(page).get("Next")

    assert listed == names
    assert names_in(html_of(app_state, "/jobs?page=99"), "Jobs") == names[-1:]


def test_filters_count_what_they_list():
    links = links_in(html_of(JOBS, "/jobs"))

    assert names_in(html_of(JOBS, f"/{links['1 down']}"), "Jobs") == ["lab/pay-old"]
    assert len(names_in(html_of(JOBS, f"/{links['3 running']}"), "Jobs")) == 3


@pytest.mark.parametrize(
    ("app_state", "target", "expected"),
    [
        (MACHINES, "/machines?state=lost&role=server", ["servers", "0 lost", "15 s"]),
        (JOBS, "/jobs?state=stopped", ["0 stopped", "all", "15 s"]),
        (MACHINES, "/machines?role=server&role=client&state=lost&refresh=30", ["servers, clients", "1 lost", "30"]),
    ],
)
def test_every_choice_stays_visible(app_state, target, expected):
    assert re.findall('<strong aria-current="true">(.*?)</strong>', html_of(app_state, target)) == expected


def test_list_says_which_region_it_lacks():
    app_state = app_state_with(read(service()), gap(GapReason.UNREAD, RegionKey("default", "west")))

    for target in ("/jobs", "/search?q=x"):
        assert "The jobs of default/west are not known, because the cause. The remedy." in html_of(app_state, target)


def test_metrics_keep_a_path_that_a_list_also_has():
    routes = build_routes("/jobs")

    assert [route.title for route in routes if route.path == "/jobs"] == ["Metrics"]
    assert {"/", "/machines"} <= {route.path for route in routes}
