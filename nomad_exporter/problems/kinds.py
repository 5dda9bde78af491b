"""The kinds of problems, a closed list, with the usual severity and the title of each kind."""

from __future__ import annotations

from enum import Enum, StrEnum, auto
from typing import NamedTuple


class Severity(StrEnum):
    """How bad a problem is, the worst first."""

    CRITICAL = auto()
    WARNING = auto()
    UNKNOWN = auto()
    """Something that should be known is not."""

    NOTICE = auto()
    """Nothing is impaired, but somebody may have to act."""


class KindRow(NamedTuple):
    """The usual severity of a kind, and its titles.

    A title is a clause. ``{names}`` and ``{count}`` stand for whom the problems are about, and ``{regions}`` for their
    regions. ``{place}`` becomes `` in REGIONS`` if the reader could think of another region, and is empty otherwise.
    """

    severity: Severity
    of_one: str
    of_several: str = ""
    """Empty if ``of_one`` also fits several problems."""

    def template(self, *, is_plural: bool, is_first: bool) -> str:
        """Return a title with its placeholders. ``is_first`` says that the title begins a sentence."""
        template = self.of_several if is_plural and self.of_several else self.of_one
        # The capital is set before a name is filled in, because a name must keep its case.
        return template[0].upper() + template[1:] if is_first else template


_CRITICAL, _WARNING, _UNKNOWN, _NOTICE = Severity


