"""The remedy for a job: advice, and commands that are ready to paste."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.regions.jobs.model import JobKey
from nomad_exporter.verdicts.commands import nomad_command
from nomad_exporter.verdicts.jobs.states import JobState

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
        options = {"region": region, "namespace": self.key.namespace}
        advice = self.advice.format(
            resume=nomad_command("deployment resume", options, self.deployment_id),
            fail=nomad_command("deployment fail", options, self.deployment_id),
        )
        if self.state in _ACTIONS:
            return f"{advice} {nomad_command(_ACTIONS[self.state], options, self.key.id)}"
        return f"{advice}{_FIRST_LOOK}{nomad_command('job status', options, self.key.id)}"


def without_first_look(remedy: str) -> str:
    """Return the advice of a remedy, which jobs in the same state usually have in common."""
    return remedy.partition(_FIRST_LOOK)[0]
