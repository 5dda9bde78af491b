"""A state with its cause, and the step from there to a verdict with a remedy."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.regions.jobs.model import JobKey
from nomad_exporter.verdicts.jobs.states import JOB_STATES, Condition, JobState
from nomad_exporter.verdicts.jobs.texts import job_command, with_first_look
from nomad_exporter.verdicts.jobs.verdict import JobVerdict

_ACTIONS: Mapping[JobState, str] = {JobState.AWAITING_PROMOTION: "promote", JobState.OVERDUE: "periodic force"}
"""The states whose advice leads up to another subcommand of ``nomad job`` than ``status``."""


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
    valid_until: float = math.inf,
) -> JobVerdict:
    """Return a verdict with the remedy of its state, whose command is about the job or the run ``key``.

    Without a ``condition``, the verdict has the mildest condition of its state. Without ``advice``, the remedy
    begins with the general advice of the state.
    """
    return JobVerdict(
        state=state,
        condition=condition or JOB_STATES[state].conditions[-1],
        finding=finding,
        cause=cause,
        remedy=_remedy(state, key, advice or JOB_STATES[state].advice),
        valid_until=valid_until,
    )


def _remedy(state: JobState, key: JobKey, advice: str) -> str:
    if not advice:
        return ""
    if state in _ACTIONS:
        return f"{advice} {job_command(_ACTIONS[state], key)}"
    return with_first_look(advice, key)
