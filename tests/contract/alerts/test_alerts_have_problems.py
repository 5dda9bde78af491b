"""Each alert has a problem, so that the status page is not ok while the alert fires. The exceptions have a reason."""

from nomad_exporter.problems.alerts.table import ALERTS, OTHER_PROBLEM
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER
from tools.rules import WORKLOAD_RULES, load_alerts

_JUDGED = (*ALERTS, OTHER_PROBLEM)

_OTHER_THAN_IN_ROWS = {
    "NomadQuorumLost": [Kind.QUORUM_LOST],
    "NomadNoLeader": [Kind.NO_LEADER, Kind.QUORUM_LOST],
    "NomadLeaderHangs": [Kind.LEADER_HANGS],
    "NomadVotersMissing": [Kind.VOTERS_MISSING, Kind.NO_TOLERANCE],
    "NomadServerFailed": [Kind.SERVERS_FAILED, Kind.NO_TOLERANCE, Kind.CLUSTER_DEGRADED],
    "NomadServersNotConverging": [Kind.GOSSIP_DIVERGES, Kind.AGENT_NOT_READY],
    "NomadGossipUnhealthy": [Kind.GOSSIP_UNHEALTHY, Kind.AGENT_NOT_READY],
    "NomadClientsNotReady": [Kind.NODE_LOST, Kind.NODE_DISCONNECTED, Kind.AGENT_NOT_READY],
    "NomadClientsUnreachable": [Kind.CLIENT_UNREACHABLE, Kind.CLIENT_SILENT],
    "NomadExporterStalled": [Kind.AGENT_UNKNOWN, Kind.PROBLEMS_UNKNOWN],
    "NomadExporterReloadFailed": [Kind.RELOAD_FAILED],
    "NomadDiscoveryFailing": [Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING],
    "NomadPollFailing": [Kind.POLL_FAILING, Kind.CLUSTER_UNKNOWN, Kind.NODES_UNREAD],
    "NomadAllPollsFailing": [Kind.NO_LEADER, Kind.AGENT_UNKNOWN],
    "NomadDeploymentFailed": [Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK, Kind.JOB_DOWN],
    "NomadJobsUnread": [Kind.JOBS_UNREAD, Kind.JOBS_NOT_MONITORED],
}
"""The alerts whose confirmed problem has other kinds than their rows, or whose rows have no kinds."""


def _kinds_in_rows(name: str) -> list[Kind]:
    return [kind for row in _JUDGED if row.name == name for kind in row.kinds]


PROBLEMS = {row.name: _kinds_in_rows(row.name) for row in _JUDGED} | _OTHER_THAN_IN_ROWS
"""The kinds of which one is confirmed while an alert fires. A worse problem of the same subject can replace the first.

tests/contract/alerts/test_incident_alerts.py plays many of these alerts.
"""

WITHOUT_PROBLEM = {
    "NomadExporterDown": "An exporter that is down reports nothing.",
    "NomadExportersDisagree": "It compares several exporters.",
    "NomadClientsNotPolled": "It needs the filters of all exporters.",
    "NomadVersionSkew": "It notifies nobody, because different versions are normal during an upgrade.",
}
"""The alerts that have no problem, each with the reason. Those about Nomad's telemetry need no further reason."""


def test_each_kind_that_can_be_confirmed_has_an_alert():
    with_alert = {kind for kinds in PROBLEMS.values() for kind in kinds}

    assert {kind for kind in Kind if kind.value.wait != NEVER} - with_alert == set()


def test_exporter_judges_each_alert_with_a_problem_unless_it_is_about_the_exporter():
    assert PROBLEMS.keys() - {row.name for row in _JUDGED} == {"NomadExporterStalled", "NomadExporterReloadFailed"}


def test_each_alert_has_a_problem_or_a_reason():
    of_telemetry = {alert["alert"] for alert in load_alerts([WORKLOAD_RULES])}

    assert sorted([*PROBLEMS, *WITHOUT_PROBLEM, *of_telemetry]) == sorted({alert["alert"] for alert in load_alerts()})
