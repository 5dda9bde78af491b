"""One round of the scheduler for one job: stop what is not wanted, and place what is missing; pure functions."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import replace

from nomad_sim.model.jobs import tasks, versions
from nomad_sim.model.jobs.specs import SYSTEM, Reschedule
from nomad_sim.model.jobs.state import FAILED, RUNNING, Allocation, Job, Place
from nomad_sim.model.nodes import Nodes
from nomad_sim.model.timing import Timing


def run_round(job: Job, nodes: Nodes, now: float, index: int, timing: Timing) -> Job:
    """Return the job after all that is due at ``now``; ``index`` is the index of this write."""
    if job.spec.is_template:
        return job
    job = _advance_tasks(job, nodes, now, timing)
    job = versions.watch_deployment(job, now, index, timing)
    job = _stop_unwanted(job, now)
    job = _place_missing(job, nodes, now)
    return _update_next(job, nodes, now)


def is_at_rest(job: Job) -> bool:
    """Return whether a job stays as it is until a user or a node changes something."""
    is_deploying = job.deployment is not None and job.deployment.status == RUNNING
    is_undecided = any(allocation.is_healthy is None for allocation in job.live)
    return not (is_deploying or is_undecided or job.awaits_replacement or job.spec.schedule)


def _advance_tasks(job: Job, nodes: Nodes, now: float, timing: Timing) -> Job:
    allocations = []
    vacant_until = dict(job.vacant_until)
    for before in job.allocations:
        after = tasks.advance(before, job.spec.type, nodes[before.node_id], now, timing) if before.is_live else before
        allocations.append(after)
        if before.is_live and not after.is_live and not after.is_stopped:
            vacant_until[after.place] = now + _replacement_delay(job, after, timing)
    return replace(job, allocations=tuple(allocations), vacant_until=vacant_until)


def _replacement_delay(job: Job, ended: Allocation, timing: Timing) -> float:
    """Return the seconds until an allocation that has ended by itself is replaced; infinity for never."""
    is_of_failed_deployment = _has_failed_deployment(job) and ended.version == job.version
    if ended.status != FAILED or is_of_failed_deployment:
        return math.inf
    delays = {Reschedule.AT_ONCE: 0.0, Reschedule.LATER: timing.reschedule_delay, Reschedule.NEVER: math.inf}
    return delays[job.spec.group(ended.group).reschedule]


def _has_failed_deployment(job: Job) -> bool:
    return job.deployment is not None and job.deployment.status == FAILED


def _stop_unwanted(job: Job, now: float) -> Job:
    """Stop the allocations beyond the count, canaries of older versions, and those that a promoted canary replaces."""
    newest = {each.place: each for each in job.live if not each.is_canary}

    def is_wanted(allocation: Allocation) -> bool:
        if job.spec.is_stopped:
            return False
        if allocation.is_canary:
            return allocation.version == job.version
        is_in_count = job.spec.type == SYSTEM or int(allocation.slot) < job.spec.group(allocation.group).count
        return is_in_count and newest[allocation.place] is allocation

    allocations = (tasks.stop(each, now) if each.is_live and not is_wanted(each) else each for each in job.allocations)
    return replace(job, allocations=tuple(allocations))


def _wanted_places(job: Job, nodes: Nodes) -> list[Place]:
    if job.spec.is_stopped:
        return []
    if job.spec.type == SYSTEM:
        return [(group.name, id_) for group in job.spec.groups for id_, node in nodes.items() if node.is_schedulable]
    return [(group.name, str(number)) for group in job.spec.groups for number in range(group.count)]


def _place_missing(job: Job, nodes: Nodes, now: float) -> Job:
    vacant_until = {place: time for place, time in job.vacant_until.items() if time > now}
    taken = {*vacant_until, *(each.place for each in job.live if not each.is_canary)}
    job = replace(job, vacant_until=vacant_until, queued=())
    for place in _wanted_places(job, nodes):
        if place not in taken:
            job = _place(job, place, nodes, now)
    return job


def _update_next(job: Job, nodes: Nodes, now: float) -> Job:
    """Replace one allocation of an older release, or place a canary beside it, if all newer ones are healthy."""
    deployment = job.deployment
    if deployment is None or deployment.status != RUNNING or job.vacant_until:
        return job
    old = next((each for each in job.live if each.release != job.spec.release), None)
    new = [each for each in job.live if each.release == job.spec.release]
    if old is None or not all(each.is_healthy for each in new):
        return job
    if deployment.needs_promotion:
        return job if any(each.is_canary for each in new) else _place(job, old.place, nodes, now, is_canary=True)
    placed = _place(job, old.place, nodes, now)
    return _stop_unwanted(placed, now)


def _place(job: Job, place: Place, nodes: Nodes, now: float, *, is_canary: bool = False) -> Job:
    """Return the job with a new allocation in ``place``, or with one more in the queue if no node has room."""
    name, slot = place
    group = job.spec.group(name)
    node_id = slot if job.spec.type == SYSTEM else _least_used_node(job, nodes)
    if node_id is None or group.is_too_big:
        return replace(job, queued=(*job.queued, name))
    id_ = job.uuid(f"allocation {len(job.allocations) + sum(job.collected.values())}")
    behavior = group.behavior_in(slot)
    new = Allocation(
        id_,
        name,
        slot,
        node_id,
        job.version,
        job.spec.release,
        behavior,
        now,
        now,
        is_canary=is_canary,
        node_name=nodes[node_id].setup.name,
    )

    def linked(previous: Allocation) -> Allocation:
        if previous.place != place or previous.next_id or is_canary:
            return previous
        return replace(previous, next_id=id_, is_stopped=True)

    return replace(job, allocations=(*map(linked, job.allocations), new))


def _least_used_node(job: Job, nodes: Nodes) -> str | None:
    used = Counter(allocation.node_id for allocation in job.live)
    return min((id_ for id_, node in nodes.items() if node.is_schedulable), key=lambda id_: used[id_], default=None)
