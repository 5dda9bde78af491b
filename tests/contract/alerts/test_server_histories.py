"""The alerts about servers and clients when several things happen, and the events that must raise none."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace

import pytest

from nomad_exporter.cli.init.rules import AlertChange, RuleChanges, change_rules
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.problems.alerts.rows import silent_agents
from nomad_sim.faults import OLDER_VERSION
from nomad_sim.model.cluster import Cluster
from nomad_sim.versions import NEWEST
from tests.simulation import faults
from tests.simulation.faults import done, failing, killed
from tests.simulation.incidents.alerts import TIMING
from tests.simulation.lasting import (
    DISCOVERED,
    FEDERATED,
    INCIDENTS,
    LISTED,
    S1,
    S2,
    S3,
    SECURED,
    SERVERS,
    START,
    WITH_CLIENTS,
    Site,
    alerts_of,
    healthy,
    observe,
)
from tests.simulation.machines import OWN_NETWORK, namesake_setup, server_setup
from tests.simulation.scrapes import Scrapes, describe, told
from tests.simulation.watched import WatchedCluster, WatchedExporter, listing, machines
from tests.support.clusters import leader
from tests.support.rule_tests import for_tests
from tests.support.scraping import lines_of
from tests.support.sim_requests import MONITOR
from tests.support.staleness import Markers
from tools.rules import RULES

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

full = pytest.mark.full

QUORUM_LOST = "NomadQuorumLost servers critical"
S3_IS_DEAD = "NomadAgentNotLive s3 s3.global servers"
S3_HAS_FAILED = "NomadServerFailed s3.global servers"


@pytest.fixture
def watched() -> Iterator[WatchedCluster]:
    with WatchedCluster(LISTED.setups) as cluster:
        yield cluster


@pytest.fixture
def exporter(watched: WatchedCluster) -> WatchedExporter:
    """Return an exporter that has seen the healthy servers until ``START``."""
    started = watched.start_exporter(LISTED.config)
    watched.watch(START)
    return started


def pages(scrapes: Scrapes) -> set[str]:
    return {span.labels["alertname"] for span in alerts_of(scrapes).values() if span.labels["severity"] == "critical"}


def firing(exporter: WatchedExporter) -> set[str]:
    newest = exporter.scrapes[-1].minute
    return {alert for alert, span in alerts_of(exporter.scrapes).items() if span.last == newest}


def restart_after_election(watched: WatchedCluster, exporter: WatchedExporter) -> None:
    """Let the next scrape of an exporter fall into an election, and then restart that exporter."""
    watched.watch(0.7)
    with killed(S2, S3)(watched):
        watched.watch(0.3)
    watched.watch(0.5)  # The next process must not see the election.
    exporter.start()


# No fault.


@full
@pytest.mark.parametrize("site", [SECURED, WITH_CLIENTS], ids=["three servers", "one server"])
def test_healthy_cluster_raises_nothing(site):
    scrapes = healthy(site, 30)

    assert alerts_of(scrapes) == alerts_of(scrapes + scrapes.labelled(instance="twin:9441")) == {}


def test_old_claim_to_lead_that_a_restarted_prometheus_keeps_raises_nothing(watched, exporter):
    exporter.stop(is_target=False)
    with killed(leader(watched.cluster))(watched):
        watched.watch(0.5)
    successor = watched.start_exporter(LISTED.config)
    watched.watch(8)
    scrapes = (exporter.scrapes + successor.scrapes.labelled(instance="new:9441")).with_prometheus_restarts({START + 1})

    assert scrapes.alerts(markers=Markers.NEVER) == {}


def test_rolling_reboot_raises_nothing(watched, exporter):
    for name in SERVERS:
        with killed(name)(watched):
            watched.watch(2.5)
        watched.watch(1)
    watched.watch(3)

    assert alerts_of(exporter.scrapes) == {}


@full
def test_elections_that_restarts_explain_raise_no_alert_about_flapping(watched, exporter):
    for _ in range(5):
        with killed(leader(watched.cluster))(watched):
            watched.watch(0.25)
        watched.watch(1)
    watched.watch(5)

    assert "NomadLeaderFlapping" not in alerts_of(exporter.scrapes)


@full
def test_single_failed_polls_raise_nothing(watched, exporter):
    watched.watch(0.95)
    for name in SERVERS * 5:
        with failing(FailureReason.TIMEOUT, name)(watched):
            watched.watch(0.1)
        watched.watch(0.9)

    assert alerts_of(exporter.scrapes) == {}


# Exporters that see too little.


@full
def test_dead_server_and_wrong_certificates_are_no_outage():
    scrapes = observe(LISTED, 10, killed(S3), failing(FailureReason.TLS, S1, S2))

    assert pages(scrapes) == {"NomadAllPollsFailing"}


@full
def test_last_scrape_before_a_lockout_is_no_lost_quorum(watched, exporter):
    watched.watch(0.75)
    with failing(FailureReason.RESET, *SERVERS)(watched):
        watched.watch(0.25)
    with failing(FailureReason.CONNECTION_LIMIT, *SERVERS)(watched):
        watched.watch(5)

    assert pages(exporter.scrapes) == {"NomadAllPollsFailing"}


def test_limit_from_the_start_pages_after_a_while_and_the_status_page_says_so(watched):
    with failing(FailureReason.CONNECTION_LIMIT, *SERVERS)(watched):
        exporter = watched.start_exporter(listing(LISTED.setups, role="server", region="global"))
        on_unknown_agent = watched.start_exporter(listing(LISTED.setups[:1]), "e2:9441")
        watched.watch(2)
        early = exporter.get_page("/")
        watched.watch(3)
        late = exporter.get_page("/")

    assert alerts_of(exporter.scrapes)["NomadAllPollsFailing critical"].first == 4
    assert pages(on_unknown_agent.scrapes) == set(), "the agent may be a single client"
    assert "pages on-call" not in early
    assert "The state of 3 agents is unknown (pages on-call)" in late


@full
def test_lockout_does_not_end_the_alert_about_a_hanging_leader(watched, exporter):
    with faults.hanging_leader()(watched):
        watched.watch(4)
        with failing(FailureReason.CONNECTION_LIMIT, *SERVERS)(watched):
            watched.watch(8)

    assert alerts_of(exporter.scrapes)["NomadLeaderHangs servers critical"].last == watched.minute


@full
def test_region_that_rejects_all_polls_is_critical_although_another_region_answers():
    site = Site(FEDERATED.setups, listing(FEDERATED.setups))

    alerts = alerts_of(observe(site, 3, failing(FailureReason.PROXY, "w1.west")))

    assert set(alerts) == {"NomadAllPollsFailing west critical"}


def test_exporter_that_is_cut_off_pages_only_without_a_partner(watched, exporter):
    exporter.cut_off.update(SERVERS)
    watched.watch(13)
    partner = healthy(LISTED, watched.minute)

    assert pages(exporter.scrapes) == {"NomadQuorumLost"}
    assert pages(exporter.scrapes + partner.failing({START + 6})) == set()
    assert set(alerts_of(exporter.scrapes + partner)) == {"NomadExportersDisagree"}


def test_exporter_whose_link_heals_raises_nothing_beside_a_partner(watched, exporter):
    exporter.cut_off.update(SERVERS)
    watched.watch(5)
    exporter.cut_off.clear()
    watched.watch(5)

    assert alerts_of(exporter.scrapes + healthy(LISTED, watched.minute)) == {}


@full
def test_election_that_the_partner_sees_does_not_confirm_an_exporter_that_is_cut_off(watched, exporter):
    partner = watched.start_exporter(LISTED.config, "e2:9441")
    exporter.cut_off.update(SERVERS)
    watched.watch(4)
    restart_after_election(watched, partner)
    watched.watch(3)

    after_election = (exporter.scrapes + partner.scrapes).alerts().get(START + 6, [])

    assert QUORUM_LOST not in map(describe, after_election)


@full
def test_loss_of_both_exporters_does_not_raise_what_the_partner_has_contradicted(watched, exporter):
    exporter.cut_off.update(SERVERS)
    watched.watch(6)

    alerts = alerts_of(exporter.scrapes + healthy(LISTED, watched.minute), watched.minute + 8)

    assert {alert for alert in alerts if "servers" in alert} == set()


@full
def test_partner_still_contradicts_after_an_election_and_a_restart(watched, exporter):
    partner = watched.start_exporter(LISTED.config, "e2:9441")
    watched.watch(2)
    restart_after_election(watched, partner)
    watched.watch(5)
    exporter.cut_off.update(SERVERS)
    watched.watch(6)

    alerts = alerts_of(exporter.scrapes + partner.scrapes, watched.minute + 8)

    assert {alert for alert in alerts if "critical" in alert} == {"NomadExporterDown critical"}


@full
def test_partner_that_only_sees_a_leader_contradicts_an_exporter_that_is_cut_off():
    with WatchedCluster(SECURED.setups) as watched:
        exporter = watched.start_exporter(SECURED.config)
        without_token = watched.start_exporter(listing(SECURED.setups, role="server", region="global"), "e2:9441")
        watched.watch(START)
        exporter.cut_off.update(SERVERS)
        watched.watch(6)

    assert pages(exporter.scrapes + without_token.scrapes) == set()


@full
def test_partner_that_only_sees_a_leader_does_not_contradict_a_leader_that_commits_nothing():
    with WatchedCluster(SECURED.setups) as watched:
        exporter = watched.start_exporter(SECURED.config)
        without_token = watched.start_exporter(listing(SECURED.setups, role="server", region="global"), "e2:9441")
        watched.watch(START)
        for name in sorted({*SERVERS} - {leader(watched.cluster)}):
            watched.cluster.fill_disk(name)
        watched.watch(5)

    assert pages(exporter.scrapes + without_token.scrapes) == {"NomadQuorumLost"}


@full
def test_exporter_that_stays_cut_off_does_not_keep_a_lost_quorum(watched, exporter):
    partner = watched.start_exporter(LISTED.config, "e2:9441")
    watched.watch(3)
    partner.cut_off.update(SERVERS)
    with killed(S2, S3)(watched):
        watched.watch(5)
    watched.watch(5)

    assert alerts_of(exporter.scrapes + partner.scrapes)[QUORUM_LOST] == alerts_of(exporter.scrapes)[QUORUM_LOST]


# Exporters that come and go.


def test_total_loss_pages_although_the_exporter_has_never_seen_a_server():
    site = Site(LISTED.setups, listing(LISTED.setups, role="server", region="global"))

    alerts = alerts_of(observe(site, 5, killed(*SERVERS), start=0))

    assert alerts[QUORUM_LOST].first <= 2
    assert {alert for alert in alerts if "critical" in alert} == {QUORUM_LOST}


@pytest.mark.parametrize("servers", [3, 1])
def test_silent_agents_without_a_role_page_because_they_may_be_servers(servers):
    setups = machines(servers, clients=0)

    scrapes = observe(Site(setups, listing(setups)), 5, killed(*SERVERS[:servers]), start=0)

    assert pages(scrapes) == {"NomadQuorumLost"}
    assert all("default/" not in texts["summary"] for _, texts in scrapes.texts(["NomadAgentNotLive"], 5))


@full
def test_servers_with_a_role_but_no_region_are_one_lost_quorum_after_a_reboot(watched):
    exporter = watched.start_exporter(listing(LISTED.setups, role="server"))
    watched.watch(START)
    with killed(*SERVERS)(watched):
        exporter.start()
        watched.watch(7)

    assert len([alert for alert in alerts_of(exporter.scrapes) if "NomadQuorumLost" in alert]) == 1


@full
def test_second_restart_in_an_outage_does_not_end_the_alert_about_a_dead_server(watched, exporter):
    with killed(S2, S3)(watched):
        watched.watch(5)
        exporter.start("new:9441")
        watched.watch(6)
        watched.cluster.kill(S1)
        exporter.start()
        watched.watch(6)

    assert alerts_of(exporter.scrapes)[S3_IS_DEAD].last == watched.minute


def test_agent_that_never_responded_does_not_turn_the_loss_of_the_exporter_into_a_lost_quorum():
    scrapes = observe(LISTED, 6, killed(S3), start=0)

    assert {alert for alert in alerts_of(scrapes, 15) if "critical" in alert} == {"NomadExporterDown critical"}


def test_sidecar_that_survives_most_servers_and_their_sidecars_raises_the_lost_quorum(watched):
    survivor, *others = (watched.start_exporter(listing([each]), each.name) for each in watched.setups)
    watched.watch(START)
    for sidecar in others:
        sidecar.stop(is_target=False)
    with killed(S2, S3)(watched):
        watched.watch(5)

    alerts = alerts_of(sum((sidecar.scrapes for sidecar in others), survivor.scrapes))

    assert alerts[QUORUM_LOST].first <= START + 4


def test_client_that_does_not_return_after_a_reboot_pages_nobody_if_any_exporter_has_a_ready_agent():
    with WatchedCluster(machines(servers=1, clients=2)) as watched:
        on_server, on_client, on_other = (watched.start_exporter(listing([each]), each.name) for each in watched.setups)
        watched.watch(START)
        watched.cluster.kill("c1")
        on_client.start()
        watched.watch(7)

    assert pages(on_client.scrapes + on_server.scrapes) == pages(on_client.scrapes + on_other.scrapes) == set()


def test_client_whose_exporter_starts_before_nomad_pages_nobody_if_another_scrape_job_sees_the_cluster():
    with WatchedCluster(machines(servers=1, clients=1)) as watched:
        central, on_client = (watched.start_exporter(listing([each]), each.name) for each in watched.setups)
        watched.watch(START)
        with killed("c1")(watched):
            on_client.start()
            watched.watch(5)
        watched.watch(4)
    nodes = on_client.scrapes.labelled(job="nodes")

    assert pages(nodes + central.scrapes) == set()
    assert pages(nodes) == pages(nodes + central.scrapes.labelled(cluster="other site")) == {"NomadQuorumLost"}


def test_only_server_that_does_not_return_from_a_reboot_pages_although_another_scrape_job_has_a_namesake():
    with WatchedCluster(machines(servers=1, clients=0)) as watched:
        exporter = watched.start_exporter(listing(watched.setups))
        watched.watch(START)
        watched.cluster.kill(S1)
        exporter.start()
        watched.watch(5)

    assert pages(exporter.scrapes + healthy(LISTED, START + 5).labelled(job="staging")) == {"NomadQuorumLost"}


def test_restart_in_a_total_outage_neither_ends_nor_repeats_the_page(watched, exporter):
    with killed(*SERVERS)(watched):
        watched.watch(3)
        exporter.start("new:9441")
        watched.watch(6)
    repair = watched.minute
    watched.watch(6)

    [span] = [span for alert, span in alerts_of(exporter.scrapes).items() if "NomadQuorumLost" in alert]

    assert span.first <= START + 2
    assert repair <= span.last < repair + 4


def test_clients_raise_no_second_page_after_a_restart_in_a_total_outage():
    with WatchedCluster(machines(servers=1, clients=2)) as watched:
        exporter = watched.start_exporter(listing(watched.setups))
        watched.watch(START)
        watched.cluster.kill(S1)
        watched.watch(3)
        exporter.start()
        watched.watch(8)

    assert pages(exporter.scrapes) == {"NomadQuorumLost"}


def test_listed_region_whose_servers_never_answered_pages_although_another_region_works():
    site = Site(FEDERATED.setups, listing(FEDERATED.setups))

    alerts = alerts_of(observe(site, 5, killed("w1.west"), start=0))

    assert {alert for alert in alerts if "critical" in alert} == {"NomadQuorumLost servers west critical"}


def test_servers_that_return_from_a_power_failure_end_their_alerts_although_a_voter_stays_missing(watched):
    exporter = watched.start_exporter(DISCOVERED.config)
    watched.watch(START)
    watched.cluster.kill(S3)
    with killed(S1, S2)(watched):
        watched.watch(6)
        exporter.stop()
    exporter.start("new:9441")
    watched.watch(5)

    # Gossip has forgotten s3, so the new exporter can only say that a voter is missing.
    assert "Gossip does not list 1 of the missing servers." in exporter.get_page("/")
    assert firing(exporter) == {S3_IS_DEAD, "NomadVotersMissing servers"}


def test_page_about_a_seed_that_never_responded_ends_when_it_responds(watched):
    with killed(S1)(watched):
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(5)
    watched.watch(5)

    [(alert, span)] = alerts_of(exporter.scrapes).items()

    assert alert == "NomadDiscoveryFailing unknown critical"
    assert 5 <= span.last < 9


def test_page_about_a_seed_that_never_responded_names_no_region_and_suspects_the_seed():
    [(labels, texts)] = observe(DISCOVERED, 4, killed(S1), start=0).texts(["NomadDiscoveryFailing"], 4)

    assert labels["nomad_region"] == "unknown"
    assert texts["summary"] == "The exporter has discovered no agent of default, so the cluster is not monitored."
    assert "may be down although the cluster works" in texts["description"]


def test_seed_that_never_responded_pages_unless_a_partner_polls_servers():
    setups = machines(servers=1, clients=1)
    scrapes = observe(DISCOVERED, 4, killed(S1), start=0)
    on_client = healthy(Site(setups, listing(setups[1:])), 4)

    assert alerts_of(scrapes)["NomadDiscoveryFailing unknown critical"].first <= 3
    assert pages(scrapes + on_client) == {"NomadDiscoveryFailing"}
    assert pages(scrapes + healthy(LISTED, 4)) == set()


@full
def test_agent_that_never_responded_is_a_warning():
    [alert] = alerts_of(observe(LISTED, 5, killed(S3), start=0))

    assert alert.startswith("NomadAgentNotLive s3")


@pytest.mark.parametrize("is_repaired", [False, pytest.param(True, marks=full)])
def test_only_the_returned_exporter_ends_an_alert(watched, exporter, is_repaired):
    watched.cluster.kill(S3)
    watched.watch(5)
    exporter.stop()
    if is_repaired:
        watched.cluster.start(S3)
    watched.watch(12)
    back = watched.minute
    exporter.start("new:9441")
    watched.watch(7)

    last = alerts_of(exporter.scrapes)[S3_IS_DEAD].last

    assert last in (range(back, back + 5) if is_repaired else [watched.minute])


@full
@pytest.mark.parametrize(("agent", "minutes_away"), [(S3, 55), ("c1", 12)])
def test_agent_that_died_while_its_exporter_was_away_keeps_its_region(agent, minutes_away):
    with WatchedCluster(machines(clients=1)) as watched:
        exporter = watched.start_exporter(listing(watched.setups))
        watched.watch(START)
        exporter.stop()
        watched.cluster.kill(agent)
        watched.watch(minutes_away)
        exporter.start("new:9441")
        watched.watch(8)

    alerts = [span.labels for span in alerts_of(exporter.scrapes).values()]

    assert [alert.get("nomad_region") for alert in alerts if "agent" in alert] == ["global"]


@pytest.mark.parametrize(
    ("name", "minutes"),
    [
        ("isolated server", 6),
        pytest.param("overloaded server", 6, marks=full),
        pytest.param("two dead clients and a firewall", 6, marks=full),
        pytest.param("client outside the allowed networks", 6, marks=full),
        pytest.param("lost region", 2, marks=full),
        pytest.param("ACLs off and certificates on their last day", 1, marks=full),
    ],
)
def test_restart_begins_a_wait_only_once_more_and_a_later_outage_ends_no_alert(name, minutes):
    incident = INCIDENTS[name]
    with WatchedCluster(incident.site.setups) as watched, ExitStack() as repairs:
        exporter = watched.start_exporter(incident.site.config)
        watched.watch(START)
        for fault in incident.faults:
            repairs.enter_context(fault(watched))
        watched.watch(minutes + 0.5)
        exporter.start("new:9441")
        watched.watch(0.5)
        restart = watched.minute
        watched.watch(incident.all_fire + 1 - START)
        scrapes = exporter.scrapes
    much_later = watched.minute + 10

    alerts = alerts_of(scrapes, much_later)

    for alert, delays in incident.alerts.items():
        assert alerts[alert].first <= restart + delays.start, alert
        assert alerts[alert].last == much_later, alert


def test_server_that_was_away_for_a_minute_raises_nothing_after_the_loss_of_its_exporter():
    assert set(alerts_of(observe(LISTED, 2, killed(S3)), 30)) == {"NomadExporterDown critical"}


def test_election_that_an_exporter_has_seen_just_before_its_restart_pages_nobody(watched, exporter):
    restart_after_election(watched, exporter)
    watched.watch(5)

    assert 'nomad_cluster_has_leader{nomad_cluster="default",nomad_region="global"} 0' in lines_of(
        exporter.scrapes[START].body
    )
    assert pages(exporter.scrapes) == set()


def test_for_of_the_user_adds_to_the_wait_of_the_exporter():
    changes = RuleChanges(alerts={("NomadAgentNotLive", "warning"): AlertChange(wait="2m")})
    scrapes = observe(LISTED, 7, killed(S3))

    changed = told(scrapes.alerts(rules=[for_tests(change_rules(RULES.read_text(), changes))]))

    assert changed[S3_IS_DEAD].first == alerts_of(scrapes)[S3_IS_DEAD].first + 2


def test_polls_that_fail_from_the_start_are_told_sooner():
    alerts = alerts_of(observe(SECURED, 3, faults.revoked(MONITOR), start=0))

    assert [span.labels["alertname"] for span in alerts.values()] == ["NomadPollFailing"]


# Agents that come and go.


@full
@pytest.mark.parametrize(
    "fault",
    [
        killed(S3),
        faults.reconfigured(S3, acl=False),
        faults.expiring(S3, 0.5),
        done(Cluster.overload, faults.restart, S3),
    ],
    ids=["dead", "insecure", "expiring", "overloaded"],
)
def test_alerts_end_with_an_agent_that_is_no_longer_monitored(fault):
    spare = replace(server_setup("s4", f"{OWN_NETWORK}.4", 3, True), encrypted=True)
    with WatchedCluster(SECURED.setups) as watched:
        watched.cluster.add(watched.datacenter.with_servers(spare))
        exporter = watched.start_exporter(SECURED.config)
        watched.watch(START)
        with fault(watched):
            watched.watch(5)
            exporter.config = {"agents": SECURED.config["agents"][:2]}
            exporter.process.reload()
            watched.watch(15)

    ends = [span.last for span in alerts_of(exporter.scrapes).values() if span.labels.get("agent") == "s3"]

    assert max(ends) < watched.minute


@full
def test_dead_server_that_gossip_has_forgotten_is_missed_until_its_voter_is_replaced(watched):
    exporter = watched.start_exporter(DISCOVERED.config)
    watched.watch(START)
    watched.cluster.kill(S3)
    watched.watch(5)
    watched.cluster.force_leave(S1, S3, prune=True)
    watched.watch(14)
    replaced = watched.minute
    watched.cluster.add(watched.datacenter.with_servers(server_setup("s4", f"{OWN_NETWORK}.4", 3, False)))
    watched.watch(5)

    assert replaced <= alerts_of(exporter.scrapes)[S3_IS_DEAD].last < replaced + 4


def test_server_that_nomad_2_has_replaced_leaves_only_the_alert_that_pruning_ends(watched):
    exporter = watched.start_exporter(DISCOVERED.config)
    watched.watch(START)
    watched.cluster.kill(S3)
    watched.watch(5)
    watched.cluster.add(watched.datacenter.with_servers(server_setup("s4", f"{OWN_NETWORK}.4", 3, False)))
    watched.watch(5)
    restarted = watched.start_exporter(DISCOVERED.config, "e2:9441")
    watched.watch(1)

    [cluster] = exporter.process.app_state.store.clusters
    paths = [f"/health/{question}?cluster={cluster}" for question in ("live", "ready")]
    assert all(each.get_page(path) for each in (exporter, restarted) for path in paths)
    assert firing(exporter) == {S3_HAS_FAILED}

    watched.cluster.force_leave(S1, S3, prune=True)
    watched.watch(4)

    assert firing(exporter) == set()


@pytest.mark.parametrize(("servers", "alert"), [pytest.param(3, S3_IS_DEAD, marks=full), (5, S3_HAS_FAILED)])
def test_dead_server_that_nobody_replaces_on_nomad_2_keeps_an_alert(servers, alert):
    with WatchedCluster(machines(servers, clients=0, bootstrap_expect=3)) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        watched.cluster.kill(S3)
        watched.watch(10)
        assert S3_IS_DEAD in firing(exporter)
        restarted = watched.start_exporter(DISCOVERED.config, "e2:9441")
        watched.watch(12)

        assert 'nomad_agent_up{agent="s3"' in exporter.get_page("/metrics")
        assert (firing(exporter), alert in firing(restarted)) == ({S3_IS_DEAD}, True)


@full
def test_server_that_keeps_failing_is_one_alert(watched, exporter):
    def keep_failing() -> None:
        for _ in range(6):
            with killed(S3)(watched):
                watched.watch(1)
            watched.watch(1.5)

    keep_failing()
    halfway = watched.minute
    late = watched.start_exporter(LISTED.config, "e2:9441")
    keep_failing()

    for scrapes in (exporter.scrapes, exporter.scrapes + exporter.scrapes.labelled(instance="twin:9441")):
        span = alerts_of(scrapes)[S3_IS_DEAD]
        assert (span.first < halfway, span.last) == (True, watched.minute)
    # A new exporter ends the alert, as a successor and as a partner, until it has seen the fault return itself.
    for earlier in (exporter.scrapes.until(halfway), exporter.scrapes):
        assert S3_IS_DEAD in map(describe, (earlier + late.scrapes).alerts()[watched.minute])


@full
def test_restart_does_not_end_the_alert_about_a_server_that_is_away_for_half_of_the_time(watched, exporter):
    for number in range(8):
        with killed(S3)(watched):
            watched.watch(2)
        if number == 3:
            exporter.start("new:9441")
        watched.watch(2)

    assert firing(exporter) == {S3_IS_DEAD}


@full
def test_rebuilt_server_is_one_alert_with_the_texts_of_its_problem():
    site = Site(machines(clients=0, encrypted=True), DISCOVERED.config)
    scrapes = observe(site, 9, faults.rebuilt(S3))

    [(labels, texts)] = scrapes.texts(["NomadLeaderContactLost", "NomadPollFailing", "NomadAgentNotLive"], START + 9)

    assert labels["alertname"] == "NomadLeaderContactLost"
    assert "rebuilt" in texts["summary"]
    assert "server_join" in texts["description"]


@full
@pytest.mark.parametrize(("edition", "dead", "is_told"), [("", [], True), ("+ent", [], False), ("+ent", [S3], True)])
def test_server_without_a_vote_is_told_unless_it_is_a_spare(edition, dead, is_told):
    version = replace(NEWEST, build=NEWEST.build + edition)
    spare = replace(server_setup("s4", f"{OWN_NETWORK}.4", 3, False), version=version)
    never_promoting = replace(TIMING, server_stabilization_time=3600.0)
    with WatchedCluster(machines(clients=0, version=version), never_promoting) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        watched.cluster.add(watched.datacenter.with_servers(spare))
        for name in dead:
            watched.cluster.leave(name)
        watched.watch(8)

    assert ("NomadLeaderContactLost s4 s4.global servers" in alerts_of(exporter.scrapes)) == is_told


# Clients.


@full
def test_dead_client_with_the_name_of_a_server_is_one_alert():
    site = Site([*LISTED.setups, namesake_setup(LISTED.setups[0])], DISCOVERED.config)

    [alert] = alerts_of(observe(site, 13, killed("s1")))

    assert alert.startswith("NomadNodeDown s1-")


@full
def test_client_under_another_name_that_only_the_exporter_does_not_reach_is_unreachable():
    server, client = machines(servers=1, clients=1)
    site = Site([server, client], listing([server, replace(client, name="c1.global")]))

    scrapes = observe(site, 13, done(Cluster.block_http, Cluster.unblock_http, "c1"))

    assert set(alerts_of(scrapes)) == {"NomadClientsUnreachable"}


@full
def test_silent_client_of_a_huge_fleet_is_not_unreachable_while_its_last_heartbeat_may_be_valid(monkeypatch):
    # Each of the four clients stands for 5,000.
    monkeypatch.setattr(
        silent_agents, "HEARTBEAT_SECONDS_PER_CLIENT", 5000 * silent_agents.HEARTBEAT_SECONDS_PER_CLIENT
    )

    alerts = alerts_of(observe(WITH_CLIENTS, 18, done(Cluster.block_http, Cluster.unblock_http, "c1")))

    assert alerts["NomadClientsUnreachable"].first > START + 14


C1_IS_DEAD = "NomadAgentNotLive c1 c1 clients"
BEHIND_FIREWALL = done(Cluster.block_http, Cluster.unblock_http, "c1")
ONE_OF_EACH = machines(servers=1, clients=1)
LONG_OUTAGE = 7.7
"""In minutes. The servers return shortly before a scrape, so the rules see the outage end earlier than it does."""


def leave_to_the_exporter(watched, exporter):
    pass


def replace_the_exporter(watched, exporter):
    exporter.start("e2:9441")


def elect_again(watched, exporter):
    watched.watch(4)
    with killed(S1)(watched):
        watched.watch(0.2)


@pytest.mark.parametrize(
    ("servers", "afterwards"),
    [
        (1, leave_to_the_exporter),
        (1, replace_the_exporter),
        pytest.param(1, elect_again, marks=full),
        pytest.param(3, leave_to_the_exporter, marks=full),
    ],
)
def test_client_that_dies_in_a_long_outage_keeps_an_alert_although_the_new_leader_lists_it(servers, afterwards):
    with WatchedCluster(machines(servers, clients=1)) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        watched.cluster.kill("c1")
        with killed(*SERVERS[:servers])(watched):
            watched.watch(LONG_OUTAGE)
        afterwards(watched, exporter)
        watched.watch(12)

    alerts = alerts_of(exporter.scrapes)
    assert alerts[C1_IS_DEAD].last + 1 >= alerts["NomadNodeDown c1 clients"].first
    assert "NomadClientsUnreachable" not in alerts


@pytest.mark.parametrize("minutes", [2.3, LONG_OUTAGE])
def test_exporter_on_a_client_that_dies_in_an_outage_keeps_its_alert_until_that_of_the_node(minutes):
    with WatchedCluster(ONE_OF_EACH) as watched:
        central = watched.start_exporter(DISCOVERED.config)
        on_client = watched.start_exporter(listing(ONE_OF_EACH[1:]), "c1:9441")
        watched.watch(START)
        watched.cluster.kill("c1")
        with killed(S1)(watched):
            watched.watch(minutes)
        watched.watch(12)

    alerts = alerts_of(central.scrapes + on_client.scrapes)

    assert alerts[C1_IS_DEAD].last >= alerts["NomadNodeDown c1 clients"].first
    assert "NomadClientsUnreachable" not in alerts


def test_client_that_returns_from_a_power_failure_gets_its_all_clear_although_a_server_stays_dead():
    with WatchedCluster(machines(clients=1)) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        watched.cluster.kill(S3)
        with killed(S1, S2, "c1")(watched):
            watched.watch(6)
            exporter.stop()
            watched.watch(1)
        watched.watch(1)
        exporter.start()
        watched.watch(3)

    assert C1_IS_DEAD in alerts_of(exporter.scrapes)
    assert C1_IS_DEAD not in firing(exporter)


@pytest.mark.parametrize("config", [DISCOVERED.config, listing(ONE_OF_EACH)], ids=["discovered", "listed"])
def test_client_that_a_firewall_hides_since_a_long_outage_is_unreachable_in_the_end(config):
    with WatchedCluster(ONE_OF_EACH) as watched:
        exporter = watched.start_exporter(config)
        watched.watch(START)
        with BEHIND_FIREWALL(watched):
            with killed(S1)(watched):
                watched.watch(7)
            watched.watch(11)

    assert firing(exporter) == {"NomadClientsUnreachable"}


@pytest.mark.parametrize("minutes", [2, 12], ids=["before it is recognized", "after it is recognized"])
def test_election_brings_no_new_alert_about_a_client_behind_a_firewall(minutes):
    with WatchedCluster(machines(clients=1)) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        with BEHIND_FIREWALL(watched):
            watched.watch(minutes)
            with killed(leader(watched.cluster))(watched):
                watched.watch(0.25)
            watched.watch(14 - minutes)

    assert set(alerts_of(exporter.scrapes)) == firing(exporter) == {"NomadClientsUnreachable"}


@full
def test_removed_client_that_is_still_listed_is_a_warning():
    site = Site(WITH_CLIENTS.setups, listing(WITH_CLIENTS.setups))

    assert set(alerts_of(observe(site, 6, faults.drained_and_removed("c1")))) == {"NomadAgentNotLive c1 c1 clients"}


@full
def test_forgotten_work_is_told_after_hours():
    site = Site(machines(servers=1, clients=2), DISCOVERED.config)
    drained = done(Cluster.drain, lambda cluster, name: cluster.set_eligibility(name, True), "c1")

    alerts = alerts_of(observe(site, 242, drained, faults.reconfigured("c2", version=OLDER_VERSION)))

    assert {alert: span.first - START for alert, span in alerts.items()} == {
        "NomadClientsIneligible": 121,
        "NomadVersionSkew info": 241,
    }
