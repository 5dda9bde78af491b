"""Counts and checks are read at different moments, so an allocation can count as running and have no result.

That must not end an outage, because the allocation may have just started, or just stopped. For the same reason, a task
group that was stopped or did not exist is not ok before its first result.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace

from nomad_exporter.jobs.conditions import RUNS_NOWHERE
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.check_results import GroupChecks, JobChecks, Provider
from nomad_exporter.jobs.read.model import Job
from nomad_exporter.jobs.states import JobState

AWAIT_SECONDS = 45.0
"""For how long results are awaited. If they do not come, the allocations have no monitored checks."""


def await_first_checks(new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
    """Return a job that did not exist in the previous read, with a verdict that awaits the results of its checks."""
    checked_groups = _groups_with_checks(new.job, monitored)
    if not checked_groups:
        return new
    return _await_until(replace(new, checked_groups=checked_groups), now + AWAIT_SECONDS, now)


def await_checks(old: JudgedJob, new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
    """Return ``new``. If a task group ran nowhere in ``old`` and still lacks results, return the job as starting."""
    begun = (_running_groups(new.job) - _running_groups(old.job)) & _groups_with_checks(new.job, monitored)
    with_results = {group.name for group in old.checks.groups if group.is_defined}
    checked_groups = old.checked_groups | _groups_with_checks(old.job, monitored) | with_results | begun
    if not checked_groups:
        return new
    new = replace(new, checked_groups=checked_groups)
    may_have_been_out = _may_run_nowhere(old) or any(map(_is_in_doubt, old.checks.groups))
    if not may_have_been_out and not begun:
        return new
    return _await_until(new, min(now + AWAIT_SECONDS, old.awaits_checks_until), now)


def _await_until(new: JudgedJob, until: float, now: float) -> JudgedJob:
    """Return the job as starting if one of its ``checked_groups`` has no result, unless the time ``until`` has come."""
    if _may_run_nowhere(new):
        return new
    if now >= until:
        return replace(new, checked_groups=frozenset())
    verdict = judge_job(new.job, now, _with_awaited(new.checks, new.job, new.checked_groups))
    if verdict.condition not in RUNS_NOWHERE:
        return new
    verdict = replace(verdict, valid_until=min(verdict.valid_until, until))
    return replace(new, verdict=verdict, awaits_checks_until=until)


def _may_run_nowhere(judged: JudgedJob) -> bool:
    return judged.verdict.condition in RUNS_NOWHERE or judged.verdict.state is JobState.ON_SILENT_CLIENT


def _running_groups(job: Job) -> set[str]:
    return {group.name for group in job.groups if group.running}


def _groups_with_checks(job: Job, monitored: frozenset[Provider]) -> frozenset[str]:
    return frozenset(group.name for group in job.groups if group.check_providers & monitored)


def _is_in_doubt(group: GroupChecks) -> bool:
    return group.unknown > 0 and not group.passing


def _with_awaited(checks: JobChecks, job: Job, checked_groups: Container[str]) -> JobChecks:
    """Return checks in which the running allocations of the ``checked_groups`` that have no result are starting."""
    by_name = {group.name: group for group in checks.groups}
    for group in job.groups:
        known = by_name.get(group.name, GroupChecks(name=group.name, allocations=0))
        awaited = (group.running or 0) - known.allocations
        if awaited > 0 and group.name in checked_groups:
            by_name[group.name] = known.with_starting(awaited)
    return JobChecks(tuple(by_name.values()), checks.failure)
