"""What the troubles of a job's allocations mean at a certain time, and which of them is the job's cause."""

from __future__ import annotations

import math
from collections.abc import Iterable
from itertools import chain

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.texts import describe_trouble, format_time
from nomad_exporter.jobs.judge.verdict import Diagnosis
from nomad_exporter.jobs.read.model import DeploymentStatus, Group, Job
from nomad_exporter.jobs.read.troubles import DEFAULT_HEALTHY_DEADLINE, PLANNING_GRACE, Phase, Trouble
from nomad_exporter.jobs.states import JobState

NEW_VERSION_SECONDS = 600.0
"""If a task begins to fail within so many seconds of a new version, the message mentions that version."""

RESTART_DELAYED = "the restart policy delays the next start"


def troubles_of(job: Job, groups: Iterable[Group]) -> list[Trouble]:
    """Return the troubles of these groups, except those that were over before the job's last change."""
    return [trouble for group in groups for trouble in group.troubles if not _is_over(trouble, group, job)]


def _is_over(trouble: Trouble, group: Group, job: Job) -> bool:
    if trouble.last_change >= job.submitted or trouble.phase in (Phase.STARTING, Phase.AWAITING_REPLACEMENT):
        return False
    # Until its canaries are promoted, a new version replaces no allocation that has ended.
    return trouble.phase is Phase.RUNNING or not group.canaries


def crash_loops(job: Job, now: float) -> list[Trouble]:
    """Return the troubles of the allocations in which a task is crash-looping."""
    loops = [trouble for group in job.groups if group.wanted != 0 for trouble in group.troubles]
    loops = [trouble for trouble in loops if now < trouble.loop_until]
    if job.deployment and job.deployment.status is DeploymentStatus.FAILED:
        # Nomad replaces no allocation of a failed deployment, whatever it had planned.
        return [trouble for trouble in loops if trouble.phase in (Phase.RUNNING, Phase.STARTING)]
    return loops


def diagnose_loops(loops: list[Trouble]) -> Diagnosis:
    """Return the state and the cause of a job with these crash loops."""
    # The loop is chosen by its names, and not by its age. Nomad forgets old events, so the known beginning of a loop
    # moves with each crash, and two loops would take turns as the cause.
    trouble = min(loops, key=lambda loop: (loop.cause is Cause.UNKNOWN, loop.group, loop.task, loop.cause))
    subject = "crash loop of a canary" if trouble.is_canary else "crash loop"
    cause = describe_trouble(trouble)
    diagnosis = Diagnosis(JobState.CRASH_LOOPING, f"{subject}: {cause}" if cause else subject, trouble)
    return diagnosis.adding(mention_restart(trouble))


def mention_restart(trouble: Trouble) -> str:
    """Say until when Nomad has postponed the restart of a task, if it has."""
    if not trouble.postponed_until:
        return ""
    return f"{RESTART_DELAYED} until {format_time(trouble.postponed_until)}"


def failed_starts(job: Job, now: float) -> list[Trouble]:
    """Return the troubles of the allocations that have waited too long for their start."""
    return [trouble for trouble in troubles_of(job, job.groups) if now >= _start_expected_by(trouble)]


def is_replacement_near(job: Job, loops: list[Trouble], now: float) -> bool:
    """Return whether a job that Nomad calls dead may still get a replacement for a failed allocation.

    Nomad calls a job dead from the failure of its last allocation until the replacement is planned.
    """
    is_planned = any(now < _status_expected_by(trouble) for group in job.groups for trouble in group.troubles)
    return is_planned or any(loop.phase is Phase.GONE for loop in loops)


def _status_expected_by(trouble: Trouble) -> float:
    return trouble.last_change + PLANNING_GRACE if trouble.phase is Phase.AWAITING_REPLACEMENT else 0.0


def next_change(job: Job, now: float) -> float:
    """Return the time at which the same troubles may mean something else."""
    troubles = (trouble for group in job.groups for trouble in group.troubles)
    deadlines = (
        (trouble.loop_until, _start_expected_by(trouble), _status_expected_by(trouble)) for trouble in troubles
    )
    times = chain.from_iterable(deadlines)
    return min((time for time in times if time > now), default=math.inf)


def _start_expected_by(trouble: Trouble) -> float:
    if trouble.phase is not Phase.STARTING:
        return math.inf
    if trouble.postponed_until:
        return trouble.last_change
    wait = trouble.cause.row.start_wait
    return trouble.last_change + (wait.normal if wait else DEFAULT_HEALTHY_DEADLINE)


def most_telling(troubles: Iterable[Trouble]) -> Trouble | None:
    """Return the trouble that best explains a fault: the one that began last, among those with a known cause."""
    return max(troubles, key=_how_telling, default=None)


def _how_telling(trouble: Trouble) -> tuple[bool, float, str, str]:
    return trouble.cause is not Cause.UNKNOWN, trouble.began, trouble.group, trouble.task


def why_queued(job: Job, queued: list[Group]) -> Trouble:
    """Return the cause for which these groups wait for a client: what has evicted them, or else what is lacking."""
    evictions = [trouble for trouble in troubles_of(job, queued) if trouble.cause.row.is_eviction]
    # Nomad does not move the allocations of system and sysbatch jobs to other nodes. So the drain or the loss of one
    # node cannot be the reason why an allocation is queued on another node.
    if job.type in ("system", "sysbatch"):
        evictions = [trouble for trouble in evictions if trouble.cause is Cause.PREEMPTED]
    eviction = most_telling(evictions)
    group = next((group for group in queued if group.placement_reason), queued[0])
    placement = group.placement_trouble
    if eviction and eviction.cause is Cause.STOPPED:
        return eviction.with_placement(placement)
    return eviction or placement


def why_disconnected(disconnected: list[Group]) -> Trouble:
    """Return the cause of these groups, which have allocations on disconnected clients."""
    troubles = (trouble for group in disconnected for trouble in group.troubles)
    known = most_telling(trouble for trouble in troubles if trouble.cause is Cause.NODE_DISCONNECTED)
    return known or Trouble(cause=Cause.NODE_DISCONNECTED, group=disconnected[0].name)


def mention_new_version(job: Job, trouble: Trouble | None) -> str:
    """Say that the job was changed shortly before a trouble of one of its tasks began, if that is so."""
    if trouble is None or not trouble.task or not job.submitted:
        return ""
    # An older allocation may have failed long before, because Nomad keeps only the newest events.
    if trouble.origin.created < job.submitted or not 0 <= trouble.began - job.submitted <= NEW_VERSION_SECONDS:
        return ""
    return f"a new version was submitted shortly before, at {format_time(job.submitted)}"
