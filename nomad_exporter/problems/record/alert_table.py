"""The table of the alerts that the exporter judges. The rule with the same name in ``prometheus/`` selects each."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum, auto

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.kinds import DEPENDENCIES, MISSING_NODES, OUTAGES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record import alert_conditions as when
from nomad_exporter.problems.record import alert_subjects as about
from nomad_exporter.problems.record.alert_context import Context
from nomad_exporter.problems.situation.silent_clients import NOTICE_SECONDS
from nomad_exporter.problems.traits import Severity

CanSee = Callable[[Context, RegionKey], bool]

LOST_REGION_SECONDS = 180.0
"""How long a region is lost before ``NomadRegionLost`` is pending."""

FAILED_POLL_SECONDS = 240.0
"""How long the polls of an agent fail before ``NomadPollFailing`` is pending."""


class Topic(StrEnum):
    """What the exporter must see to judge an alert. The value is the label ``topic``."""

    SERVERS = auto()
    AGENTS = auto()
    NODES = auto()
    JOBS = auto()


_CAN_SEE: Mapping[Topic, CanSee] = {
    Topic.SERVERS: Context.can_see_servers,
    Topic.AGENTS: lambda *_: True,  # Even a failed poll says something about an agent.
    Topic.NODES: Context.can_see_nodes,
    Topic.JOBS: Context.can_see_jobs,
}


@dataclass(frozen=True, slots=True, eq=False)
class AlertRow:
    """An alert. By default, it begins when a problem of one of its ``kinds`` is confirmed, and ends with it."""

    name: str
    topic: Topic
    kinds: Sequence[Kind]
    subjects: Callable[[Problem, Context], Iterable[about.Subject]] = about.region
    _: KW_ONLY
    severity: Severity = Severity.WARNING
    only_if: when.Condition = when.always
    """Which problems of these kinds the alert is about. The answer must be equal for all problems of one subject."""

    begins: when.Beginning = when.is_confirmed
    pending: when.Pending | None = None
    """When the rule starts to count its ``for``. Prometheus keeps counting while the exporter restarts."""

    takeover: float = 105.0
    """The seconds after which a new exporter calls a pending alert due, if the fault may be older than itself.

    The rule has counted the predecessor's time, too, so it may already fire. A pending alert would then end as soon as
    the exporter cannot see the fault.
    """

    lasts: when.Condition = when.never
    """Whether the alert lasts although it has no problem now. The condition gets the last problem."""

    needs: CanSee | None = None
    """What the exporter must see, if that differs from the topic."""

    def can_be_seen(self, context: Context, region: RegionKey) -> bool:
        """Return whether the exporter would notice the beginning and the end of such an alert in a region."""
        can_see = self.needs or _CAN_SEE[self.topic]
        return can_see(context, region)


def _outage(name: str, begins: when.Beginning, pending: when.Pending | None = None) -> AlertRow:
    """Return a row whose alert lasts as long as the outage, even if that changes its kind."""
    lasts = when.until_all_clear_of(*OUTAGES)
    return AlertRow(
        name, Topic.SERVERS, OUTAGES, severity=Severity.CRITICAL, begins=begins, pending=pending, lasts=lasts
    )


def _missing_node(name: str, kind: Kind) -> AlertRow:
    begins = when.is_confirmed_without_hanging_leader
    return AlertRow(name, Topic.NODES, [kind], about.missing_node, begins=begins, lasts=when.until_all_clear)


def _job(name: str, *kinds: Kind, lasts: when.Condition = when.until_all_clear) -> AlertRow:
    return AlertRow(name, Topic.JOBS, kinds, about.job, lasts=lasts)


_SILENT = (Kind.AGENT_SILENT, Kind.CLIENT_SILENT)
_MISSING_CLIENTS = (*MISSING_NODES, *_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
_UNDISCOVERED = (Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING)
_RUNS_NOWHERE = (Kind.JOB_DOWN, Kind.JOB_STARTING)
_FAILED_DEPLOYMENTS = (Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK)

# fmt: off
AGENT_NOT_LIVE = AlertRow(
    "NomadAgentNotLive", Topic.AGENTS, _SILENT, about.silent_agent,
    only_if=when.may_be_dead, begins=when.has_stayed_silent, lasts=when.is_still_missed,
)

ALERTS = (
    _outage("NomadQuorumLost", when.has_lost_quorum),
    _outage("NomadNoLeader", when.has_stayed_leaderless, when.has_no_leader),
    _outage("NomadLeaderHangs", when.has_kept_hanging, when.has_hanging_leader),
    AlertRow(
        "NomadTwoLeaders", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        severity=Severity.CRITICAL, only_if=when.has_two_leaders, begins=when.has_lasted(120),
    ),
    AlertRow("NomadConflictingViews", Topic.SERVERS, [Kind.SERVERS_CONFLICT], pending=when.at_once),
    AlertRow("NomadLeaderFlapping", Topic.SERVERS, [Kind.LEADER_FLAPPING], pending=when.at_once),
    AlertRow(
        "NomadNoFailureTolerance", Topic.SERVERS, [Kind.NO_TOLERANCE],
        pending=when.at_once, begins=when.has_lasted(1200), needs=when.can_count_voters,
    ),
    AlertRow("NomadVotersMissing", Topic.SERVERS, [Kind.VOTERS_MISSING], pending=when.at_once),
    AlertRow(
        "NomadServerFailed", Topic.SERVERS, [Kind.SERVERS_FAILED], about.failed_members,
        pending=when.at_once, begins=when.has_outlasted_own_wait, needs=Context.has_leader,
    ),
    AlertRow("NomadServersNotConverging", Topic.SERVERS, [Kind.GOSSIP_DIVERGES], pending=when.at_once),
    AlertRow(
        "NomadRegionLost", Topic.SERVERS, [Kind.REGION_LOST], about.lost_regions,
        pending=when.after(LOST_REGION_SECONDS, at_start=0), begins=when.has_outlasted_own_wait,
        needs=Context.has_leader,
    ),

    AGENT_NOT_LIVE,
    AlertRow(
        "NomadLeaderContactLost", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        only_if=when.lacks_leader_or_vote, begins=when.is_confirmed_without_outage, lasts=when.until_all_clear,
        needs=Context.can_see_servers,
    ),
    AlertRow(
        "NomadApplyLag", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        only_if=when.lags, begins=when.is_confirmed_without_hanging_leader, lasts=when.until_all_clear,
        needs=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipUnhealthy", Topic.AGENTS, [Kind.GOSSIP_UNHEALTHY], about.agent,
        pending=when.at_once, needs=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipEncryptionOff", Topic.AGENTS, [Kind.GOSSIP_UNENCRYPTED], about.agent,
        pending=when.at_once, needs=Context.can_see_servers,
    ),
    AlertRow(
        "NomadClientsUnreachable", Topic.AGENTS, [Kind.CLIENT_UNREACHABLE, *_SILENT], about.agent,
        only_if=when.is_unreachable, pending=when.is_heartbeat_due_soon, begins=when.has_stayed_unreachable,
        takeover=NOTICE_SECONDS, needs=Context.can_see_nodes,
    ),

    AlertRow(
        "NomadAllPollsFailing", Topic.AGENTS, [Kind.POLL_FAILING], about.known_region,
        severity=Severity.CRITICAL, only_if=when.is_in_unreadable_region,
    ),
    AlertRow(
        "NomadPollFailing", Topic.AGENTS, [Kind.POLL_FAILING, *_UNDISCOVERED], about.failed_polls,
        only_if=when.is_poll_of_live_agent, pending=when.after(FAILED_POLL_SECONDS, at_start=60),
        begins=when.has_outlasted_own_wait,
    ),
    AlertRow("NomadAclOff", Topic.AGENTS, [Kind.ACL_OFF], about.agent, pending=when.at_once),
    AlertRow("NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], about.agent, pending=when.at_once),
    AlertRow(
        "NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], about.agent,
        severity=Severity.CRITICAL, only_if=when.is_urgent, pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], about.known_region,
        pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], about.known_region,
        severity=Severity.CRITICAL, only_if=when.is_urgent, pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterTokenExpiring", Topic.AGENTS, [Kind.TOKEN_EXPIRING, Kind.JOBS_TOKEN_EXPIRING],
        pending=when.at_once,
    ),

    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, [Kind.NOT_DISCOVERED, Kind.AGENTS_REFUSED], about.empty_regions,
        severity=Severity.CRITICAL, pending=when.at_once,
    ),
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, _UNDISCOVERED, about.failing_regions,
        pending=when.at_once, begins=when.has_lasted(600),
    ),
    AlertRow(
        "NomadSeedsDown", Topic.AGENTS, [Kind.DISCOVERY_FAILING], about.regions_without_seed,
        pending=when.at_once, begins=when.has_lasted(1200),
    ),
    AlertRow(
        "NomadAgentsRefused", Topic.AGENTS, [Kind.AGENTS_REFUSED], about.refusals,
        pending=when.at_once, begins=when.has_lasted(600),
    ),

    _missing_node("NomadNodeDown", Kind.NODE_LOST),
    _missing_node("NomadNodeDisconnected", Kind.NODE_DISCONNECTED),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        severity=Severity.CRITICAL, only_if=when.are_most_clients_missing, begins=when.are_most_losses_confirmed,
        lasts=when.are_most_losses_uncleared, needs=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        only_if=when.are_many_clients_missing, pending=when.at_once, begins=when.has_lasted(600),
        needs=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsIneligible", Topic.NODES, [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
        only_if=when.is_half_in_maintenance, pending=when.at_once,
    ),
    AlertRow("NomadDriverUnhealthy", Topic.NODES, [Kind.DRIVER_UNHEALTHY], about.node, lasts=when.until_all_clear),
    AlertRow("NomadNodeFailing", Topic.JOBS, [Kind.NODE_FAILING], about.node, lasts=when.until_all_clear),

    AlertRow("NomadSchedulingStalled", Topic.JOBS, [Kind.SCHEDULING_STALLED], lasts=when.until_all_clear),
    AlertRow("NomadDependencyFailing", Topic.JOBS, DEPENDENCIES, about.dependency, lasts=when.until_all_clear),
    _job("NomadJobDown", Kind.JOB_DOWN, lasts=when.until_all_clear_of(*_RUNS_NOWHERE)),
    _job(
        "NomadJobNotStarting", Kind.JOB_STARTING, Kind.JOB_FAULTY,
        lasts=when.until_all_clear_of(*_RUNS_NOWHERE, Kind.JOB_FAULTY),
    ),
    _job("NomadJobDegraded", Kind.JOB_DEGRADED),
    _job("NomadJobUnplaceable", Kind.JOB_UNPLACEABLE),
    AlertRow(
        "NomadDeploymentFailed", Topic.JOBS, [*_FAILED_DEPLOYMENTS, *_RUNS_NOWHERE, Kind.JOB_DEGRADED], about.job,
        only_if=when.has_failed_deployment, lasts=when.until_all_clear_of(*_FAILED_DEPLOYMENTS),
    ),
    _job("NomadDeploymentStuck", Kind.DEPLOYMENT_STUCK),
    _job("NomadDeploymentAwaitsPromotion", Kind.DEPLOYMENT_WAITS),
    _job("NomadPeriodicJobFailed", Kind.PERIODIC_JOB_FAILED),
    _job("NomadPeriodicJobOverdue", Kind.PERIODIC_JOB_OVERDUE),
    _job("NomadBatchJobFailed", Kind.BATCH_JOB_FAILED),
    _job("NomadCriticalJobStopped", Kind.CRITICAL_JOB_STOPPED),
    AlertRow(
        "NomadJobsUnread", Topic.SERVERS, [Kind.JOBS_UNREAD, Kind.POLL_FAILING], about.unread_jobs,
        only_if=when.has_leader, pending=when.at_once, begins=when.has_lasted(600),
    ),
    AlertRow(
        "NomadJobsIncomplete", Topic.JOBS, [Kind.JOBS_INCOMPLETE, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN],
        pending=when.at_once,
    ),
)
# fmt: on

JOB_ALERTS = frozenset(row for row in ALERTS if row.subjects is about.job)
"""The alerts about a single job."""

VAGUE_KINDS = (Kind.CLUSTER_DEGRADED, Kind.CLUSTER_UNKNOWN, Kind.AGENT_UNKNOWN, Kind.NODES_UNREAD, *_UNDISCOVERED)
"""The kinds that say less than any alert about the servers or the polls of the same cluster."""

OTHER_PROBLEM = AlertRow(
    "NomadOtherProblem",
    Topic.AGENTS,
    [*VAGUE_KINDS, Kind.AGENT_NOT_READY, Kind.NODE_UNKNOWN, Kind.NODE_ID_SHARED, Kind.DISCOVERY_IGNORED],
    about.kind,
    begins=when.has_lasted(600),
    lasts=when.until_worse_symptom_is_confirmed,
)
"""The alert about the problems for which no other alert stands. It waits, because most of them get such an alert."""
