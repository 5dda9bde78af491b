"""The table of all alerts. ``make rules`` generates the rule of each alert that the exporter judges.

The exporter judges the alerts of ``ALERTS`` and ``OTHER_PROBLEM``, and Prometheus those of ``JUDGED_BY_PROMETHEUS``.
All times are in seconds, unless a field says otherwise.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from enum import StrEnum, auto
from typing import Literal, NamedTuple

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts import conditions as when
from nomad_exporter.problems.alerts import subjects as about
from nomad_exporter.problems.alerts import texts as say
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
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
    ROOM = auto()


_CAN_SEE: Mapping[Topic, CanSee] = {
    Topic.SERVERS: Context.can_see_servers,
    Topic.AGENTS: lambda *_: True,  # Even a failed poll says something about an agent.
    Topic.NODES: Context.can_see_nodes,
    Topic.JOBS: Context.can_see_jobs,
    Topic.ROOM: Context.can_see_room,
}


class Causes(NamedTuple):
    """The alerts that hold back a symptom in their own region."""

    names: tuple[str, ...]
    same: tuple[str, ...] = ()
    """The further labels that a cause and its symptom must both have, with equal values."""


@dataclass(frozen=True, slots=True, eq=False)
class RuleRow:
    """What the manual, ``init`` and the tests know about the rule of an alert."""

    name: str
    _: KW_ONLY
    needs: Needs
    severity: str = Severity.WARNING
    has_critical_twin: bool = False
    """Whether a second rule raises the alert as critical, with the same times."""

    wait: float = 0.0
    """How long the fault must last before the rule has a result. A ``for`` adds to this time.

    The exporter waits for this time. If Prometheus judges the alert, this only states what the expression does.
    """

    latest_end: float = 0.0
    """How long the alert outlasts its fault. If Prometheus judges the alert, this is the most that its ranges allow."""

    look_back: str = ""
    """How long the rule sees one fault, as a duration of Prometheus. It is empty if there is no limit."""

    @property
    def severities(self) -> Sequence[str]:
        """The severity of each rule that the row stands for."""
        return (self.severity, Severity.CRITICAL) if self.has_critical_twin else (self.severity,)


@dataclass(frozen=True, slots=True, eq=False)
class AlertRow(RuleRow):
    """An alert that the exporter judges.

    It begins when a problem of one of its ``kinds`` has lasted for the ``wait``. Without a ``wait``, it begins when the
    problem is confirmed. By default, it ends with the problem.
    """

    topic: Topic
    kinds: Sequence[Kind]
    subjects: Callable[[Problem, Context], Iterable[about.AlertSubject]] = about.region
    _: KW_ONLY
    texts: say.Texts = say.OF_PROBLEM
    fault: str = ""
    """The label ``nomad_fault``, unless the subject has its own."""

    only_if: when.Condition = when.always
    """Which problems of these kinds the alert is about. The answer must be equal for all problems of one subject."""

    begins: when.Beginning | None = None
    """What must hold beside the ``wait``, in the place of the problem's confirmation."""

    wait_at_start: float | None = None
    """A shorter ``wait`` for a fault that a new exporter finds at once, because the fault is probably older."""

    lasts: when.Condition = when.never
    """Whether the alert lasts although it has no problem now. The condition gets the last problem."""

    held_by: Sequence[Causes] = ()
    """The alert does not begin while one of these alerts is due. None of them may have a lower severity."""

    premise: Lack | None = None
    """What the alert may conclude from silence alone, so that a partner can refute it."""

    may_lose_region: bool = False
    """Whether a restarted exporter may not know the region. The held alert with the region then stands for both."""

    can_see: CanSee | None = None
    """What the exporter must see, if that differs from the topic."""

    def can_be_seen(self, context: Context, region: RegionKey) -> bool:
        """Return whether the exporter would notice the beginning and the end of such an alert in a region."""
        can_see = self.can_see or _CAN_SEE[self.topic]
        return can_see(context, region)


def _wait_of(kind: Kind) -> float:
    return kind.value.wait or 0.0


