"""The remedy for a job: advice, and commands that are ready to paste."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.reports.remedy import nomad_command

_FIRST_LOOK = " First look: "

_ACTIONS: Mapping[JobState, str] = {
    JobState.AWAITING_PROMOTION: "job promote",
    JobState.OVERDUE: "job periodic force",
}
"""The states whose advice leads up to another command than ``nomad job status``."""


class JobRemedy(NamedTuple):
    """What to do about the job or the run ``key``."""

    state: JobState
    key: JobKey
    advice: str
    """Sentences, in which ``{resume}`` and ``{fail}`` stand for the commands about the job's deployment."""
    deployment_id: str = ""

    def text(self, region: str = "") -> str:
        """Return the advice, followed by a command. No full stop follows the command, because it would be pasted.

        With a ``region``, the commands work through an agent of any region.
        """
        command = partial(nomad_command, region=region, options={"namespace": self.key.namespace})
        advice = self.advice.format(
            resume=command("deployment resume", self.deployment_id),
            fail=command("deployment fail", self.deployment_id),
        )
        if self.state in _ACTIONS:
            return f"{advice} {command(_ACTIONS[self.state], self.key.id)}"
        return f"{advice}{_FIRST_LOOK}{command('job status', self.key.id)}"


def without_first_look(remedy: str) -> str:
    """Return the advice of a remedy, which jobs in the same state usually have in common."""
    return remedy.partition(_FIRST_LOOK)[0]
