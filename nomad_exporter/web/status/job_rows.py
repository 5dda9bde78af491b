"""The rows of single jobs on the status page: jobs that need attention, and deployments that are worth a mention."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.states import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge.texts import join_causes
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.times import duration_text, span_text

CONDITION_TONES: Mapping[Condition, Tone] = {
    Condition.DOWN: Tone.BAD,
    Condition.STARTING: Tone.WARN,
    Condition.DEGRADED: Tone.WARN,
    Condition.FAULTY: Tone.WARN,
    Condition.UNKNOWN: Tone.UNKNOWN,
    Condition.OK: Tone.OK,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class JobRow:
    """The row of a job."""

    name: str
    """The namespace and the ID, as in ``shop/payments``."""
    region: str
    """The name of the job's region. Empty if the page has only one region."""
    condition: Condition
    is_critical: bool
    message: str
    """The finding, its age and its cause, as in ``0 of 2 running for 4m; Nomad has given up``."""
    remedy: str

    @property
    def tone(self) -> Tone:
        """The tone of the row, which selects its colour and its symbol."""
        return CONDITION_TONES[self.condition]

    @property
    def command(self) -> str:
        """The command with which the remedy ends. Empty if there is none."""
        _, program, arguments = self.remedy.partition(": nomad ")
        return f"nomad {arguments}" if program else ""

    @property
    def advice(self) -> str:
        """The remedy without its command."""
        return self.remedy.removesuffix(self.command)

    @property
    def full_name(self) -> str:
        """The name, followed by the region if the page has several regions."""
        return f"{self.name} in {self.region}" if self.region else self.name


def job_row(judged: JudgedJob, region: str, region_option: str, now: Instant) -> JobRow:
    """Return the row of a job in the region that the page calls ``region``, and commands ``region_option``."""
    return JobRow(
        name=str(judged.job.key),
        region=region,
        condition=judged.verdict.condition,
        is_critical=judged.is_critical,
        message=_message(judged, now),
        remedy=str(judged.verdict.remedy_in(region_option) or ""),
    )


def _message(judged: JudgedJob, now: Instant) -> str:
    verdict = judged.verdict
    # The age is that of the condition. Other findings, such as a count or a failed run, can be much younger.
    if verdict.condition in RUNS_NOWHERE:
        return join_causes(f"{verdict.finding} {_duration(judged, now)}", verdict.cause)
    if not verdict.ok:
        return f"{verdict.summary} ({verdict.condition} {_duration(judged, now)})"
    # The job may have been ok for months, so only the deployment has an age that tells something.
    deployment = judged.job.deployment
    if deployment:
        return f"{verdict.summary} (last change {span_text(now.wall - deployment.last_change)} ago)"
    return verdict.summary


def _duration(judged: JudgedJob, now: Instant) -> str:
    """Return how long the job has been in its condition, as in ``for 4m``."""
    return duration_text(now.wall - judged.since, is_exact=not judged.is_since_first_read)