def _outage(name: str, kind: Kind, begins: when.Beginning, texts: say.Texts, *held_by: Causes) -> AlertRow:
    """Return a row whose alert waits as long as one kind, and lasts as long as the outage, whatever its kind."""
    return AlertRow(
        name,
        Topic.SERVERS,
        OUTAGES,
        needs="servers",
        severity=Severity.CRITICAL,
        texts=texts,
        fault=FaultyPart.SERVERS,
        wait=_wait_of(kind),
        begins=begins,
        lasts=when.until_all_clear_of(*OUTAGES),
        held_by=held_by,
        premise=Lack.LEADER,
        may_lose_region=True,
    )


def _missing_node(name: str, kind: Kind, *held_by: Causes) -> AlertRow:
    return AlertRow(
        name,
        Topic.NODES,
        [kind],
        about.node,
        needs="nodes",
        fault=FaultyPart.CLIENTS,
        begins=when.is_confirmed_without_hanging_leader,
        lasts=when.until_all_clear,
        held_by=held_by,
    )


def _job(
    name: str, *kinds: Kind, lasts: when.Condition = when.until_all_clear, held_by: Sequence[Causes] = ()
) -> AlertRow:
    """Return a row whose alert is critical for the jobs that are marked as critical."""
    return AlertRow(
        name, Topic.JOBS, kinds, about.job, needs="jobs", has_critical_twin=True, lasts=lasts, held_by=held_by
    )


def _of_same_job(*names: str) -> Causes:
    """Return the alerts that say more about the same fault of the same job."""
    return Causes(names, same=("severity", "nomad_fault", "nomad_namespace", "nomad_job"))


