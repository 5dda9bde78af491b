"""The remedy for a job: advice, and commands that are ready to paste."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from nomad_exporter.jobs.causes import WhereToLook
from nomad_exporter.jobs.errors import CLIENT_ERRORS, TaskError, retry_advice
from nomad_exporter.jobs.read.model import DeploymentStatus, Job, JobKey, JobKind
from nomad_exporter.jobs.read.troubles import Phase, Trouble
from nomad_exporter.jobs.states import RETRY_SEQUEL, JobState, Retry
from nomad_exporter.output.reports.remedy import ANY_JOB, Remedy, nomad_arguments, nomad_command

_RETRIES: Mapping[JobKind, Retry] = {
    JobKind.SERVICE: Retry.RESCHEDULE,
    JobKind.SYSTEM: Retry.EVALUATE,
    JobKind.BATCH: Retry.RESUBMIT,
    JobKind.PERIODIC: Retry.LAUNCH,
    JobKind.PARAMETERIZED: Retry.DISPATCH,
}

_GENTLER_RETRIES: Mapping[tuple[str, JobState], Retry] = {
    ("batch", JobState.FAILED): Retry.RESCHEDULE,
    ("batch", JobState.CRASH_LOOPING): Retry.RESCHEDULE,
    ("sysbatch", JobState.UNPLACEABLE): Retry.EVALUATE,
}
"""The types and states in which a job that runs once needs no new version, so that no successful work is repeated."""

_REPEATING_WORK = (Retry.RESUBMIT, Retry.LAUNCH, Retry.LAUNCH_DISPATCHED, Retry.DISPATCH)

_COLLECTED = "Nomad has removed the allocation, so launch another run to get new events and logs."

_AFTER_DRAIN = "You can also make the allocation's previous client ready and eligible again."

_OLD_RUN = (
    "A run is stuck with an older version of the job. If the new version corrects the fault, stop each such run "
    "({stop}). That ends the run's tasks. To make up for the run, force a launch, or dispatch it again with its "
    "payload."
)

_OF_PLUGINS = (TaskError.CSI_PLUGIN_UNHEALTHY, TaskError.CSI_PLUGIN_MISSING, TaskError.CSI_PLUGIN_FULL)

SHORT_ID = 8
"""How many characters of an allocation's or a node's ID Nomad's own output shows."""


class JobRemedy(NamedTuple):
    """What to do about the job or the run ``key``."""

    state: JobState
    """The state whose advice applies."""
    key: JobKey
    advice: str
    """Sentences, in which ``{resume}`` and ``{fail}`` stand for the commands about the job's deployment."""
    deployment_id: str = ""
    trouble: Trouble | None = None
    old_run: str = ""
    """The ID of a run that a new version of the job does not repair."""

    def in_region(self, region: str) -> Remedy:
        """Return the remedy with its commands, for the job in this ``region``."""
        options = {"namespace": self.key.namespace}
        command = partial(nomad_command, region=region, options=options)
        advice = self.advice
        if "{" in advice:  # Most advice has no placeholder, and thousands of jobs can break at once.
            advice = advice.format(
                resume=command("deployment resume", self.deployment_id),
                fail=command("deployment fail", self.deployment_id),
            )
        if self.state.row.action:
            return Remedy(advice, command(self.state.row.action, self.key.id), is_action=True)
        job_arguments = nomad_arguments(self.key.id, region=region, options=options) if ANY_JOB in self.advice else ""
        remedy = Remedy(advice, self._first_look(region), job_arguments=job_arguments)
        if not self.old_run:
            return remedy
        about_run = _OLD_RUN.format(stop=command("job stop", self.old_run))
        return Remedy(f"{remedy.own_advice} {about_run}", remedy.command)

    def _first_look(self, region: str) -> str:
        trouble = self.trouble.to_repair if self.trouble else None
        if trouble and trouble.error in _OF_PLUGINS:
            return nomad_command("plugin status -verbose", trouble.detail, region=region)
        options = {"namespace": self.key.namespace}
        if trouble is None or not trouble.origin.allocation_id:
            return nomad_command("job status", self.key.id, region=region, options=options)
        allocation = trouble.origin.allocation_id[:SHORT_ID]
        match trouble.cause.row.look:
            case WhereToLook.LOGS:
                options["task"] = trouble.task
                # Nomad prints only one of the two logs at a time, and many containers log to stdout.
                logs = ("alloc logs -stderr", "alloc logs")
                return "; ".join(nomad_command(each, allocation, region=region, options=options) for each in logs)
            case WhereToLook.CHECKS:
                return nomad_command("alloc checks", allocation, region=region, options=options)
            case WhereToLook.NODE:
                return nomad_command("node status", trouble.origin.node_id[:SHORT_ID], region=region)
            case WhereToLook.ALLOCATION:
                return nomad_command("alloc status", allocation, region=region, options=options)


