"""The alerts of the demo's incidents in simulated time: the real exporter, and the shipped rules on a real promtool."""

from __future__ import annotations

import functools
import json
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import pytest

from nomad_exporter.problems.alerts.table import ALL_ROWS
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.record import Record
from nomad_sim.incidents.catalogue import INCIDENTS
from tests.contract.alerts.alert_problems import PROBLEMS
from tests.simulation.incidents.alerts import play_for_alerts
from tests.simulation.prometheus import Timeline
from tests.simulation.scrapes import spans
from tests.support.alertmanager import Labels, running_alertmanager
from tests.support.demo import WITH_TLS
from tests.support.profiles import share
from tests.support.rule_tests import shipped_rules
from tests.support.waiting import eventually_equal

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,  # Hours of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

RULES = shipped_rules()

STEP_MINUTES = 2
"""The time between two steps, after the first step has raised its alerts."""


class ExpectedAlerts(NamedTuple):
    """How the alerts of an incident come and go."""

    fire_within: int
    """The minutes from the first step until all alerts of the incident fire."""
    end_within: int
    """The minutes from the last step until none of these alerts fires."""
    others: tuple[str, ...] = ()
    """The alerts that fire meanwhile, but that the incident does not name."""


EXPECTED_ALERTS = {
    "quorum-lost": ExpectedAlerts(10, 4, ("NomadAgentNotLive",)),
    "leader-killed": ExpectedAlerts(23, 4),
    "follower-cut-off": ExpectedAlerts(17, 4),
    "client-cut-off": ExpectedAlerts(4, 4),
    "service-down": ExpectedAlerts(3, 4),
    "checks-fail": ExpectedAlerts(3, 4),
    "client-disconnected": ExpectedAlerts(4, 4),
    "client-unreachable": ExpectedAlerts(13, 4),
    "driver-unhealthy": ExpectedAlerts(5, 4),
    "token-revoked": ExpectedAlerts(12, 2),
    "region-lost": ExpectedAlerts(7, 4, ("NomadAgentNotLive",)),
    "gossip-encryption-off": ExpectedAlerts(3, 2, ("NomadLeaderContactLost",)),
    "unstable-network": ExpectedAlerts(9, 40),
    "server-overloaded": ExpectedAlerts(17, 5),
    "disk-full": ExpectedAlerts(3, 4),
    "acl-off": ExpectedAlerts(4, 2),
    "second-cluster": ExpectedAlerts(7, 7),
    "deployment-fails": ExpectedAlerts(3, 4),
    "job-does-not-fit": ExpectedAlerts(17, 4),
    "task-crashes": ExpectedAlerts(12, 4),
    "task-out-of-memory": ExpectedAlerts(5, 4),
    "scheduler-paused": ExpectedAlerts(2, 4),
    "telemetry-filtered": ExpectedAlerts(12, 2),
}

LONG = {
    name
    for name, expected_alerts in EXPECTED_ALERTS.items()
    if expected_alerts.fire_within + expected_alerts.end_within > 15
} | {"region-lost", "second-cluster"}
"""Incidents that mostly wait, or need many agents. Only the daily run plays them here."""

SLOW_TO_FIRE = ("client-ineligible", "version-skew")
"""Incidents whose alerts fire only after hours. test_node_rules.py and test_server_histories.py test when."""


def names(*alert_lists: Sequence[Labels]) -> set[str]:
    return {alert["alertname"] for alerts in alert_lists for alert in alerts}


def step_minutes(name: str) -> list[int]:
    """Return how long each step of an incident lasts."""
    steps_between = len(INCIDENTS[name].steps) - 2
    return [EXPECTED_ALERTS[name].fire_within, *[STEP_MINUTES] * steps_between, EXPECTED_ALERTS[name].end_within]


class Played(NamedTuple):
    """The alerts of the shipped rules, and the exporter's record of problems, in each minute of an incident."""

    timeline: Timeline
    records: Mapping[int, Record]


@pytest.fixture(scope="module")
def played(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Played]:
    """Return a function that plays an incident, once for all tests."""

    @functools.cache
    def play(name: str) -> Played:
        records = {}
        folder = tmp_path_factory.mktemp(name)
        return Played(play_for_alerts(INCIDENTS[name], step_minutes(name), RULES, folder, records=records), records)

    return play


@pytest.fixture(scope="module")
def timeline_of(played: Callable[[str], Played]) -> Callable[[str], Timeline]:
    return lambda name: played(name).timeline


def test_every_incident_with_alerts_is_played():
    played = {*EXPECTED_ALERTS, *SLOW_TO_FIRE, *WITH_TLS}

    assert played == {incident.name for incident in INCIDENTS.values() if incident.alerts}


