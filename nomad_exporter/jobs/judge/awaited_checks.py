"""Counts and checks are read at different moments, so an allocation can count as running and have no result.

That must not end an outage, because the allocation may have just started, or just stopped.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.states import RUNS_NOWHERE
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.check_results import GroupChecks, JobChecks, Provider
from nomad_exporter.jobs.read.model import Job

AWAIT_SECONDS = 45.0
"""For how long results are awaited. If they do not come, the allocations have no monitored checks."""


def await_checks(old: JudgedJob, new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
    """Return ``new``, but with a verdict that continues the outage of ``old`` while results are missing."""
    defined = {group.name for group in old.job.groups if group.check_providers & monitored}
    checked_groups = old.checked_groups | defined | {group.name for group in old.checks.groups if group.is_defined}
    if not checked_groups:
        return new
    new = replace(new, checked_groups=checked_groups)
    may_have_been_out = old.verdict.condition in RUNS_NOWHERE or any(map(_is_in_doubt, old.checks.groups))
    if not may_have_been_out or new.verdict.condition in RUNS_NOWHERE:
        return new
    until = min(now + AWAIT_SECONDS, old.awaits_checks_until)
    if now >= until:
        return replace(new, checked_groups=frozenset())
    verdict = judge_job(new.job, now, _with_awaited(new.checks, new.job, checked_groups))
    if verdict.condition not in RUNS_NOWHERE:
        return new
    verdict = replace(verdict, valid_until=min(verdict.valid_until, until))
    return replace(new, verdict=verdict, awaits_checks_until=until)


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
