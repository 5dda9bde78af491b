"""Agents and clusters are known by their IDs: no name, address or single seed can pass one off as another."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.discovery.roster import LOST_SECONDS
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import Reply
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from tests.support.clusters import calm_cluster, elected_cluster, leader, pass_time, server_setups
from tests.support.discovery import Watcher, seed
from tests.support.schedules import recorded_log
from tests.support.scraping import lines_of

EVERYONE = "s1 s2 s3 c1 c2"
BALANCER = "127.0.1.50"


def status(watcher, path):
    return watcher.get(path).status_code


def verdict(watcher, path):
    return json.loads(watcher.get(path).body)


def lines(watcher, name):
    return [line for line in lines_of(watcher.get("/metrics").body) if line.startswith(name + "{")]


def redirect(watcher, host, target, port=4646):
    """Let the requests for a host reach the agent at ``target``, which may be a watcher of another cluster."""
    other, target_host = target if isinstance(target, tuple) else (watcher, target)
    own_transport = Watcher.transport.__get__(watcher)
    other_transport = Watcher.transport.__get__(other)
    there = Agent("there", Address("http", target_host, port))

    def transport(agent):
        if agent.address.host == host:
            return other_transport(replace(there, credentials=agent.credentials))
        return own_transport(agent)

    watcher.transport = transport


def other_cluster(**setup):
    setups = [replace(each, id=f"other-{each.name}") for each in server_setups(3, net=2, **setup)]
    return Watcher(seed("127.0.2.1"), cluster=elected_cluster(*setups)), "127.0.2.1"


def lose_gossip(watcher, name):
    """Let a server have only itself in gossip, while Raft goes on."""

    def tamper(path, reply):
        if path != "/v1/agent/members" or json.loads(reply.body)["ServerName"] != name:
            return reply
        members = [each for each in json.loads(reply.body)["Members"] if each["Name"] == f"{name}.global"]
        return Reply(200, json.dumps({"Members": members}).encode())

    watcher.tamper = tamper


def logged(watcher):
    """Run one more round, and return the messages of its log."""
    before = watcher.shown
    with recorded_log("nomad_exporter.discovery.log") as records:
        log_discoveries([before], [watcher.run().shown])
    return [record.getMessage() for record in records]


# A client and a server with one name.


def test_listed_client_with_the_name_of_a_server_gets_no_yes_and_hides_no_server():
    client = Agent("s3", Address("http", "127.0.1.101", 4646))
    watcher = Watcher(Seed(client, servers_only=True), listed=[client]).run(2)

    assert watcher.names == "s3 s1 s2 s3-id-globa"
    assert verdict(watcher, "/health/quorum?agent=s3")["reason"] == "several_agents"
    assert status(watcher, "/health/quorum?agent=s1") == 200


def test_client_gets_no_yes_under_the_name_of_the_only_server_before_any_server_has_answered():
    client = Agent("s1", Address("http", "127.0.1.101", 4646))
    watcher = Watcher(Seed(client), cluster=calm_cluster(1, clients=1), listed=[client])
    watcher.poll = lambda: None
    watcher.run()
    Watcher.poll(watcher)

    assert watcher.names == "s1"
    assert verdict(watcher, "/health/quorum?agent=s1")["reason"] == "several_agents"


def test_listed_server_with_the_name_of_another_server_gets_no_yes():
    watcher = Watcher(listed=[Agent("s2", Address("http", "127.0.1.3", 4646))]).run(2)

    assert verdict(watcher, "/health/quorum?agent=s2")["reason"] == "several_agents"
    assert status(watcher, "/health/quorum?agent=s1") == 200


@pytest.mark.ci
def test_server_of_another_cluster_at_a_listed_address_hides_no_server_with_its_name():
    watcher = Watcher(listed=[Agent("mine", Address("http", "127.0.1.200", 4646))])
    redirect(watcher, "127.0.1.200", other_cluster())

    assert watcher.run(2).names == f"mine {EVERYONE}"


@pytest.mark.ci
def test_client_with_the_name_of_a_server_that_never_answers_is_monitored():
    watcher = Watcher()
    watcher.join("s2", "127.0.1.103")
    redirect(watcher, "127.0.1.2", "127.0.9.9")

    assert watcher.run(2).agents["s2-new-s2"] == "127.0.1.103:4646"


@pytest.mark.ci
def test_client_has_one_name_in_all_metrics_also_after_it_is_no_longer_polled():
    watcher = Watcher()
    watcher.join("s1", "127.0.1.1", http=5656)
    about_client = 'agent="s1-new-s1"'

    assert [line for line in lines(watcher.run(2), "nomad_agent_up") if about_client in line]
    assert [line for line in lines(watcher, "nomad_node_info") if about_client in line and '"new-s1"' in line]
    assert status(watcher, "/health/quorum?agent=s1-new-s1") == 200

    watcher.cluster.drain("s1")
    watcher.run().cluster.kill("s1")
    assert watcher.run(3).names == EVERYONE
    assert lines(watcher, "nomad_node_name_info") == [
        'nomad_node_name_info{agent="s1-new-s1",nomad_cluster="default",nomad_region="global",member="s1"} 1'
    ]


def test_node_of_a_server_has_the_name_of_the_server():
    both = replace(server_setups(1)[0], client=True, servers=("127.0.1.1:4647",))
    watcher = Watcher(cluster=elected_cluster(both)).run(2)

    assert [line.labels["agent"] for line in lines(watcher, "nomad_node_info")] == ["s1"]


@pytest.mark.ci
def test_nodes_of_several_regions_have_the_region_in_their_names_unless_they_are_listed():
    listed = Agent("mine", Address("http", "127.0.1.102", 4646))
    watcher = Watcher(seed(), seed("127.0.2.1", region="west"), listed=[listed]).run(2)

    assert [line.labels["agent"] for line in lines(watcher, "nomad_node_info")] == ["c1.global", "c2"]


# One seed's word.


@pytest.mark.ci
def test_servers_stay_when_the_gossip_of_the_seed_lacks_them():
    watcher = Watcher().run()
    lose_gossip(watcher, "s1")

    assert watcher.run(4).names == EVERYONE


def test_dead_voter_stays_when_no_gossip_has_it():
    watcher = Watcher(cluster=calm_cluster(2)).run()
    lose_gossip(watcher, "s1")
    redirect(watcher, "127.0.1.2", "127.0.9.9")

    assert watcher.run(4).names == "s1 s2"


@pytest.mark.ci
@pytest.mark.parametrize("host", ["127.0.1.1", "127.0.1.101"], ids=["server", "client"])
def test_voters_are_found_at_the_start_although_gossip_lacks_them(host):
    watcher = Watcher(seed(host))
    only_s1 = json.loads(watcher.transport(seed().agent).get("/v1/agent/members", 1, 1 << 20).body)["Members"][:1]
    gossip = Reply(200, json.dumps({"Members": only_s1}).encode())
    watcher.tamper = lambda path, reply: gossip if path == "/v1/agent/members" else reply

    assert watcher.run().names == EVERYONE


@pytest.mark.ci
@pytest.mark.parametrize("region", ["global", "east"])
@pytest.mark.parametrize("dead", [["s3"], ["s2", "s3"]], ids=["with a leader", "without a leader"])
def test_seed_that_leads_elsewhere_fails_while_a_known_server_answers(region, dead):
    watcher = Watcher(seed(BALANCER))
    redirect(watcher, BALANCER, "127.0.1.1")
    before = watcher.run().agents
    for name in dead:
        watcher.cluster.kill(f"{name}.global")
    redirect(watcher, BALANCER, other_cluster(region=region))

    assert logged(watcher) == ["discovery failed"]
    assert watcher.run(2).agents == before
    assert "different Nomad clusters or regions" in watcher.discovery.failure.detail
    assert status(watcher, "/health/quorum?agent=s1") == 503


@pytest.mark.ci
def test_machine_of_another_cluster_at_the_address_of_the_seed_is_not_the_seed():
    watcher = Watcher().run()
    before = watcher.agents
    watcher.cluster.kill("s1.global")
    same_addresses = Watcher(cluster=elected_cluster(*(replace(each, id=f"x{each.id}") for each in server_setups())))
    redirect(watcher, "127.0.1.1", (same_addresses, "127.0.1.1"))

    assert watcher.run(2).agents == before
    assert watcher.discovery.failure.reason == "other_agent"
    assert status(watcher, "/health/quorum?agent=s2") == 503


@pytest.mark.ci
def test_known_servers_that_reject_the_token_are_not_gone():
    watcher = Watcher(seed(BALANCER))
    redirect(watcher, BALANCER, "127.0.1.1")
    before = watcher.run().agents
    watcher.tamper = lambda *_: Reply(403, b"Permission denied")
    redirect(watcher, BALANCER, other_cluster())

    assert watcher.run(3).agents == before


@pytest.mark.ci
def test_region_is_forgotten_when_its_only_working_seed_is_followed_to_another_region():
    watcher = Watcher(seed("127.0.9.9", region="global"), seed(BALANCER))
    redirect(watcher, BALANCER, "127.0.1.1")
    watcher.run()
    watcher.cluster = other_cluster(region="east")[0].cluster
    redirect(watcher, BALANCER, "127.0.2.1")

    assert watcher.run(2).names == "s1.east s2.east s3.east"


@pytest.mark.ci
def test_rebuilt_cluster_is_followed_with_a_warning():
    watcher = Watcher(seed(BALANCER))
    redirect(watcher, BALANCER, "127.0.1.1")
    watcher.run()
    watcher.cluster = other_cluster()[0].cluster
    redirect(watcher, BALANCER, "127.0.2.1")

    assert "no known server answers, following new servers" in logged(watcher)
    assert watcher.run(3).agents == {f"s{number}": f"127.0.2.{number}:4646" for number in (1, 2, 3)}
    assert status(watcher, "/health/quorum") == 200


@pytest.mark.ci
def test_loss_of_all_seeds_is_shown_although_discovery_goes_on():
    watcher = Watcher().run()
    assert lines(watcher, "nomad_exporter_discovery_answering_seeds")[0].value == 1

    watcher.cluster.kill("s1.global")
    assert logged(watcher) == ["no seed answers"]
    assert lines(watcher, "nomad_exporter_discovery_answering_seeds")[0].value == 0
    assert b"No seed of default/global answers" in watcher.get("/").body

    watcher.cluster.start("s1.global")
    assert logged(watcher) == ["a seed answers again"]


def test_each_region_reports_the_failure_of_its_own_seed():
    watcher = Watcher(seed("127.0.8.1", region="east"), seed("127.0.9.1", region="west")).run()

    assert "127.0.9.1" in watcher.discovery.regions["west"].inventory.failure.detail


# Another agent at an address.


def test_answers_of_another_node_are_not_those_of_the_client():
    watcher = Watcher().run()
    redirect(watcher, "127.0.1.101", "127.0.1.102")
    watcher.run()

    assert verdict(watcher, "/health/ready?agent=c1")["reason"] == "several_agents"
    assert (status(watcher, "/health/live?agent=c1"), status(watcher, "/health?agent=c1")) == (200, 503)
    assert b"127.0.1.101" not in watcher.get("/sd").body
    assert [line for line in lines(watcher, "nomad_agent_info") if 'member="c2"' in line and '"c1"' in line] == []

    del watcher.transport
    assert status(watcher.run(), "/health/ready?agent=c1") == 200


@pytest.mark.ci
def test_answer_without_an_id_is_no_mismatch():
    watcher = Watcher().run()
    watcher.tamper = lambda path, reply: Reply(403, b"Permission denied") if path == "/v1/agent/self" else reply

    assert status(watcher.run(), "/health/ready?agent=c1") == 200


@pytest.mark.ci
@pytest.mark.parametrize("name", ["c1", "successor"])
def test_successor_at_the_same_address_is_monitored_while_the_servers_still_list_both(name):
    watcher = Watcher().run()
    old = watcher.cluster.world.nodes["global"]["id-global-c1"]
    watcher.cluster.kill("c1")
    watcher.join(name, "127.0.1.101")
    world = watcher.cluster.world
    poll = watcher.poll
    watcher.poll = lambda: (world.put_nodes("global", {**world.nodes["global"], "id-global-c1": old}), poll())

    assert status(watcher.run(), f"/health/ready?agent={name}") == 200
    assert watcher.store.get(name).snapshot.agent.id == f"new-{name}"


@pytest.mark.ci
def test_new_id_at_a_listed_address_is_a_restart():
    watcher = Watcher(listed=[Agent("c1", Address("http", "127.0.1.101", 4646))]).run()
    watcher.join("c1", "127.0.1.101")

    assert status(watcher.run(), "/health/ready?agent=c1") == 200
    assert 'nomad_agent_restarts_total{agent="c1",nomad_cluster="default"} 1' in lines(
        watcher, "nomad_agent_restarts_total"
    )


# Liveness is about the agent.


@pytest.mark.ci
def test_drained_client_that_is_cut_off_stays_for_as_long_as_it_answers():
    watcher = Watcher().run()
    watcher.cluster.drain("c1")
    watcher.run().cluster.partition("c1", watcher.cluster.world.agents)

    assert status(watcher.run(4), "/health/live?agent=c1") == 200
    assert watcher.store.get("c1").snapshot.agent.registration.status == "down"

    watcher.cluster.kill("c1")
    assert watcher.run().names == "s1 s2 s3 c2"


@pytest.mark.ci
@pytest.mark.parametrize("odd", [0, 1], ids=["seed", "other server"])
def test_only_a_server_at_a_port_that_cannot_be_guessed_is_out_of_reach(odd):
    setups = list(server_setups())
    setups[odd] = replace(setups[odd], http=5656)
    watcher = Watcher(
        Seed(Agent("seed", Address("http", "127.0.1.1", setups[0].http))), cluster=elected_cluster(*setups)
    )
    watcher.run(3)

    assert status(watcher, "/health/live?cluster=default") == 200
    assert status(watcher, "/health/ready?agent=s3") == 200
    assert status(watcher, "/health/ready?agent=s2") == (503 if odd else 200)
    assert status(watcher, "/health/quorum?agent=s1") == (503 if odd else 200)


@pytest.mark.ci
def test_silence_of_gossip_does_not_make_a_guessed_address_evidence():
    watcher = Watcher(cluster=calm_cluster(2))
    redirect(watcher, "127.0.1.2", "127.0.9.9")
    lose_gossip(watcher.run(), "s1")

    assert status(watcher.run(3), "/health/live?agent=s2") == 200


def test_refused_agent_of_several_regions_is_not_restarted():
    east = server_setups(1, region="east")
    west = replace(server_setups(1, region="west", net=2)[0], retry_join=east[0].retry_join)
    allow = ["127.0.1.0/24"]
    watcher = Watcher(seed(allow=allow), seed("127.0.2.1", allow=allow), cluster=elected_cluster(*east, west)).run()

    assert watcher.names == "s1.east"
    assert status(watcher, "/health/live?agent=s1.west") == 200


def test_cluster_whose_servers_were_never_reached_is_unknown_and_not_without_a_leader():
    watcher = Watcher(seed("127.0.1.101"), cluster=elected_cluster(replace(server_setups(1)[0], http=80)))
    watcher.join("c1", "127.0.1.101")

    assert verdict(watcher.run(2), "/health/quorum")["state"] == "unknown"
    assert lines(watcher, "nomad_cluster_has_leader") == []
    assert status(watcher, "/health/ready?agent=c1") == 200


@pytest.mark.ci
def test_listed_servers_are_asked_at_their_listed_address():
    setups = [replace(each, http=5656) if each.name != "s1" else each for each in server_setups()]
    listed = [Agent(f"s{number}", Address("http", f"127.0.1.{number}", 5656)) for number in (2, 3)]
    watcher = Watcher(cluster=elected_cluster(*setups), listed=listed).run()
    watcher.cluster.kill("s1.global")
    watcher.join("c1", "127.0.1.101")
    addresses = []
    transport = watcher.transport
    watcher.transport = lambda agent: addresses.append(agent.address.host_port) or transport(agent)

    assert "c1" in watcher.run(2).agents
    assert not {"127.0.1.2:4646", "127.0.1.3:4646"} & set(addresses)


# What discovery knows before an agent has answered.


@pytest.mark.ci
def test_exporter_that_starts_during_an_outage_reports_the_lost_quorum():
    running = Watcher().run()
    for name in ("s2.global", "s3.global"):
        running.cluster.kill(name)
    running.run(2)
    started = Watcher(cluster=running.cluster).run(3)

    for key in ("state", "reason", "details"):
        assert verdict(started, "/health/quorum")[key] == verdict(running, "/health/quorum")[key]
    assert verdict(started, "/health/quorum")["reason"] == "quorum_lost"
    assert verdict(started, "/health/live?agent=s2")["message"].endswith(" as failed.")


def test_client_that_was_never_reached_has_its_region_and_role():
    watcher = Watcher()
    redirect(watcher, "127.0.1.101", "127.0.9.9")
    (line,) = (line for line in lines(watcher.run(), "nomad_agent_info") if 'agent="c1"' in line)

    expected = {"member": "c1", "nomad_region": "global", "datacenter": "dc1", "version": "2.0.5", "role": "client"}
    assert expected.items() <= line.labels.items()


# A client that claims to be a server.


@pytest.mark.ci
@pytest.mark.parametrize("name", ["a", "z"])
def test_configured_client_is_no_leader_and_no_source_of_nodes(name):
    watcher = Watcher(listed=[Agent(name, Address("http", "127.0.1.200", 4646), roles=frozenset({Role.CLIENT}))])
    redirect(watcher, "127.0.1.200", watcher.cluster.world.agents[leader(watcher.cluster)].setup.host)
    liar = watcher.run(2).store.get(name).snapshot

    assert watcher.names == f"{name} {EVERYONE}"
    assert (liar.is_leader, liar.leadership, liar.reaches_leader) == (False, None, False)
    assert [state.source.name for state in liar.source_states if state.polls] == ["health", "self"]
    assert status(watcher, f"/health/quorum?agent={name}") == 503


# Credentials.


def test_token_over_plain_http_behind_an_https_seed_is_a_warning():
    watcher = Watcher(seed(BALANCER, scheme="https", credentials=Credentials(Secret("t")), allow=["127.0.1.0/24"]))
    redirect(watcher, BALANCER, "127.0.1.1")

    assert logged(watcher) == ["agents found", "token is sent to discovered agents over plain HTTP"]
    assert logged(watcher) == []


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "reason", "advice"), [("s2.global", "not_yet_voter", "gossip key"), ("c2", "not_registered", "4647")]
)
def test_rebuilt_machine_that_has_not_joined_is_described_as_that(name, reason, advice):
    watcher = Watcher().run()
    setup = watcher.cluster.world.agents[name].setup
    watcher.cluster.kill(name)
    alone = Watcher(cluster=Cluster([replace(setup, id=f"x{setup.id}")], Timing(), 1, 0.0))
    redirect(watcher, setup.host, (alone, setup.host))

    answer = verdict(watcher.run(3), f"/health/ready?agent={setup.name}")

    assert answer["reason"] == reason
    assert answer["message"] == "The machine was rebuilt, and has not joined the cluster with its new ID."
    assert advice in answer["remedy"]
    pass_time(watcher.cluster, 0 if name == "c2" else 2 * LOST_SECONDS)
    [problem] = [each for each in watcher.run(2).faults() if each.cause is None]
    assert (problem.name, "rebuilt" in problem.details, advice in str(problem.remedy)) == (setup.name, True, True)


@pytest.mark.ci
def test_server_behind_a_firewall_is_the_only_problem_of_a_new_exporter():
    watcher = Watcher()
    redirect(watcher, "127.0.1.3", "127.0.9.9")

    roots = [problem for problem in watcher.run(2).faults() if problem.cause is None]

    assert [problem.name for problem in roots] == ["s3"]
    assert roots[0].message.endswith("The cluster has a quorum, and gossip reports the server as alive.")


def with_removed_s3(servers, *, is_running):
    """Return a new watcher of servers that expect three, and of which autopilot has removed s3."""
    setups = [replace(each, bootstrap_expect=3) for each in server_setups(servers)]
    watcher = Watcher(cluster=elected_cluster(*setups))
    watcher.cluster.partition("s3.global", watcher.cluster.world.agents)
    if not is_running:
        watcher.cluster.kill("s3.global")
    pass_time(watcher.cluster, 120.0)
    return watcher


@pytest.mark.ci
@pytest.mark.parametrize(("servers", "expected"), [(3, "s1 s2 s3"), (5, "s1 s2 s3 s4 s5")])
def test_new_exporter_monitors_a_failed_server_without_a_vote_if_it_answers(servers, expected):
    watcher = with_removed_s3(servers, is_running=True)

    assert watcher.run().names == expected
    assert watcher.run(2).names == expected


@pytest.mark.ci
def test_new_exporter_monitors_a_dead_server_without_a_vote_that_is_still_expected():
    assert with_removed_s3(3, is_running=False).run().names == "s1 s2 s3"


@pytest.mark.ci
def test_dead_server_without_a_vote_is_monitored_again_when_it_answers():
    watcher = with_removed_s3(5, is_running=False)
    assert watcher.run().names == "s1 s2 s4 s5"
    assert watcher.run(2).names == "s1 s2 s4 s5"

    watcher.cluster.start("s3.global")

    assert watcher.run().names == "s1 s2 s3 s4 s5"