@pytest.mark.parametrize("name", share(EXPECTED_ALERTS, full=LONG))
def test_alerts_fire_and_end_and_no_other_fires(timeline_of, name):
    expected = set(INCIDENTS[name].alerts)
    expected_alerts = EXPECTED_ALERTS[name]
    timeline = timeline_of(name)
    last_minute = sum(step_minutes(name))

    assert min(timeline) > 0
    assert names(timeline[expected_alerts.fire_within]) >= expected
    assert names(timeline.get(last_minute, [])) & expected == set()
    assert names(*timeline.values()) - expected == set(expected_alerts.others)


def is_about(alert: Labels, problem: Problem) -> bool:
    """Return whether an alert has the kind of a problem, and its subject if both have one."""
    subject = f"{alert['nomad_namespace']}/{alert['nomad_job']}" if "nomad_job" in alert else alert.get("agent")
    has_other_subject = subject and problem.name and subject != problem.name
    return problem.kind in PROBLEMS.get(alert["alertname"], ()) and not has_other_subject


def confirmed_problems(record: Record) -> list[Problem]:
    """Return the confirmed problems that have a series. That includes those that await their all-clear."""
    return [each.problem for each in record.exported if each.problem.is_confirmed]


KEPT_MINUTES = {row.name: row.latest_end / 60 for row in ALL_ROWS}
"""For how long an alert outlasts its problem."""

FURTHER_MINUTES = {"client-unreachable": 6}
"""How long an alert waits after the confirmation. A silent client is called unreachable only when it cannot be dead."""


@pytest.mark.parametrize("name", share(EXPECTED_ALERTS, full=LONG))
def test_alert_fires_only_while_its_problem_is_confirmed(played, name):
    timeline, records = played(name)

    def has_problem(alert, minute):
        recent = [record for at, record in records.items() if 0 <= minute - at <= KEPT_MINUTES[alert["alertname"]]]
        return any(is_about(alert, problem) for record in recent for problem in confirmed_problems(record))

    for minute, alerts in timeline.items():
        judged = [alert for alert in alerts if alert["alertname"] in PROBLEMS]
        assert [alert for alert in judged if not has_problem(alert, minute)] == [], minute


@pytest.mark.parametrize("name", share(EXPECTED_ALERTS, full=LONG))
def test_confirmed_problem_or_its_cause_has_an_alert(played, name):
    timeline, records = played(name)

    def has_alert(problem, minute):
        soon = [alerts for at, alerts in timeline.items() if 0 <= at - minute <= FURTHER_MINUTES.get(name, 0)]
        return any(is_about(alert, each) for alerts in soon for alert in alerts for each in problem.with_causes())

    for minute, record in records.items():
        present = [problem for problem in confirmed_problems(record) if not problem.has_ended]
        assert [problem.key for problem in present if not has_alert(problem, minute)] == [], minute


ABOUT_CLIENTS = ("client-cut-off", "client-disconnected", "driver-unhealthy")


@pytest.mark.parametrize("name", share(ABOUT_CLIENTS, full=ABOUT_CLIENTS[1:]))
def test_minimal_client_metrics_raise_the_same_alerts(timeline_of, tmp_path, name):
    minimal = {"web": {"minimal_client_metrics": True}}
    minutes = EXPECTED_ALERTS[name].fire_within
    # This alert would fire if the setting had no effect.
    proof = own_rules({"ClientHasAllMetrics": "nomad_node_draining or nomad_agent_client_known_servers"})

    timeline = play_for_alerts(INCIDENTS[name], [minutes], [*RULES, proof], tmp_path, more_config=minimal)

    assert timeline == {minute: alerts for minute, alerts in timeline_of(name).items() if minute <= minutes}


def test_slow_alert_is_pending_until_the_repair(tmp_path):
    name = "version-skew"
    [alert] = INCIDENTS[name].alerts
    fault_minutes = 5
    repair_minutes = 5

    timeline = play_for_alerts(INCIDENTS[name], [fault_minutes, repair_minutes], RULES, tmp_path, state="pending")

    pending = [minute for minute, alerts in timeline.items() if alert in names(alerts)]
    assert 0 < min(pending) <= fault_minutes <= max(pending) < fault_minutes + repair_minutes


NOTIFICATIONS: Mapping[str, tuple[str, str | None, str | None]] = {
    "leader-killed": ("NomadAgentNotLive", None, None),
    "follower-cut-off": ("NomadLeaderContactLost", None, None),
    "service-down": ("NomadJobDown", "payments", "shop"),
    "checks-fail": ("NomadJobDown", "web", "web"),
    "deployment-fails": ("NomadDeploymentFailed", "api", "web"),
    "job-does-not-fit": ("NomadJobDown", "too-big", None),
    "task-crashes": ("NomadJobDown", "crashes", None),
    "task-out-of-memory": ("NomadJobDown", "leaks", None),
}
"""For some incidents, the name, the job and the team of the only alert that Alertmanager does not inhibit."""


