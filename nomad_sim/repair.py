"""The repair of all faults at once, and the faults of nodes and jobs that still need it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from nomad_sim.faults import EXPORTER_TOKEN, ConflictError, inject, server_problems
from nomad_sim.model import gossip
from nomad_sim.model.agents import Agent, State
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.job_operations import JobOperator
from nomad_sim.model.jobs.catalogue import STANDARD, SUBMITTED, TRANSCODE
from nomad_sim.model.jobs.specs import Spec
from nomad_sim.model.jobs.state import FAILED
from nomad_sim.model.jobs.store import JobStore
from nomad_sim.runtime import ClusterServer
from nomad_sim.setup import Setup

RETRY_SECONDS = 0.25
"""Seconds between two attempts at the repairs that need a leader."""


async def repair_everything(server: ClusterServer) -> None:
    """End every fault. The nodes and jobs of a region are repaired as soon as that region has a leader.

    If another program has taken the port of an agent, repair the rest, and then raise ConflictError.
    """
    with suppress(LookupError):  # Without ACLs, there is no token.
        server.restore_token(EXPORTER_TOKEN)
    await _restore_members(server)
    conflicts = []
    for setup in server.monitored:
        try:
            for name in _repairs(server.cluster.world.agents[setup.full_name], setup):
                await inject(server, setup.full_name, name)
        except ConflictError as error:
            conflicts.append(error)
    for region in server.cluster.world.jobs:
        _repair_nodes_and_jobs(server.cluster, region)
    if conflicts:
        raise conflicts[0]


async def _restore_members(server: ClusterServer) -> None:
    """Remove the server of a second cluster. Take back removed agents, except for servers that were replaced."""
    size = server.setups[0].bootstrap_expect
    foreign = [setup for setup in server.setups if setup.server and setup.bootstrap_expect != size]
    for setup in server.monitored:
        if setup in foreign:
            await server.remove(setup.full_name)
    # A server that was replaced has been gone for longer than a server that is still missed.
    for setup in reversed(server.removed):
        peers = [peer for peer in server.monitored if peer.server and peer.region == setup.region]
        is_missed = len(peers) < size and setup not in foreign
        if is_missed or not setup.server:
            server.take_back(setup.full_name)


def _repairs(agent: Agent, initial: Setup) -> Iterator[str]:
    """Yield the keys of ``FAULTS`` that repair an agent. A healthy agent is not restarted."""
    yield "heal"
    if agent.state is State.DEAD:
        yield "start"
    if agent.state is State.PAUSED:
        yield "resume"
    is_leaving = agent.server is not None and agent.server.gossip.local_member.status == gossip.LEAVING
    if is_leaving or server_problems(agent) or agent.setup != initial:
        yield "restart"
    if agent.client:
        yield "start-docker"
        yield "unblock-http"


def _repair_nodes_and_jobs(cluster: Cluster, region: str) -> None:
    """Make each node of a region eligible, and repair its jobs. While there is no leader, try again later."""
    world = cluster.world
    jobs = JobOperator(world, region)
    try:
        jobs.purge(*(spec.key for spec in SUBMITTED))
    except LookupError:
        world.schedule(world.now + RETRY_SECONDS, lambda: _repair_nodes_and_jobs(cluster, region))
        return
    for node in world.nodes[region].values():
        if not node.eligible:
            cluster.set_eligibility(node.setup.full_name, eligible=True)
    jobs.set_paused(is_paused=False)
    # A region without clients has no jobs, and must not get any.
    if jobs.store.by_key:
        jobs.repair()
        # The newest run may be about to fail, or may have failed and been collected.
        jobs.dispatch(TRANSCODE.key)


def faults_of_nodes_and_jobs(server: ClusterServer) -> Iterator[str]:
    """Yield a text for each fault of a monitored client's node, of a scheduler, or of a job."""
    world = server.cluster.world
    monitored = {setup.id for setup in server.monitored}
    for region, jobs in world.jobs.items():
        for node_id, node in world.nodes[region].items():
            if node_id in monitored and not node.eligible:
                yield f"{node.setup.full_name}: ineligible"
        if jobs.is_paused:
            yield "the scheduler is paused"
        # A region without clients has no jobs.
        broken = [spec for spec in STANDARD if jobs.store.by_key and _is_broken(spec, jobs.store)]
        broken += [spec for spec in SUBMITTED if spec.key in jobs.store.by_key]
        if broken:
            yield f"broken or changed jobs: {', '.join(str(spec.key) for spec in broken)}"


def _is_broken(standard: Spec, store: JobStore) -> bool:
    """Return whether a standard job is gone, differs in more than its release, or has a newest run that failed."""
    job = store.by_key.get(standard.key)
    if job is None or replace(job.spec, release=standard.release) != standard:
        return True
    newest_runs = store.runs_of(standard.key)[-1:] if standard.is_parameterized else ()
    return any(allocation.status == FAILED for run in newest_runs for allocation in run.allocations)