_SILENT = (Kind.AGENT_SILENT, Kind.CLIENT_SILENT)
_MISSING_CLIENTS = (*MISSING_NODES, *_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
_UNDISCOVERED = (Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING)
_RUNS_NOWHERE = (Kind.JOB_DOWN, Kind.JOB_STARTING)
_FAILED_DEPLOYMENTS = (Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK)

_SERVERS = FaultyPart.SERVERS
_CLIENTS = FaultyPart.CLIENTS

# NomadPollFailing and NomadRegionLost are never held back. If a partner refutes the premise of their cause, that cause
# does not fire, and these two are the only alerts about the fault.
_NO_LEADER = Causes(("NomadQuorumLost", "NomadNoLeader"))
_NO_WORKING_LEADER = Causes((*_NO_LEADER.names, "NomadLeaderHangs"))
_SAME_SERVER = Causes(("NomadAgentNotLive", "NomadLeaderContactLost", "NomadApplyLag"), same=("member",))
_ANY_SERVER = Causes((*_SAME_SERVER.names, "NomadServerFailed"), same=("nomad_fault",))
_ANY_CLIENT = Causes(("NomadNodeDown", "NomadNodeDisconnected"))
_JOB_RUNS_NOWHERE = _of_same_job("NomadJobDown", "NomadJobNotStarting")
_JOB_LACKS_ALLOCATIONS = _of_same_job(*_JOB_RUNS_NOWHERE.names, "NomadJobDegraded")

# fmt: off
SERVER_NOT_LIVE = AlertRow(
    "NomadAgentNotLive", Topic.AGENTS, [Kind.AGENT_SILENT], about.silent_agent,
    needs="agent", texts=say.NOT_LIVE, only_if=when.may_be_dead, begins=when.has_stayed_silent,
    lasts=when.is_still_missed, premise=Lack.LEADER,
)

CLIENT_NOT_LIVE = replace(SERVER_NOT_LIVE, kinds=[Kind.CLIENT_SILENT])
"""The same alert for a client. It is judged apart, because a missing voter is no reason to doubt a client."""

CLIENTS_UNREACHABLE = AlertRow(
    "NomadClientsUnreachable", Topic.AGENTS, [Kind.CLIENT_UNREACHABLE, *_SILENT], about.each_client,
    needs="nodes and agent", texts=say.CLIENTS_UNREACHABLE, only_if=when.is_unreachable,
    wait=540, begins=when.would_be_lost_if_dead, can_see=Context.can_see_nodes,
)

_CERTIFICATE = AlertRow(
    "NomadCertificateExpiring", Topic.AGENTS, [Kind.CERTIFICATE_EXPIRING], about.agent,
    needs="agent with HTTPS", wait=_wait_of(Kind.CERTIFICATE_EXPIRING),
)

_EXPORTER_CERTIFICATE = AlertRow(
    "NomadExporterCertificateExpiring", Topic.AGENTS, [Kind.EXPORTER_CERTIFICATE_EXPIRING], about.known_region,
    needs="nothing else", wait=_wait_of(Kind.EXPORTER_CERTIFICATE_EXPIRING), may_lose_region=True,
)

OF_OUTAGES = (
    _outage("NomadQuorumLost", Kind.QUORUM_LOST, when.has_lost_quorum, say.QUORUM_LOST),
    # The exporter has started during an outage, and does not know that its silent agents are servers.
    AlertRow(
        "NomadQuorumLost", Topic.SERVERS, [Kind.AGENT_SILENT], about.unknown_servers,
        needs="servers", severity=Severity.CRITICAL, texts=say.NEVER_ANSWERED, fault=_SERVERS, wait=120,
        lasts=when.awaits_alert_about_outage, premise=Lack.READY_AGENT, may_lose_region=True,
        can_see=_CAN_SEE[Topic.AGENTS],
    ),
    _outage("NomadNoLeader", Kind.NO_LEADER, when.is_leaderless, say.NO_LEADER, Causes(("NomadQuorumLost",))),
    _outage("NomadLeaderHangs", Kind.LEADER_HANGS, when.has_kept_hanging, say.LEADER_HANGS),
    AlertRow(
        "NomadTwoLeaders", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        needs="servers", severity=Severity.CRITICAL, texts=say.TWO_LEADERS, only_if=when.has_two_leaders,
        wait=_wait_of(Kind.SERVERS_CONFLICT), latest_end=120,
    ),
)
"""The critical alerts with the topic ``SERVERS``. The rules hold them for a day instead of three hours."""

OF_SERVERS = (
    AlertRow(
        "NomadConflictingViews", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        needs="servers", texts=say.CONFLICTING_VIEWS, wait=_wait_of(Kind.SERVERS_CONFLICT),
        begins=when.has_no_second_leader, held_by=[Causes(("NomadTwoLeaders",))],
    ),
    # The alert lasts until the next election, because this fault keeps returning.
    AlertRow(
        "NomadLeaderFlapping", Topic.SERVERS, [Kind.LEADER_FLAPPING],
        needs="servers", texts=say.LEADER_FLAPPING, wait=_wait_of(Kind.LEADER_FLAPPING), latest_end=600,
        held_by=[_NO_LEADER],
    ),
    AlertRow(
        "NomadNoFailureTolerance", Topic.SERVERS, [Kind.NO_TOLERANCE],
        needs="servers", texts=say.NO_FAILURE_TOLERANCE, fault=_SERVERS, wait=1200, can_see=when.can_count_voters,
        held_by=[_NO_LEADER, _ANY_SERVER],
    ),
    AlertRow(
        "NomadVotersMissing", Topic.SERVERS, [Kind.VOTERS_MISSING],
        needs="servers", texts=say.VOTERS_MISSING, fault=_SERVERS, wait=_wait_of(Kind.VOTERS_MISSING),
        wait_at_start=240, begins=when.has_had_its_own_wait, held_by=[_NO_LEADER, _ANY_SERVER],
    ),
    AlertRow(
        "NomadServerFailed", Topic.SERVERS, [Kind.SERVERS_FAILED], about.failed_members,
        needs="servers", texts=say.SERVER_FAILED, fault=_SERVERS, wait=_wait_of(Kind.SERVERS_FAILED),
        held_by=[_NO_LEADER, _SAME_SERVER], can_see=Context.has_leader,
    ),
    AlertRow(
        "NomadServersNotConverging", Topic.SERVERS, [Kind.GOSSIP_DIVERGES],
        needs="servers", texts=say.NOT_CONVERGING, fault=_SERVERS, wait=_wait_of(Kind.GOSSIP_DIVERGES),
        held_by=[_NO_LEADER, _ANY_SERVER],
    ),
    AlertRow(
        "NomadRegionLost", Topic.SERVERS, [Kind.REGION_LOST], about.lost_regions,
        needs="servers of another region", texts=say.REGION_LOST, wait=_wait_of(Kind.REGION_LOST), wait_at_start=120,
        can_see=Context.has_leader,
    ),
    SERVER_NOT_LIVE,
    CLIENT_NOT_LIVE,
    AlertRow(
        "NomadLeaderContactLost", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        needs="servers", texts=say.LEADER_CONTACT_LOST, fault=_SERVERS, only_if=when.lacks_leader_or_vote,
        begins=when.is_confirmed_without_outage, lasts=when.until_all_clear, held_by=[_NO_LEADER],
        can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadApplyLag", Topic.AGENTS, [Kind.AGENT_NOT_READY], about.agent,
        needs="servers", texts=say.APPLY_LAG, fault=_SERVERS, only_if=when.lags,
        begins=when.is_confirmed_without_hanging_leader, lasts=when.until_all_clear, held_by=[_NO_LEADER],
        can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipUnhealthy", Topic.AGENTS, [Kind.GOSSIP_UNHEALTHY], about.agent,
        needs="agent", texts=say.GOSSIP_UNHEALTHY, wait=_wait_of(Kind.GOSSIP_UNHEALTHY),
        held_by=[_NO_LEADER, _SAME_SERVER], can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipEncryptionOff", Topic.AGENTS, [Kind.GOSSIP_UNENCRYPTED], about.agent,
        needs="servers", texts=say.GOSSIP_UNENCRYPTED, fault=_SERVERS, wait=_wait_of(Kind.GOSSIP_UNENCRYPTED),
        can_see=Context.can_see_servers,
    ),
)

OF_ACCESS = (
    # The alert lasts until the alerts that it inhibits have ended.
    AlertRow(
        "NomadAllPollsFailing", Topic.AGENTS, [Kind.POLL_FAILING], about.known_region,
        needs="agent", severity=Severity.CRITICAL, texts=say.ALL_POLLS_FAILING, only_if=when.is_in_unreadable_region,
        latest_end=120, premise=Lack.READY_AGENT, may_lose_region=True,
    ),
    AlertRow(
        "NomadPollFailing", Topic.AGENTS, [Kind.POLL_FAILING, *_UNDISCOVERED], about.failed_polls,
        needs="agent", texts=say.POLL_FAILING, only_if=when.is_poll_of_live_agent,
        wait=_wait_of(Kind.POLL_FAILING), wait_at_start=120, may_lose_region=True,
    ),
    CLIENTS_UNREACHABLE,
    AlertRow(
        "NomadAclOff", Topic.AGENTS, [Kind.ACL_OFF], about.agent,
        needs="agent", texts=say.ACL_OFF, wait=_wait_of(Kind.ACL_OFF),
    ),
    _CERTIFICATE,
    replace(_CERTIFICATE, severity=Severity.CRITICAL, only_if=when.is_urgent),
    _EXPORTER_CERTIFICATE,
    replace(_EXPORTER_CERTIFICATE, severity=Severity.CRITICAL, only_if=when.is_urgent),
    AlertRow(
        "NomadExporterTokenExpiring", Topic.AGENTS, [Kind.TOKEN_EXPIRING, Kind.JOBS_TOKEN_EXPIRING],
        needs="nothing else", texts=say.TOKEN_EXPIRING, wait=_wait_of(Kind.TOKEN_EXPIRING),
    ),
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, [Kind.NOT_DISCOVERED, Kind.AGENTS_REFUSED], about.empty_regions,
        needs="discovery", severity=Severity.CRITICAL, texts=say.NOT_DISCOVERED, wait=120, premise=Lack.LEADER,
    ),
    AlertRow(
        "NomadDiscoveryFailing", Topic.AGENTS, _UNDISCOVERED, about.failing_regions,
        needs="discovery", texts=say.DISCOVERY_FAILING, wait=_wait_of(Kind.DISCOVERY_FAILING),
    ),
    AlertRow(
        "NomadSeedsDown", Topic.AGENTS, [Kind.DISCOVERY_FAILING], about.regions_without_seed,
        needs="discovery", texts=say.SEEDS_DOWN, wait=1200,
    ),
    AlertRow(
        "NomadAgentsRefused", Topic.AGENTS, [Kind.AGENTS_REFUSED], about.refusals,
        needs="discovery", texts=say.AGENTS_REFUSED, wait=_wait_of(Kind.AGENTS_REFUSED),
    ),
)