class Kind(Enum):
    """What is wrong. Among problems of the same severity, this is the order of the list."""

    SERVERS_CONFLICT = KindRow(_CRITICAL, "servers of {regions} contradict each other")
    QUORUM_LOST = KindRow(_CRITICAL, "cluster {regions} has no quorum", "clusters {regions} have no quorum")
    LEADER_HANGS = KindRow(_CRITICAL, "the leader of {regions} hangs", "the leaders of {regions} hang")
    # If no poll succeeds, the servers may well have a leader that the exporter cannot see.
    NO_LEADER = KindRow(_CRITICAL, "cluster {regions} has no known leader", "clusters {regions} have no known leader")
    NO_TOLERANCE = KindRow(
        _WARNING, "cluster {regions} cannot lose another server", "clusters {regions} cannot lose another server"
    )
    CLUSTER_DEGRADED = KindRow(_WARNING, "cluster {regions} is degraded", "clusters {regions} are degraded")
    CLUSTER_UNKNOWN = KindRow(
        _UNKNOWN,
        "it is unknown whether cluster {regions} can lose a server",
        "it is unknown whether clusters {regions} can lose a server",
    )
    # A case of ``CLUSTER_UNKNOWN`` with a title of its own.
    SERVERS_LEFT_OUT = KindRow(
        _UNKNOWN,
        "the exporter monitors too few servers to judge cluster {regions}",
        "the exporter monitors too few servers to judge clusters {regions}",
    )

    NOT_DISCOVERED = KindRow(_UNKNOWN, "the exporter cannot list the agents of cluster {regions}")
    # The agent is a server, or its role is not known.
    AGENT_SILENT = KindRow(_WARNING, "{names} does not respond{place}", "{names} do not respond{place}")
    NODE_LOST = KindRow(_WARNING, "client {names} is lost{place}", "{count} clients are lost{place}")
    NODE_DISCONNECTED = KindRow(
        _WARNING, "client {names} is disconnected{place}", "{count} clients are disconnected{place}"
    )
    CLIENT_SILENT = KindRow(_WARNING, "client {names} does not respond{place}", "{count} clients do not respond{place}")
    AGENT_NOT_READY = KindRow(_WARNING, "{names} is not ready{place}", "{names} are not ready{place}")
    DRIVER_UNHEALTHY = KindRow(
        _WARNING, "client {names} has an unhealthy driver{place}", "{count} clients have an unhealthy driver{place}"
    )
    CLIENT_UNREACHABLE = KindRow(
        _WARNING, "the exporter cannot reach client {names}{place}", "the exporter cannot reach {count} clients{place}"
    )
    AGENT_UNKNOWN = KindRow(
        _UNKNOWN, "the state of {names} is unknown{place}", "the state of {count} agents is unknown{place}"
    )
    NODE_UNKNOWN = KindRow(
        _UNKNOWN, "client {names} has an unknown status{place}", "{count} clients have an unknown status{place}"
    )

    SCHEDULING_STALLED = KindRow(_WARNING, "work waits for the scheduler of {regions}")

    CRITICAL_JOB_STOPPED = KindRow(
        _CRITICAL, "the critical job {names} does not run{place}", "the critical jobs {names} do not run{place}"
    )
    JOB_DOWN = KindRow(_CRITICAL, "job {names} is down{place}", "jobs {names} are down{place}")
    JOB_STARTING = KindRow(_WARNING, "job {names} does not run yet{place}", "{count} jobs do not run yet{place}")
    JOB_DEGRADED = KindRow(_WARNING, "job {names} is degraded{place}", "{count} jobs are degraded{place}")
    DEPLOYMENT_FAILING = KindRow(
        _WARNING, "the deployment of {names} fails{place}", "the deployments of {count} jobs fail{place}"
    )
    DEPLOYMENT_STUCK = KindRow(
        _WARNING, "the deployment of {names} is stuck{place}", "the deployments of {count} jobs are stuck{place}"
    )
    JOB_UNPLACEABLE = KindRow(_WARNING, "job {names} finds no client{place}", "{count} jobs find no client{place}")
    BATCH_JOB_FAILED = KindRow(_WARNING, "job {names} has failed{place}", "{count} jobs have failed{place}")
    PERIODIC_JOB_FAILED = KindRow(
        _WARNING, "the periodic job {names} has failed{place}", "{count} periodic jobs have failed{place}"
    )
    PERIODIC_JOB_OVERDUE = KindRow(
        _WARNING, "the periodic job {names} is overdue{place}", "{count} periodic jobs are overdue{place}"
    )
    JOB_FAULTY = KindRow(_WARNING, "job {names} needs attention{place}", "{count} jobs need attention{place}")

    DISCOVERY_FAILING = KindRow(_WARNING, "discovery may miss agents of {regions}")
    AGENTS_REFUSED = KindRow(_WARNING, "the exporter may not contact agents of {regions}")
    NODE_ID_SHARED = KindRow(_WARNING, "machines of {regions} share a node ID")
    NODES_UNREAD = KindRow(_UNKNOWN, "the state of nodes{place} is unknown")
    JOBS_UNREAD = KindRow(_UNKNOWN, "the state of jobs{place} is unknown")
    JOBS_INCOMPLETE = KindRow(_WARNING, "jobs{place} are read only in part")
    JOB_UNREAD = KindRow(
        _UNKNOWN, "the state of job {names} is unknown{place}", "the state of {count} jobs is unknown{place}"
    )
    CHECKS_UNKNOWN = KindRow(_UNKNOWN, "the results of service checks{place} are unknown")
    TOKEN_EXCESS = KindRow(_NOTICE, "clients of {regions} receive a token that may do too much")
    POLL_FAILING = KindRow(_NOTICE, "polls of {names} fail{place}")

    DEPLOYMENT_WAITS = KindRow(
        _NOTICE, "the deployment of {names} waits{place}", "the deployments of {count} jobs wait{place}"
    )
    JOB_ROLLED_BACK = KindRow(_NOTICE, "job {names} was rolled back{place}", "{count} jobs were rolled back{place}")
    JOB_DEPLOYING = KindRow(_NOTICE, "job {names} is being deployed{place}", "{count} jobs are being deployed{place}")
    NODE_INELIGIBLE = KindRow(_NOTICE, "client {names} is ineligible{place}", "{count} clients are ineligible{place}")
    NODE_DRAINING = KindRow(_NOTICE, "client {names} is draining{place}", "{count} clients are draining{place}")

    AGENTS_LEFT_OUT = KindRow(_NOTICE, "the exporter monitors only a part of {regions}")
    NODES_NOT_MONITORED = KindRow(_NOTICE, "nodes{place} are not monitored")
    JOBS_NOT_MONITORED = KindRow(_NOTICE, "jobs{place} are not monitored")
    CHECKS_NOT_MONITORED = KindRow(_NOTICE, "not all service checks{place} are monitored")

    @property
    def label(self) -> str:
        """The value of the label ``kind``."""
        # Other exporters may monitor the other servers. Queries that join their answers need one label for both kinds.
        kind = Kind.CLUSTER_UNKNOWN if self is Kind.SERVERS_LEFT_OUT else self
        return kind.name.lower()


OUTAGES = (Kind.QUORUM_LOST, Kind.LEADER_HANGS, Kind.NO_LEADER)
"""The kinds in which a region has no leader that works."""

NOT_MONITORED = (Kind.NODES_NOT_MONITORED, Kind.JOBS_NOT_MONITORED, Kind.CHECKS_NOT_MONITORED)
"""The notices that limit what "nothing is wrong" means. Whoever reassures must mention them."""