def assert_notified(firing, expected, folder):
    """Check which of the firing alerts Alertmanager does not inhibit."""
    with running_alertmanager(folder) as alertmanager:
        alertmanager.send(firing)

        def sent():
            active = sorted(alertmanager.active(), key=lambda alert: alert["alertname"])
            return [(alert["alertname"], alert.get("nomad_job"), alert.get("meta_team")) for alert in active]

        eventually_equal(sent, expected)


@pytest.mark.parametrize("name", share(NOTIFICATIONS, full=LONG))
def test_incident_is_one_notification(timeline_of, tmp_path, name):
    assert_notified(timeline_of(name)[EXPECTED_ALERTS[name].fire_within], [NOTIFICATIONS[name]], tmp_path)


def test_lost_quorum_is_notified_with_the_dead_servers(timeline_of, tmp_path):
    name = "quorum-lost"
    expected = [*[("NomadAgentNotLive", None, None)] * 2, ("NomadQuorumLost", None, None)]

    assert_notified(timeline_of(name)[EXPECTED_ALERTS[name].fire_within], expected, tmp_path)


def own_rules(expressions: Mapping[str, str]) -> str:
    """Return a rule file with an alert for each name and expression."""
    rules = [{"alert": name, "expr": expression} for name, expression in expressions.items()]
    return json.dumps({"groups": [{"name": "own", "rules": rules}]})  # YAML includes JSON.


def test_rolling_restart_raises_nothing(tmp_path):
    incident = INCIDENTS["rolling-restart"]
    minutes = [STEP_MINUTES] * len(incident.steps)
    minutes[-1] += 6  # Longer than the wait for a reboot.
    proof = own_rules({"AllServersRestarted": "sum(nomad_agent_restarts_total) == 3"})

    timeline = play_for_alerts(incident, minutes, [*RULES, proof], tmp_path)

    assert names(*timeline.values()) == {"AllServersRestarted"}


@pytest.mark.full
@pytest.mark.parametrize("name", ["quorum-lost", "follower-cut-off", "client-cut-off", "token-revoked", "task-crashes"])
def test_restart_of_the_exporter_neither_ends_nor_repeats_an_alert(tmp_path, name):
    fire_within = EXPECTED_ALERTS[name].fire_within
    last_minute = fire_within + 8  # Longer than a new exporter needs to settle.

    timeline = play_for_alerts(INCIDENTS[name], [last_minute], RULES, tmp_path, restart_minute=fire_within + 1)

    firing = [alert for alert in timeline[fire_within] if alert["alertname"] in PROBLEMS]
    assert firing
    for minute in range(fire_within, last_minute + 1):
        assert [alert for alert in firing if alert not in timeline.get(minute, ())] == [], minute


@pytest.mark.full
def test_hanging_leader_has_no_false_all_clear_and_its_restart_raises_no_further_alert(tmp_path):
    hang_minutes = 18

    timeline = play_for_alerts(INCIDENTS["state-machine-hung"], [hang_minutes, STEP_MINUTES, 4], RULES, tmp_path)

    by_name = {span.labels["alertname"]: span for span in spans(timeline)}
    assert by_name["NomadOtherProblem"].last + 1 == by_name["NomadLeaderHangs"].first
    assert max(span.first for span in by_name.values()) < hang_minutes


PER_CLUSTER = "by (nomad_cluster, nomad_region)"

ALERTS_THAT_PEOPLE_WRITE = {
    "NoLeader": f"max {PER_CLUSTER} (nomad_cluster_has_leader) == 0",
    "NoAgentLeads": "absent(nomad_agent_leader) and on () nomad_cluster_has_leader",
    "QuorumLost": f'max {PER_CLUSTER} (nomad_cluster_state{{state="quorum_lost"}}) == 1',
    "NoTolerance": f"min {PER_CLUSTER} (nomad_cluster_failure_tolerance) < 1",
    "NoHealthyVoter": f'max {PER_CLUSTER} (nomad_cluster_voters{{health="healthy"}}) == 0',
    "FewVoters": 'nomad_cluster_voters{health="healthy"} < on (nomad_cluster, nomad_region) nomad_cluster_quorum_size',
    "NoReadyServer": f'max {PER_CLUSTER} (nomad_cluster_servers{{state="ready"}}) == 0',
    "VerdictQuorumLost": 'count(nomad_agent_verdict_reason{verdict="quorum", reason="quorum_lost"}) > 0',
    "ServerNotLive": 'nomad_agent_live == 0 and on (agent) nomad_agent_info{role="server"}',
}
"""Each of these would stay silent if its series vanished with the servers."""


def test_alerts_that_people_write_fire_when_all_servers_are_dead(tmp_path):
    minutes = 2

    timeline = play_for_alerts(INCIDENTS["full-restart"], [minutes], [own_rules(ALERTS_THAT_PEOPLE_WRITE)], tmp_path)

    assert min(timeline) > 0
    assert names(timeline[minutes]) == set(ALERTS_THAT_PEOPLE_WRITE)
