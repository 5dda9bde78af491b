"""The kinds of problems, a closed list. A kind needs its row here, a finder, and an alert in ``alerts/rows/``."""

from __future__ import annotations

from enum import Enum

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.problems.traits import (
    ANY_NUMBER,
    BY_EVIDENCE,
    NEVER,
    Area,
    Impact,
    KindRow,
    ProblemState,
    SymptomGroup,
)

REBOOT = 210.0
"""The seconds for which an agent may be silent: three minutes for a reboot, and the time for the next poll."""

_SERVERS = (Area.SERVERS,)
_CLIENTS = (Area.CLIENTS,)
_MACHINES = (Area.SERVERS, Area.CLIENTS)
_JOBS = (Area.JOBS,)
_ALL = tuple(Area)
_NONE = ()


class Kind(Enum):
    """What is wrong. Among problems of the same state or the same symptom group, the worse kind comes first."""

    # fmt: off
    SERVERS_CONFLICT = KindRow(
        ProblemState.CRITICAL, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadConflictingViews",
        of_one="servers of {regions} contradict each other", of_several="",
    )
    QUORUM_LOST = KindRow(
        ProblemState.CRITICAL, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=30, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadQuorumLost",
        of_one="cluster {regions} has no quorum", of_several="clusters {regions} have no quorum",
    )
    LEADER_HANGS = KindRow(
        ProblemState.CRITICAL, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=105, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadLeaderHangs",
        of_one="the leader of {regions} hangs", of_several="the leaders of {regions} hang",
    )
    # If no poll succeeds, the servers may well have a leader that the exporter cannot see.
    NO_LEADER = KindRow(
        ProblemState.CRITICAL, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=105, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadNoLeader",
        of_one="cluster {regions} has no known leader", of_several="clusters {regions} have no known leader",
    )
    NO_TOLERANCE = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadNoFailureTolerance",
        of_one="cluster {regions} cannot lose another server",
        of_several="clusters {regions} cannot lose another server",
    )
    CLUSTER_DEGRADED = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.CLUSTER,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="cluster {regions} is degraded", of_several="clusters {regions} are degraded",
    )
    CLUSTER_UNKNOWN = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _SERVERS, SymptomGroup.CLUSTER,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="it is unknown whether cluster {regions} can lose a server",
        of_several="it is unknown whether clusters {regions} can lose a server",
    )

    PROBLEMS_UNKNOWN = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _ALL, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.BLIND, alert="NomadExporterStalled",
        of_one="the exporter cannot tell what is wrong{place}", of_several="",
    )
    NOT_DISCOVERED = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _ALL, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.BLIND, alert="NomadDiscoveryFailing",
        of_one="the exporter cannot list the agents of cluster {regions}", of_several="",
    )
    # The agent is a server, or its role is not known.
    AGENT_SILENT = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.AGENT,
        wait=REBOOT, normal_starts=3, impact=Impact.DOWN, alert="NomadAgentNotLive",
        of_one="{names} does not respond{place}", of_several="{names} do not respond{place}",
    )
    NODE_LOST = KindRow(
        ProblemState.WARNING, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.NODE,
        wait=BY_EVIDENCE, normal_starts=3, impact=Impact.PARTIAL, alert="NomadNodeDown",
        of_one="client {names} is lost{place}", of_several="{count} clients are lost{place}",
    )
    NODE_DISCONNECTED = KindRow(
        ProblemState.WARNING, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.NODE,
        wait=BY_EVIDENCE, normal_starts=3, impact=Impact.PARTIAL, alert="NomadNodeDisconnected",
        of_one="client {names} is disconnected{place}", of_several="{count} clients are disconnected{place}",
    )
    CLIENT_SILENT = KindRow(
        ProblemState.WARNING, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.AGENT,
        wait=REBOOT, normal_starts=3, impact=Impact.DOWN, alert="NomadAgentNotLive",
        of_one="client {names} does not respond{place}", of_several="{count} clients do not respond{place}",
    )
    AGENT_NOT_READY = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.AGENT,
        wait=105, normal_starts=3, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="{names} is not ready{place}", of_several="{names} are not ready{place}",
    )
    DRIVER_UNHEALTHY = KindRow(
        ProblemState.WARNING, FaultyPart.DRIVERS, _CLIENTS, SymptomGroup.ALONE,
        wait=REBOOT, normal_starts=3, impact=Impact.PARTIAL, alert="NomadDriverUnhealthy",
        of_one="client {names} has an unhealthy driver{place}",
        of_several="{count} clients have an unhealthy driver{place}",
    )
    # After this wait, Nomad has replaced the failed allocations once, so it shows which jobs stay broken.
    NODE_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.ALONE,
        wait=85, normal_starts=2, impact=Impact.PARTIAL, alert="NomadNodeFailing",
        of_one="client {names} cannot start allocations{place}",
        of_several="{count} clients cannot start allocations{place}",
    )
    CLIENT_UNREACHABLE = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _CLIENTS, SymptomGroup.AGENT,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadClientsUnreachable",
        of_one="the exporter cannot reach client {names}{place}",
        of_several="the exporter cannot reach {count} clients{place}",
    )
    AGENT_UNKNOWN = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _SERVERS, SymptomGroup.AGENT,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="the state of {names} is unknown{place}", of_several="the state of {count} agents is unknown{place}",
    )
    NODE_UNKNOWN = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _CLIENTS, SymptomGroup.NODE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="client {names} has an unknown status{place}",
        of_several="{count} clients have an unknown status{place}",
    )

    SCHEDULING_STALLED = KindRow(
        ProblemState.WARNING, FaultyPart.SCHEDULER, _JOBS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadSchedulingStalled",
        of_one="work waits for the scheduler of {regions}", of_several="",
    )
    VAULT_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.VAULT, _JOBS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadDependencyFailing",
        of_one="jobs{place} have failed because of Vault", of_several="",
    )
    REGISTRY_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.REGISTRY, _JOBS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadDependencyFailing",
        of_one="jobs{place} have failed because of their registry", of_several="",
    )
    CSI_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.CSI, _JOBS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadDependencyFailing",
        of_one="jobs{place} cannot get their volumes", of_several="",
    )

    CRITICAL_JOB_STOPPED = KindRow(
        ProblemState.CRITICAL, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=55, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadCriticalJobStopped",
        of_one="the critical job {names} does not run{place}", of_several="the critical jobs {names} do not run{place}",
    )
    JOB_DOWN = KindRow(
        ProblemState.CRITICAL, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.DOWN, alert="NomadJobDown",
        of_one="job {names} is down{place}", of_several="jobs {names} are down{place}",
    )
    JOB_STARTING = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.DOWN, alert="NomadJobNotStarting",
        of_one="job {names} does not run yet{place}", of_several="{count} jobs do not run yet{place}",
    )
    JOB_DEGRADED = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadJobDegraded",
        of_one="job {names} is degraded{place}", of_several="{count} jobs are degraded{place}",
    )
    DEPLOYMENT_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadDeploymentFailed",
        of_one="the deployment of {names} fails{place}", of_several="the deployments of {count} jobs fail{place}",
    )
    DEPLOYMENT_STUCK = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadDeploymentStuck",
        of_one="the deployment of {names} is stuck{place}",
        of_several="the deployments of {count} jobs are stuck{place}",
    )
    JOB_UNPLACEABLE = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadJobUnplaceable",
        of_one="job {names} finds no client{place}", of_several="{count} jobs find no client{place}",
    )
    BATCH_JOB_FAILED = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadBatchJobFailed",
        of_one="job {names} has failed{place}", of_several="{count} jobs have failed{place}",
    )
    PERIODIC_JOB_FAILED = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=2, impact=Impact.PARTIAL, alert="NomadPeriodicJobFailed",
        of_one="the periodic job {names} has failed{place}", of_several="{count} periodic jobs have failed{place}",
    )
    PERIODIC_JOB_OVERDUE = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadPeriodicJobOverdue",
        of_one="the periodic job {names} is overdue{place}", of_several="{count} periodic jobs are overdue{place}",
    )
    JOB_FAULTY = KindRow(
        ProblemState.WARNING, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadJobNotStarting",
        of_one="job {names} needs attention{place}", of_several="{count} jobs need attention{place}",
    )

    LEADER_FLAPPING = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadLeaderFlapping",
        of_one="cluster {regions} keeps changing its leader",
        of_several="clusters {regions} keep changing their leaders",
    )
    VOTERS_MISSING = KindRow(
        ProblemState.NOTICE, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=1200, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadVotersMissing",
        of_one="cluster {regions} has fewer voters than planned",
        of_several="clusters {regions} have fewer voters than planned",
    )
    SERVERS_FAILED = KindRow(
        ProblemState.NOTICE, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadServerFailed",
        of_one="gossip reports failed servers in {regions}", of_several="",
    )
    GOSSIP_DIVERGES = KindRow(
        ProblemState.NOTICE, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=900, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadServersNotConverging",
        of_one="servers of {regions} know different members", of_several="",
    )
    GOSSIP_UNHEALTHY = KindRow(
        ProblemState.NOTICE, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=900, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadGossipUnhealthy",
        of_one="{names} misses gossip probes{place}", of_several="{names} miss gossip probes{place}",
    )
    REGION_LOST = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=300, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadRegionLost",
        of_one="servers of {regions} have lost another region", of_several="",
    )

    CERTIFICATE_EXPIRING = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadCertificateExpiring",
        of_one="the certificate of {names} needs renewal{place}",
        of_several="the certificates of {count} agents need renewal{place}",
    )
    GOSSIP_UNENCRYPTED = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadGossipEncryptionOff",
        of_one="{names} does not encrypt its gossip{place}", of_several="{names} do not encrypt their gossip{place}",
    )
    ACL_OFF = KindRow(
        ProblemState.WARNING, FaultyPart.SERVERS, _SERVERS, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadAclOff",
        of_one="{names} has ACLs disabled{place}", of_several="{count} agents have ACLs disabled{place}",
    )
    EXPORTER_CERTIFICATE_EXPIRING = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadExporterCertificateExpiring",
        of_one="the exporter's certificate for {regions} needs renewal", of_several="",
    )
    TOKEN_EXPIRING = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=60, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadExporterTokenExpiring",
        of_one="the exporter's token for {regions} needs renewal", of_several="",
    )
    JOBS_TOKEN_EXPIRING = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=60, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadExporterTokenExpiring",
        of_one="the jobs token for {regions} needs renewal", of_several="",
    )
    RELOAD_FAILED = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=120, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadExporterReloadFailed",
        of_one="the exporter for {regions} could not load its changed configuration", of_several="",
    )

    DISCOVERY_FAILING = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _MACHINES, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadDiscoveryFailing",
        of_one="discovery may miss agents of {regions}", of_several="",
    )
    DISCOVERY_IGNORED = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _ALL, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.BLIND, alert="NomadOtherProblem",
        of_one="discovery of {regions} was asked for, but is off", of_several="",
    )
    AGENTS_REFUSED = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _MACHINES, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadAgentsRefused",
        of_one="the exporter may not send its token to agents of {regions}", of_several="",
    )
    NODE_ID_SHARED = KindRow(
        ProblemState.WARNING, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadOtherProblem",
        of_one="machines of {regions} share a node ID", of_several="",
    )
    NODES_UNREAD = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _CLIENTS, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.BLIND, alert="NomadOtherProblem",
        of_one="the state of nodes{place} is unknown", of_several="",
    )
    # These waits are longer than the first reads of a large region.
    JOBS_UNREAD = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _JOBS, SymptomGroup.ALONE,
        wait=900, normal_starts=ANY_NUMBER, impact=Impact.BLIND, alert="NomadJobsUnread",
        of_one="the state of jobs{place} is unknown", of_several="",
    )
    JOBS_INCOMPLETE = KindRow(
        ProblemState.WARNING, FaultyPart.MONITORING, _JOBS, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadJobsIncomplete",
        of_one="jobs{place} are read only in part", of_several="",
    )
    JOB_UNREAD = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _JOBS, SymptomGroup.JOB,
        wait=780, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadJobsIncomplete",
        of_one="the state of job {names} is unknown{place}", of_several="the state of {count} jobs is unknown{place}",
    )
    CHECKS_UNKNOWN = KindRow(
        ProblemState.UNKNOWN, FaultyPart.MONITORING, _JOBS, SymptomGroup.ALONE,
        wait=600, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadJobsIncomplete",
        of_one="the results of service checks{place} are unknown", of_several="",
    )
    TOKEN_EXCESS = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert=None,
        of_one="clients of {regions} receive a token that may do too much", of_several="",
    )
    POLL_FAILING = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _SERVERS, SymptomGroup.ALONE,
        wait=300, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadPollFailing",
        of_one="polls of {names} fail{place}", of_several="",
    )

    NO_ROOM_FOR_CRITICAL_JOB = KindRow(
        ProblemState.NOTICE, FaultyPart.CAPACITY, _CLIENTS, SymptomGroup.ALONE,
        wait=3600, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert="NomadNoRoomForLoss",
        of_one="the loss of a client would leave a critical job of {regions} without room", of_several="",
    )
    NO_ROOM_FOR_LOSS = KindRow(
        ProblemState.NOTICE, FaultyPart.CAPACITY, _CLIENTS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.RISK, alert=None,
        of_one="the loss of a client would leave a service of {regions} without room", of_several="",
    )
    DEPLOYMENT_WAITS = KindRow(
        ProblemState.NOTICE, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadDeploymentAwaitsPromotion",
        of_one="the deployment of {names} waits{place}", of_several="the deployments of {count} jobs wait{place}",
    )
    JOB_ROLLED_BACK = KindRow(
        ProblemState.NOTICE, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadDeploymentFailed",
        of_one="job {names} was rolled back{place}", of_several="{count} jobs were rolled back{place}",
    )
    JOB_DEPLOYING = KindRow(
        ProblemState.NOTICE, FaultyPart.JOB, _JOBS, SymptomGroup.JOB,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert=None,
        of_one="job {names} is being deployed{place}", of_several="{count} jobs are being deployed{place}",
    )
    NODE_INELIGIBLE = KindRow(
        ProblemState.NOTICE, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadClientsIneligible",
        of_one="client {names} is ineligible{place}", of_several="{count} clients are ineligible{place}",
    )
    NODE_DRAINING = KindRow(
        ProblemState.NOTICE, FaultyPart.CLIENTS, _CLIENTS, SymptomGroup.ALONE,
        wait=BY_EVIDENCE, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert="NomadClientsIneligible",
        of_one="client {names} is draining{place}", of_several="{count} clients are draining{place}",
    )

    AGENTS_LEFT_OUT = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _MACHINES, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert=None,
        of_one="the exporter monitors only a part of {regions}", of_several="",
    )
    SERVERS_NOT_MONITORED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _SERVERS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.NOT_MONITORED, alert=None,
        of_one="the other servers{place} are not monitored", of_several="",
    )
    NODES_NOT_MONITORED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _CLIENTS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.NOT_MONITORED, alert=None,
        of_one="nodes{place} are not monitored", of_several="",
    )
    JOBS_NOT_MONITORED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _JOBS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.NOT_MONITORED, alert=None,
        of_one="jobs{place} are not monitored", of_several="",
    )
    CHECKS_NOT_MONITORED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _JOBS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.NOT_MONITORED, alert=None,
        of_one="not all service checks{place} are monitored", of_several="",
    )
    ROOM_NOT_JUDGED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _CLIENTS, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.PARTIAL, alert=None,
        of_one="room for the loss of a client is not judged{place}", of_several="",
    )
    CERTIFICATES_NOT_MONITORED = KindRow(
        ProblemState.NOTICE, FaultyPart.MONITORING, _NONE, SymptomGroup.ALONE,
        wait=NEVER, normal_starts=ANY_NUMBER, impact=Impact.NOT_MONITORED, alert=None,
        of_one="certificates for RPC{place} are not monitored", of_several="",
    )
    # fmt: on

    # Every key of a problem has a kind, and an enum's own hash function is written in Python.
    __hash__ = object.__hash__

    @property
    def label(self) -> str:
        """The value of the label ``kind``."""
        return self.name.lower()

    @property
    def rank(self) -> int:
        """The position among all kinds. The worst kind has the rank 0."""
        return _RANKS[self]


_RANKS = {kind: rank for rank, kind in enumerate(Kind)}

OUTAGES = (Kind.QUORUM_LOST, Kind.LEADER_HANGS, Kind.NO_LEADER)
"""The kinds in which a region has no leader that works."""

SHORT_OF_SERVERS = (Kind.NO_TOLERANCE, Kind.CLUSTER_DEGRADED)
"""The kinds in which a region has a leader, but too few healthy servers."""

SILENCES = (Kind.AGENT_SILENT, Kind.CLIENT_SILENT, Kind.CLIENT_UNREACHABLE)
"""The kinds in which an agent does not respond."""

MISSING_NODES = (Kind.NODE_LOST, Kind.NODE_DISCONNECTED)
"""The kinds in which a node that should work sends no heartbeats."""

DEPENDENCIES = (Kind.VAULT_FAILING, Kind.REGISTRY_FAILING, Kind.CSI_FAILING)
"""The kinds about a service outside Nomad, of which only the errors of jobs are known."""

BLIND = tuple(kind for kind in Kind if kind.value.impact is Impact.BLIND)
NOT_MONITORED = tuple(kind for kind in Kind if kind.value.impact is Impact.NOT_MONITORED)
