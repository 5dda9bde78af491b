"""The numbers of jobs in a region and of their checks, in words."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.judge.region import JobsGap, RegionJobs
from nomad_exporter.jobs.judge.states import Condition, JobState
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.check_results import RegionChecks
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.web.status.times import age_text

_PERIODIC = "periodic"

COUNTED_AS: Mapping[JobState, str] = {
    JobState.RUNNING: "running",
    JobState.DEPLOYING: "being deployed",
    JobState.AWAITING_PROMOTION: "being deployed",
    JobState.DEPLOYMENT_PAUSED: "being deployed",
    JobState.ROLLED_BACK: "rolled back",
    JobState.SCHEDULED: _PERIODIC,
    JobState.PARAMETERIZED: "parameterized",
    JobState.SUCCEEDED: "succeeded",
    JobState.ENDED: "ended",
    JobState.DISABLED: "disabled",
    JobState.DRAINED: "drained",
    JobState.SCALED_TO_ZERO: "scaled to 0",
    JobState.STOPPED: "stopped",
}
"""The word under which a job that needs no attention is counted, in the order of the page."""

_INACTIVE = frozenset({JobState.STOPPED, JobState.DISABLED})


def describe_jobs(entry: RegionJobs) -> str:
    """Return the numbers of jobs in a region, followed by the numbers of allocations by the result of their checks."""
    jobs = count_jobs(entry.known)
    if isinstance(entry.known, JobsGap) or not entry.known.jobs.checks.by_job:
        return jobs
    return f"{jobs}. {_count_checks(entry.known.jobs.checks, entry.checks_age)}"


def _count_checks(checks: RegionChecks, age: float | None) -> str:
    groups = [group for job in checks.by_job.values() for group in job.groups]
    numbers = {
        "failing": sum(group.failing for group in groups),
        "unknown": sum(group.unknown for group in groups),
        "passing": sum(group.passing for group in groups),
    }
    allocations = format_count(sum(group.allocations for group in groups), "allocation")
    counts = ", ".join(f"{number} {word}" for word, number in numbers.items() if number) or "no result yet"
    fragments = [f"Service checks of {allocations}: {counts}"]
    if age is not None:
        fragments.append(f"the oldest result is {age_text(age)} old")
    if checks.is_token_passed_on:
        fragments.append("clients receive the jobs token")
    return "; ".join(fragments)


def count_jobs(known: JudgedJobs | JobsGap) -> str:
    """Return the numbers of jobs, as in ``3 jobs in the namespace shop: 1 needs attention, 2 running``, or the gap."""
    if isinstance(known, JobsGap):
        return known.reason.replace("_", " ")
    if not known.by_key:
        return "no job in any namespace that the token may list"
    unread = known.counts[Condition.UNKNOWN]
    broken = len(known.not_ok) - unread
    words = Counter(_counted_as(job) for job in known.by_key.values() if job.verdict.ok)
    numbers = {
        "needs attention" if broken == 1 else "need attention": broken,
        "unread": unread,
        **{word: words[word] for word in COUNTED_AS.values()},
    }
    parts = ", ".join(f"{number} {word}" for word, number in numbers.items() if number)
    return f"{format_count(len(known.by_key), 'job')} in {name_namespaces(sorted(known.jobs.namespaces))}: {parts}"


def _counted_as(judged: JudgedJob) -> str:
    state = judged.verdict.state
    if judged.job.kind is JobKind.PERIODIC and state not in _INACTIVE:
        return _PERIODIC
    return COUNTED_AS[state]