OF_NODES_AND_SERVICES = (
    _missing_node("NomadNodeDown", Kind.NODE_LOST),
    _missing_node("NomadNodeDisconnected", Kind.NODE_DISCONNECTED, Causes(("NomadNodeDown",), same=("agent",))),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        needs="nodes or agent", severity=Severity.CRITICAL, texts=say.CLIENTS_NOT_READY, fault=_CLIENTS,
        only_if=when.are_most_clients_missing, begins=when.are_most_losses_confirmed,
        lasts=when.are_most_losses_uncleared, held_by=[_NO_WORKING_LEADER], premise=Lack.LEADER,
        can_see=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsNotReady", Topic.NODES, _MISSING_CLIENTS, about.clients,
        needs="nodes or agent", texts=say.CLIENTS_NOT_READY, fault=_CLIENTS, only_if=when.are_many_clients_missing,
        wait=600, lasts=when.are_most_clients_missing, held_by=[_NO_WORKING_LEADER, _ANY_CLIENT], premise=Lack.LEADER,
        can_see=when.can_count_clients,
    ),
    AlertRow(
        "NomadClientsIneligible", Topic.NODES, [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
        needs="nodes", texts=say.CLIENTS_INELIGIBLE, only_if=when.is_half_in_maintenance, wait=MAINTENANCE_SECONDS,
    ),
    AlertRow(
        "NomadDriverUnhealthy", Topic.NODES, [Kind.DRIVER_UNHEALTHY], about.driver,
        needs="nodes", texts=say.DRIVER_UNHEALTHY, fault=FaultyPart.DRIVERS, lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadNodeFailing", Topic.JOBS, [Kind.NODE_FAILING], about.node,
        needs="nodes and jobs", fault=_CLIENTS, lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadSchedulingStalled", Topic.JOBS, [Kind.SCHEDULING_STALLED],
        needs="jobs", fault=FaultyPart.SCHEDULER, lasts=when.until_all_clear, held_by=[_NO_WORKING_LEADER],
    ),
    AlertRow(
        "NomadDependencyFailing", Topic.JOBS, DEPENDENCIES, about.dependency,
        needs="jobs", lasts=when.until_all_clear,
    ),
    # A job that does not start and then fails has one fault.
    _job(
        "NomadJobDown", Kind.JOB_DOWN,
        lasts=when.until_all_clear_of(*_RUNS_NOWHERE), held_by=[_of_same_job("NomadJobNotStarting")],
    ),
    _job(
        "NomadJobNotStarting", Kind.JOB_STARTING, Kind.JOB_FAULTY,
        lasts=when.until_all_clear_of(*_RUNS_NOWHERE, Kind.JOB_FAULTY),
    ),
    _job("NomadJobDegraded", Kind.JOB_DEGRADED, held_by=[_JOB_RUNS_NOWHERE]),
    _job("NomadJobUnplaceable", Kind.JOB_UNPLACEABLE, held_by=[_JOB_LACKS_ALLOCATIONS]),
    AlertRow(
        "NomadDeploymentFailed", Topic.JOBS, [*_FAILED_DEPLOYMENTS, *_RUNS_NOWHERE, Kind.JOB_DEGRADED], about.job,
        needs="jobs", has_critical_twin=True, only_if=when.has_failed_deployment,
        lasts=when.until_all_clear_of(*_FAILED_DEPLOYMENTS), held_by=[_JOB_LACKS_ALLOCATIONS],
    ),
)

