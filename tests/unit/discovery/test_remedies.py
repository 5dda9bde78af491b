"""What is said about a discovered agent that does not respond or is refused."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.quorum.texts import MONITOR_WHOLE_CLUSTER
from nomad_exporter.agents.judge.ready import ready as ready_verdict
from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, VerdictReason
from nomad_exporter.discovery.gaps import find_refusals
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH
from nomad_sim.versions import VERSIONS
from tests.support.clusters import calm_cluster, elected_cluster, server_setups
from tests.support.discovery import Watcher, seed
from tests.support.fleets import AT, THRESHOLDS, after_poll, client
from tests.support.html_pages import text_of
from tests.support.pages import app_state_of, get, handle

CLIENT_HOST = "127.0.1.101"
BLOCKED = Failure(FailureReason.TIMEOUT, "blocked")
RESTART = VERDICT_REASONS[VerdictReason.UNRESPONSIVE].remedy
OLD = next(version for version in VERSIONS.values() if not version.pages)


def block(watcher, reason=FailureReason.TIMEOUT):
    """Let every request of the exporter to the first client fail. The client still reaches its servers."""
    transport = watcher.transport

    def blocking_transport(agent):
        result = transport(agent)
        if agent.address.host == CLIENT_HOST:
            result.get = lambda *_, **__: Failure(reason, "blocked")
        return result

    watcher.transport = blocking_transport
    return watcher


def ready(watcher):
    return json.loads(watcher.get("/health/ready?agent=c1").body)


@pytest.mark.ci
@pytest.mark.parametrize("reason", [FailureReason.TIMEOUT, FailureReason.REFUSED, FailureReason.UNREACHABLE])
def test_client_behind_nat_can_be_left_out(reason):
    verdict = ready(block(Watcher(), reason).run(2))

    assert verdict["message"].endswith(" as ready.")
    assert verdict["remedy"].startswith("Start the agent if it is down")
    assert "If the client is behind NAT, leave it out with --nomad.discover-filter (" in verdict["remedy"]


@pytest.mark.ci
def test_client_that_has_answered_before_is_not_behind_nat():
    verdict = ready(block(Watcher().run()).run())

    assert verdict["reason"] == "unresponsive"
    assert verdict["message"] == ready_verdict(after_poll(client(), HEALTH, BLOCKED), AT, THRESHOLDS).message
    assert verdict["remedy"] == RESTART


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fault", "status", "advice"),
    [
        ("disconnect", "disconnected", "Check the network to the client first"),
        ("kill", "down", "Check the machine and its Nomad process"),
    ],
)
def test_disconnected_client_is_not_called_down(fault, status, advice):
    watcher = Watcher().run()
    getattr(watcher.cluster, fault)("c1")
    verdict = ready(block(watcher).run(3))

    assert verdict["message"].endswith(f" The servers report the agent as {status}.")
    assert verdict["remedy"].startswith(advice)


def test_remedy_for_a_wrong_filter_has_the_filter():
    watcher = Watcher(seed(filter="Name = c1")).run()

    assert json.loads(watcher.get("/health/ready?cluster=default").body)["remedy"].endswith(
        ": nomad node status -filter 'Name = c1'"
    )


def test_remedy_for_a_filter_on_old_servers_is_an_upgrade():
    watcher = Watcher(seed(filter='Name == "c1"'), cluster=calm_cluster(clients=1, version=OLD)).run()

    assert json.loads(watcher.get("/health/ready?cluster=default").body)["remedy"].startswith("Upgrade the servers")


def test_refused_agents_of_two_regions_have_distinct_names():
    east, west = server_setups(1, region="east"), server_setups(1, region="west", net=2)
    cluster = elected_cluster(*east, replace(west[0], retry_join=east[0].retry_join))
    seeds = [seed(host, allow=["10.0.0.0/8"]) for host in ("127.0.1.1", "127.0.2.1")]
    (line,) = map(str, find_refusals(Watcher(*seeds, cluster=cluster).run().shown))

    assert "s1.east at http://127.0.1.1:4646, s1.west at http://127.0.2.1:4646" in line


@pytest.mark.ci
def test_host_name_and_foreign_address_are_refused_with_different_remedies():
    watcher = Watcher(seed(allow=["127.0.1.0/24"]))
    watcher.join("named", "c3.example.org")
    watcher.join("foreign", "127.0.9.1")

    problems = json.loads(watcher.run(2).get("/health/problems").body)["problems"]

    remedies = sorted(each["remedy"].split(",")[0] for each in problems if each["kind"] == "agents_refused")
    assert remedies == ["If it is yours", "It advertises a host name"]


@pytest.mark.ci
@pytest.mark.parametrize(("hosts", "is_named"), [(["127.0.1.1"], True), (["127.0.1.1", "127.0.2.1"], False)])
def test_region_without_a_seed_is_named(hosts, is_named):
    east, west = server_setups(1, region="east"), server_setups(1, region="west", net=2)
    cluster = elected_cluster(*east, replace(west[0], retry_join=east[0].retry_join))
    watcher = Watcher(*map(seed, hosts), cluster=cluster).run(2)

    assert (b"These regions are not monitored: west." in watcher.get("/").body) is is_named
    assert watcher.faults() == []


@pytest.mark.parametrize("path", ["/health/quorum?agent=s1", "/health/quorum", "/health/problems", "/"])
def test_remedy_for_refused_servers_is_that_of_the_refusal(path):
    page = Watcher(seed(allow=["127.0.1.1/32"])).run(3).get(path, accept="text/html").body.decode()

    assert MONITOR_WHOLE_CLUSTER not in text_of(page)
    assert "add its IP address to --nomad.discover-allow" in text_of(page)


@pytest.mark.parametrize("path", ["/health/quorum?agent=s1", "/health/quorum", "/health/problems", "/"])
def test_remedy_does_not_ask_for_the_flag_that_is_ignored(path):
    watcher = Watcher(seed(allow=["127.0.1.1/32"])).run(3)
    app_state = replace(app_state_of(watcher.store), ignored_discovery="--nomad.discover")

    page = handle(app_state, get(path), watcher.now()).body.decode()

    assert MONITOR_WHOLE_CLUSTER not in page
    assert "add the seed to --config.file" in page
