"""What the clients report about an allocation as time passes; pure functions.

A client counts as working until the servers mark its node as down or disconnected.
"""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model.jobs.specs import BATCH, Behavior
from nomad_sim.model.jobs.state import COMPLETE, FAILED, LOST, PENDING, RUNNING, Allocation
from nomad_sim.model.nodes import READY, Node
from nomad_sim.model.timing import Timing

STARTS = 3
"""Starts of a task that crashes until its allocation fails: the first one, and Nomad's two restarts."""


def advance(allocation: Allocation, job_type: str, node: Node, now: float, timing: Timing) -> Allocation:
    """Return a live allocation after its next change, if that is due."""
    if node.status != READY:
        return stop(allocation, now, LOST)
    # A drain lets batch jobs finish until its deadline.
    if node.is_draining and job_type != BATCH:
        return stop(allocation, now)
    if allocation.status == PENDING:
        return _advance_pending(allocation, now, timing)
    return _advance_running(allocation, job_type, now, timing)


def stop(allocation: Allocation, now: float, status: str = COMPLETE) -> Allocation:
    """Return the allocation after the servers have stopped it."""
    return replace(allocation, status=status, is_stopped=True, changed=now)


def restarts(allocation: Allocation, now: float, timing: Timing) -> int:
    """Return how often the task of an allocation was restarted."""
    crashes = int(_lifetime(allocation, now) / timing.restart_delay)
    by_behavior = {
        Behavior.RESTARTS: crashes,
        Behavior.CRASHES: min(crashes, STARTS - 1),
        Behavior.LEAKS: memory_kills(allocation, now, timing),
    }
    return by_behavior.get(allocation.behavior, 0)


def memory_kills(allocation: Allocation, now: float, timing: Timing) -> int:
    """Return how often the task of an allocation was killed for lack of memory."""
    if allocation.behavior is not Behavior.LEAKS:
        return 0
    return int(_lifetime(allocation, now) / timing.time_to_fill_memory)


def _lifetime(allocation: Allocation, now: float) -> float:
    end = now if allocation.is_live else allocation.changed
    return end - allocation.created


def _advance_pending(allocation: Allocation, now: float, timing: Timing) -> Allocation:
    age = now - allocation.created
    if allocation.behavior is Behavior.CRASHES:
        return _fail(allocation, now) if age >= STARTS * timing.restart_delay else allocation
    if allocation.behavior is Behavior.RESTARTS or age < timing.task_start:
        return allocation
    if allocation.behavior is Behavior.EXITS:
        return _fail(allocation, now)
    return replace(allocation, status=RUNNING, changed=now)


def _advance_running(allocation: Allocation, job_type: str, now: float, timing: Timing) -> Allocation:
    uptime = now - allocation.changed
    if allocation.behavior is Behavior.EXITS:
        return _fail(allocation, now)
    if job_type == BATCH:
        has_finished = allocation.behavior is Behavior.WORKS and uptime >= timing.batch_duration
        return replace(allocation, status=COMPLETE, changed=now) if has_finished else allocation
    if allocation.is_healthy is not None:
        return allocation
    if allocation.behavior is Behavior.FAILS_CHECK:
        return replace(allocation, is_healthy=False) if uptime >= timing.healthy_deadline else allocation
    return replace(allocation, is_healthy=True) if uptime >= timing.min_healthy_time else allocation


def _fail(allocation: Allocation, now: float) -> Allocation:
    return replace(allocation, status=FAILED, changed=now, is_healthy=bool(allocation.is_healthy))