JOBS_UNREAD = AlertRow(
    "NomadJobsUnread", Topic.SERVERS, [Kind.JOBS_UNREAD, Kind.POLL_FAILING], about.unread_jobs,
    needs="jobs", look_back="1d", only_if=when.has_leader, wait=_wait_of(Kind.JOBS_UNREAD),
    held_by=[_NO_WORKING_LEADER], premise=Lack.JOBS,
)

OF_RUNS = (
    _job("NomadPeriodicJobFailed", Kind.PERIODIC_JOB_FAILED),
    _job("NomadPeriodicJobOverdue", Kind.PERIODIC_JOB_OVERDUE),
    _job("NomadBatchJobFailed", Kind.BATCH_JOB_FAILED),
    AlertRow(
        "NomadCriticalJobStopped", Topic.JOBS, [Kind.CRITICAL_JOB_STOPPED], about.job,
        needs="jobs", severity=Severity.CRITICAL, lasts=when.until_all_clear,
    ),
    _job("NomadDeploymentStuck", Kind.DEPLOYMENT_STUCK, held_by=[_JOB_LACKS_ALLOCATIONS]),
    AlertRow(
        "NomadDeploymentAwaitsPromotion", Topic.JOBS, [Kind.DEPLOYMENT_WAITS], about.job,
        needs="jobs", lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadNoRoomForLoss", Topic.ROOM, [Kind.NO_ROOM_FOR_CRITICAL_JOB],
        needs="jobs", texts=say.NO_ROOM_FOR_LOSS, lasts=when.until_all_clear,
    ),
    AlertRow(
        "NomadJobsIncomplete", Topic.JOBS, [Kind.JOBS_INCOMPLETE, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN],
        needs="jobs", texts=say.JOBS_INCOMPLETE, wait=900, held_by=[_NO_WORKING_LEADER],
    ),
)
# fmt: on

