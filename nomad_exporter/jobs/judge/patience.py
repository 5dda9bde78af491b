"""Patience: how long a job must be broken until normal work cannot explain that. The evidence decides."""

from __future__ import annotations

import math
from collections.abc import Mapping

from nomad_exporter.jobs.judge.states import RUNS_NOWHERE, Condition, JobState
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.troubles import EVICTIONS, Cause, Phase

# Each time is a little shorter than a number of default intervals, so that a read that comes early still counts.

SECOND_READ = 25.0
"""The seconds for a state that is certain. One read is not enough, because its requests see different moments."""

REPLACEMENT = 55.0
"""The seconds for an outage. Nomad first replaces a failed allocation after 30 seconds."""

REPAIR = 265.0
"""The seconds in which Nomad, or an autoscaler that adds a client, usually brings back a missing allocation."""

SLOW_START = 565.0
"""The seconds for a start, or for a wait in the queue. Nomad's default ``progress_deadline`` is ten minutes."""

LOOP = 105.0
"""The seconds from the first failure of a crash loop. If a task fails twice and then runs, its loop ends sooner."""

_LASTING_KINDS = (JobKind.SERVICE, JobKind.SYSTEM)

_BY_STATE: Mapping[JobState, float] = {
    JobState.GIVEN_UP: SECOND_READ,
    JobState.MISSING_ON_NODE: SECOND_READ,
    JobState.UNHEALTHY: SECOND_READ,
    JobState.DEPLOYMENT_FAILED: SECOND_READ,
    JobState.DEPLOYMENT_STUCK: SECOND_READ,
    JobState.ROLLED_BACK: SECOND_READ,
    JobState.FAILED: SECOND_READ,
    JobState.INTERRUPTED: SECOND_READ,
    JobState.OVERDUE: REPLACEMENT,
    JobState.DISCONNECTED: REPAIR,
    JobState.PARTLY_RUNNING: REPAIR,
    JobState.RUN_HANGS: REPAIR,
    JobState.STARTING: SLOW_START,
    JobState.CRASH_LOOPING: SLOW_START,  # Only of batch work, whose retries end with a result.
}
"""The patience with the states that need no closer look. A state such as ``replacing`` is never confirmed."""

_WHILE_NOT_STARTING: Mapping[Cause | None, float] = {Cause.TEMPLATE_WAITING: 0.0, Cause.PRESTART_WAITING: 145.0}
"""What is added to ``START_PATIENCE``. A prestart task may migrate a database, so it gets about five minutes in all."""


def is_confirmed(judged: JudgedJob, read_at: float, now: float, *, is_autoscaled: bool = False) -> bool:
    """Return whether normal work cannot explain the state that a job had at the Unix time ``read_at``.

    ``is_autoscaled`` says that new clients are known to replace old ones in the job's node pool.
    """
    verdict = judged.verdict
    if judged.has_stayed_down:
        return True
    if verdict.state is JobState.CRASH_LOOPING and judged.job.kind in _LASTING_KINDS:
        return _is_lasting_loop(judged, read_at, now)
    if verdict.condition is Condition.DOWN and read_at - judged.since >= REPLACEMENT:
        return True
    began = judged.since if verdict.state is JobState.STARTING else judged.state_since
    return read_at - began >= _patience(judged, is_autoscaled=is_autoscaled)


def has_stayed_down(old: JudgedJob, condition: Condition, now: float) -> bool:
    """Return whether a job that gets this ``condition`` is still in an outage that was confirmed before."""
    if condition not in RUNS_NOWHERE:
        return False
    # The previous read was the last to show the old condition, and took place up to an interval ago.
    was_confirmed = old.verdict.condition is Condition.DOWN and now - old.since >= REPLACEMENT + SECOND_READ
    return old.has_stayed_down or was_confirmed


def _is_lasting_loop(judged: JudgedJob, read_at: float, now: float) -> bool:
    trouble = judged.verdict.trouble
    if trouble is None:
        return False
    if trouble.phase is Phase.RUNNING:
        # The read has told until when the loop lasts at least, so there is no need to wait for the next read.
        return min(now, trouble.loop_until) - judged.first_failure >= LOOP
    return read_at - judged.first_failure >= REPLACEMENT


def _patience(judged: JudgedJob, *, is_autoscaled: bool) -> float:
    verdict = judged.verdict
    if verdict.state is JobState.NOT_STARTING:
        return _WHILE_NOT_STARTING.get(verdict.cause, REPAIR)
    if verdict.state is JobState.UNPLACEABLE:
        return _while_unplaceable(judged, is_autoscaled=is_autoscaled)
    return _BY_STATE.get(verdict.state, math.inf)


def _while_unplaceable(judged: JudgedJob, *, is_autoscaled: bool) -> float:
    verdict = judged.verdict
    if verdict.condition is Condition.DOWN or verdict.cause is Cause.NO_MATCH:
        return SECOND_READ
    if judged.job.kind not in _LASTING_KINDS:
        return SLOW_START
    # The job still runs, and a client may be on its way: one that reboots, or one that an autoscaler adds.
    if verdict.cause in EVICTIONS or is_autoscaled:
        return SLOW_START if verdict.condition is Condition.FAULTY else REPAIR
    return REPLACEMENT
