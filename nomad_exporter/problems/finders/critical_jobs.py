"""The problems of the jobs that ``--verdict.critical-jobs`` names without a wildcard. Such a job is meant to run."""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.jobs.judge.patterns import is_selected, named_jobs
from nomad_exporter.jobs.judge.region import GapReason, JobsGap
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem, Since, as_read
from nomad_exporter.problems.situation.situation import Situation

_MISSING = "no monitored region has this job, or the token cannot see it."

_ADVICE = "Run the job again. If it is no longer meant to run, remove its name from --verdict.critical-jobs."


def problems_of_critical_jobs(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each named job that is stopped, scaled to 0 or missing.

    A name does not say in which region its job belongs. So a job is missing only if all regions were read and none has
    the job, and the problem is then reported for the first region.
    """
    read = [(entry, entry.last_known) for entry in situation.jobs if entry.last_known]
    if not read:
        return
    gaps = [entry.known for entry in situation.jobs if isinstance(entry.known, JobsGap) and not entry.outdated]
    is_all_read = all(gap.reason is GapReason.NOT_MONITORED for gap in gaps)
    first_entry, first_jobs = read[0]

    for key in named_jobs(first_jobs.critical):
        about = About(job_key=key, is_muted=is_selected(key, first_jobs.muted))
        found = [(entry, jobs.by_key[key]) for entry, jobs in read if key in jobs.by_key]
        if not found and is_all_read:
            last_meta = next((jobs.last_meta[key] for _, jobs in read if key in jobs.last_meta), ())
            missing = _problem(first_entry.region, about._replace(last_meta=last_meta), key, _MISSING, since=None)
            yield from as_read(missing, [entry for entry, _ in read], situation.now)
        for entry, judged in found:
            details = judged.verdict.state.row.if_critical
            if details:
                since = _stopped_since(judged, entry.skew)
                stopped = _problem(entry.region, about._replace(job=judged), key, details, since)
                yield from as_read(stopped, [entry], situation.now)


def _stopped_since(judged: JudgedJob, skew: int) -> Since:
    is_exact = judged.state_since > judged.since or not judged.is_since_first_read
    return Since(judged.state_since - skew, is_exact)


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
