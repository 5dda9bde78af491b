"""Agents that answer only at the address of a seed, and seeds that are load balancers."""

from __future__ import annotations

import json
from dataclasses import replace
from itertools import cycle
from pathlib import Path
from types import SimpleNamespace

import pytest

from nomad_exporter.base.certificates import Certificate
from nomad_exporter.discovery import seed_addresses
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Tls
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, Reply
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.situation import whole_situation
from tests.support.clusters import calm_cluster, elected_cluster, server_setups
from tests.support.discovery import Watcher, seed
from tests.support.scraping import parse_page

S1, S2, S3, C1 = "127.0.1.1", "127.0.1.2", "127.0.1.3", "127.0.1.101"
FRONT = "nomad.example.org"
YEAR = 365 * 86400.0
REFUSED = Failure(FailureReason.REFUSED, "connection refused")


class Network(Watcher):
    """A watcher that cannot reach the ``hidden`` hosts.

    ``fronts`` has, for the host of a seed, the hosts to which its requests go in turn. Without any, it is down.
    Requests to hidden hosts end in the ``failure``. ``chains`` has the certificates that some hosts present.
    """

    def __init__(self, *seeds, hidden=(), fronts, **options):
        super().__init__(*seeds, **options)
        self.hidden = set(hidden)
        self.failure = REFUSED
        self.chains = {}
        self.fronts = {}
        for front, hosts in fronts.items():
            self.lead(front, *hosts)

    def lead(self, front, *hosts):
        self.fronts[front] = cycle(hosts)
        return self

    def transport(self, agent):
        direct = super().transport

        def send(*request, **options):
            host = agent.address.host
            if host in self.fronts:
                host = next(self.fronts[host], None)
            elif host in self.hidden:
                host = None
            if host is None:
                return self.failure
            return direct(replace(agent, address=Address("http", host, 4646))).get(*request, **options)

        certificates = Certificates(self.chains.get(agent.address.host, ()))
        return SimpleNamespace(get=send, certificates=certificates, closures=0, token=None)

    def verdict(self, question, name):
        return json.loads(self.get(f"/health/{question}?agent={name}").body)

    def polled(self, name):
        return self.store.get(name).snapshot.agent


def tunnel_to(host, front=FRONT, **options):
    return Network(seed(front), hidden=[host], fronts={front: [host]}, **options).run()


def one_machine():
    (server,) = server_setups(1)
    return elected_cluster(replace(server, client=True, servers=(server.rpc_address,)))


@pytest.mark.parametrize("front", ["127.0.0.1", FRONT], ids=["unreachable", "refused as local"])
def test_machine_that_is_server_and_client_is_one_agent_at_the_seed(front):
    watcher = tunnel_to(S1, front, cluster=one_machine())

    assert watcher.agents == {"s1": f"{front}:4646"}
    assert watcher.faults() == []
    assert parse_page(watcher.get("/metrics").body.decode()).values("nomad_node_info", agent="s1")


@pytest.mark.parametrize(("name", "host"), [("s1", S1), ("c1", C1)])
def test_only_the_agent_behind_the_seed_changes_its_address(name, host):
    watcher = tunnel_to(host, "127.0.0.1")

    assert watcher.agents == Watcher().run().agents | {name: "127.0.0.1:4646"}
    assert watcher.faults() == []


@pytest.mark.ci
def test_agent_that_answers_at_its_own_address_keeps_it():
    watcher = Network(seed("127.0.0.1"), fronts={"127.0.0.1": [S1]}).run(2)

    assert watcher.agents == Watcher().run().agents


@pytest.mark.ci
def test_agent_returns_to_its_own_address_when_that_answers():
    watcher = tunnel_to(S1, "127.0.0.1")
    watcher.hidden.clear()

    assert watcher.run().agents["s1"] == f"{S1}:4646"


