"""How long a job must be broken before the exporter confirms its problem. The wait depends on the job's state."""

from __future__ import annotations

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge.troubles import crash_loops
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, JudgedJob
from nomad_exporter.jobs.read.troubles import Phase, Trouble
from nomad_exporter.jobs.states import REPAIR, REPLACEMENT, SECOND_READ, SLOW_START, JobState

REPLACEMENT_START = 45.0
"""The seconds from the failure of an allocation until its first replacement should run."""


def is_confirmed(judged: JudgedJob, read_at: float, *, is_autoscaled: bool = False) -> bool:
    """Return whether normal work cannot explain the state that a job had at the Unix time ``read_at``.

    ``is_autoscaled`` says that new clients are known to replace old ones in the job's node pool.
    """
    verdict = judged.verdict
    if judged.has_stayed_down:
        return True
    # The allocations of a job that was down recover one by one, which must not raise a second alert.
    is_recovering = judged.was_down and read_at - judged.since < REPAIR
    if verdict.is_proven_by_checks and not is_recovering:
        return True
    # A deployment that has failed during the outage may catch up as soon as Nomad has judged the new allocations.
    if is_recovering and (verdict.state, verdict.condition) == (JobState.DEPLOYMENT_FAILED, Condition.FAULTY):
        return False
    if _is_looping_service(judged):
        return _is_lasting_loop(judged, read_at)
    if verdict.condition is Condition.DOWN and read_at - judged.since >= REPLACEMENT:
        return True
    return read_at - _start_of_wait(judged) >= _wait(judged, is_autoscaled=is_autoscaled)


def _start_of_wait(judged: JudgedJob) -> float:
    verdict = judged.verdict
    if verdict.state is JobState.STARTING:
        return judged.since
    if verdict.state is JobState.NOT_STARTING and verdict.cause:
        # The state begins by Nomad's dates, which also count the time of an outage.
        wait = verdict.cause.row.start_wait
        return max(judged.state_since, judged.first_failure + (wait.normal if wait else 0.0))
    return judged.state_since


def has_stayed_down(old: JudgedJob, condition: Condition, now: float) -> bool:
    """Return whether a job that gets this ``condition`` is still in an outage that was confirmed before."""
    if condition not in RUNS_NOWHERE:
        return False
    if old.has_stayed_down or (old.verdict.condition is Condition.DOWN and old.verdict.is_proven_by_checks):
        return True
    # The previous read was the last to show the old condition, and took place up to an interval ago.
    read_at = now - SECOND_READ
    if _is_looping_service(old) and not _is_lasting_loop(old, read_at):
        return False
    return old.verdict.condition is Condition.DOWN and read_at - old.since >= REPLACEMENT


def _is_looping_service(judged: JudgedJob) -> bool:
    return judged.verdict.state is JobState.CRASH_LOOPING and judged.job.kind in LASTING_KINDS


def _is_lasting_loop(judged: JudgedJob, read_at: float) -> bool:
    """Return whether a crash loop has outlasted the restarts with which Nomad heals a short fault."""
    loops = crash_loops(judged.job, read_at)
    return any(_last_evidence(loop, read_at) - judged.first_failure >= REPLACEMENT for loop in loops)


def _last_evidence(loop: Trouble, read_at: float) -> float:
    """Return the latest time at which a loop is known to have gone on.

    The loop may be over if the task runs, or if the first replacement of its allocation has yet to start.
    """
    if loop.phase is Phase.RUNNING or _awaits_first_replacement(loop, read_at):
        return loop.last_failure
    return read_at


def _awaits_first_replacement(loop: Trouble, read_at: float) -> bool:
    if loop.has_failed_in_replacement or read_at - loop.last_failure >= REPLACEMENT_START:
        return False
    has_new_allocation = loop.phase is Phase.STARTING and loop.last_change > loop.last_failure
    return loop.phase is Phase.AWAITING_REPLACEMENT or has_new_allocation


def _wait(judged: JudgedJob, *, is_autoscaled: bool) -> float:
    verdict = judged.verdict
    start_wait = verdict.cause.row.start_wait if verdict.cause else None
    if verdict.state is JobState.NOT_STARTING and start_wait and start_wait.confirmation is not None:
        return start_wait.confirmation
    if verdict.state is JobState.UNPLACEABLE:
        return _while_unplaceable(judged, is_autoscaled=is_autoscaled)
    if _may_catch_up(judged):
        return REPAIR
    return verdict.state.row.wait


def _may_catch_up(judged: JudgedJob) -> bool:
    """Return whether a job runs, and its deployment has only missed its deadline, as in an outage of the servers.

    The clients then need up to a minute to report that the new allocations are healthy.
    """
    verdict = judged.verdict
    deployment = judged.job.deployment
    if verdict.state is not JobState.DEPLOYMENT_FAILED or deployment is None or not deployment.is_only_late:
        return False
    return verdict.condition is Condition.FAULTY and verdict.cause is Cause.UNKNOWN


def _while_unplaceable(judged: JudgedJob, *, is_autoscaled: bool) -> float:
    verdict = judged.verdict
    if verdict.condition is Condition.DOWN or verdict.cause is Cause.NO_MATCH:
        return SECOND_READ
    if judged.job.kind not in LASTING_KINDS:
        return SLOW_START
    # The job still runs, and a client may be on its way: one that reboots, or one that an autoscaler adds.
    is_evicted = verdict.cause is not None and verdict.cause.row.is_eviction
    if is_evicted or is_autoscaled:
        return SLOW_START if verdict.condition is Condition.FAULTY else REPAIR
    return verdict.state.row.wait
