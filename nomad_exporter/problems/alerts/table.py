"""The table of all alerts. Each row has a rule with the same name in ``prometheus/``, and a test compares the two.

The exporter judges the alerts of ``ALERTS`` and ``OTHER_PROBLEM``, and Prometheus those of ``JUDGED_BY_PROMETHEUS``.
All times are in seconds, unless a field says otherwise.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum, auto
from typing import Literal

from nomad_exporter.agents.failover import FAILOVER_SECONDS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts import conditions as when
from nomad_exporter.problems.alerts import subjects as about
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.finders.failed_polls import UNREADABLE_SECONDS
from nomad_exporter.problems.finders.nodes import MAINTENANCE_SECONDS
from nomad_exporter.problems.kinds import DEPENDENCIES, MISSING_NODES, OUTAGES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import Severity

CanSee = Callable[[Context, RegionKey], bool]

# fmt: off
Needs = Literal[
    "servers", "servers of another region", "agent", "agent with HTTPS",
    "nodes", "nodes or agent", "nodes and agent", "nodes and jobs", "jobs",
    "discovery", "discovery and one scrape job", "exporters in one scrape job", "a scrape within the last day",
    "telemetry", "telemetry with node metrics", "telemetry and agent", "nothing else",
]
"""What an alert depends on, in the words that docs/runbooks.md explains above its table."""
# fmt: on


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
class RuleRow:
    """What the manual, ``init`` and the tests know about the rule of an alert."""

    name: str
    _: KW_ONLY
    needs: Needs
    severity: str = Severity.WARNING
    has_critical_twin: bool = False
    """Whether a second rule raises the alert as critical, with the same times."""

    wait: float | None = None
    """The time from the first sight of the fault until the alert fires, unless that follows from other fields.

    This field only states the time. The rule or the conditions of the row do the waiting.
    """

    offset: float = 0.0
    """The part of the wait that the rule's expression takes, because it requires that the fault was there earlier."""

    latest_end: float = 0.0
    """How long the alert can outlast the repair, if a range in its expression delays its end."""

    look_back: str = ""
    """How long the rule sees one fault, as a duration of Prometheus. It is empty if there is no limit."""

    @property
    def severities(self) -> Sequence[str]:
        """The severity of each rule that the row stands for."""
        return (self.severity, Severity.CRITICAL) if self.has_critical_twin else (self.severity,)

    @property
    def fires_after(self) -> float | None:
        """The whole wait, or None if the alert fires whenever its problem is confirmed."""
        return self.wait

    @property
    def rule_wait(self) -> float:
        """The ``for`` of the rule."""
        return (self.fires_after or 0.0) - self.offset


@dataclass(frozen=True, slots=True, eq=False)
class AlertRow(RuleRow):
    """An alert that the exporter judges.

    By default, it begins when a problem of one of its ``kinds`` is confirmed, and ends with it.
    """

    topic: Topic
    kinds: Sequence[Kind]
    subjects: Callable[[Problem, Context], Iterable[about.AlertSubject]] = about.region
    _: KW_ONLY
    only_if: when.Condition = when.always
    """Which problems of these kinds the alert is about. The answer must be equal for all problems of one subject."""

    begins: when.Beginning = when.is_confirmed
    min_age: float = 0.0
    """How long the subject must have had its problem before the alert begins, even if the problem is confirmed."""

    pending: when.Pending | None = None
    """When the rule starts to count its ``for``. Prometheus keeps counting while the exporter restarts."""

    is_found_by_rule: bool = False
    """Whether the rule finds the fault in other metrics, too, so that its ``for`` counts without ``pending``."""

    takeover: float = 105.0
    """The seconds after which a new exporter calls a pending alert due, if the fault may be older than itself.

    The rule has counted the predecessor's time, too, so it may already fire. A pending alert would then end as soon as
    the exporter cannot see the fault.
    """

    lasts: when.Condition = when.never
    """Whether the alert lasts although it has no problem now. The condition gets the last problem."""

    can_see: CanSee | None = None
    """What the exporter must see, if that differs from the topic."""

    @property
    def fires_after(self) -> float | None:
        """The whole wait. By default, a rule that counts along waits as long as the first of the ``kinds``."""
        if self.wait is not None:
            return self.wait
        if self.pending is None and not self.min_age:
            return None
        return max(self.kinds[0].value.wait or 0.0, self.min_age)

    @property
    def rule_wait(self) -> float:
        """The ``for`` of the rule. Unless the rule can count along, the exporter does all the waiting."""
        if self.pending is None and not self.is_found_by_rule:
            return 0.0
        before_pending = self.pending.seconds if isinstance(self.pending, when.After) else 0.0
        return (self.fires_after or 0.0) - self.offset - before_pending

    def can_be_seen(self, context: Context, region: RegionKey) -> bool:
        """Return whether the exporter would notice the beginning and the end of such an alert in a region."""
        can_see = self.can_see or _CAN_SEE[self.topic]
        return can_see(context, region)


