"""One read of the room in a region. It also judges the answers, so that no store is locked meanwhile."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.drain.read.layout import Layout, read_whole_layout
from nomad_exporter.drain.room.shortages import find_loss_shortages
from nomad_exporter.drain.room.subject import Room
from nomad_exporter.drain.room.timing import find_exemption, find_marks
from nomad_exporter.jobs.read.endpoints.scheduler import MAY_SERVICES_PREEMPT
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobSession, is_denied
from nomad_exporter.jobs.read.source import specification_indexes
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session


def read_room(session: Session, options: JobOptions, jobs: Jobs, nodes: JudgedNodes, previous: Room) -> Room:
    """Judge a region whose newest ``jobs`` and ``nodes`` are calm. Send no request if the region is exempt."""
    marks = find_marks(jobs, nodes)
    exemption = find_exemption(nodes)
    if exemption:
        return Room(exemption=exemption, marks=marks)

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
        marks=marks,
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
