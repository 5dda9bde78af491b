"""The problems that ``/metrics`` exports, each with the labels and the texts that its alert needs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.jobs.causes import Cause, FaultyPart
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.faults import fault_of
from nomad_exporter.problems.kinds import DEPENDENCIES, Kind
from nomad_exporter.problems.problem import MAX_JOBS, MAX_NAME_LENGTH, ExportedProblem, Problem, ProblemKey
from nomad_exporter.problems.record.recurrence import AGAIN, tell_returns
from nomad_exporter.problems.traits import Severity

MAX_RETURNS = 10
"""The highest number of returns that a summary states. Each other summary is a new series."""

RECURRING = "recurring"
"""The cause of a recurring silence. Without it, a rule would take an agent that responds at the moment for repaired."""

ENDED = "ended"
"""The cause of a problem that has ended, and whose series only stays until its all-clear is due."""


def to_exported(problems: Sequence[Problem]) -> list[ExportedProblem]:
    """Return the problems that get a series, in the same order. Pass all ``problems`` of a record."""
    audible = [problem for problem in problems if not problem.about.is_muted]

    affected_jobs: dict[ProblemKey, list[Problem]] = defaultdict(list)
    last_jobs: dict[ProblemKey, str] = {}
    for problem in audible:
        if problem.cause and problem.about.job:
            affected_jobs[problem.root_cause.key].append(problem)
        if problem.about.last_jobs:
            # Once the node is lost, its alert takes the place of the alert about the silent client.
            notified = problem.cause if problem.cause and problem.repeats_its_cause else problem
            last_jobs[notified.key] = problem.about.tell_last_jobs()

    return [
        ExportedProblem(
            problem,
            fault=fault_of(problem),
            summary=_summarize(problem, affected_jobs.get(problem.key, ()), last_jobs.get(problem.key, "")),
            remedy=_remedy_for_label(problem),
        )
        for problem in audible
        if problem.is_confirmed or not _is_routine(problem)
    ]


def _is_routine(problem: Problem) -> bool:
    """Return whether a problem is harmless unless it lasts. After a start, thousands of jobs can be unread."""
    return problem.severity is Severity.NOTICE or problem.kind is Kind.JOB_UNREAD


def cause_label(problem: Problem) -> str:
    """Return the label ``cause``: why a job is broken, or the reason of a verdict or a poll. It can be empty."""
    if problem.has_ended:
        return ENDED
    if problem.about.job:
        return problem.about.job.verdict.cause or ""
    if problem.returns and problem.kind in (Kind.AGENT_SILENT, Kind.CLIENT_SILENT):
        return RECURRING
    return problem.reason or ""


def remedy_of(problem: Problem) -> Remedy | None:
    """Return the remedy of a problem, or that of its cause if a job cannot tell by itself what is wrong."""
    judged = problem.about.job
    if problem.cause and judged and judged.verdict.cause is Cause.UNKNOWN:
        return problem.cause.remedy
    if judged and fault_of(problem) is FaultyPart.SERVERS:
        return problem.root_cause.remedy  # The job sees only that its client is lost.
    return problem.remedy


def _remedy_for_label(problem: Problem) -> Remedy | None:
    remedy = remedy_of(problem)
    return remedy.for_label() if remedy else None


def _summarize(problem: Problem, jobs: Sequence[Problem], last_jobs: str) -> str:
    title = title_of(problem)
    sentences = [f"{title}: {problem.details}" if problem.details else f"{title}."]
    if problem.returns >= MAX_RETURNS:
        sentences.append(f"The fault has come back at least {MAX_RETURNS} times.")
    elif problem.returns:
        sentences.append(f"The fault has {tell_returns(problem.returns)}.")
    down = [_name(job) for job in jobs if job.kind is Kind.JOB_DOWN]
    if down:
        sentences.append(f"Jobs that are down because of this: {format_list(down, limit=MAX_JOBS)}.")
    impaired = [_name(job) for job in jobs if job.kind is not Kind.JOB_DOWN]
    if impaired:
        sentences.append(f"Jobs that are impaired by this: {format_list(impaired, limit=MAX_JOBS)}.")
    if last_jobs:
        sentences.append(last_jobs)
    # The details of a job already name the error of its dependency.
    if problem.cause and problem.about.job and problem.cause.kind not in DEPENDENCIES:
        driver = problem.root_cause.about.driver
        which = f" ({driver})" if driver else ""
        sentences.append(f"The cause: {title_of(problem.root_cause, is_first=False)}{which}.")
    return printable(" ".join(sentences))


def title_of(problem: Problem, *, is_first: bool = True) -> str:
    """Return the title of a problem. ``is_first`` says that it begins a sentence, and so must name the region."""
    place = problem.region.place
    template = problem.title_template(is_plural=False, is_first=is_first)
    title = template.format(names=_name(problem), regions=place, place=f" in {place}" if is_first else "")
    return title + AGAIN if problem.returns else title


def _name(problem: Problem) -> str:
    return truncate(problem.name, MAX_NAME_LENGTH)
