"""Each alert has a problem, so that the status page is not ok while the alert fires. The exceptions have a reason."""

from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record.alert_table import ALERTS, OTHER_PROBLEM
from nomad_exporter.problems.traits import NEVER
from tools.rules import load_alerts

PROBLEMS = {
    "NomadQuorumLost": [Kind.QUORUM_LOST],
    "NomadNoLeader": [Kind.NO_LEADER, Kind.QUORUM_LOST],
    "NomadLeaderHangs": [Kind.LEADER_HANGS],
    "NomadTwoLeaders": [Kind.SERVERS_CONFLICT],
    "NomadConflictingViews": [Kind.SERVERS_CONFLICT],
    "NomadLeaderFlapping": [Kind.LEADER_FLAPPING],
    "NomadNoFailureTolerance": [Kind.NO_TOLERANCE],
    "NomadVotersMissing": [Kind.VOTERS_MISSING, Kind.NO_TOLERANCE],
    "NomadServerFailed": [Kind.SERVERS_FAILED, Kind.NO_TOLERANCE, Kind.CLUSTER_DEGRADED],
    "NomadServersNotConverging": [Kind.GOSSIP_DIVERGES, Kind.AGENT_NOT_READY],
    "NomadRegionLost": [Kind.REGION_LOST],
    "NomadGossipUnhealthy": [Kind.GOSSIP_UNHEALTHY, Kind.AGENT_NOT_READY],
    "NomadGossipEncryptionOff": [Kind.GOSSIP_UNENCRYPTED],
    "NomadAgentNotLive": [Kind.AGENT_SILENT, Kind.CLIENT_SILENT],
    "NomadLeaderContactLost": [Kind.AGENT_NOT_READY],
    "NomadApplyLag": [Kind.AGENT_NOT_READY],
    "NomadNodeDown": [Kind.NODE_LOST],
    "NomadNodeDisconnected": [Kind.NODE_DISCONNECTED],
    "NomadClientsNotReady": [Kind.NODE_LOST, Kind.NODE_DISCONNECTED, Kind.AGENT_NOT_READY],
    "NomadClientsIneligible": [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
    "NomadClientsUnreachable": [Kind.CLIENT_UNREACHABLE, Kind.CLIENT_SILENT],
    "NomadNodeFailing": [Kind.NODE_FAILING],
    "NomadDriverUnhealthy": [Kind.DRIVER_UNHEALTHY],
    "NomadExporterStalled": [Kind.AGENT_UNKNOWN, Kind.PROBLEMS_UNKNOWN],
    "NomadExporterReloadFailed": [Kind.RELOAD_FAILED],
    "NomadDiscoveryFailing": [Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING],
    "NomadSeedsDown": [Kind.DISCOVERY_FAILING],
    "NomadAgentsRefused": [Kind.AGENTS_REFUSED],
    "NomadPollFailing": [Kind.POLL_FAILING, Kind.CLUSTER_UNKNOWN, Kind.NODES_UNREAD],
    "NomadAllPollsFailing": [Kind.NO_LEADER, Kind.AGENT_UNKNOWN],
    "NomadAclOff": [Kind.ACL_OFF],
    "NomadCertificateExpiring": [Kind.CERTIFICATE_EXPIRING],
    "NomadExporterCertificateExpiring": [Kind.EXPORTER_CERTIFICATE_EXPIRING],
    "NomadExporterTokenExpiring": [Kind.TOKEN_EXPIRING, Kind.JOBS_TOKEN_EXPIRING],
    "NomadSchedulingStalled": [Kind.SCHEDULING_STALLED],
    "NomadDependencyFailing": [Kind.VAULT_FAILING, Kind.REGISTRY_FAILING, Kind.CSI_FAILING],
    "NomadCriticalJobStopped": [Kind.CRITICAL_JOB_STOPPED],
    "NomadJobDown": [Kind.JOB_DOWN],
    "NomadJobNotStarting": [Kind.JOB_STARTING, Kind.JOB_FAULTY],
    "NomadJobDegraded": [Kind.JOB_DEGRADED],
    "NomadJobUnplaceable": [Kind.JOB_UNPLACEABLE],
    "NomadDeploymentFailed": [Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK, Kind.JOB_DOWN],
    "NomadDeploymentStuck": [Kind.DEPLOYMENT_STUCK],
    "NomadDeploymentAwaitsPromotion": [Kind.DEPLOYMENT_WAITS],
    "NomadBatchJobFailed": [Kind.BATCH_JOB_FAILED],
    "NomadPeriodicJobFailed": [Kind.PERIODIC_JOB_FAILED],
    "NomadPeriodicJobOverdue": [Kind.PERIODIC_JOB_OVERDUE],
    "NomadJobsUnread": [Kind.JOBS_UNREAD, Kind.JOBS_NOT_MONITORED],
    "NomadJobsIncomplete": [Kind.JOBS_INCOMPLETE, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN],
    "NomadOtherProblem": OTHER_PROBLEM.kinds,
}
"""The kinds of which one is confirmed while an alert fires. A worse problem of the same subject can replace the first.

tests/contract/alerts/test_incident_alerts.py plays many of these alerts.
"""

_TELEMETRY = "It needs Nomad's telemetry, which only Prometheus reads."

WITHOUT_PROBLEM = {
    "NomadExporterDown": "An exporter that is down reports nothing.",
    "NomadExportersDisagree": "It compares several exporters.",
    "NomadClientsNotPolled": "It needs the filters of all exporters.",
    "NomadVersionSkew": "It notifies nobody, because different versions are normal during an upgrade.",
    "NomadAllocationsQueued": _TELEMETRY,
    "NomadAllocationsPending": _TELEMETRY,
    "NomadAllocationsFailing": _TELEMETRY,
    "NomadAllocationsLost": _TELEMETRY,
    "NomadAllocationsUnknown": _TELEMETRY,
    "NomadTaskRestarting": _TELEMETRY,
    "NomadTaskOutOfMemory": _TELEMETRY,
    "NomadEvaluationsWaiting": _TELEMETRY,
    "NomadNodeMemoryLow": _TELEMETRY,
    "NomadNodeDiskLow": _TELEMETRY,
    "NomadServerDiskSlow": _TELEMETRY,
    "NomadAgentOpenFilesHigh": _TELEMETRY,
    "NomadTelemetryMissing": _TELEMETRY,
    "NomadTelemetryIncomplete": _TELEMETRY,
}
"""The alerts that have no problem, each with the reason."""


def test_each_kind_that_can_be_confirmed_has_an_alert():
    with_alert = {kind for kinds in PROBLEMS.values() for kind in kinds}

    assert {kind for kind in Kind if kind.value.wait != NEVER} - with_alert == set()


def test_exporter_judges_each_alert_with_a_problem_unless_it_is_about_the_exporter():
    judged = {row.name for row in (*ALERTS, OTHER_PROBLEM)}

    assert PROBLEMS.keys() ^ judged == {"NomadExporterStalled", "NomadExporterReloadFailed"}


def test_each_alert_has_a_problem_or_a_reason():
    assert sorted([*PROBLEMS, *WITHOUT_PROBLEM]) == sorted({alert["alert"] for alert in load_alerts()})
