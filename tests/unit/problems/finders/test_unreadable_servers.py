"""Servers that run, but whose answers the exporter does not get, are unknown and not lost."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.live import live
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.metrics.verdicts import CLUSTERS
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.inventory import Inventory
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FAILURE_REASONS, Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT, HANDSHAKE_CUT_OFF
from nomad_exporter.problems.finders.agents import DOUBT_SECONDS, find_unreadable_regions
from nomad_exporter.problems.finders.causes import connect_causes
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from tests.support.discovery import Watcher
from tests.support.fleets import (
    AT,
    THRESHOLDS,
    after_poll,
    agent,
    client,
    cluster,
    confirmed,
    dead,
    leaderless,
    reasons,
    safe,
    without,
)
from tests.support.situations import problems_of, situation_of

EXPIRED = Failure(FailureReason.CERTIFICATE_EXPIRED, "cannot verify agent certificate: certificate has expired")
WRONG_CA = Failure(FailureReason.TLS, "cannot verify agent certificate: unable to get local issuer certificate")
TIMEOUT = Failure(FailureReason.TIMEOUT, "no complete response within 4s")


def locked(server, failure=AT_CONNECTION_LIMIT, seconds=60):
    """Return the server after the exporter has been locked out for some time."""
    earlier = after_poll(without(server, HEALTH), HEALTH, server[HEALTH].answer, ago=seconds)
    return after_poll(earlier, HEALTH, failure)


def without_large_packets(server):
    """Return the server after two polls of self have timed out, with an answer to health between them."""
    polled = after_poll(without(server, HEALTH, SELF), SELF, server[SELF].answer, ago=60)
    polled = after_poll(polled, SELF, TIMEOUT, ago=15, seconds=4)
    polled = after_poll(polled, HEALTH, server[HEALTH].answer, ago=4.5)
    return after_poll(polled, SELF, TIMEOUT, seconds=4)


@pytest.mark.parametrize("voters", [1, 3])
@pytest.mark.parametrize("failure", [AT_CONNECTION_LIMIT, EXPIRED, WRONG_CA], ids=lambda failure: failure.reason)
def test_lockout_makes_the_cluster_unknown_as_its_effect(failure, voters):
    fleet = {name: locked(server, failure) for name, server in cluster(voters).items()}

    [problem] = [each for each in problems_of(fleet) if not each.name]

    assert problem.kind is Kind.CLUSTER_UNKNOWN
    assert problem.cause.reason is failure.reason
    assert failure.detail in problem.message
    assert set(reasons(fleet).values()) == {VerdictReason.UNKNOWN}


@pytest.mark.parametrize(("failure", "is_effect"), [(AT_CONNECTION_LIMIT, True), (WRONG_CA, False)])
def test_failing_discovery_is_an_effect_of_a_lockout_with_the_same_reason(failure, is_effect):
    fleet = {"s1": locked(cluster(1)["s1"])}
    discovery = Discovery((Seed(agent("s1")),), regions={"global": Region(Inventory(failure=failure))})
    failing = Problem(kind=Kind.DISCOVERY_FAILING, region=RegionKey("default", "unknown"), message="", remedy=None)

    connected, *_ = connect_causes([failing, *problems_of(fleet)], situation_of(fleet, discoveries=[discovery]))

    assert (connected.cause is not None) is is_effect


def test_metric_about_the_leader_is_absent_during_a_lockout():
    [state] = situation_of({"s1": locked(cluster(1)["s1"])}).clusters
    [family] = [family for family in CLUSTERS if family.name == "nomad_cluster_has_leader"]

    assert not list(family.samples(state))


@pytest.mark.parametrize(
    ("second", "third", "kind"),
    [(dead, dead, Kind.QUORUM_LOST), (locked, leaderless, Kind.NO_LEADER), (locked, dead, Kind.CLUSTER_UNKNOWN)],
)
def test_lockout_hides_no_outage_that_other_servers_show(second, third, kind):
    servers = cluster(3)
    fleet = {"s1": locked(servers["s1"]), "s2": second(servers["s2"]), "s3": third(servers["s3"])}

    assert [each.kind for each in problems_of(fleet) if not each.name] == [kind]
    assert not safe(fleet)


EXCUSES = {
    "429": AT_CONNECTION_LIMIT,
    "Envoy before dead agents with TLS": HANDSHAKE_CUT_OFF,
    "gateway that has dropped the route of dead agents": Failure(FailureReason.STATUS, "404", has_foreign_body=True),
    "login page": Failure(FailureReason.REDIRECT, "HTTP 302"),
    "other service on the port": Failure(FailureReason.DECODE, "response is not the expected JSON"),
}
"""Failures that keep a server live, although it may be dead."""


@pytest.mark.parametrize("failure", EXCUSES.values(), ids=EXCUSES)
@pytest.mark.parametrize(("seconds", "is_unreadable"), [(DOUBT_SECONDS - 10, False), (DOUBT_SECONDS + 10, True)])
def test_doubt_about_all_servers_holds_back_the_page_only_for_a_while(failure, seconds, is_unreadable):
    fleet = {name: locked(server, failure, seconds) for name, server in cluster(3).items()}

    assert bool(find_unreadable_regions(situation_of(fleet))) is is_unreadable


@pytest.mark.parametrize(
    ("other", "is_unreadable"),
    [
        pytest.param(cluster(3)["s3"], False, id="server that answers"),
        pytest.param(client(), False, id="ready client"),
        pytest.param(dead(client()), True, id="dead client"),
    ],
)
def test_lasting_doubt_pages_unless_another_agent_would_show_an_outage(other, is_unreadable):
    fleet = {"s1": locked(cluster(3)["s1"], seconds=600), other.agent.name: other}

    assert bool(find_unreadable_regions(situation_of(fleet))) is is_unreadable


def test_doubt_about_the_last_server_adds_no_page_to_a_lost_quorum():
    fleet = {name: locked(server, TIMEOUT, 600) for name, server in cluster(3).items()}
    fleet["s1"] = locked(cluster(3)["s1"], seconds=600)

    assert not find_unreadable_regions(situation_of(fleet))


def test_client_at_its_limit_pages_nobody():
    assert not find_unreadable_regions(situation_of({"c1": locked(client(), seconds=600)}))


def test_cut_off_handshake_is_not_called_a_response():
    verdict = live(locked(cluster(1)["s1"], HANDSHAKE_CUT_OFF), AT, THRESHOLDS)

    assert verdict.ok
    assert "probably the agent" in verdict.message


@pytest.mark.parametrize(("tls_http", "expected"), [(True, True), (False, False), (None, False)])
def test_poller_tells_the_transport_whether_the_agent_ends_tls(tls_http, expected):
    watcher = Watcher().run()
    transport = watcher.transport(watcher.store.get("s1").snapshot.agent)
    snapshot = watcher.store.get("s1").snapshot
    answer = replace(snapshot[SELF].answer, tls_http=tls_http)
    watcher.store.record(snapshot.agent, Reading(SELF, answer, watcher.now(), 0.0))

    replace(watcher.poller(), find_transport=lambda _: transport).poll(snapshot.agent, HEALTH)

    assert transport.has_own_tls is expected


def test_server_at_its_limit_may_stop_only_if_enough_others_are_proven_healthy():
    fleet = confirmed(cluster(3), "s1", "s2")

    fleet["s3"] = locked(fleet["s3"])
    assert safe(fleet) == {"s3"}
    assert reasons(fleet)["s2"] is VerdictReason.INSUFFICIENT_EVIDENCE
    fleet["s2"] = locked(fleet["s2"])
    assert not safe(fleet)


def test_leader_that_locks_the_exporter_out_may_not_stop():
    fleet = confirmed(cluster(3), "s2", "s3")
    fleet["s1"] = locked(fleet["s1"], EXPIRED)

    assert reasons(fleet)["s1"] is VerdictReason.UNKNOWN


def test_loss_of_large_packets_is_no_silence():
    fleet = {name: without_large_packets(server) for name, server in cluster(3).items()}

    problems = problems_of(fleet)

    assert {each.kind for each in problems} == {Kind.CLUSTER_UNKNOWN, Kind.AGENT_UNKNOWN}
    assert {each.remedy.advice for each in problems} == {FAILURE_REASONS[FailureReason.TIMEOUT].remedy}
    assert "MTU" in FAILURE_REASONS[FailureReason.TIMEOUT].remedy
    assert not safe(fleet)


def test_server_that_freezes_while_large_packets_are_lost_is_unresponsive():
    assert is_unresponsive(after_poll(without_large_packets(cluster(1)["s1"]), HEALTH, TIMEOUT))
