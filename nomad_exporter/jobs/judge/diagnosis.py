"""A state with its cause, and the step from there to a verdict with a remedy."""

from __future__ import annotations

import math
from typing import NamedTuple

from nomad_exporter.jobs.judge.remedy import JobRemedy
from nomad_exporter.jobs.judge.states import JOB_STATES, Condition, JobState
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import JobKey


class Diagnosis(NamedTuple):
    """The state of a job, and why it has this state."""

    state: JobState
    cause: str = ""
    advice: str = ""
    """Replaces the general advice of the state."""


def build_verdict(
    key: JobKey,
    state: JobState,
    finding: str,
    cause: str = "",
    *,
    condition: Condition | None = None,
    advice: str = "",
    deployment_id: str = "",
    valid_until: float = math.inf,
) -> JobVerdict:
    """Return a verdict with the remedy of its state, whose command is about the job or the run ``key``.

    Without a ``condition``, the verdict has the mildest condition of its state. Without ``advice``, the remedy
    begins with the general advice of the state.
    """
    advice = advice or JOB_STATES[state].advice
    return JobVerdict(
        state=state,
        condition=condition or JOB_STATES[state].conditions[-1],
        finding=finding,
        cause=cause,
        next_step=JobRemedy(state, key, advice, deployment_id) if advice else None,
        valid_until=valid_until,
    )