def _outage(name: str, kind: Kind, begins: when.Beginning, pending: when.Pending | None = None) -> AlertRow:
    """Return a row whose alert waits as long as one kind, and lasts as long as the outage, whatever its kind."""
    return AlertRow(
        name,
        Topic.SERVERS,
        OUTAGES,
        needs="servers",
        severity=Severity.CRITICAL,
        wait=kind.value.wait,
        begins=begins,
        pending=pending,
        lasts=when.until_all_clear_of(*OUTAGES),
    )


def _missing_node(name: str, kind: Kind) -> AlertRow:
    begins = when.is_confirmed_without_hanging_leader
    lasts = when.until_all_clear
    return AlertRow(name, Topic.NODES, [kind], about.missing_node, needs="nodes", begins=begins, lasts=lasts)


def _job(name: str, *kinds: Kind, lasts: when.Condition = when.until_all_clear) -> AlertRow:
    """Return a row whose alert is critical for the jobs that are marked as critical."""
    return AlertRow(name, Topic.JOBS, kinds, about.job, needs="jobs", has_critical_twin=True, lasts=lasts)


_SILENT = (Kind.AGENT_SILENT, Kind.CLIENT_SILENT)
_MISSING_CLIENTS = (*MISSING_NODES, *_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
_UNDISCOVERED = (Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING)
_RUNS_NOWHERE = (Kind.JOB_DOWN, Kind.JOB_STARTING)
_FAILED_DEPLOYMENTS = (Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK)

# fmt: off
AGENT_NOT_LIVE = AlertRow(
    "NomadAgentNotLive", Topic.AGENTS, _SILENT, about.silent_agent,
    needs="agent", only_if=when.may_be_dead, begins=when.has_stayed_silent, lasts=when.is_still_missed,
)

CLIENTS_UNREACHABLE = AlertRow(
    "NomadClientsUnreachable", Topic.AGENTS, [Kind.CLIENT_UNREACHABLE, *_SILENT], about.agent,
    needs="nodes and agent", wait=when.UNREACHABLE_SECONDS, offset=420, only_if=when.is_unreachable,
    pending=when.is_heartbeat_due_soon, begins=when.has_stayed_unreachable, takeover=FAILOVER_SECONDS,
    can_see=Context.can_see_nodes,
)

ALERTS = (
    _outage("NomadQuorumLost", Kind.QUORUM_LOST, when.has_lost_quorum),
    _outage("NomadNoLeader", Kind.NO_LEADER, when.has_stayed_leaderless, when.has_no_leader),
    _outage("NomadLeaderHangs", Kind.LEADER_HANGS, when.has_kept_hanging, when.has_hanging_leader),
    AlertRow(
        "NomadTwoLeaders", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        needs="servers", severity=Severity.CRITICAL, is_found_by_rule=True, only_if=when.has_two_leaders, min_age=120,
    ),
    AlertRow("NomadConflictingViews", Topic.SERVERS, [Kind.SERVERS_CONFLICT], needs="servers", pending=when.at_once),
    AlertRow("NomadLeaderFlapping", Topic.SERVERS, [Kind.LEADER_FLAPPING], needs="servers", pending=when.at_once),
    AlertRow(
        "NomadNoFailureTolerance", Topic.SERVERS, [Kind.NO_TOLERANCE],
        needs="servers", pending=when.at_once, min_age=1200, can_see=when.can_count_voters,
    ),
    AlertRow("NomadVotersMissing", Topic.SERVERS, [Kind.VOTERS_MISSING], needs="servers", pending=when.at_once),
    AlertRow(
        "NomadServerFailed", Topic.SERVERS, [Kind.SERVERS_FAILED], about.failed_members,
        needs="servers", pending=when.at_once, begins=when.has_outlasted_own_wait, can_see=Context.has_leader,
    ),
    AlertRow("NomadServersNotConverging", Topic.SERVERS, [Kind.GOSSIP_DIVERGES], needs="servers", pending=when.at_once),
    AlertRow(
        "NomadRegionLost", Topic.SERVERS, [Kind.REGION_LOST], about.lost_regions,
        needs="servers of another region", pending=when.After(180, at_start=0), begins=when.has_outlasted_own_wait,
        can_see=Context.has_leader,
    ),

    AGENT_NOT_LIVE,
    AlertRow(
        "NomadLeaderContactLost", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        needs="servers", only_if=when.lacks_leader_or_vote, begins=when.is_confirmed_without_outage,
        lasts=when.until_all_clear, can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadApplyLag", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        needs="servers", only_if=when.lags, begins=when.is_confirmed_without_hanging_leader, lasts=when.until_all_clear,
        can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipUnhealthy", Topic.AGENTS, [Kind.GOSSIP_UNHEALTHY], about.agent,
        needs="agent", pending=when.at_once, can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipEncryptionOff", Topic.AGENTS, [Kind.GOSSIP_UNENCRYPTED], about.agent,
        needs="servers", pending=when.at_once, can_see=Context.can_see_servers,
    ),
    CLIENTS_UNREACHABLE,

    AlertRow(
        "NomadAllPollsFailing", Topic.AGENTS, [Kind.POLL_FAILING], about.known_region,
        needs="agent", severity=Severity.CRITICAL, wait=UNREADABLE_SECONDS, only_if=when.is_in_unreadable_region,
    ),
    AlertRow(
        "NomadPollFailing", Topic.AGENTS, [Kind.POLL_FAILING, *_UNDISCOVERED], about.failed_polls,
        needs="agent", only_if=when.is_poll_of_live_agent, pending=when.After(240, at_start=60),
        begins=when.has_outlasted_own_wait,
    ),
    AlertRow("NomadAclOff", Topic.AGENTS, [Kind.ACL_OFF], about.agent, needs="agent", pending=when.at_once),
    AlertRow(
        "NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], about.agent,
        needs="agent with HTTPS", pending=when.at_once,
    ),
    AlertRow(
        "NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], about.agent,
        needs="agent with HTTPS", severity=Severity.CRITICAL, only_if=when.is_urgent, pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], about.known_region,
        needs="nothing else", pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], about.known_region,
        needs="nothing else", severity=Severity.CRITICAL, only_if=when.is_urgent, pending=when.at_once,
    ),
    AlertRow(
        "NomadExporterTokenExpiring", Topic.AGENTS, [Kind.TOKEN_EXPIRING, Kind.JOBS_TOKEN_EXPIRING],
        needs="nothing else", pending=when.at_once,
    ),

    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, [Kind.NOT_DISCOVERED, Kind.AGENTS_REFUSED], about.empty_regions,
        needs="discovery", severity=Severity.CRITICAL, wait=120, pending=when.at_once,
    ),
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, _UNDISCOVERED, about.failing_regions,
        needs="discovery", pending=when.at_once, min_age=600,
    ),
    AlertRow(
        "NomadSeedsDown", Topic.AGENTS, [Kind.DISCOVERY_FAILING], about.regions_without_seed,
        needs="discovery", pending=when.at_once, min_age=1200,
    ),
    AlertRow(
        "NomadAgentsRefused", Topic.AGENTS, [Kind.AGENTS_REFUSED], about.refusals,
        needs="discovery", pending=when.at_once, min_age=600,
    ),

    _missing_node("NomadNodeDown", Kind.NODE_LOST),
    _missing_node("NomadNodeDisconnected", Kind.NODE_DISCONNECTED),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        needs="nodes or agent", severity=Severity.CRITICAL, only_if=when.are_most_clients_missing,
        begins=when.are_most_losses_confirmed, lasts=when.are_most_losses_uncleared, can_see=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        needs="nodes or agent", only_if=when.are_many_clients_missing, pending=when.at_once, min_age=600,
        can_see=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsIneligible", Topic.NODES, [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
        needs="nodes", wait=MAINTENANCE_SECONDS, only_if=when.is_half_in_maintenance, pending=when.at_once,
    ),
    AlertRow(
        "NomadDriverUnhealthy", Topic.NODES, [Kind.DRIVER_UNHEALTHY], about.node,
        needs="nodes", lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadNodeFailing", Topic.JOBS, [Kind.NODE_FAILING], about.node,
        needs="nodes and jobs", lasts=when.until_all_clear,
    ),

    AlertRow("NomadSchedulingStalled", Topic.JOBS, [Kind.SCHEDULING_STALLED], needs="jobs", lasts=when.until_all_clear),
    AlertRow(
        "NomadDependencyFailing", Topic.JOBS, DEPENDENCIES, about.dependency,
        needs="jobs", lasts=when.until_all_clear,
    ),
    _job("NomadJobDown", Kind.JOB_DOWN, lasts=when.until_all_clear_of(*_RUNS_NOWHERE)),
    _job(
        "NomadJobNotStarting", Kind.JOB_STARTING, Kind.JOB_FAULTY,
        lasts=when.until_all_clear_of(*_RUNS_NOWHERE, Kind.JOB_FAULTY),
    ),
    _job("NomadJobDegraded", Kind.JOB_DEGRADED),
    _job("NomadJobUnplaceable", Kind.JOB_UNPLACEABLE),
    AlertRow(
        "NomadDeploymentFailed", Topic.JOBS, [*_FAILED_DEPLOYMENTS, *_RUNS_NOWHERE, Kind.JOB_DEGRADED], about.job,
        needs="jobs", has_critical_twin=True, only_if=when.has_failed_deployment,
        lasts=when.until_all_clear_of(*_FAILED_DEPLOYMENTS),
    ),
    _job("NomadDeploymentStuck", Kind.DEPLOYMENT_STUCK),
    AlertRow(
        "NomadDeploymentAwaitsPromotion", Topic.JOBS, [Kind.DEPLOYMENT_WAITS], about.job,
        needs="jobs", lasts=when.until_all_clear,
    ),
    _job("NomadPeriodicJobFailed", Kind.PERIODIC_JOB_FAILED),
    _job("NomadPeriodicJobOverdue", Kind.PERIODIC_JOB_OVERDUE),
    _job("NomadBatchJobFailed", Kind.BATCH_JOB_FAILED),
    AlertRow(
        "NomadCriticalJobStopped", Topic.JOBS, [Kind.CRITICAL_JOB_STOPPED], about.job,
        needs="jobs", severity=Severity.CRITICAL, lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadJobsUnread", Topic.SERVERS, [Kind.JOBS_UNREAD, Kind.POLL_FAILING], about.unread_jobs,
        needs="jobs", look_back="1d", only_if=when.has_leader, pending=when.at_once, min_age=600,
    ),
    AlertRow(
        "NomadJobsIncomplete", Topic.JOBS, [Kind.JOBS_INCOMPLETE, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN],
        needs="jobs", wait=900, pending=when.at_once,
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
    needs="nothing else",
    min_age=600,
    lasts=when.until_worse_symptom_is_confirmed,
)
"""The alert about the problems for which no other alert stands. It waits, because most of them get such an alert."""

