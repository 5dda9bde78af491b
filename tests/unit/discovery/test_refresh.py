"""One address finds a simulated cluster, follows it, and loses nothing when parts of it fail."""

from __future__ import annotations

import json
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from nomad_exporter.discovery.cluster import with_seeds
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.roster import LOST_SECONDS
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nodes.read.source import FIRST_PAGE
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import Reply
from nomad_sim.versions import VERSIONS
from tests.support.clusters import bring_to_rest, calm_cluster, elected_cluster, pass_time, server_setups
from tests.support.discovery import Watcher, seed
from tests.support.scraping import lines_of, parse_page

EVERYONE = "s1 s2 s3 c1 c2"
OLD = next(version for version in VERSIONS.values() if not version.pages)


@pytest.mark.parametrize("version", VERSIONS.values(), ids=VERSIONS)
@pytest.mark.parametrize("host", ["127.0.1.2", "127.0.1.101"], ids=["server", "client"])
def test_any_agent_leads_to_all_with_their_ports(version, host):
    watcher = Watcher(seed(host), cluster=calm_cluster(clients=1, version=version))
    watcher.join("c2", "127.0.1.102", http=5656)

    assert watcher.run().names == EVERYONE
    assert watcher.agents["c2"] == "127.0.1.102:5656"
    assert watcher.get("/health/ready?cluster=default").status_code == 200


@pytest.mark.ci
@pytest.mark.slow
def test_hundred_clients_join_and_leave_and_the_others_stay_untouched(monkeypatch):
    monkeypatch.setattr("nomad_exporter.nodes.read.source.PAGE_SIZE", 30)
    watcher, names = Watcher().run(), [f"n{number}" for number in range(100)]
    before = [*watcher.discovery.agents]
    for number, name in enumerate(names):
        watcher.join(name, f"127.0.2.{number}")
    assert set(watcher.run().agents) == {*EVERYONE.split(), *names}

    for name in names:
        watcher.cluster.drain(name)
        watcher.cluster.kill(name)
    assert watcher.run(2).names == EVERYONE
    assert all(old is new for old, new in zip(before, watcher.discovery.agents, strict=True))
    assert parse_page(watcher.get("/metrics").body.decode()).values(
        "nomad_exporter_discovery_agents", state="retired"
    ) == [100]


def test_node_is_replaced_under_its_name():
    watcher = Watcher().run()
    watcher.join("c1", "127.0.1.200")

    assert watcher.run(2).names == EVERYONE
    assert watcher.agents["c1"] == "127.0.1.200:4646"


@pytest.mark.ci
@pytest.mark.slow
def test_dead_machines_are_polled_longer_than_their_alert_needs():
    watcher = Watcher().run()
    watcher.cluster.kill("c1")
    watcher.run()
    watcher.cluster.kill("s3.global")
    watcher.run().cluster.force_leave("s1.global", "s3.global")

    assert watcher.run(27).names == EVERYONE
    assert watcher.run(6).names == "s1 s2 s3 c2", "the region still expects three servers"


def test_other_servers_are_asked_when_the_seed_dies():
    watcher = Watcher().run()
    watcher.cluster.kill("s1.global")
    watcher.join("c3", "127.0.1.103")

    assert watcher.run(2).names == f"{EVERYONE} c3"
    assert watcher.discovery.failure is None


def test_second_seed_is_asked_if_the_first_is_dead_at_the_start():
    assert Watcher(seed("127.0.1.9"), seed()).run().names == EVERYONE


def test_cluster_without_a_leader_is_kept_and_is_found_after_a_restart():
    watcher = Watcher().run()
    for name in ("s2.global", "s3.global"):
        watcher.cluster.kill(name)

    assert watcher.run(3).names == Watcher(cluster=watcher.cluster).run().names == EVERYONE
    assert b"quorum_lost" in watcher.get("/health/quorum").body


