"""``/sd`` without targets: an empty list if there is nothing to scrape, and 503 if the exporter does not know."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF, Reply
from tests.support.clusters import calm_cluster, client_setups, elected_cluster, server_setups
from tests.support.discovery import Watcher, seed
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle

EMPTY = (200, "[]")
CLIENTS = "/sd?role=client"
REMOTE = Address("http", "192.0.2.1", 4646)
LOOPBACK = Address("http", "127.0.0.1", 4646)
SERVER = frozenset({Role.SERVER})
CLIENT = frozenset({Role.CLIENT})


def answer(response):
    return response.status_code, response.body.decode().strip()


def unknown(cause):
    return 503, f"no target is known, but there may be some: {cause}"


def ask_about_dead_agents(target, *agents):
    """Return the answer of an exporter whose listed agents have refused every poll."""
    store = Store(agents, render_agent)
    for agent in agents:
        store.record(agent, failed(HEALTH))
        store.record(agent, failed(SELF))
    return answer(handle(app_state_of(store), get(target), NOW))


def lose_leader(watcher):
    watcher.cluster.kill("s2.global")
    watcher.cluster.kill("s3.global")
    return watcher.run(2)


def watch_without_telemetry():
    servers = server_setups()
    setups = [replace(setup, prometheus_metrics=False) for setup in (*servers, *client_setups(1, servers))]
    return Watcher(cluster=elected_cluster(*setups)).run()


def restart_client(watcher, has_telemetry):
    setup = replace(watcher.cluster.world.agents["c1"].setup, prometheus_metrics=has_telemetry)
    watcher.cluster.kill("c1")
    watcher.cluster.start("c1", setup)
    return [group["labels"]["__meta_nomad_agent"] for group in json.loads(watcher.run().get("/sd").body)]


def test_region_without_telemetry_has_an_empty_list():
    assert answer(watch_without_telemetry().get("/sd")) == EMPTY


@pytest.mark.ci
def test_all_agents_are_listed_once_one_has_had_telemetry_so_that_its_lack_is_noticed():
    watcher = watch_without_telemetry()

    assert restart_client(watcher, has_telemetry=True) == ["s1", "s2", "s3", "c1"]
    assert restart_client(watcher, has_telemetry=False) == ["s1", "s2", "s3", "c1"]


def test_region_without_clients_has_an_empty_list_of_clients():
    response = Watcher(cluster=calm_cluster(clients=0)).run().get(CLIENTS)

    assert answer(response) == EMPTY
    assert response.all_headers["Content-Type"] == "application/json"


@pytest.mark.ci
def test_last_client_leaves_the_list():
    watcher = Watcher(cluster=calm_cluster(clients=1)).run()
    assert b"127.0.1.101:4646" in watcher.get(CLIENTS).body

    watcher.cluster.drain("c1")
    watcher.run().cluster.kill("c1")

    assert answer(watcher.run(3).get(CLIENTS)) == EMPTY


def test_list_is_unknown_before_the_first_discovery():
    status, text = answer(Watcher(cluster=calm_cluster(clients=0)).get(CLIENTS))

    assert (status, text) == (503, "not_discovered: The agents of default have not been discovered yet.")


def test_list_is_unknown_before_the_first_polls():
    watcher = Watcher(cluster=calm_cluster(clients=0))
    watcher.discover()

    assert answer(watcher.get(CLIENTS)) == (503, "agents not polled yet: 3")


def test_list_is_unknown_while_a_reload_has_left_no_agent():
    assert answer(handle(app_state_of(fleet()), get(CLIENTS), NOW)) == unknown("no agent is monitored")


def test_absence_of_clients_is_unknown_without_a_leader():
    watcher = lose_leader(Watcher(cluster=calm_cluster(clients=0)).run())

    assert answer(watcher.get(CLIENTS)) == (503, "no client of default is known, and there is no leader")


@pytest.mark.ci
def test_absence_of_clients_is_unknown_while_discovery_fails():
    watcher = Watcher(cluster=calm_cluster(clients=0)).run()
    watcher.tamper = lambda path, reply: Reply(403, b"Permission denied") if path.startswith("/v1/nodes") else reply

    assert answer(watcher.run().get(CLIENTS)) == unknown("discovery of default is not up to date")


def test_filter_that_selects_no_client_gives_an_empty_list_only_with_a_leader():
    watcher = Watcher(seed(filter='Name == "other"')).run()

    assert answer(watcher.get(CLIENTS)) == EMPTY
    assert answer(lose_leader(watcher).get(CLIENTS)) == unknown("discovery of default is not up to date")


def test_discovery_of_servers_only_has_no_clients_even_without_a_leader():
    watcher = Watcher(seed(servers_only=True)).run()

    assert answer(watcher.get(CLIENTS)) == EMPTY
    assert answer(lose_leader(watcher).get(CLIENTS)) == EMPTY


def test_refused_clients_are_not_reported_as_no_clients():
    watcher = Watcher(seed(allow=["127.0.1.0/28"])).run()

    assert answer(watcher.get(CLIENTS)) == unknown("discovery of default refuses c1, c2")


def test_refused_server_does_not_concern_the_list_of_clients():
    watcher = Watcher(seed(allow=["127.0.1.0/31"]), cluster=calm_cluster(clients=0)).run()

    assert watcher.names == "s1"
    assert answer(watcher.get(CLIENTS)) == EMPTY


def test_only_client_leaves_the_list_if_another_agent_has_its_address():
    watcher = Watcher(cluster=calm_cluster(clients=1)).run()
    watcher.cluster.kill("c1")
    watcher.join("c9", "127.0.1.101")
    watcher.poll()

    assert answer(watcher.get(CLIENTS)) == EMPTY


@pytest.mark.parametrize(
    ("agent", "expected"),
    [
        (Agent("a", REMOTE, roles=SERVER), EMPTY),
        (Agent("a", LOOPBACK, roles=SERVER), EMPTY),
        (Agent("a", REMOTE, roles=SERVER | CLIENT), EMPTY),
        (Agent("a", REMOTE), unknown("no role is known for a (set role in --config.file)")),
        (Agent("a", LOOPBACK, roles=CLIENT), unknown("no address that Prometheus can reach is known for a")),
    ],
    ids=["server", "server without address", "both roles", "no role", "client without address"],
)
def test_listed_agent_that_has_never_answered_may_be_a_client(agent, expected):
    assert ask_about_dead_agents(CLIENTS, agent) == expected


def test_doubt_about_one_cluster_does_not_concern_another():
    lab = Agent("a", REMOTE, cluster="lab", roles=SERVER)
    prod = replace(lab, cluster="prod", roles=frozenset())

    assert ask_about_dead_agents(f"{CLIENTS}&cluster=lab", lab, prod) == EMPTY
    assert ask_about_dead_agents(CLIENTS, lab, prod) == unknown(
        "no role is known for prod/a (set role in --config.file)"
    )
