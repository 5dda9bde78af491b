"""The verdict about a job as a notification tells it. The cause comes first, because it becomes the title.

These texts are labels of a metric, where each new text begins a new series. So they leave out what changes with each
run, restart or replacement of a job that keeps failing.
"""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.jobs.causes import Cause, WhereToLook
from nomad_exporter.jobs.errors import CLIENT_ERRORS
from nomad_exporter.jobs.judge.deployments import describe_deployment
from nomad_exporter.jobs.judge.texts import describe_cause, describe_trouble, join_fragments, split_fragments
from nomad_exporter.jobs.judge.troubles import RESTART_DELAYED, mention_new_version
from nomad_exporter.jobs.judge.verdict import JobVerdict, JudgedJob
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import JobState
from nomad_exporter.output.reports.remedy import Remedy, nomad_command


def tell_briefly(judged: JudgedJob) -> str:
    """Return a text such as ``task app ran out of memory (crash loop). 0 of 1 running steadily.``."""
    verdict = judged.verdict
    of_runs = verdict.state.row.of_runs
    if judged.job.runs and of_runs:
        rest = join_fragments(of_runs, mention_new_version(judged.job, verdict.trouble))
        return _cause_first(_name_cause_of_runs(judged), verdict, rest)
    fragments = [_shorten(each, judged.job.deployment) for each in split_fragments(verdict.explanation)]
    cause = _name_cause(verdict.trouble) or next(filter(None, fragments), "")
    # These fragments only lead up to the cause, as in "crash loop: CAUSE".
    others = [each for each in fragments if each != cause and not each.endswith(f": {cause}")]
    rest = join_fragments(verdict.finding, *others)
    return _cause_first(cause, verdict, rest)


def remedy_with_stable_command(judged: JudgedJob, region: str) -> Remedy | None:
    """Return the remedy of a job, with a ``stable_command`` if the job fails in one allocation after another."""
    remedy = judged.verdict.remedy_in(region)
    if remedy is None or not _fails_in_ever_new_allocations(judged):
        return remedy
    key = judged.job.key
    job_status = nomad_command("job status", key.id, region=region, options={"namespace": key.namespace})
    return replace(remedy, stable_command=job_status)


def _fails_in_ever_new_allocations(judged: JudgedJob) -> bool:
    """Return whether the next run or replacement is likely to take the place of the allocation with the trouble."""
    trouble = judged.verdict.trouble
    if trouble is None or not trouble.to_repair.origin.allocation_id:
        return False
    if trouble.cause.row.look is WhereToLook.NODE:
        return False  # The texts are about the client, which stays the same.
    if judged.job.runs:
        return True
    return trouble.is_rescheduled and judged.verdict.state is not JobState.GIVEN_UP


def _cause_first(cause: str, verdict: JobVerdict, rest: str) -> str:
    if not cause:
        return f"{rest}."
    return f"{cause}{_mention_loop(verdict)}. {rest[0].upper()}{rest[1:]}."


def _name_cause_of_runs(judged: JudgedJob) -> str:
    """Return the cause of a job with runs. Each run can have another client, so name only a client that is at fault."""
    trouble = judged.verdict.trouble
    if trouble and trouble.error not in CLIENT_ERRORS and _fails_in_ever_new_allocations(judged):
        trouble = trouble.with_node_name("a client")
    return _name_cause(trouble)


def _name_cause(trouble: Trouble | None) -> str:
    if trouble is None or trouble.cause is Cause.UNKNOWN:
        return ""
    if trouble.to_repair.cause is not Cause.UNKNOWN:
        trouble = trouble.to_repair
    needs_allocation = "{" in trouble.cause.row.text
    return describe_trouble(trouble) if needs_allocation else describe_cause(trouble)


def _mention_loop(verdict: JobVerdict) -> str:
    if verdict.state is not JobState.CRASH_LOOPING or verdict.trouble is None or not _name_cause(verdict.trouble):
        return ""
    return " (crash loop of a canary)" if verdict.trouble.is_canary else " (crash loop)"


def _shorten(fragment: str, deployment: Deployment | None) -> str:
    """Return a fragment without the time of the next restart, and without the progress of a running deployment.

    That a new job is being deployed goes without saying.
    """
    if fragment.startswith(RESTART_DELAYED):
        return RESTART_DELAYED
    if deployment is None or deployment.status is not DeploymentStatus.RUNNING:
        return fragment
    if fragment != describe_deployment(deployment):
        return fragment
    return f"version {deployment.version} is being deployed" if deployment.version else ""
