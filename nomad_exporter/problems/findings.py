"""Findings: the problems that ``/metrics`` exports, each with the labels and the texts that its alert needs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.jobs.read.troubles import Cause
from nomad_exporter.problems.confirmation import confirm
from nomad_exporter.problems.faults import Fault, fault_of
from nomad_exporter.problems.kinds import Kind, Severity
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, Problem, ProblemKey
from nomad_exporter.problems.sightings import Sightings
from nomad_exporter.reports.remedy import Remedy

MAX_JOBS = 20
"""The maximum number of affected jobs that a summary names. Further jobs are only counted."""


class Finding(NamedTuple):
    """A problem that gets a series in ``/metrics``."""

    problem: Problem
    """Neither its ``since`` nor its ``is_confirmed`` is None."""

    fault: Fault
    is_urgent: bool
    """Whether somebody must act now. For a job, that requires ``--verdict.critical-jobs`` to select the job."""

    summary: str
    """Sentences that name the subject, the cause and the effects. They have no age, so they rarely change."""

    remedy: Remedy | None


def to_findings(problems: Sequence[Problem], sightings: Sightings, now: Instant) -> list[Finding]:
    """Return the findings among all current ``problems``, in the same order."""
    audible = [problem for problem in problems if not problem.about.is_muted]
    decided = confirm(sightings.date(audible, now), now.wall)

    affected_jobs: dict[ProblemKey, list[Problem]] = defaultdict(list)
    for problem in decided:
        if problem.cause and problem.about.job:
            affected_jobs[problem.cause.key].append(problem)

    return [
        Finding(
            problem,
            fault=fault_of(problem),
            is_urgent=_is_urgent(problem),
            summary=_summarize(problem, affected_jobs.get(problem.key, ())),
            remedy=_remedy(problem),
        )
        for problem in decided
        if problem.is_confirmed or not _is_routine(problem)
    ]


def _is_routine(problem: Problem) -> bool:
    """Return whether a problem is harmless unless it lasts. After a start, thousands of jobs can be unread."""
    return problem.severity is Severity.NOTICE or problem.kind is Kind.JOB_UNREAD


def _is_urgent(problem: Problem) -> bool:
    if problem.about.job is None:
        return problem.severity is Severity.CRITICAL
    return problem.about.job.is_critical and problem.kind not in (Kind.DEPLOYMENT_WAITS, Kind.JOB_UNREAD)


def _remedy(problem: Problem) -> Remedy | None:
    """Return the remedy of a problem, or that of its cause if a job cannot tell by itself what is wrong."""
    judged = problem.about.job
    if problem.cause and judged and judged.verdict.cause is Cause.UNKNOWN:
        return problem.cause.remedy
    return problem.remedy


def _summarize(problem: Problem, jobs: Sequence[Problem]) -> str:
    title = _title(problem)
    sentences = [f"{title}: {problem.details}" if problem.details else f"{title}."]
    down = [_name(job) for job in jobs if job.kind is Kind.JOB_DOWN]
    if down:
        sentences.append(f"Jobs that are down because of this: {format_list(down, limit=MAX_JOBS)}.")
    impaired = [_name(job) for job in jobs if job.kind is not Kind.JOB_DOWN]
    if impaired:
        sentences.append(f"Jobs that are impaired by this: {format_list(impaired, limit=MAX_JOBS)}.")
    if problem.cause and problem.about.job:
        driver = problem.cause.about.driver
        which = f" ({driver})" if driver else ""
        sentences.append(f"The cause: {_title(problem.cause, is_first=False)}{which}.")
    return printable(" ".join(sentences))


def _title(problem: Problem, *, is_first: bool = True) -> str:
    place = problem.region.place
    template = problem.kind.value.template(is_plural=False, is_first=is_first)
    return template.format(names=_name(problem), regions=place, place=f" in {place}" if is_first else "")


def _name(problem: Problem) -> str:
    return truncate(problem.name, MAX_NAME_LENGTH)
