"""One round of the scheduler for one job: stop what is not wanted, and place what is missing; pure functions."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import replace

from nomad_sim.model.jobs import allocations, versions
from nomad_sim.model.jobs.specs import BATCH, SYSTEM, Reschedule
from nomad_sim.model.jobs.state import FAILED, Allocation, Job, Place, Task
from nomad_sim.model.nodes import Nodes
from nomad_sim.model.timing import Timing


def run_round(job: Job, nodes: Nodes, now: float, index: int, timing: Timing) -> Job:
    """Return the job after all that is due at ``now``; ``index`` is the index of this write."""
    if job.spec.is_template:
        return job
    job = _plan_replacements(replace(job, waits_since=None), now)
    job = _advance_allocations(job, nodes, now, timing)
    job = versions.watch_deployment(job, now, index, timing)
    return _stop_and_place(job, nodes, now)


def run_paused_round(job: Job, nodes: Nodes, now: float, index: int, timing: Timing) -> Job:
    """Return the job after a round in which tasks and deployments go on, but the scheduler's work only waits."""
    if job.spec.is_template:
        return job
    job = _advance_allocations(job, nodes, now, timing)
    if job.waits_since is None and _stop_and_place(_plan_replacements(job, now), nodes, now) != job:
        job = replace(job, waits_since=now)
    if job.deployment not in job.begun_deployments:
        return job
    return versions.watch_deployment(job, now, index, timing)


def _stop_and_place(job: Job, nodes: Nodes, now: float) -> Job:
    job = _stop_unwanted(job, now)
    job = _place_missing(job, nodes, now)
    return _update_next(job, nodes, now)


def is_at_rest(job: Job) -> bool:
    """Return whether a job stays as it is until a user or a node changes something."""
    is_steady = job.waits_since is None and all(map(allocations.is_steady, job.live))
    return is_steady and not (job.is_deploying or job.awaits_replacement or job.spec.schedule)


def after_change_of_nodes(job: Job) -> Job:
    """Return the job after any node has changed. Then a system job tries again wherever it has failed."""
    return replace(job, vacant_until={}) if job.spec.type == SYSTEM else job


def _plan_replacements(job: Job, now: float) -> Job:
    """Note the later replacement of each allocation that has failed in an earlier round. That moves no count."""

    def planned(allocation: Allocation) -> Allocation:
        is_due_later = job.vacant_until.get(allocation.place, math.inf) < math.inf
        if allocation.status != FAILED or allocation.is_stopped or allocation.is_replacement_planned:
            return allocation
        return replace(allocation, is_replacement_planned=True, changed=now) if is_due_later else allocation

    return replace(job, allocations=tuple(map(planned, job.allocations))) if job.awaits_replacement else job


def _advance_allocations(job: Job, nodes: Nodes, now: float, timing: Timing) -> Job:
    advanced = []
    vacant_until = dict(job.vacant_until)
    for before in job.allocations:
        if not before.is_live:
            advanced.append(before)
            continue
        after = allocations.advance(before, job.spec.type, nodes.get(before.node_id), now, timing)
        advanced.append(after)
        # Nomad does not replace the allocation of a batch job that a drain has stopped.
        is_replaced_at_once = after.is_stopped and not (after.is_migrated and job.spec.type == BATCH)
        if not after.is_live and not is_replaced_at_once:
            vacant_until[after.place] = now + _replacement_delay(job, after, timing)
    return replace(job, allocations=tuple(advanced), vacant_until=vacant_until)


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
    """Stop the allocations beyond the count, canaries without a future, and those that a promoted canary replaces."""
    newest = {each.place: each for each in job.live if not each.is_canary}

    def is_wanted(allocation: Allocation) -> bool:
        if job.spec.is_stopped:
            return False
        if allocation.is_canary:
            return allocation.version == job.version and not _has_failed_deployment(job)
        is_in_count = job.spec.type == SYSTEM or int(allocation.slot) < job.spec.group(allocation.group).count
        return is_in_count and newest[allocation.place] is allocation

    after = (allocations.stop(each, now) if each.is_live and not is_wanted(each) else each for each in job.allocations)
    return replace(job, allocations=tuple(after))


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
    if job.deployment is None or not job.is_deploying:
        return job
    if job.deployment.needs_promotion:
        return _place_canary(job, nodes, now)
    old = next((each for each in job.live if each.release != job.spec.release), None)
    new = [each for each in job.live if each.release == job.spec.release]
    if old is None or job.vacant_until or not all(each.is_healthy for each in new):
        return job
    placed = _place(job, old.place, nodes, now)
    return _stop_unwanted(placed, now)


def _place_canary(job: Job, nodes: Nodes, now: float) -> Job:
    """Place a canary beside an allocation of an older release, even if that allocation has failed for good."""
    wanted = [each for each in job.allocations if not each.is_stopped]
    canaries = (each for each in wanted if each.is_canary and each.version == job.version)
    if any(each.is_live or each.place in job.vacant_until for each in canaries):
        return job
    old = next((each for each in wanted if each.release != job.spec.release and not each.is_canary), None)
    return job if old is None else _place(job, old.place, nodes, now, is_canary=True)


def _place(job: Job, place: Place, nodes: Nodes, now: float, *, is_canary: bool = False) -> Job:
    """Return the job with a new allocation in ``place``, or with one more in the queue if no node has room."""
    name, slot = place
    group = job.spec.group(name)
    node_id = slot if job.spec.type == SYSTEM else _least_used_node(job, nodes)
    is_full = group.is_large and any(each.node_id == node_id for each in job.live)
    if node_id is None or group.is_too_big or is_full:
        return replace(job, queued=(*job.queued, name))
    id_ = job.uuid(f"allocation {len(job.allocations)} at {now}")
    new = Allocation(
        id_,
        name,
        slot,
        node_id,
        job.version,
        job.spec.release,
        tasks=tuple(Task(kind, group.behavior_in(slot, kind)) for kind in group.tasks),
        restart=group.restart,
        created=now,
        changed=now,
        watched_since=now,
        is_canary=is_canary,
        node_name=nodes[node_id].setup.name,
    )

    def linked(previous: Allocation) -> Allocation:
        # A new version of a batch job runs again, and replaces nothing that has ended.
        is_earlier_run = job.spec.type == BATCH and previous.version != job.version
        if previous.place != place or previous.next_id or is_canary or is_earlier_run:
            return previous
        # The failed allocation of a system job keeps its desired status.
        return replace(previous, next_id=id_, is_stopped=previous.is_stopped or job.spec.type != SYSTEM)

    return replace(job, allocations=(*map(linked, job.allocations), new))


def _least_used_node(job: Job, nodes: Nodes) -> str | None:
    used = Counter(allocation.node_id for allocation in job.live)
    return min((id_ for id_, node in nodes.items() if node.is_schedulable), key=lambda id_: used[id_], default=None)
