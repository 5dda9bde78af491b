"""What the paths say of discovered agents, and of those that are missing."""

from __future__ import annotations

import json
import re
from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.agent import Address, Agent, Proxy
from nomad_exporter.nomad.sources import HEALTH, SELF, Reply
from tests.support.discovery import Watcher, seed
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle, recorded
from tests.support.scraping import lines_of

PATHS = [
    "/-/ready",
    "/sd",
    "/health/live?cluster=default",
    "/health/ready?cluster=default",
    "/health/quorum",
    "/health/ready?agent=s1",
    "/health/quorum?agent=s1",
]


@pytest.mark.ci
@pytest.mark.parametrize("asked", [seed("127.0.1.9"), seed(allow=["10.0.0.0/8"])], ids=["no answer", "all refused"])
def test_empty_fleet_is_never_healthy(asked):
    watcher = Watcher(asked).run()

    for path in PATHS:
        assert (watcher.get(path).status_code, b"not_discovered" in watcher.get(path).body) == (503, True), path
    assert watcher.get("/health?agent=s1").status_code == 503
    assert b'<div class="banner unknown">' in watcher.get("/", accept="text/html").body


@pytest.mark.parametrize("question", ["live", "ready", "quorum"])
def test_store_without_agents_gives_no_yes(question):
    assert handle(app_state_of(fleet()), get(f"/health/{question}"), NOW).status_code == 503


@pytest.mark.parametrize("names", [[], ["s1"]], ids=["nothing found", "one agent"])
@pytest.mark.parametrize("path", ["/health/live", "/health/ready", "/health/live?agent="])
def test_probe_must_select_before_a_second_agent_is_discovered(names, path):
    app_state = replace(app_state_of(fleet(*names)), discoveries=[Watcher(seed("127.0.1.9")).run().shown])

    assert handle(app_state, get(path), NOW).status_code == 400


@pytest.mark.parametrize("accept", ["text/html", "text/plain"])
def test_status_page_of_the_only_discovered_agent_shows_no_probe_without_its_name(accept):
    app_state = replace(app_state_of(fleet("s1")), discoveries=[Watcher(seed("127.0.1.9")).run().shown])

    page = handle(app_state, get("/?agent=s1", accept=accept), NOW).body.decode()
    page += handle(app_state, get("/", accept=accept), NOW).body.decode()

    assert set(re.findall(r"health/(?:live|ready)[?=\w]*", page)) == {"health/live?agent=s1", "health/ready?agent=s1"}


def test_nothing_is_restarted_because_discovery_fails():
    watcher = Watcher(seed("127.0.1.9")).run()

    assert watcher.get("/health/live?agent=s1").status_code == watcher.get("/-/healthy").status_code == 200


def test_name_is_unknown_only_if_discovery_would_have_found_it():
    watcher = Watcher().run()
    assert watcher.get("/health/live?agent=new").status_code == 404

    watcher.tamper = lambda *_: Reply(403, b"Permission denied")
    assert watcher.run().get("/health/live?agent=new").status_code == 200
    assert watcher.get("/health/ready?agent=new").status_code == 503


@pytest.mark.ci
def test_missing_cluster_is_not_answered_for_by_another():
    found, missing = Watcher(seed(cluster="lab")).run(2), Watcher(seed("127.0.1.9", cluster="prod")).run()
    app_state = replace(app_state_of(found.store), discoveries=[found.shown, missing.shown])
    statuses = {
        "/health/live?cluster=prod": 503,
        "/health/ready?cluster=lab": 200,
        "/health/ready?cluster=x": 404,
        **dict.fromkeys(
            ("/health/quorum?agent=s1", "/health/quorum", "/health/ready?cluster=lab&cluster=prod", "/sd"), 503
        ),
        **dict.fromkeys(
            ("/health/quorum?agent=s1&cluster=lab", "/health/ready?agent=s1", "/sd?cluster=lab", "/-/ready"), 200
        ),
    }

    assert {path: handle(app_state, get(path), found.now()).status_code for path in statuses} == statuses


