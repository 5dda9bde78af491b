"""When and how the room in a region is read. The read also judges the answers, so that no store is locked meanwhile.

A region is read at the start, and then after a change, but not while work is in motion. A deployment, a drain or a lost
client takes or frees room for a while. A result from such a time would begin or end a problem that the region does not
have afterwards. All times are Unix times by Nomad's clock.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from datetime import datetime

from nomad_exporter.drain.read.layout import Layout, read_whole_layout
from nomad_exporter.drain.room.model import MAX_CLIENTS, Exemption, Room
from nomad_exporter.drain.room.shortages import find_loss_shortages
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.endpoints.scheduler import MAY_SERVICES_PREEMPT
from nomad_exporter.jobs.read.model import DeploymentStatus, JobKey, Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobSession, is_denied
from nomad_exporter.jobs.read.source import list_indexes, specification_indexes
from nomad_exporter.nodes.judge.conditions import MISSING, NodeCondition
from nomad_exporter.nodes.judge.verdict import JudgedNode, JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session

PROGRESS_SECONDS = 600.0
"""A deployment that has not changed for this long is stuck, and no longer keeps a region from being judged."""

ARRIVAL_SECONDS = 60.0
"""How long a client that has become ready may need to detect its drivers, and to get the allocations that wait."""

WORK_SECONDS = 2 * 3600.0
"""How long maintenance may take. A region is not judged again within this time after a drain.

The same limit applies while a job with a shortage is being deployed, or lacks allocations.
"""

_IN_MOTION = (*MISSING, NodeCondition.DRAINING, NodeCondition.INITIALIZING)


def read_room(session: Session, options: JobOptions, jobs: Jobs, nodes: JudgedNodes, previous: Room) -> Room:
    """Judge a region whose newest ``jobs`` and ``nodes`` are calm. Send no request if the region is exempt."""
    fingerprint = find_fingerprint(jobs, nodes)
    exemption = find_exemption(nodes)
    if exemption:
        return Room(exemption=exemption, fingerprint=fingerprint)

    servers = JobSession(session, options)
    indexes = specification_indexes(jobs)
    known = {job: versions for (job, index), versions in previous.versions.items() if indexes.get(job) == index}
    layout = read_whole_layout(servers, nodes.answer, options.version, known)
    kept_versions = {(job, indexes[job]): versions for job, versions in known.items() if job in indexes}
    outdated_at = previous.outdated_at or session.began
    unchanged = replace(previous, exemption=None, failure=None, outdated_at=outdated_at, versions=kept_versions)
    if isinstance(layout, Failure):
        return replace(unchanged, failure=layout)
    nodes_now = read_node_list(session, None)
    if isinstance(nodes_now, Failure):
        return replace(unchanged, failure=nodes_now)
    if _have_nodes_changed(nodes, nodes_now) or _has_new_deployment(jobs, layout):
        return unchanged
    may_preempt = _read_preemption(servers)
    if isinstance(may_preempt, Failure):
        return replace(unchanged, failure=may_preempt)

    ephemeral = {node.id for node in nodes.listed if nodes.ephemeral.includes(node)}
    names = {judged.node.id: judged.node.name for judged in nodes.nodes}
    shortages = [
        each for each in find_loss_shortages(layout, ephemeral, may_preempt=may_preempt) if each.node_id in names
    ]
    return Room(
        shortages=shortages,
        names={each.node_id: names[each.node_id] for each in shortages},
        judged_at=session.began,
        fingerprint=fingerprint,
        versions=kept_versions,
    )


def _read_preemption(servers: JobSession) -> bool | Failure:
    """Return whether services may preempt. They may if the token or a proxy keeps the exporter from asking."""
    outcome = servers.get_from_leader(MAY_SERVICES_PREEMPT)
    is_hidden = is_denied(outcome) or (isinstance(outcome, Failure) and outcome.status == 404)
    return True if is_hidden else outcome


def _have_nodes_changed(before: JudgedNodes, now: Nodes) -> bool:
    old_states, new_states = (
        {(node.id, node.status, node.eligible, node.draining) for node in listed if not before.ephemeral.includes(node)}
        for listed in (before.listed, now.listed)
    )
    return old_states != new_states


def _has_new_deployment(jobs: Jobs, layout: Layout) -> bool:
    known = {(key, job.deployment.version) for key, job in jobs.by_key.items() if job.deployment}
    newest = (deployments[0] for deployments in layout.activity.deployments.values())
    return any(
        each.is_active and (each.job, each.job_version) not in known for each in newest if each.job in layout.jobs
    )


def find_fingerprint(jobs: Jobs, nodes: JudgedNodes) -> object:
    """Return a value that changes whenever a job, an allocation or a node does."""
    return list_indexes(jobs), nodes.listed, nodes.ephemeral


def find_exemption(nodes: JudgedNodes) -> Exemption | None:
    """Return why a region is not judged, or None if it is."""
    eligible = nodes.answer.eligible
    if len(eligible) > MAX_CLIENTS:
        return Exemption.TOO_LARGE
    if len(eligible) < 2 or all(nodes.ephemeral.includes(nodes.answer.by_id[node_id]) for node_id in eligible):
        return Exemption.TOO_SMALL
    return None


def is_calm(jobs: JudgedJobs, nodes: JudgedNodes, previous: Room, now: float) -> bool:
    """Return whether a read would show the region as it is between deployments, drains and losses."""
    if any(_is_away(judged, now) for judged in nodes.nodes if not nodes.ephemeral.includes(judged.node)):
        return False
    # Operators make a client ineligible before they drain it. With only two clients, the region would then be
    # exempt, and its shortage would seem to be repaired.
    ineligible = nodes.with_condition(NodeCondition.INELIGIBLE)
    if previous.shortages and find_exemption(nodes) and any(now - each.since < WORK_SECONDS for each in ineligible):
        return False
    short_jobs = {job for shortage in previous.shortages for job in shortage.needs}
    return not any(_is_changing(judged, short_jobs, now) for judged in (*jobs.tally.with_deployment, *jobs.not_ok))


def _is_away(judged: JudgedNode, now: float) -> bool:
    node = judged.node
    if judged.condition in _IN_MOTION:
        return True
    if judged.condition is NodeCondition.READY:
        return judged.is_since_exact and now - judged.since < ARRIVAL_SECONDS
    if not node.is_drained or node.last_drain is None:
        return False
    # Only Nomad knows when the drain has ended, because the drain may have moved the exporter itself.
    try:
        drained_at = datetime.fromisoformat(node.last_drain.updated_at).timestamp()
    except ValueError:
        return False
    return abs(now - drained_at) < WORK_SECONDS


def _is_changing(judged: JudgedJob, short_jobs: Container[JobKey], now: float) -> bool:
    deployment = judged.job.deployment
    if judged.job.key not in short_jobs:
        if deployment is None or deployment.status is not DeploymentStatus.RUNNING:
            return False
        return now - deployment.last_change < PROGRESS_SECONDS
    # The shortage of a job would seem to be over while the job has a smaller canary, or has crashed.
    if deployment and deployment.status not in (DeploymentStatus.FAILED, DeploymentStatus.ROLLED_BACK):
        return now - deployment.last_change < WORK_SECONDS
    lacks_allocations = any((group.running or 0) < (group.wanted or 0) for group in judged.job.groups)
    return lacks_allocations and now - judged.since < WORK_SECONDS