def retry_for(job: Job, state: JobState) -> Retry:
    """Return what makes Nomad try a job in this ``state`` again, although its file needs no repair."""
    if job.kind is JobKind.SERVICE and job.deployment and job.deployment.status is DeploymentStatus.FAILED:
        return Retry.REDEPLOY  # Nomad reschedules no allocation of a failed deployment, even if it is forced to.
    if job.kind is JobKind.BATCH and (job.type, state) in _GENTLER_RETRIES:
        return _GENTLER_RETRIES[job.type, state]
    if job.kind is JobKind.PARAMETERIZED and job.has_schedule:
        return Retry.LAUNCH_DISPATCHED
    return _RETRIES[job.kind]


def advice_for(state: JobState, trouble: Trouble | None, retry: Retry = Retry.RESCHEDULE) -> str:
    """Return the advice about a cause and the step after its repair, or else the general advice of the state."""
    about_cause = _about_cause(trouble) if trouble else ""
    if trouble is None or not about_cause:
        return with_retry(state.row.advice, retry)
    return with_retry(f"{about_cause} {_sequel(state, trouble, retry)}".rstrip(), retry)


def with_retry(advice: str, retry: Retry) -> str:
    """Return the advice with ``{retry}`` filled in."""
    return advice.replace("{retry}", retry)


def advice_about(trouble: Trouble) -> str:
    """Return what to do about a trouble, or an empty text if its cause has no advice."""
    if trouble.error:
        return trouble.error.row.advice
    row = trouble.cause.row
    return row.advice_by_detail.get(trouble.detail, row.advice)


def _about_cause(trouble: Trouble) -> str:
    advice = advice_about(trouble.to_repair)
    if trouble.placement:
        return f"{advice} {_AFTER_DRAIN}" if advice and trouble.is_client_ineligible else advice
    is_collected = trouble.origin.created and not trouble.origin.allocation_id
    if is_collected and not trouble.cause.row.is_eviction:  # Another run would tell nothing about an eviction.
        return f"{_COLLECTED} {advice}".rstrip()
    return advice


def _sequel(state: JobState, trouble: Trouble, retry: Retry) -> str:
    """Return the one step that follows the repair of the cause, or an empty text if none is needed."""
    after_outage = _after_outage(trouble.error, retry)
    # A new version that meets a dead registry or a full disk is not to blame.
    if state is JobState.CRASH_LOOPING and (retry_advice(trouble.error) or trouble.error in CLIENT_ERRORS):
        return after_outage
    has_failed = trouble.last_failure > 0 and trouble.phase in (Phase.AWAITING_REPLACEMENT, Phase.GONE)
    if state.row.is_plain_shortage and has_failed:
        return after_outage or RETRY_SEQUEL
    return state.row.sequel or after_outage


def _after_outage(error: TaskError | None, retry: Retry) -> str:
    """Return the step that follows an outage, as of a registry or of Vault, for a job that has not ended."""
    advice = retry_advice(error)
    if not advice or retry in _REPEATING_WORK:  # The active run would do the work, too.
        return ""
    return RETRY_SEQUEL if retry is Retry.REDEPLOY else advice
