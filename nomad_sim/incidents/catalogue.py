"""All incidents, in the order in which they are listed."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_sim.incidents import access, clients, failures, maintenance, nodes, outages, storage, workloads
from nomad_sim.incidents.scenario import Incident

_ALL = (
    failures.LEADER_KILLED,
    outages.QUORUM_LOST,
    failures.FOLLOWER_CUT_OFF,
    failures.SERVER_FAILED_AND_BACK,
    maintenance.SERVER_REPLACED,
    clients.CLIENT_CUT_OFF,
    clients.CLIENT_CUT_OFF_ACL,
    nodes.CLIENT_DISCONNECTED,
    nodes.CLIENT_REPLACED,
    nodes.CLIENT_INELIGIBLE,
    nodes.CLIENT_UNREACHABLE,
    nodes.DRIVER_UNHEALTHY,
    failures.AGENT_FROZEN,
    access.TOKEN_REVOKED,
    access.CERTIFICATE_EXPIRED,
    outages.REGION_LOST,
    maintenance.ROLLING_RESTART,
    outages.FULL_RESTART,
    access.GOSSIP_ENCRYPTION_OFF,
    maintenance.VERSION_SKEW,
    failures.LEADER_BLACKHOLED,
    failures.UNSTABLE_NETWORK,
    failures.SERVER_OVERLOADED,
    storage.DISK_FULL,
    storage.STATE_MACHINE_HUNG,
    access.ACL_OFF,
    maintenance.SECOND_CLUSTER,
    workloads.SERVICE_DOWN,
    workloads.CHECKS_FAIL,
    workloads.DEPLOYMENT_FAILS,
    workloads.JOB_DOES_NOT_FIT,
    workloads.NO_ROOM_FOR_LOSS,
    workloads.TASK_CRASHES,
    workloads.TASK_OUT_OF_MEMORY,
    workloads.SCHEDULER_PAUSED,
    workloads.TELEMETRY_FILTERED,
)

INCIDENTS: Mapping[str, Incident] = {incident.name: incident for incident in _ALL}
"""All incidents by name."""