def expired_behind_the_seed(ca_expires=YEAR, leaf_expires=0.0):
    """Return a watcher that has started after an expiry at the own address of s1."""
    watcher = Network(seed("127.0.0.1"), hidden=[S1], fronts={"127.0.0.1": [S1]})
    watcher.failure = Failure(FailureReason.CERTIFICATE_EXPIRED, "certificate has expired")
    watcher.chains = {
        S1: (Certificate("s1", -YEAR, leaf_expires), Certificate("CA", -YEAR, ca_expires)),
        "127.0.0.1": (Certificate("proxy", 0.0, YEAR),),
    }
    return watcher.run()


def urgent_kinds(watcher):
    return [problem.kind for problem in watcher.faults() if problem.is_urgent]


@pytest.mark.parametrize("expiries", [(YEAR, 0.0), (0.0, YEAR)], ids=["certificate", "CA"])
def test_expiry_at_the_own_address_of_an_agent_is_a_problem_although_the_seed_works(expiries):
    watcher = expired_behind_the_seed(*expiries)

    assert watcher.agents["s1"] == "127.0.0.1:4646"
    assert urgent_kinds(watcher) == [Kind.CERTIFICATE_EXPIRING]


@pytest.mark.parametrize(
    ("reason", "chain", "kinds"),
    [
        pytest.param(FailureReason.TLS, (Certificate("s1", 0.0, YEAR),), [], id="renewed under another name"),
        pytest.param(FailureReason.REFUSED, (), [], id="API moved"),
        pytest.param(FailureReason.TIMEOUT, (), [Kind.CERTIFICATE_EXPIRING], id="silent"),
    ],
)
def test_expiry_behind_the_seed_ends_only_on_evidence(reason, chain, kinds):
    watcher = expired_behind_the_seed()
    watcher.failure = Failure(reason, "the request has failed")
    watcher.chains[S1] = chain

    assert urgent_kinds(watcher.run()) == kinds


def test_certificate_at_a_silent_address_is_forgotten_in_the_end(monkeypatch):
    monkeypatch.setattr(seed_addresses, "CHAIN_SECONDS", 45.0)
    watcher = expired_behind_the_seed()
    watcher.failure = Failure(FailureReason.TIMEOUT, "no connection in time")
    del watcher.chains[S1]

    assert urgent_kinds(watcher.run(2)) == []


def test_agent_gets_the_tls_settings_of_its_own_seed():
    first = seed("127.0.0.1", tls=Tls(server_name="one.example.org"))
    second = seed("127.0.0.2", tls=Tls(server_name="two.example.org"))
    watcher = Network(first, second, hidden=[S1, S2], fronts={"127.0.0.1": [S1], "127.0.0.2": [S2]}).run()

    assert [watcher.polled(name).tls for name in ("s1", "s2")] == [first.agent.tls, second.agent.tls]


def test_client_at_the_seed_gets_no_jobs_token():
    front = seed(FRONT, allow=["127.0.1.0/24"], credentials=Credentials(jobs_token_file=Path("jobs")))
    watcher = Network(front, hidden=[C1], fronts={FRONT: [C1]}).run()

    assert watcher.polled("c1").address == front.agent.address
    assert watcher.polled("c1").credentials.jobs_token_file is None


def test_seed_with_the_certificate_of_a_client_never_stands_for_a_server():
    front = seed("127.0.0.1", tls=Tls(server_name="client.global.nomad"))
    watcher = Network(front, hidden=[S1], fronts={"127.0.0.1": [S1]}).run()

    assert watcher.agents["s1"] == f"{S1}:4646"


def test_removed_seed_loses_its_trust_at_once():
    stays = seed(S2, allow=["127.0.1.0/24"])
    watcher = Network(seed(FRONT, allow=["127.0.1.0/24"]), stays, hidden=[S1], fronts={FRONT: [S1]}).run()
    assert watcher.agents["s1"] == f"{FRONT}:4646"

    assert FRONT not in {agent.address.host for agent in watcher.reload(stays).discovery.agents}


def test_prometheus_gets_the_advertised_address_in_place_of_a_socket():
    socket = Seed(Agent("socket", Address("unix", path="/run/nomad.sock")))
    watcher = Network(socket, hidden=[S1], fronts={"": [S1]}, cluster=one_machine()).run()

    assert watcher.agents == {"s1": "/run/nomad.sock"}
    assert [group["targets"] for group in json.loads(watcher.get("/sd").body)] == [[f"{S1}:4646"]]


