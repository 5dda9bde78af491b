"""Run the scheduler on the leader of each region.

The scheduler draws no random numbers and appends nothing to the Raft log, so jobs do not change the course of a seed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from nomad_sim.model.jobs import catalogue, periodic, scheduler, store, versions
from nomad_sim.model.jobs.specs import Spec
from nomad_sim.model.jobs.state import Job
from nomad_sim.model.jobs.store import JobStore
from nomad_sim.model.timing import Timing
from nomad_sim.model.world import World

ROUNDS_TO_REST = 3
"""The rounds in which an allocation is placed, starts, and becomes healthy or completes."""


def start(world: World) -> None:
    """Start the recurring rounds of the scheduler, and garbage collection."""
    world.schedule(world.now + world.timing.scheduler_interval, lambda: _run_rounds(world))
    world.schedule(world.now + world.timing.gc_interval, lambda: _collect_garbage(world))


def write(world: World, region: str, jobs: Iterable[Job], timing: Timing | None = None) -> None:
    """Run a round of the scheduler for these jobs, and store them."""
    known = world.jobs[region]
    index = known.store.next_index
    nodes = world.nodes[region]
    run_round = scheduler.run_paused_round if known.is_paused else scheduler.run_round
    after = [run_round(job, nodes, world.now, index, timing or world.timing) for job in jobs]
    resting = {job.spec.key for job in after if scheduler.is_at_rest(job)}
    busy = (known.busy | {job.spec.key for job in after}) - resting
    world.put_jobs(region, replace(known, store=store.write(known.store, after), busy=busy))


def install(world: World, region: str, specs: Collection[Spec]) -> None:
    """Register new jobs, whose allocations start and become healthy at once."""
    at_once = replace(world.timing, task_start=0.0, min_healthy_time=0.0, batch_duration=0.0)
    index = world.jobs[region].store.next_index
    jobs = [versions.register(None, spec, world.now, index) for spec in specs]
    for _ in range(ROUNDS_TO_REST):
        write(world, region, jobs, at_once)
        jobs = [world.jobs[region].store.by_key[spec.key] for spec in specs]


def put_store(world: World, region: str, after: JobStore) -> None:
    """Replace the store of a region by one in which no job has new work."""
    known = world.jobs[region]
    world.put_jobs(region, replace(known, store=after, busy=known.busy & frozenset(after.by_key)))


def _writable_regions(world: World) -> set[str]:
    leaders = (agent for agent in world.servers() if agent.is_running and world.server(agent.name).is_leader)
    return {agent.setup.region for agent in leaders if not world.server(agent.name).raft.state_machine.is_hung}


def _run_rounds(world: World) -> None:
    for region in _writable_regions(world):
        _run_round(world, region)
    world.schedule(world.now + world.timing.scheduler_interval, lambda: _run_rounds(world))


def _run_round(world: World, region: str) -> None:
    """Schedule the jobs that are not at rest, or all jobs if a node has changed."""
    nodes_index = world.nodes_index(region)
    known = world.jobs[region]
    if nodes_index and not known.nodes_index:
        install(world, region, (*catalogue.STANDARD, catalogue.TRANSCODE.dispatch(world.now, 0)))
        known = world.jobs[region]
    jobs = [known.store.by_key[key] for key in sorted(known.busy)]
    if nodes_index != known.nodes_index:
        jobs = [scheduler.after_change_of_nodes(job) for _, job in sorted(known.store.by_key.items())]
        world.put_jobs(region, replace(known, nodes_index=nodes_index))
    write(world, region, (each for job in jobs for each in periodic.launch(known.store, job, world.now)))


def _collect_garbage(world: World) -> None:
    for region in _writable_regions(world):
        put_store(world, region, store.collect_garbage(world.jobs[region].store, world.now - world.timing.gc_threshold))
    world.schedule(world.now + world.timing.gc_interval, lambda: _collect_garbage(world))
