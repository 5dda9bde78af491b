"""Each rule about the exporter's metrics fires on promtool. test_workload_rules.py shows that for Nomad's telemetry.

The series are made up, so these tests replace no incident: they try neither the exporter nor the exceptions of a rule.
"""

import pytest

from tests.contract.alerts.alert_problems import JUDGED
from tests.contract.dashboards.problem_series import selector
from tests.support.rule_tests import KEPT_LABELS, RuleTest, ended, firing_alerts
from tools.rules import FILES, WORKLOAD_RULES, load_alerts

RULE_FILES = [file for file in FILES if file != WORKLOAD_RULES]

LONG = 250
"""Minutes: to the end of any test."""

CLOCK = "1+60"
"""The Unix time of each scrape, in the notation of promtool."""


def series(name, value=1, instance="e1", **labels):
    """Return a series about a region."""
    return own_series(name, value, instance, nomad_cluster="prod", nomad_region="global", **labels)


def own_series(name, value=1, instance="e1", **labels):
    """Return a series about an exporter."""
    return {selector(name, job="nomad", instance=instance, team="infra", **labels): [(value, LONG)]}


def due(name, severity):
    """Return a test in which the exporter calls an alert due."""
    [topic, *_] = [row.topic for row in JUDGED if row.name == name]
    labels = {"alert": name, "id": "1", "severity": severity, "topic": topic, "scope": "region global"}
    return case(name, series("nomad_alert_due_timestamp_seconds", CLOCK, **labels), 1, [severity])


def case(name, served, minute, severities=("warning",), variant=""):
    """Return a test whose exporters have the label team, which the alert must keep."""
    firing = {(name, severity): 1 for severity in severities}
    return RuleTest(" ".join([name, *severities, variant]).strip(), served, {minute: firing}, RULE_FILES)


def running(instance="e1"):
    """Return the series of an exporter that can raise alerts."""
    watch = own_series("nomad_alert_watch_seconds", 3600, instance, nomad_cluster="prod", **KEPT_LABELS)
    return own_series("nomad_exporter_build_info", 1, instance) | watch | series("nomad_cluster_clients", 1, instance)


def leading(instance, raft_id):
    """Return the series of an exporter that sees a leader."""
    identity = series("nomad_agent_info", 1, instance, agent="s1", member="s1.global", role="server")
    member = series("nomad_agent_member_info", 1, instance, agent="s1", member="s1.global", id=raft_id)
    return identity | member | series("nomad_cluster_leader_info", 1, instance, agent="s1")


def dividing(instance):
    """Return the series of an exporter whose filter selects half of the clients."""
    selected = series("nomad_exporter_discovery_clients", 50, instance, filter=instance, selected="true")
    return selected | series("nomad_exporter_discovery_clients", 50, instance, filter=instance, selected="false")


def seeing(instance, state):
    """Return the series of an exporter of two agents."""
    agents = series("nomad_agent_info", 1, instance, agent="s1") | series("nomad_agent_info", 1, instance, agent="s2")
    return agents | series("nomad_cluster_state", 1, instance, state=state)


BOTH = ("warning", "critical")

JUDGED_BY_EXPORTER = [due(*rule) for rule in {(row.name, each): None for row in JUDGED for each in row.severities}]

JUDGED_BY_PROMETHEUS = [
    case("NomadClientsNotPolled", dividing("e1") | ended(dividing("e2"), 6), 10),
    case("NomadExporterDown", ended(running(), 1) | own_series("up", 0), 12, BOTH),
    case(
        "NomadServerExportersDown",
        running() | ended(running("e2") | series("nomad_cluster_servers", 1, "e2"), 1),
        8,
        ["critical"],
    ),
    case("NomadExporterStalled", own_series("nomad_exporter_build_info") | own_series("up"), 3, BOTH),
    case("NomadTwoLeaders", leading("e1", "a") | leading("e2", "b"), 3, ["critical"], "between exporters"),
    case("NomadExportersDisagree", seeing("e1", "ok") | seeing("e2", "degraded"), 12),
    case("NomadExporterReloadFailed", own_series("nomad_exporter_config_last_reload_successful", 0), 3),
    case("NomadJobsIncomplete", series("nomad_cluster_jobs"), 16, variant="without the main file"),
    case(
        "NomadVersionSkew",
        series("nomad_cluster_servers")
        | series("nomad_agent_info", agent="s1", version="1.9.7")
        | series("nomad_agent_info", agent="s2", version="1.6.3"),
        241,
        ["info"],
    ),
]

TESTS = {test.name: test for test in JUDGED_BY_EXPORTER + JUDGED_BY_PROMETHEUS}


@pytest.mark.ci
@pytest.mark.parametrize("name", TESTS)
def test_alert_fires_and_no_other(complaints, name):
    assert complaints[name] == []


@pytest.mark.ci
@pytest.mark.parametrize("test", [JUDGED_BY_EXPORTER[0], *JUDGED_BY_PROMETHEUS], ids=lambda test: test.name)
def test_alert_keeps_the_labels_of_its_target(test, tmp_path):
    [(minute, firing)] = test.firing.items()

    alerts = firing_alerts(test.series, {name for name, _ in firing}, minute, tmp_path, RULE_FILES)

    assert [labels.get("team") for labels, _ in alerts] == ["infra"] * len(firing)


def test_every_rule_has_a_case():
    fired = [alert for test in TESTS.values() for firing in test.firing.values() for alert in firing]
    rules = [(rule["alert"], rule["labels"]["severity"]) for rule in load_alerts(RULE_FILES)]

    assert sorted(fired) == sorted(rules), "add a case to JUDGED_BY_PROMETHEUS in this file"
