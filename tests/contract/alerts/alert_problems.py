"""The kinds of problems that the exporter must report while each alert fires."""

from nomad_exporter.problems.alerts.rows.other_problems import OTHER_PROBLEM
from nomad_exporter.problems.alerts.table import ALERTS
from nomad_exporter.problems.kinds import Kind

JUDGED = (*ALERTS, OTHER_PROBLEM)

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
    "NomadJobsUnread": [Kind.JOBS_UNREAD],
}
"""The alerts whose confirmed problem has other kinds than their rows, or whose rows have no kinds."""


def _kinds_in_rows(name: str) -> list[Kind]:
    return [kind for row in JUDGED if row.name == name for kind in row.kinds]


PROBLEMS = {row.name: _kinds_in_rows(row.name) for row in JUDGED} | _OTHER_THAN_IN_ROWS
"""The kinds of which one is confirmed while an alert fires. A worse problem of the same subject can replace the first.

tests/contract/alerts/test_incident_alerts.py plays many of these alerts.
"""
