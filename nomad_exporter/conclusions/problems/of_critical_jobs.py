"""The problems of the jobs that ``--verdict.critical-jobs`` names without a wildcard. Such a job is meant to run."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from nomad_exporter.conclusions.problems.kinds import Kind
from nomad_exporter.conclusions.problems.problem import About, Problem, Since
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.jobs.judge.all_jobs import is_selected
from nomad_exporter.jobs.judge.region import GapReason, JobsGap
from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.reports.remedy import Remedy, nomad_command

_WILDCARD = re.compile(r"[*?[]")

_DETAILS: Mapping[JobState, str] = {
    JobState.STOPPED: "somebody has stopped it.",
    JobState.SCALED_TO_ZERO: "it is scaled to 0.",
}

_MISSING = "no monitored region has this job, or the token cannot see it."

_ADVICE = "Run the job again. If it is no longer meant to run, remove its name from --verdict.critical-jobs."


def problems_of_critical_jobs(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each named job that is stopped, scaled to 0 or missing.

    A name does not say in which region its job belongs. So a job is missing only if all regions were read and none has
    the job, and the problem is then reported for the first region.
    """
    read = {entry.region: entry.known for entry in situation.jobs if isinstance(entry.known, JudgedJobs)}
    if not read:
        return
    gaps = [entry.known for entry in situation.jobs if isinstance(entry.known, JobsGap)]
    is_all_read = all(gap.reason is GapReason.NOT_MONITORED for gap in gaps)
    first_region, first_jobs = next(iter(read.items()))

    for name in first_jobs.critical:
        if _WILDCARD.search(name):
            continue
        key = JobKey(*name.split("/", 1))
        found = {region: jobs.by_key[key] for region, jobs in read.items() if key in jobs.by_key}
        is_muted = is_selected(key, first_jobs.muted)
        if not found and is_all_read:
            yield _problem(first_region, About(job_key=key, is_muted=is_muted), key, _MISSING, since=None)
        for region, judged in found.items():
            details = _DETAILS.get(judged.verdict.state)
            if details:
                about = About(job_key=key, job=judged, is_muted=is_muted)
                yield _problem(region, about, key, details, _stopped_since(judged))


def _stopped_since(judged: JudgedJob) -> Since:
    return Since(judged.state_since, is_exact=judged.state_since > judged.since or not judged.is_since_first_read)


def _problem(region: RegionKey, about: About, key: JobKey, details: str, since: Since | None) -> Problem:
    command = nomad_command("job status", key.id, region=region.name, options={"namespace": key.namespace})
    return Problem(
        kind=Kind.CRITICAL_JOB_STOPPED,
        region=region,
        name=str(key),
        about=about,
        since=since,
        message=details[0].upper() + details[1:],
        details=details,
        remedy=Remedy(_ADVICE, command),
    )
