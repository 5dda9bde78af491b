"""The remedy for a job: advice, and commands that are ready to paste."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.reports.remedy import Remedy, nomad_command

_ACTIONS: Mapping[JobState, str] = {
    JobState.AWAITING_PROMOTION: "job promote",
    JobState.OVERDUE: "job periodic force",
}
"""The command that carries out the advice of a state. For any other state, the command is ``nomad job status``."""


class JobRemedy(NamedTuple):
    """What to do about the job or the run ``key``."""

    state: JobState
    key: JobKey
    advice: str
    """Sentences, in which ``{resume}`` and ``{fail}`` stand for the commands about the job's deployment."""
    deployment_id: str = ""

    def in_region(self, region: str) -> Remedy:
        """Return the remedy with its commands, for the job in this ``region``."""
        command = partial(nomad_command, region=region, options={"namespace": self.key.namespace})
        advice = self.advice
        if "{" in advice:  # Most advice has no placeholder, and thousands of jobs can break at once.
            advice = advice.format(
                resume=command("deployment resume", self.deployment_id),
                fail=command("deployment fail", self.deployment_id),
            )
        if self.state in _ACTIONS:
            return Remedy(advice, command(_ACTIONS[self.state], self.key.id), is_action=True)
        return Remedy(advice, command("job status", self.key.id))
