"""A state with its cause, and the step from there to a verdict with a remedy."""

from __future__ import annotations

import math
from typing import NamedTuple

from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import BROKEN, Condition
from nomad_exporter.jobs.judge.remedy import JobRemedy, advice_for, retry_for, with_retry
from nomad_exporter.jobs.judge.texts import join_fragments
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Job, JobKey
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import JobState

_UNKNOWN_TROUBLE = Trouble(cause=Cause.UNKNOWN, group="")

_GRANT_READ_JOB = "If this lasts, check that the jobs token has the capability read-job in the job's namespace."


class Diagnosis(NamedTuple):
    """The state of a job, and why it has this state."""

    state: JobState
    explanation: str = ""
    trouble: Trouble | None = None
    advice: str = ""
    """Replaces the advice of the state and of the cause."""
    old_run: str = ""
    """The ID of a hindered run that keeps an older version of the job, so that no change of the job helps it."""

    def adding(self, *fragments: str) -> Diagnosis:
        """Return the diagnosis with these fragments at the end of its explanation."""
        return self._replace(explanation=join_fragments(self.explanation, *fragments))


def build_verdict(
    job: Job,
    diagnosis: Diagnosis,
    finding: str,
    *,
    run: JobKey | None = None,
    condition: Condition | None = None,
    deployment_id: str = "",
    valid_until: float = math.inf,
) -> JobVerdict:
    """Return a verdict with the remedy of its state and its cause, whose command is about the ``run`` or else the job.

    Without a ``condition``, the verdict has the mildest condition of its state.
    """
    state = diagnosis.state
    condition = condition or state.row.conditions[-1]
    retry = retry_for(job, state)
    advice = with_retry(diagnosis.advice, retry) or advice_for(state, diagnosis.trouble, retry)
    if state is JobState.UNREAD and job.is_read_job_denied:
        advice = _GRANT_READ_JOB
    next_step = JobRemedy(state, run or job.key, advice, deployment_id, diagnosis.trouble, diagnosis.old_run)
    return JobVerdict(
        state=state,
        condition=condition,
        finding=finding,
        explanation=diagnosis.explanation,
        trouble=(diagnosis.trouble or _UNKNOWN_TROUBLE) if condition in BROKEN else None,
        next_step=next_step if advice else None,
        valid_until=valid_until,
    )