@pytest.mark.ci
@pytest.mark.parametrize(
    ("is_restored", "names"), [(False, EVERYONE), (True, "s1 s2 s3 c1")], ids=["replay", "restore"]
)
def test_dead_client_is_not_dropped_for_a_past_state_unless_the_leader_has_gone_back_too(is_restored, names):
    watcher = Watcher().run()
    past = {}
    watcher.cluster.kill("c2")
    pass_time(watcher.cluster, 60)
    watcher.tamper = lambda path, reply: past.setdefault(path, reply) if path.startswith("/v1/node") else reply
    watcher.run()
    watcher.tamper = lambda _, reply: reply
    watcher.cluster.start("c2")
    pass_time(watcher.cluster, LOST_SECONDS)
    watcher.run()

    watcher.cluster.kill("c2")
    if is_restored:
        past["/v1/nodes?per_page=1&prefix=00000000"] = past[FIRST_PAGE]
    watcher.tamper = past.get

    assert watcher.run().names == names


@pytest.mark.ci
def test_everyone_stays_while_nobody_answers():
    watcher = Watcher().run()
    targets = watcher.get("/sd").body
    watcher.tamper = lambda *_: Reply(403, b"Permission denied")

    assert watcher.run(3).get("/sd").body == targets
    assert (
        'nomad_exporter_discovery_failing{nomad_cluster="default",nomad_region="global",reason="unauthorized"} 1'
        in lines_of(watcher.get("/metrics").body)
    )
    assert b"Discovery of default fails" in watcher.get("/").body


@pytest.mark.ci
@pytest.mark.parametrize("path", ["/v1/agent/self", "/v1/agent/members", "/v1/nodes"])
@pytest.mark.parametrize("body", [b"", b"null", b"<html>", b'{"Members": [], "stats": {"nomad": {}}}'])
def test_nonsense_removes_nobody(path, body):
    watcher = Watcher().run()
    watcher.tamper = lambda asked, reply: Reply(200, body) if asked.startswith(path) else reply

    assert watcher.run(2).names == EVERYONE


def test_failure_of_only_the_list_of_nodes_names_its_path():
    watcher = Watcher().run()
    watcher.tamper = lambda asked, reply: Reply(404, b"") if asked.startswith("/v1/nodes") else reply

    page = watcher.run(8).get("/").body.decode()

    assert "no current list of nodes from /v1/nodes (status: HTTP 404)" in page
    assert ":4646: /v1/nodes: HTTP 404" in page


@pytest.mark.ci
def test_list_is_read_once_for_a_change_and_never_at_rest():
    watcher = Watcher()
    bring_to_rest(watcher.cluster)
    watcher.run(2)
    watcher.requests.clear()
    watcher.run(2)
    assert [path for _, path in watcher.requests if "next_token" in path or "filter" in path] == []

    watcher.join("c3", "127.0.1.103")
    watcher.run(2)
    assert sum("next_token" in path for _, path in watcher.requests) == 1


def test_node_that_cannot_be_read_hides_no_other():
    watcher = Watcher()
    watcher.join("a", "127.0.1.103", http=1)
    watcher.join("b", "127.0.1.104", http=1)
    watcher.tamper = lambda path, reply: Reply(200, b"[]") if "/node/new-a" in path else reply

    assert watcher.run().names == "s1 s2 s3 b c1 c2"


@pytest.mark.ci
def test_agents_with_very_long_names_are_monitored():
    first, second, third = server_setups(3)
    watcher = Watcher(cluster=elected_cluster(first, second, replace(third, name="s" * 301)))
    watcher.join("c" * 301, "127.0.1.101", id="long")
    assert watcher.run(2).get("/health/ready?cluster=default").status_code == 200
    _, _, server, client = watcher.agents

    watcher.cluster.kill("s" * 301 + ".global")
    watcher.cluster.kill("c" * 301)
    assert {problem.name for problem in watcher.run(2).faults()} >= {server, client}


def test_node_keeps_its_address_while_its_new_one_cannot_be_read():
    watcher = Watcher()
    watcher.join("c3", "127.0.1.103", http=1)
    watcher.run().cluster.set_eligibility("c3", False)
    watcher.tamper = lambda path, reply: Failure(FailureReason.TIMEOUT, "") if "/node/" in path else reply

    assert watcher.run().agents["c3"] == "127.0.1.103:1"
    assert watcher.discovery.failure


