"""Machines: an agent and its node are one row with one status, and the tiles count these rows."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.nodes.read.node import Drain
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.web.status.machine_page import build_machine_page
from nomad_exporter.web.status.machines import find_machines
from nomad_sim.options import Options
from tests.simulation.incidents.demo import SimulatedDemo
from tests.support.clusters import pass_time
from tests.support.discovery import Watcher
from tests.support.fleets import client, cluster
from tests.support.html_pages import html_of, links_in, rows_of, text_of, tiles_of
from tests.support.node_lists import REGION, app_state_with_nodes, down, judged, node, with_docker_down
from tests.support.pages import app_state_of, fleet
from tests.support.region_jobs import gap, read, service
from tests.support.situations import overview_of, situation_of, with_dead
from tests.support.stack import Stack

UI = {RegionKey("default", ""): "https://nomad.example.org"}


def page_of(watcher, target="/"):
    return watcher.get(target, accept="text/html").body.decode()


def statuses(page):
    return {name: status[2:] for name, status, *_ in rows_of(page, "Machines")}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fault", "status"),
    [("kill", "lost"), ("stop_docker", "unhealthy driver"), ("drain", "ineligible")],
)
def test_client_has_one_row_whose_status_the_tile_and_its_link_count(fault, status):
    watcher = Watcher().run()
    getattr(watcher.cluster, fault)("c2")
    page = page_of(watcher.run(3))

    assert [row[0] for row in rows_of(page, "Machines")] == ["c2", "s1", "s2", "s3", "c1"]
    assert statuses(page)["c2"] == status
    assert tiles_of(page)[1].endswith(f" 1 of 2 ready 1 {status}")
    assert statuses(page_of(watcher, f"/{links_in(page)[f'1 {status}']}")) == {"c2": status}


@pytest.mark.ci
def test_lost_client_keeps_its_row_and_its_page_when_it_is_no_longer_polled():
    watcher = Watcher().run()
    watcher.cluster.kill("c2")
    watcher.run(3)
    pass_time(watcher.cluster, 900)

    assert "c2" not in watcher.run(2).names
    assert statuses(page_of(watcher))["c2"] == "lost"
    text = text_of(page_of(watcher, "/?agent=c2"))
    assert "c2 ▲ lost" in text
    assert "nomad node status" in text
    assert "does not poll this client" in text


@pytest.mark.parametrize(
    ("listed", "fresh", "outdated"),
    [
        (node("x"), "ready", "unknown"),
        (node("x", draining=True), "draining", "unknown"),
        (with_docker_down("x"), "unhealthy driver", "unhealthy driver"),
        (down("x"), "lost", "lost"),
        (down("x", eligible=False, last_drain=Drain(is_complete=True)), "drained", "drained"),
    ],
)
def test_list_that_is_out_of_date_keeps_its_faults_and_proves_no_health(listed, fresh, outdated):
    def status_with(nodes):
        [machine] = [each for each in find_machines(situation_of(nodes={REGION: nodes})) if each.name == "x"]
        return machine.status.text

    assert status_with(judged(listed)) == fresh
    assert status_with(NodesGap(outdated=judged(listed))) == outdated


def test_client_that_answers_is_ready_although_the_list_is_out_of_date():
    agents = {**cluster(3), "c1": client(texts={"client.node_id": "n1"})}
    nodes = {REGION: NodesGap(outdated=judged(node("other-name", id="n1")))}

    machines = find_machines(situation_of(agents, nodes=nodes))

    assert [(each.names, each.status.text) for each in machines if each.node] == [(("c1", "other-name"), "ready")]


def test_listed_agent_that_has_never_answered_is_joined_with_the_node_of_its_name():
    app_state = app_state_with_nodes(down("c2"))
    app_state.store.replace(
        [entry.snapshot.agent for store in (app_state.store, fleet("c2")) for entry in store.entries()]
    )

    assert statuses(html_of(app_state)) == {"c2": "lost", "a1": "ready"}
    assert " 1 of 1 ready" in tiles_of(html_of(app_state))[0]
    assert statuses(html_of(app_state, "/?role=client")) == {"a1": "ready"}


def test_node_with_the_name_of_another_agent_has_a_page_of_its_own():
    app_state = app_state_with_nodes(down("a1"))

    links = set(re.findall(r'href="\./(\?agent=[^"]*)"', html_of(app_state)))

    titles = {re.search("<title>(.*?)</title>", html_of(app_state, f"/{link}"))[1] for link in links}
    assert titles == {"▲ a1: lost", "✔ a1: ready"}


@pytest.mark.ci
@pytest.mark.no_cover
def test_strip_has_the_faults_of_the_node_and_their_duration(tmp_path):
    demo = SimulatedDemo(Options(interval=15), tmp_path)
    demo.pass_time(240)
    demo.do("c1", "stop-docker")
    demo.pass_time(170)
    _, text = demo.get("/")
    demo.stop()

    assert re.search(r"\[ +\.+!+\] c1 unhealthy driver for 2m\n", text), text


def test_list_says_that_discovery_has_found_nothing():
    assert "card problem" not in page_of(Watcher().run(), "/machines")
    assert '<p class="card problem unknown">' in page_of(Watcher(), "/machines")


def test_tile_names_a_critical_job_that_is_missing():
    *_, tile = overview_of(jobs=[read(service(), critical=("shop/missing",))]).tiles

    assert tile.note == "The critical job shop/missing does not run"


@pytest.mark.parametrize(
    ("fleet", "fields", "expected"),
    [
        (None, {"jobs": [read(service())]}, [("ok", "3 of 3"), ("ok", "1 of 1"), ("ok", "1 of 1")]),
        (with_dead("s3"), {"jobs": [read()]}, [("warn", "2 of 3"), ("ok", "1 of 1"), (None, "None seen")]),
        (None, {"jobs": [read(service(is_stopped=True))]}, [("ok", "3 of 3"), ("ok", "1 of 1"), (None, "None active")]),
        (cluster(3, monitor=[1]), {}, [("ok", "1 of 1"), (None, "Not monitored"), (None, "Not monitored")]),
        (
            cluster(3),
            {"nodes": {REGION: NodesGap()}, "jobs": [gap(GapReason.UNREAD)]},
            [("ok", "3 of 3"), ("unknown", "Unknown"), ("unknown", "Unknown")],
        ),
        (
            None,
            {"jobs": [read(service(), critical=("shop/missing",))]},
            [("ok", "3 of 3"), ("ok", "1 of 1"), ("bad", "1 of 1")],
        ),
    ],
)
def test_tile_is_green_only_if_its_members_were_measured_and_have_no_problem(fleet, fields, expected):
    assert [(tile.tone, tile.value) for tile in overview_of(fleet, **fields).tiles] == expected


@pytest.mark.ci
def test_page_of_a_machine_shows_what_its_fault_causes():
    watcher = Watcher().run()
    watcher.cluster.kill("s3.global")
    watcher.cluster.kill("c2")
    text = text_of(page_of(watcher.run(3), "/?agent=s3"))

    assert "As a result: ▲ Cluster default/global cannot lose another server" in text
    assert "c2" not in text


def test_page_of_a_machine_lists_the_problems_of_jobs_that_arose_there_and_keeps_its_tone():
    stack = Stack().add("here", "bad-entrypoint", on="c1").add("elsewhere", "bad-entrypoint", on="c2")
    stack.look()
    app_state = replace(app_state_of(fleet()), record_of=lambda *_: RecordWithAlerts(stack.record))

    page = build_machine_page(app_state, find_machines(stack.situation)[0], stack.situation, has_all_rows=False)

    assert [row.name for group in page.problems.groups for row in group.rows] == ["default/here"]
    assert (page.row.machine.name, page.tone) == ("c1", Tone.OK)


@pytest.mark.parametrize("name", ["c1", "C1"])
def test_name_of_a_machine_may_have_any_letter_case(name):
    assert "<title>✔ c1: ready</title>" in html_of(app_state_with_nodes(node("c1"), node("c10")), f"/?agent={name}")


def test_unknown_machine_leads_to_similar_names():
    page = html_of(app_state_with_nodes(node("web-1"), node("db-1")), "/?agent=web", status=404)

    assert "No machine is known as web" in text_of(page)
    assert statuses(page) == {"web-1": "ready"}
    assert "No machine was found" in html_of(app_state_of(fleet()), "/?agent=web", status=404)


def test_machines_link_to_nomad_only_if_its_address_is_known():
    app_state = app_state_with_nodes(node("c1", id="a/b?c"))
    linked = replace(app_state, ui_urls=UI)

    assert "Open in Nomad" not in links_in(html_of(app_state, "/?agent=c1"))
    for page, text in ((html_of(linked, "/?agent=c1"), "Open in Nomad"), (html_of(linked, "/search?q=c1"), "Nomad ↗")):
        assert links_in(page)[text] == "https://nomad.example.org/ui/clients/a%2Fb%3Fc?region=global"
    server = links_in(html_of(linked, "/?agent=a1"))["Open in Nomad"]
    assert server == "https://nomad.example.org/ui/servers/bacon-mac.global?region=global"