def test_targets_are_selected_by_role():
    watcher = Watcher().run()
    first, _ = json.loads(watcher.get("/sd?role=client").body)

    assert watcher.get("/sd?role=leader").status_code == 400
    assert first["targets"] == ["127.0.1.101:4646"]
    assert first["labels"] == {
        "__scheme__": "http",
        "__metrics_path__": "/v1/metrics",
        "__param_format": "prometheus",
        "__meta_nomad_agent": "c1",
        "__meta_nomad_cluster": "default",
        "__meta_nomad_region": "global",
        "__meta_nomad_role": "client",
        "__meta_nomad_datacenter": "dc1",
        "__meta_nomad_node_pool": "default",
    }


REMOTE = Agent("s1", Address("http", "2001:db8::1", 4646))
INDIRECT = [
    Agent("s1", Address("http", "127.0.0.1", 4646)),
    Agent("s1", Address("unix", path="/api.sock")),
    replace(REMOTE, proxy=Proxy(Address("http", "proxy", 3128))),
]


def ask(path, agent, *readings):
    store = Store([agent], render_agent)
    for reading in readings:
        store.record(agent, reading)
    return handle(app_state_of(store), get(path), NOW)


def test_listed_agent_is_a_target_once_it_was_polled_even_in_vain():
    assert ask("/sd", REMOTE).status_code == 503
    assert b'["[2001:db8::1]:4646"]' in ask("/sd", REMOTE, failed(HEALTH), failed(SELF)).body


@pytest.mark.parametrize("agent", INDIRECT, ids=["loopback", "socket", "proxy"])
def test_address_that_only_the_exporter_can_use_gives_way_to_the_advertised_one(agent):
    answer = recorded(SELF, "2.0.5/healthy/s1-follower")
    answer = structs.replace(answer, outcome=replace(answer.outcome, has_telemetry=True))

    assert json.loads(ask("/sd", agent, failed(HEALTH), answer).body)[0]["targets"] == [answer.outcome.http_address]
    assert ask("/sd", agent, failed(HEALTH), failed(SELF)).status_code == 503
    assert "nomad_exporter_sd_omitted_agents 1" in lines_of(ask("/metrics", agent, failed(HEALTH), failed(SELF)).body)


@pytest.mark.ci
def test_restarted_server_without_leader_and_nodes_deletes_no_target():
    running, restarted = Watcher().run(), Watcher()
    empty = Reply(200, b"[]", {b"x-nomad-index": b"1", b"x-nomad-knownleader": b"false"})
    running.tamper = restarted.tamper = lambda path, reply: empty if path.startswith("/v1/nodes") else reply

    assert len(json.loads(running.run(3).get("/sd").body)) == 5
    assert restarted.run().get("/sd").status_code == 503
    assert restarted.get("/sd?role=server").status_code == 200


@pytest.mark.ci
def test_probes_beside_a_server_are_about_this_server():
    watcher = Watcher().run()
    watcher.cluster.kill("s3.global")
    app_state = replace(app_state_of(watcher.run(2).store), own_agent="s2")
    statuses = {
        "/health": 200,
        "/health/live": 200,
        "/health/ready": 200,
        "/health/live?agent=s3": 503,
        "/health/quorum": 503,
    }

    assert {path: handle(app_state, get(path), watcher.now()).status_code for path in statuses} == statuses


@pytest.mark.ci
@pytest.mark.parametrize(("like", "status"), [("c1", 200), ("s1", 503)])
def test_quorum_waits_for_the_first_poll_of_a_new_server_only(like, status):
    watcher = Watcher().run(2)
    watcher.store.replace([*watcher.discovery.agents, replace(watcher.store.get(like).snapshot.agent, name="new")])

    assert watcher.get("/health/quorum").status_code == status


def test_exporter_is_ready_only_after_polls_of_the_first_discovered_agents():
    store = fleet()
    store.replace([REMOTE])

    assert handle(app_state_of(store), get("/-/ready"), NOW).status_code == 503