@pytest.mark.parametrize(
    ("settings", "names"),
    [
        ({"filter": 'ID matches "1$"'}, "s1 s2 s3 c1"),
        ({"filter": 'Name != "c1"'}, "s1 s2 s3 c2"),
        ({"servers_only": True}, "s1 s2 s3"),
    ],
)
def test_exporters_divide_the_clients_and_watch_all_servers(settings, names):
    watcher = Watcher(seed(**settings)).run(2)

    assert watcher.names == names
    assert b'"basis": "direct"' in watcher.get("/health/quorum?agent=s1").body


def counted_clients(watcher):
    """Return the number of clients in the metrics, by the labels ``filter`` and ``selected``."""
    samples = parse_page(watcher.get("/metrics").body.decode()).samples.get("nomad_exporter_discovery_clients", ())
    return {(labels.get("filter", ""), labels["selected"]): value for labels, value in samples}


@pytest.mark.ci
def test_metrics_count_the_running_clients_that_the_filter_selects():
    expression = "Name != `c1`"
    watcher = Watcher(seed(filter=expression), cluster=calm_cluster(clients=4)).run()
    watcher.cluster.kill("c2")

    assert counted_clients(watcher.run(2)) == {(expression, "true"): 2, (expression, "false"): 1}


@pytest.mark.parametrize("settings", [{"servers_only": True}, {"filter": "Name = c1"}])
def test_exporter_that_has_read_no_clients_counts_none(settings):
    assert counted_clients(Watcher(seed(**settings)).run()) == {}


def test_exporter_whose_new_filter_is_rejected_no_longer_claims_the_old_one():
    watcher = Watcher(seed(filter='Name == "c1"')).run()

    watcher.discovery = with_seeds(watcher.discovery, (seed(filter="Name = c1"),))

    assert counted_clients(watcher.run()) == {}


@pytest.mark.ci
def test_long_filters_have_short_labels_that_differ():
    watchers = [Watcher(seed(filter=f'Name != "{"x" * 3000}{end}"')).run() for end in "ab"]

    labels = {label for watcher in watchers for label, _ in counted_clients(watcher)}

    assert [len(label) < 256 for label in labels] == [True, True]


@pytest.mark.ci
@pytest.mark.parametrize(("cluster", "cause"), [({}, b"for the filter Name = c1"), ({"version": OLD}, b"Nomad 1.3")])
def test_filter_that_does_not_work_is_a_failure_and_selects_nobody(cluster, cause):
    watcher = Watcher(seed(filter="Name = c1"), cluster=calm_cluster(clients=2, **cluster)).run(2)

    assert watcher.names == "s1 s2 s3"
    assert cause in watcher.get("/health/ready?cluster=default").body
    assert [watcher.get(path).status_code for path in ("/health/ready?cluster=default", "/sd", "/health/quorum")] == [
        503,
        503,
        200,
    ]


def test_agents_of_several_regions_have_the_region_in_their_names():
    east, west = server_setups(1, region="east"), server_setups(1, region="west", net=2)
    cluster = elected_cluster(*east, replace(west[0], retry_join=east[0].retry_join))

    assert Watcher(cluster=cluster).run().names == "s1"
    assert Watcher(seed(), seed("127.0.2.1"), cluster=cluster).run().names == "s1.east s1.west"


@pytest.mark.ci
def test_configured_region_that_is_not_found_is_a_gap():
    watcher = Watcher(seed(), seed("127.0.1.2", region="west")).run(2)

    assert b"not in the region west" in watcher.get("/health/quorum").body


