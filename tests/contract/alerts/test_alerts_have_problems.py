"""Each alert has a problem, so that the status page is not ok while the alert fires. The exceptions have a reason."""

from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER
from tests.contract.alerts.alert_problems import JUDGED, PROBLEMS
from tools.rules import WORKLOAD_RULES, load_alerts

WITHOUT_PROBLEM = {
    "NomadExporterDown": "An exporter that is down reports nothing.",
    "NomadServerExportersDown": "The exporters that would report it are gone.",
    "NomadExportersDisagree": "It compares several exporters.",
    "NomadClientsNotPolled": "It needs the filters of all exporters.",
    "NomadVersionSkew": "It notifies nobody, because different versions are normal during an upgrade.",
}
"""The alerts that have no problem, each with the reason. Those about Nomad's telemetry need no further reason."""


def test_each_kind_that_can_be_confirmed_has_an_alert():
    with_alert = {kind for kinds in PROBLEMS.values() for kind in kinds}

    assert {kind for kind in Kind if kind.value.wait != NEVER} - with_alert == set()


def test_exporter_judges_each_alert_with_a_problem_unless_it_is_about_the_exporter():
    assert PROBLEMS.keys() - {row.name for row in JUDGED} == {"NomadExporterStalled", "NomadExporterReloadFailed"}


def test_each_alert_has_a_problem_or_a_reason():
    of_telemetry = {alert["alert"] for alert in load_alerts([WORKLOAD_RULES])}

    assert sorted([*PROBLEMS, *WITHOUT_PROBLEM, *of_telemetry]) == sorted({alert["alert"] for alert in load_alerts()})
