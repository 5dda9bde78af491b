"""Each alert about servers, clients and access is one warning and one all-clear, whatever happens to the exporters."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.reasons import TASKS_STOP
from nomad_exporter.problems.finders.servers import FLAPPING_ELECTIONS
from tests.simulation.faults import killed
from tests.simulation.lasting import (
    DISCOVERED,
    INCIDENTS,
    LISTED,
    S1,
    S2,
    S3,
    START,
    WITH_CLIENTS,
    Site,
    alerts_of,
    healthy,
    observe,
    play,
)
from tests.simulation.scrapes import Scrapes, Span, told
from tests.simulation.watched import WatchedCluster, listing
from tests.support.rule_tests import RuleTest, run_rule_tests
from tests.support.scraping import parse_page
from tools.rules import FILES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

OUTAGE = "two dead servers"
QUORUM_LOST = "NomadQuorumLost servers critical"
LEADER_HANGS = "NomadLeaderHangs servers critical"
NO_EXPORTER = "NomadExporterDown critical"

FOR_EVERY_CHANGE = (
    "servers that reach no other",
    "hanging leader",
    "most clients dead",
    "ACLs off and certificates on their last day",
    "server that starts its own cluster",
    "broken proxy",
)


def incidents(names: Iterable[str] = INCIDENTS) -> pytest.MarkDecorator:
    """Return the parameter ``name``. An incident is played once for all tests, so it has one marker in all."""
    marks = {OUTAGE: (), **dict.fromkeys(FOR_EVERY_CHANGE, pytest.mark.ci)}
    cases = [pytest.param(name, marks=marks.get(name, pytest.mark.full)) for name in names]
    return pytest.mark.parametrize("name", cases)


def assert_on_time(name: str, alerts: Mapping[str, Span], later: int = 0) -> None:
    """Check that only the alerts of an incident fire, from their start until the repair, and end on time."""
    incident = INCIDENTS[name]
    assert set(alerts) == set(incident.alerts)
    for alert, (start, end) in incident.alerts.items():
        _, first, last = alerts[alert]
        # The ranges of Prometheus 3 lack their oldest sample, so an alert can come a minute earlier.
        assert max(1, start - 1) <= first - START <= start + later, alert
        assert 0 <= last - incident.repair < end, alert


def firing_in(minute: int, alerts: Mapping[str, Span]) -> set[str]:
    return {alert for alert, span in alerts.items() if span.first <= minute <= span.last}


def critical_alerts(names: Iterable[str]) -> set[str]:
    return {alert.split()[0] for name in names for alert in INCIDENTS[name].alerts if alert.endswith(" critical")}


def test_no_critical_alert_of_these_incidents_is_left_to_the_daily_run():
    assert critical_alerts([OUTAGE, *FOR_EVERY_CHANGE]) == critical_alerts(INCIDENTS)


# Every incident.


@incidents()
def test_alerts_fire_and_end_on_time(name):
    alerts = alerts_of(play(name).steady)

    assert_on_time(name, alerts)
    assert all(span.labels.keys() >= {"job", "nomad_cluster", "nomad_region"} for span in alerts.values())


@pytest.mark.ci
@incidents()
def test_failed_scrape_delays_an_alert_by_at_most_one_scrape_and_ends_none(name):
    all_fire = INCIDENTS[name].all_fire
    scrapes = play(name).steady.failing({(START + all_fire) // 2, all_fire + 2})

    assert_on_time(name, alerts_of(scrapes), later=1)


@pytest.mark.ci
@incidents()
def test_series_from_before_a_restart_of_prometheus_hide_no_fault(name):
    incident = INCIDENTS[name]
    scrapes = play(name).steady.with_prometheus_restarts({START + 1})

    assert firing_in(incident.all_fire, alerts_of(scrapes, incident.all_fire)) >= set(incident.alerts)


@pytest.mark.ci
@incidents()
def test_pair_raises_each_alert_once(name):
    steady = play(name).steady

    assert_on_time(name, alerts_of(steady + steady.labelled(instance="twin:9441")))


UNDISCOVERED = {"NomadDiscoveryFailing unknown", "NomadDiscoveryFailing unknown critical"}

OF_NEW_EXPORTER = {
    "all discovered servers dead": UNDISCOVERED,
    "dead seed": UNDISCOVERED,
    "connection limit": {"NomadDiscoveryFailing unknown critical", "NomadPollFailing unknown connection_limit"},
}
"""The further alerts of an exporter that starts while its seed does not answer."""


def without_those_of_new_exporter(name: str, alerts: Mapping[str, Span]) -> Mapping[str, Span]:
    return {alert: span for alert, span in alerts.items() if alert not in OF_NEW_EXPORTER.get(name, ())}


@pytest.mark.ci
@incidents()
@pytest.mark.parametrize("instance", ["e1:9441", "new:9441"], ids=["same address", "new address"])
def test_restart_neither_ends_nor_repeats_an_alert(name, instance):
    steady, late = play(name)

    alerts = alerts_of(steady.until(INCIDENTS[name].restart - 1) + late.labelled(instance=instance))

    assert_on_time(name, without_those_of_new_exporter(name, alerts))


@pytest.mark.ci
@incidents()
def test_new_partner_neither_ends_nor_repeats_an_alert(name):
    steady, late = play(name)

    assert_on_time(name, without_those_of_new_exporter(name, alerts_of(steady + late)))


@pytest.mark.ci
@incidents()
def test_alerts_outlast_their_exporter(name, markers):
    incident = INCIDENTS[name]
    much_later = incident.all_fire + 15

    alerts = alerts_of(play(name).steady.until(incident.all_fire + 1), much_later, markers)

    assert firing_in(much_later, alerts) == {*incident.alerts, NO_EXPORTER}


# A pair that disagrees.

CONTRADICTED = {
    OUTAGE: {"NomadQuorumLost", "NomadNoLeader", "NomadAgentNotLive"},
    "broken proxy": {"NomadAllPollsFailing"},
}
"""The alerts that an exporter concludes from silence."""


def beside_healthy_partner(name: str, until: int = 0) -> Mapping[str, Span]:
    incident = INCIDENTS[name]
    return alerts_of(play(name).steady.until(incident.repair) + healthy(incident.site, incident.repair), until)


@pytest.mark.ci
@incidents(CONTRADICTED)
def test_partner_that_sees_no_fault_prevents_the_alert_even_if_both_vanish(name):
    much_later = INCIDENTS[name].repair + 25

    names = {span.labels["alertname"] for span in beside_healthy_partner(name, much_later).values()}

    assert names & CONTRADICTED[name] == set()


@pytest.mark.ci
def test_polls_that_fail_for_one_exporter_of_a_pair_are_only_warnings():
    assert set(beside_healthy_partner("broken proxy")) == {"NomadPollFailing proxy", "NomadExportersDisagree"}


@pytest.mark.ci
def test_working_partner_prevents_the_page_about_polls_although_its_scrape_fails_or_both_vanish():
    repair = INCIDENTS["broken proxy"].repair
    pair = play("broken proxy").steady.until(repair) + healthy(LISTED, repair).failing({START + 4})

    assert "NomadAllPollsFailing critical" not in alerts_of(pair, repair + 6)


@pytest.mark.ci
def test_partner_that_knows_nothing_does_not_contradict_a_hanging_leader():
    repair = INCIDENTS["hanging leader"].repair
    blind = play("broken proxy").steady.labelled(instance="blind:9441")

    assert LEADER_HANGS in firing_in(repair, alerts_of(play("hanging leader").steady + blind, repair))


@pytest.mark.ci
def test_predecessor_contradicts_an_exporter_whose_polls_all_fail_for_only_three_minutes(markers):
    steady = play("broken proxy").steady
    predecessor = steady.until(START).labelled(instance="old:9441")

    assert "NomadAllPollsFailing critical" in alerts_of(predecessor + steady, START + 4, markers)


# Other people's monitoring.


@pytest.mark.ci
def test_healthy_cluster_in_the_same_scrape_job_hides_nothing():
    other = healthy(LISTED, INCIDENTS[OUTAGE].end).renamed("nomad_cluster", "default", "dev")

    assert_on_time(OUTAGE, alerts_of(play(OUTAGE).steady + other))


@pytest.mark.ci
def test_healthy_cluster_with_the_same_name_in_another_scrape_job_hides_nothing():
    other = healthy(LISTED, INCIDENTS[OUTAGE].end).labelled(job="other")

    assert_on_time(OUTAGE, alerts_of(play(OUTAGE).steady + other))


@pytest.mark.ci
@pytest.mark.parametrize(("label", "usual"), [("nomad_cluster", "default"), ("nomad_region", "global")])
def test_same_fault_in_two_places_raises_each_alert_twice(label, usual):
    steady = play(OUTAGE).steady

    alerts = alerts_of(steady + steady.renamed(label, usual, "other").labelled(instance="other:9441"))

    assert len(alerts) == 2 * len(INCIDENTS[OUTAGE].alerts)


@pytest.mark.ci
def test_new_labels_of_the_target_change_no_alert(markers):
    steady = play(OUTAGE).steady
    change = INCIDENTS[OUTAGE].restart
    scrapes = steady.until(change).labelled(pod="a") + steady.since(change).labelled(pod="b")

    assert_on_time(OUTAGE, alerts_of(scrapes, markers=markers))


@pytest.mark.ci
@incidents()
def test_every_alert_keeps_the_labels_of_its_target_and_a_pair_raises_it_once(name):
    steady = play(name).steady.labelled(team="infra")
    # The partner is scraped later, ends each alert later, and is in another zone.
    partner = Scrapes(each._replace(minute=each.minute + 1) for each in steady[:-1]).shifted(60)

    alerts = alerts_of(steady.labelled(zone="a") + partner.labelled(instance="twin:9441", zone="b"))

    assert len(alerts) == len(INCIDENTS[name].alerts)
    assert {span.labels["team"] for span in alerts.values()} == {"infra"}


@pytest.mark.ci
def test_outage_pages_under_the_new_name_of_its_scrape_job_and_is_held_under_the_old_name(markers):
    incident = INCIDENTS[OUTAGE]
    steady = play(OUTAGE).steady
    scrapes = steady.until(incident.restart - 1) + steady.since(incident.restart).labelled(job="new")

    alerts = alerts_of(scrapes, markers=markers)

    assert alerts["NomadQuorumLost new servers critical"].first == incident.restart
    assert firing_in(incident.end, alerts) == {*incident.alerts, NO_EXPORTER}


@pytest.mark.ci
def test_unchanged_files_raise_the_same_alerts():
    """All other tests let the ruler add a label."""
    steady = play(OUTAGE).steady

    assert told(steady.alerts(rules=[file.read_text() for file in FILES])) == alerts_of(steady)


@pytest.mark.ci
def test_exporter_that_starts_during_an_outage_pages():
    alerts = alerts_of(play(OUTAGE).late)

    assert alerts[QUORUM_LOST].first <= INCIDENTS[OUTAGE].restart + 3


@pytest.mark.full
def test_new_prometheus_takes_old_elections_for_no_fault():
    end = INCIDENTS["unstable network"].end

    assert alerts_of(play("unstable network").steady.since(end - 1), end + 3) == {}


@pytest.mark.ci
def test_one_leader_with_two_names_is_no_alert():
    setups = [replace(setup, name=f"vm-{setup.name}") for setup in LISTED.setups]
    renamed = healthy(Site(LISTED.setups, listing(setups)), 8).labelled(instance="e2:9441")

    assert alerts_of(healthy(LISTED, 8) + renamed) == {}


def namesake_of(first):
    """Return the series of a second exporter, whose cluster has the same names but other Raft IDs."""
    second = first.labelled(instance="e2:9441")
    for setup in LISTED.setups:
        second = second.renamed("id", setup.id, f"other {setup.id}")
    return second


@pytest.mark.ci
def test_two_clusters_with_one_name_page_although_their_leaders_have_one_name():
    first = healthy(LISTED, 8)
    second = namesake_of(first)

    [(alert, span)] = alerts_of(first + second.failing({6})).items()

    assert (alert, span.first, span.last) == ("NomadTwoLeaders exporters_differ critical", 3, 8)


@pytest.mark.ci
def test_page_about_two_clusters_with_one_name_outlasts_an_exporter_that_is_away_for_three_minutes():
    first = healthy(LISTED, 14)
    second = namesake_of(first)

    alerts = (first + second.failing({6, 7, 8})).alerts()

    paging = [
        minute for minute, firing in alerts.items() if "NomadTwoLeaders" in {each["alertname"] for each in firing}
    ]
    assert sorted(paging) == list(range(3, 15))


@pytest.mark.ci
def test_pair_that_sees_each_of_several_elections_at_different_moments_pages_nobody(tmp_path):
    # Each minute has an election, which the second exporter reports 45 seconds later than the first.
    leads = {
        ("e1", "s1"): [(1, 1), ("stale", 0), (None, 0.75)] * 4,
        ("e1", "s2"): [(None, 1), (1, 1), *[("stale", 0), (None, 0.75), (1, 1)] * 3],
    }
    leads |= {("e2", agent): [(None, 0.75), *values] for (_, agent), values in leads.items()}
    series = {}
    for (instance, agent), values in leads.items():
        labels = f'job="nomad",instance="{instance}",nomad_cluster="prod",nomad_region="global",agent="{agent}"'
        series[f"nomad_cluster_leader_info{{{labels}}}"] = values
        series[f'nomad_agent_info{{{labels},member="{agent}",role="server"}}'] = [(1, 8)]
        series[f'nomad_agent_member_info{{{labels},member="{agent}",id="{agent}"}}'] = [(1, 8)]
    test = RuleTest("elections", series, {minute: {} for minute in range(1, 8)}, step=0.25)

    assert run_rule_tests([test], tmp_path) == {}


# What people read.

TEXTS = {
    OUTAGE: {
        "NomadQuorumLost": (
            "default/global has no quorum that an exporter can see. Bring back s2, s3. ",
            "Start Nomad",
        ),
        "NomadAgentNotLive": ("Server s2 does not respond", "The agent, its machine or the network"),
    },
    "most clients dead": {"NomadClientsNotReady": ("3 of 4 clients of default/global", "Among them: c")},
    "servers that reach no other": {"NomadNoLeader": ("has no leader", "First look:")},
    "server that is not listed and has left": {
        "NomadVotersMissing": ("has 2 voters, but its bootstrap_expect is 3", "First look:")
    },
    "client outside the allowed networks": {"NomadAgentsRefused": ("refuses 1 of the agents", "First look:")},
    "server that starts its own cluster": {"NomadTwoLeaders": ("2 servers of default/global", "Stop no server")},
    "unstable network": {"NomadLeaderFlapping": ("keeps changing its leader", "Restart no server")},
    "blocked leader": {"NomadLeaderHangs": ("No follower reaches the leader", "4647")},
    "connection limit": {"NomadPollFailing": ("http_max_conns_per_client", "First look:")},
}
"""A part of the summary and a part of the description of some alerts."""


@incidents()
def test_texts_are_complete_and_name_what_is_wrong(name):
    incident = INCIDENTS[name]

    alerts = play(name).steady.texts({alert.split()[0] for alert in incident.alerts}, incident.all_fire)

    assert len(alerts) == len(incident.alerts)
    for labels, texts in alerts:
        assert texts["runbook_url"] == f"http://e1:9441/runbooks#{labels['alertname']}"
        assert not re.search(r"error expanding|<no value>|%!|^\s|  ", f"{texts['summary']} {texts['description']}")
    for alert, (summary, description) in TEXTS.get(name, {}).items():
        texts = next(texts for labels, texts in alerts if labels["alertname"] == alert)
        assert summary in texts["summary"]
        assert description in texts["description"]


SYMPTOMS = {
    OUTAGE: ("NomadNoLeader", "has no leader", "Start Nomad on s2, s3 "),
    "isolated server": ("NomadServersNotConverging", "knows 2 alive servers", "4648"),
    "overloaded server": ("NomadGossipUnhealthy", "misses gossip probes", "score is 3, and 0"),
    "server that starts its own cluster": ("NomadConflictingViews", "report different leaders", "Stop no server"),
}
"""An alert that its cause keeps from beginning, a part of its summary, and a part of its description."""


@incidents(SYMPTOMS)
def test_new_exporter_words_a_symptom_that_its_predecessor_may_have_raised_and_does_not_judge_it(name):
    alert, summary, description = SYMPTOMS[name]
    page = parse_page(play(name).late.until(INCIDENTS[name].repair)[-1].body)

    served = [labels for labels, _ in page.samples["nomad_alert_text_timestamp_seconds"]]
    [texts] = [labels for labels in served if summary in labels["summary"]]

    judged = {labels.get("alert") for labels, _ in page.samples["nomad_alert_judged_timestamp_seconds"]}
    assert (alert in judged, "NomadQuorumLost" in judged) == (False, True)
    assert description in texts["description"]


@pytest.mark.ci
def test_outage_of_the_only_server_names_it_and_the_tasks_that_stop():
    scrapes = observe(WITH_CLIENTS, 2, killed(S1))

    [(_, texts)] = scrapes.texts(["NomadQuorumLost"], START + 2)

    assert "Not responding: s1.global. " in texts["summary"]
    assert texts["description"].endswith(TASKS_STOP)


@pytest.mark.ci
def test_outage_names_only_the_servers_whose_return_restores_the_quorum():
    with WatchedCluster(DISCOVERED.setups) as watched:
        exporter = watched.start_exporter(DISCOVERED.config)
        watched.watch(START)
        watched.cluster.kill(S2)
        watched.watch(3)  # Autopilot removes its vote.
        watched.cluster.kill(S3)
        watched.watch(2)

    [(_, texts)] = exporter.scrapes.texts(["NomadQuorumLost"], watched.minute)

    assert "Bring back s3. " in texts["summary"]
    assert not re.search(r"s2|\d of \d", f"{texts['summary']} {texts['description']}")


@pytest.mark.full
def test_summary_counts_enough_elections_for_the_alert_and_no_more_than_there_were():
    # How many short elections an exporter observes depends on the moments of its polls. Each election begins a term.
    minute = INCIDENTS["unstable network"].all_fire
    scrapes = play("unstable network").steady.until(minute)
    terms = parse_page(scrapes[-1].body).values("nomad_agent_raft_term")

    [(_, texts)] = scrapes.texts({"NomadLeaderFlapping"}, minute)

    [count] = re.findall(r"at least (\d+) times", texts["summary"])
    assert FLAPPING_ELECTIONS <= int(count) <= max(map(int, terms))