@pytest.mark.ci
@pytest.mark.parametrize("host", ["127.0.1.1", "127.0.1.101"], ids=["server", "client"])
def test_seed_of_another_cluster_never_answers_for_this_one(host):
    watcher = Watcher(seed(host), seed("127.0.2.1")).run()
    assert b"has never answered (http://127.0.2.1" in watcher.get("/").body

    watcher.cluster.add(replace(server_setups(1, net=2)[0], name="t1", id="t1"))
    assert b"different Nomad clusters" in watcher.run().get("/").body

    for name in ("s1.global", "s2.global", "c1"):
        watcher.cluster.kill(name)
    assert watcher.run(3).names == EVERYONE
    assert watcher.get("/health/quorum").status_code == 503


@pytest.mark.parametrize(("node_id", "names"), [("id-global-s1", "s1"), ("other", "s1 s1-other")])
def test_node_with_the_name_of_a_server_waits_for_its_answer(node_id, names):
    both = replace(server_setups(1)[0], client=True, servers=("127.0.1.1:4647",))
    nodes = json.dumps([{"ID": node_id, "Name": "s1", "Address": "127.0.2.1", "Status": "ready"}]).encode()
    watcher = Watcher(cluster=elected_cluster(both))
    watcher.tamper = lambda path, reply: replace(reply, body=nodes) if path.endswith("per_page=1") else reply

    assert (watcher.run().names, watcher.run().names) == ("s1", names)


def test_seed_that_hangs_leaves_time_for_the_next():
    watcher = Watcher(seed(), seed("127.0.1.2"))

    def hang(path, seconds, body_limit, *, accepts_gzip=False, with_jobs_token=False):
        if path == "/v1/agent/self":
            return watcher.transport(seed().agent).get(path, seconds, body_limit)
        pass_time(watcher.cluster, seconds)
        return Failure(FailureReason.TIMEOUT, "")

    def connect(agent):
        return nullcontext(SimpleNamespace(get=hang) if agent == seed().agent else watcher.transport(agent))

    context = RoundContext(connect=connect, clock=watcher.now, timeout=4.0, deadline=watcher.now() + 2.0)
    assert refresh(watcher.discovery, context).is_current


@pytest.mark.parametrize(("name", "host"), [("c1", "127.0.9.9"), ("mine", "127.0.1.101")])
def test_listed_agent_replaces_the_discovered_one(name, host):
    watcher = Watcher(listed=[Agent(name, Address("http", host, 4646))]).run()

    assert watcher.names == f"{name} s1 s2 s3 c2"


def test_listed_agent_is_recognised_by_its_id():
    watcher = Watcher(listed=[Agent("mine", Address("unix", path="/api.sock"))])
    transport = watcher.transport
    watcher.transport = lambda agent: transport(seed("127.0.1.101").agent if agent.name == "mine" else agent)

    assert watcher.run().names == "mine s1 s2 s3 c2"


@pytest.mark.parametrize("host", ["127.0.1.101", "127.0.1.3"], ids=["client", "server"])
def test_other_agent_at_the_address_of_a_server_gives_no_yes(host):
    watcher = Watcher()
    transport = watcher.transport
    watcher.transport = lambda agent: transport(seed(host).agent if agent.name == "s2" else agent)

    for question in ("quorum", "ready"):
        assert b"several_agents" in watcher.run().get(f"/health/{question}?agent=s2").body


@pytest.mark.ci
def test_port_of_a_client_as_seed_is_not_taken_for_that_of_the_servers():
    watcher = Watcher(Seed(Agent("c3", Address("http", "127.0.1.103", 5656))))
    watcher.join("c3", "127.0.1.103", http=5656)

    assert watcher.run(2).get("/health/ready?cluster=default").status_code == 200


def test_servers_at_an_unknown_port_are_not_taken_for_dead():
    watcher = Watcher(seed("127.0.1.101"), cluster=elected_cluster(replace(server_setups(1)[0], http=80)))
    watcher.join("c1", "127.0.1.101")

    assert b"Name a server" in watcher.run().get("/health/quorum").body


def test_client_that_was_never_reached_is_not_to_be_restarted():
    watcher = Watcher()
    transport = watcher.transport
    watcher.transport = lambda agent: transport(seed("127.0.9.9").agent if agent.name == "c1" else agent)

    assert b"do not restart it. Check addresses.http" in watcher.run().get("/health/ready?agent=c1").body
