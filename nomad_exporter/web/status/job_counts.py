"""The numbers of jobs in a region and of their checks, in words."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.base.text import format_count
from nomad_exporter.jobs.conditions import JobStatus
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.check_results import GroupChecks, RegionChecks
from nomad_exporter.web.status.times import age_text

_GAPS = {
    GapReason.UNREAD: "the jobs have not been read",
    GapReason.OUTDATED: "the last read of the jobs is out of date",
}


def describe_jobs(entry: RegionJobs, numbers: Mapping[JobStatus, int], namespace: str = "") -> str:
    """Return the ``numbers`` of a region's jobs, and then the numbers of allocations by the result of their checks.

    If the numbers are those of one ``namespace``, leave out the checks, which are counted for the whole region.
    """
    jobs = _count_jobs(entry.known, numbers, namespace)
    if namespace or isinstance(entry.known, JobsGap) or not entry.known.jobs.checks.by_job:
        return jobs
    return f"{jobs}. {_count_checks(entry.known.jobs.checks, entry.checks_age)}"


def list_numbers(numbers: Mapping[str, int]) -> str:
    """Return the numbers that are not 0, each with its words, as in ``1 failing, 2 passing``."""
    return ", ".join(f"{number} {words}" for words, number in numbers.items() if number)


def count_check_results(groups: Sequence[GroupChecks]) -> str:
    """Return how many allocations of these task groups fail, start, pass or have no known result of their checks."""
    numbers = {
        "failing": sum(group.failing for group in groups),
        "unknown": sum(group.unknown for group in groups),
        "starting": sum(group.starting for group in groups),
        "passing": sum(group.passing for group in groups),
    }
    return list_numbers(numbers) or "no result yet"


def _count_checks(checks: RegionChecks, age: float | None) -> str:
    groups = [group for job in checks.by_job.values() for group in job.groups]
    allocations = format_count(sum(group.allocations for group in groups), "allocation")
    fragments = [f"Service checks of {allocations}: {count_check_results(groups)}"]
    if age is not None:
        fragments.append(f"the oldest result is {age_text(age)} old")
    if checks.is_token_passed_on:
        fragments.append("clients receive the jobs token")
    return "; ".join(fragments)


def _count_jobs(known: JudgedJobs | JobsGap, numbers: Mapping[JobStatus, int], namespace: str) -> str:
    """Return the numbers of jobs, as in ``3 jobs in the namespace shop: 1 down, 2 running``, or the gap."""
    if isinstance(known, JobsGap):
        return _GAPS.get(known.reason, known.reason.replace("_", " "))
    total = sum(numbers.values())
    if namespace and not total:
        return f"No jobs found in {name_namespaces([namespace])}"
    if not total:
        return "No jobs found. With ACLs, check what the jobs token may list"
    parts = list_numbers({status.text: numbers.get(status, 0) for status in JobStatus})
    namespaces = [namespace] if namespace else sorted(known.jobs.namespaces)
    return f"{format_count(total, 'job')} in {name_namespaces(namespaces)}: {parts}"
