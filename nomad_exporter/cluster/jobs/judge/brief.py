"""The verdict about a job as a notification tells it. The cause comes first, because it becomes the title."""

from __future__ import annotations

from nomad_exporter.cluster.jobs.judge.causes import CAUSES, describe_cause, describe_trouble
from nomad_exporter.cluster.jobs.judge.deployments import describe_deployment
from nomad_exporter.cluster.jobs.judge.states import JobState
from nomad_exporter.cluster.jobs.judge.texts import join_fragments, split_fragments
from nomad_exporter.cluster.jobs.judge.verdict import JobVerdict, JudgedJob
from nomad_exporter.cluster.jobs.read.model import Deployment, DeploymentStatus
from nomad_exporter.cluster.jobs.read.troubles import Cause


def tell_briefly(judged: JudgedJob) -> str:
    """Return a text such as ``task app ran out of memory (crash loop). 0 of 1 running steadily.``."""
    verdict = judged.verdict
    fragments = [_without_progress(each, judged.job.deployment) for each in split_fragments(verdict.explanation)]
    cause = _name_cause(verdict) or next(filter(None, fragments), "")
    if not cause:
        return f"{verdict.finding}."
    # These fragments only lead up to the cause, as in "crash loop: CAUSE".
    others = [each for each in fragments if each != cause and not each.endswith(f": {cause}")]
    rest = join_fragments(verdict.finding, *others)
    return f"{cause}{_mention_loop(verdict)}. {rest[0].upper()}{rest[1:]}."


def _name_cause(verdict: JobVerdict) -> str:
    trouble = verdict.trouble
    if trouble is None or trouble.cause is Cause.UNKNOWN:
        return ""
    if trouble.to_repair.cause is not Cause.UNKNOWN:
        trouble = trouble.to_repair
    needs_allocation = "{" in CAUSES[trouble.cause].text
    return describe_trouble(trouble) if needs_allocation else describe_cause(trouble)


def _mention_loop(verdict: JobVerdict) -> str:
    if verdict.state is not JobState.CRASH_LOOPING or verdict.trouble is None or not _name_cause(verdict):
        return ""
    return " (crash loop of a canary)" if verdict.trouble.is_canary else " (crash loop)"


def _without_progress(fragment: str, deployment: Deployment | None) -> str:
    """Shorten the fragment about a running deployment. That a new job is being deployed goes without saying."""
    if deployment is None or deployment.status is not DeploymentStatus.RUNNING:
        return fragment
    if fragment != describe_deployment(deployment):
        return fragment
    return f"version {deployment.version} is being deployed" if deployment.version else ""