JUDGED_BY_PROMETHEUS = (
    RuleRow("NomadClientsNotPolled", needs="discovery and one scrape job", wait=135, offset=135, look_back="1d"),
    RuleRow("NomadExporterDown", needs="a scrape within the last day", severity="critical", wait=120, look_back="1d"),
    RuleRow("NomadExporterDown", needs="a scrape within the last day", wait=600, look_back="1d"),
    RuleRow("NomadExporterStalled", needs="nothing else", has_critical_twin=True, wait=120),
    RuleRow("NomadExportersDisagree", needs="exporters in one scrape job", wait=600),
    RuleRow("NomadExporterReloadFailed", needs="nothing else", wait=Kind.RELOAD_FAILED.value.wait),
    RuleRow("NomadVersionSkew", needs="agent", severity="info", wait=4 * 3600),
    RuleRow("NomadTaskRestarting", needs="telemetry", wait=300, offset=180),
    RuleRow("NomadTaskOutOfMemory", needs="telemetry", wait=0, look_back="1h"),
    RuleRow("NomadAllocationsQueued", needs="telemetry", wait=900, offset=780),
    RuleRow("NomadAllocationsPending", needs="telemetry", wait=900, offset=780),
    RuleRow("NomadAllocationsFailing", needs="telemetry", wait=600, latest_end=240, look_back="1d"),
    RuleRow("NomadAllocationsLost", needs="telemetry", severity="info", wait=0, look_back="15m"),
    RuleRow("NomadAllocationsUnknown", needs="telemetry", wait=600),
    RuleRow("NomadEvaluationsWaiting", needs="telemetry", wait=600),
    RuleRow("NomadNodeMemoryLow", needs="telemetry with node metrics", wait=600),
    RuleRow("NomadNodeDiskLow", needs="telemetry with node metrics", wait=600),
    RuleRow("NomadServerDiskSlow", needs="telemetry", wait=600, latest_end=540),
    RuleRow("NomadAgentOpenFilesHigh", needs="telemetry", wait=600),
    RuleRow("NomadTelemetryMissing", needs="telemetry and agent", wait=600),
    RuleRow("NomadTelemetryIncomplete", needs="telemetry and agent", wait=900),
)
"""The alerts whose rules decide alone."""

ALL_ROWS = (*ALERTS, OTHER_PROBLEM, *JUDGED_BY_PROMETHEUS)

LOOK_BACKS = {row.name: row.look_back for row in ALL_ROWS if row.look_back}
"""The ``look_back`` of each alert that has one. ``_side_effects.tpl`` of the Helm chart has a copy."""