ALERTS = (*OF_OUTAGES, *OF_SERVERS, *OF_ACCESS, *OF_NODES_AND_SERVICES, *OF_RUNS, JOBS_UNREAD)
"""Each part is one group of rules. Keep the alerts of one notification in one part, so that they end together."""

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
    texts=say.OTHER_PROBLEM,
    wait=600,
    begins=when.is_confirmed,
    lasts=when.until_worse_symptom_is_confirmed,
)
"""The alert about the problems for which no other alert stands. It waits, because most of them get such an alert."""

_RECENT_SCRAPE: Needs = "a scrape within the last day"

JUDGED_BY_PROMETHEUS = (
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, severity="critical", wait=180, look_back="1d"),
    RuleRow("NomadExporterDown", needs=_RECENT_SCRAPE, look_back="1d"),
    RuleRow("NomadServerExportersDown", needs=_RECENT_SCRAPE, severity="critical", wait=180, look_back="1d"),
    RuleRow("NomadExporterStalled", needs="nothing else", has_critical_twin=True),
    RuleRow("NomadClientsNotPolled", needs="discovery and one scrape job", wait=75, look_back="1d"),
    RuleRow("NomadExportersDisagree", needs="exporters in one scrape job"),
    RuleRow("NomadExporterReloadFailed", needs="nothing else"),
    RuleRow("NomadVersionSkew", needs="agent", severity="info"),
    RuleRow("NomadTaskRestarting", needs="telemetry"),
    RuleRow("NomadTaskOutOfMemory", needs="telemetry", look_back="1h"),
    RuleRow("NomadAllocationsQueued", needs="telemetry", wait=780),
    RuleRow("NomadAllocationsPending", needs="telemetry", wait=780),
    RuleRow("NomadAllocationsFailing", needs="telemetry", latest_end=180, look_back="70m"),
    RuleRow("NomadEvaluationsWaiting", needs="telemetry"),
    RuleRow("NomadNodeMemoryLow", needs="telemetry with node metrics"),
    RuleRow("NomadNodeDiskLow", needs="telemetry with node metrics"),
    RuleRow("NomadServerDiskSlow", needs="telemetry", latest_end=360),
    RuleRow("NomadAgentOpenFilesHigh", needs="telemetry"),
    RuleRow("NomadTelemetryMissing", needs="telemetry and agent"),
)
"""The alerts whose rules decide alone."""

ALL_ROWS = (*ALERTS, OTHER_PROBLEM, *JUDGED_BY_PROMETHEUS)

LOOK_BACKS = {row.name: row.look_back for row in ALL_ROWS if row.look_back}
"""The ``look_back`` of each alert that has one. ``_side_effects.tpl`` of the Helm chart has a copy."""