def test_only_server_is_not_live_after_its_death():
    watcher = tunnel_to(S1, cluster=one_machine())
    watcher.cluster.kill("s1.global")

    assert watcher.run(2).verdict("live", "s1")["reason"] == "unresponsive"


def behind_load_balancer(*backends, hidden):
    front = seed(FRONT, allow=["127.0.1.0/24"])
    return Network(front, hidden=hidden, fronts={FRONT: backends}, cluster=calm_cluster())


@pytest.mark.ci
@pytest.mark.parametrize("backends", [(S1, S2, S3), (S1, S2), (S1, S1, S1, S2)], ids=["three", "two", "weighted"])
def test_load_balancer_stands_for_no_server(backends):
    watcher = behind_load_balancer(*backends, hidden=[S1, S2, S3])

    for _ in range(4):
        assert f"{FRONT}:4646" not in watcher.run().agents.values()
        assert all(watcher.verdict("live", name)["ok"] for name in watcher.agents)


@pytest.mark.ci
def test_load_balancer_that_has_changed_back_and_forth_stands_for_no_server():
    watcher = behind_load_balancer(hidden=[S1, S2, S3])

    for host in (S1, S2, S1):
        watcher.lead(FRONT, host).run()

    assert f"{FRONT}:4646" not in watcher.agents.values()


@pytest.mark.ci
@pytest.mark.parametrize("rejects_token", [False, True], ids=["tells its ID", "rejects the token"])
def test_health_of_the_next_server_does_not_count_after_a_failover(rejects_token):
    watcher = behind_load_balancer(S2, hidden=[S2]).run(2)
    assert watcher.verdict("quorum", "s3")["ok"]

    watcher.cluster.kill("s2.global")
    if rejects_token:
        watcher.tamper = lambda path, reply: Reply(403, b"Permission denied") if "/self" in path else reply
    watcher.lead(FRONT, S1).poller().poll(watcher.polled("s2"), HEALTH)

    assert not watcher.verdict("quorum", "s3")["ok"]


@pytest.mark.ci
def test_server_is_not_lost_if_the_load_balancer_chooses_another():
    watcher = behind_load_balancer(S1, hidden=[S1]).run(2)

    watcher.lead(FRONT, S2).poll()

    assert count_voters(watcher, "unhealthy") == 0
    assert watcher.verdict("live", "s1")["ok"]
    assert watcher.run().agents["s1"] == f"{S1}:4646"


def count_voters(watcher, health):
    (line,) = (
        line
        for line in watcher.get("/metrics").body.decode().splitlines()
        if line.startswith("nomad_cluster_voters{") and f'health="{health}"' in line
    )
    return float(line.split()[-1])


@pytest.mark.parametrize(
    ("reason", "hidden", "is_silent"),
    [
        pytest.param(FailureReason.REFUSED, [S1, S2, S3], True, id="refused"),
        pytest.param(FailureReason.UNREACHABLE, [S1, S2, S3], True, id="no route"),
        pytest.param(FailureReason.REFUSED, [S1, S2], False, id="another server answers"),
    ],
)
def test_silence_of_the_only_server_that_has_answered_counts_although_it_stays_live(reason, hidden, is_silent):
    watcher = Network(seed("127.0.0.1"), hidden=hidden, fronts={"127.0.0.1": [S1]}).run()
    watcher.failure = Failure(reason, "the request has failed")

    [state] = whole_situation(watcher.lead("127.0.0.1").run(2).app_state, watcher.now()).clusters

    assert watcher.verdict("live", "s1")["ok"]
    assert state.are_servers_silent is is_silent


@pytest.mark.ci
def test_server_behind_a_dead_tunnel_is_live_until_gossip_gives_it_up():
    watcher = tunnel_to(S1, "127.0.0.1")

    assert watcher.lead("127.0.0.1").run(3).verdict("live", "s1")["ok"]

    watcher.cluster.kill("s1.global")
    assert watcher.run(3).verdict("live", "s1")["reason"] == "unresponsive"
