"""Judges the jobs of a region after each read. A job that has not changed keeps its verdict until that expires.

Counts and checks are read at different moments, so an allocation can count as running and have no result. That must not
end an outage, because the allocation may have just started, or just stopped. For the same reason, a task group that was
stopped or did not exist is not ok before its first result.
"""

from __future__ import annotations

import math
from collections.abc import Container, Mapping
from dataclasses import fields, replace
from typing import NamedTuple

from nomad_exporter.jobs.conditions import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge.confirmation import has_stayed_down
from nomad_exporter.jobs.judge.one_job import in_doubt, judge_job
from nomad_exporter.jobs.judge.patterns import is_selected, named_jobs
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs, severity_rank, tally_jobs, tally_namespaces
from nomad_exporter.jobs.read.check_results import NO_CHECKS, GroupChecks, JobChecks, Provider
from nomad_exporter.jobs.read.model import Job, JobKey, Jobs
from nomad_exporter.jobs.states import JobState

AWAIT_SECONDS = 45.0
"""For how long results are awaited. If they do not come, the allocations have no monitored checks."""


class _Patterns(NamedTuple):
    critical: tuple[str, ...]
    muted: tuple[str, ...]


def judge_jobs(
    critical: tuple[str, ...], jobs: Jobs, previous: JudgedJobs | None, now: float, *, muted: tuple[str, ...] = ()
) -> JudgedJobs:
    """Return the verdicts about ``jobs``, and reuse those of ``previous`` that still hold.

    Return ``previous`` itself if the read has changed nothing and no verdict has expired. ``critical`` and ``muted``
    are shell patterns over ``namespace/ID``.
    """
    patterns = _Patterns(critical, muted)
    # The verdicts can outlast many reads, and must not keep the answers of an old read alive.
    if jobs.memory is not None:
        jobs = replace(jobs, memory=None)
    if previous is None or (previous.jobs.obstacle and not jobs.obstacle):
        by_key = {key: _judge_new(patterns, jobs, key, now, is_first_read=True) for key in jobs.by_key}
        return _summarize(patterns, jobs, by_key, previous, now)

    # A reload can change the patterns. After a step of the clock back, a deadline that had passed may lie ahead again.
    can_reuse = patterns == (previous.critical, previous.muted) and now >= previous.judged_at
    has_same_jobs = jobs.by_key is previous.jobs.by_key or not (jobs.by_key or previous.by_key)
    has_same_checks = jobs.checks.by_job == previous.jobs.checks.by_job
    if can_reuse and has_same_jobs and has_same_checks and now < previous.valid_until:
        if _is_equal_except_for_jobs(jobs, previous.jobs):
            return previous
        return replace(previous, jobs=jobs)

    by_key = {}
    for key, job in jobs.by_key.items():
        old = previous.by_key.get(key)
        if old is None:
            new = _judge_new(patterns, jobs, key, now, is_first_read=False)
            by_key[key] = _await_first_checks(new, jobs.checks.monitored, now)
        elif can_reuse and old.job is job and old.checks == _checks_of(jobs, key) and now < old.verdict.valid_until:
            by_key[key] = old
        else:
            new = _judge_new(patterns, jobs, key, now, is_first_read=False)
            by_key[key] = _judge_next(old, new, jobs.checks.monitored, now)
    return _summarize(patterns, jobs, by_key, previous, now)


def shift_jobs(known: JudgedJobs, seconds: float) -> JudgedJobs:
    """Return the verdicts with their remembered times on a clock that has been set forward by so many ``seconds``."""
    by_key = {key: _shift(judged, seconds) for key, judged in known.by_key.items()}
    return _summarize(_Patterns(known.critical, known.muted), known.jobs, by_key, known, known.judged_at)


def _shift(judged: JudgedJob, seconds: float) -> JudgedJob:
    return replace(
        judged,
        since=judged.since + seconds,
        state_since=judged.state_since + seconds,
        first_failure=judged.first_failure + seconds,
        awaits_checks_until=judged.awaits_checks_until + seconds,
        last_seen=_shift(judged.last_seen, seconds) if judged.last_seen else None,
        last_seen_at=judged.last_seen_at + seconds,
    )


def _is_equal_except_for_jobs(new: Jobs, old: Jobs) -> bool:
    """Return whether two reads agree in everything but the jobs themselves."""
    names = (field.name for field in fields(Jobs) if field.name != "by_key")
    return all(getattr(new, name) == getattr(old, name) for name in names)


def _checks_of(jobs: Jobs, key: JobKey) -> JobChecks:
    return jobs.checks.by_job.get(key, NO_CHECKS)


def _judge_new(patterns: _Patterns, jobs: Jobs, key: JobKey, now: float, *, is_first_read: bool) -> JudgedJob:
    job = jobs.by_key[key]
    checks = _checks_of(jobs, key)
    verdict = judge_job(job, now, checks)
    began = verdict.trouble.began if verdict.trouble else 0.0
    first_failure = max(began or now, jobs.resumed_at)
    return JudgedJob(
        job=job,
        verdict=verdict,
        checks=checks,
        is_critical=is_selected(job.key, patterns.critical),
        is_required=key in named_jobs(patterns.critical),
        is_muted=is_selected(job.key, patterns.muted),
        since=now,
        is_since_first_read=is_first_read,
        state_since=now,
        first_failure=min(first_failure, now),
    )


def _selections(judged: JudgedJob) -> tuple[bool, bool, bool]:
    return judged.is_critical, judged.is_required, judged.is_muted


def _follow(old: JudgedJob, new: JudgedJob) -> JudgedJob:
    """Return ``new`` as the successor of ``old``, or ``old`` itself if nothing has changed."""
    has_same_facts = (new.job, new.checks, new.verdict) == (old.job, old.checks, old.verdict)
    if has_same_facts and _selections(new) == _selections(old):
        return old
    conditions = {old.verdict.condition, new.verdict.condition}
    if len(conditions) > 1 and conditions != RUNS_NOWHERE:
        # While the job was unread, it may have been in its new condition already.
        was_unread = old.verdict.condition is Condition.UNKNOWN
        had_unknown_checks = new.verdict.state is JobState.CHECKS_FAILING and old.checks.unknown > 0
        was_down = old.verdict.condition is Condition.DOWN
        return replace(new, is_since_first_read=was_unread or had_unknown_checks, was_down=was_down)
    if new.verdict.state is old.verdict.state:
        new = replace(new, state_since=old.state_since, first_failure=min(old.first_failure, new.first_failure))
    return replace(
        new,
        since=old.since,
        is_since_first_read=old.is_since_first_read,
        was_down=old.was_down,
        has_stayed_down=has_stayed_down(old, new.verdict.condition, now=new.since),
    )


def _judge_next(old: JudgedJob, new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
    """Return ``new`` as the successor of ``old``. A fault stays as last seen if a loss of ``read-job`` may hide it."""
    may_hide_fault = old.needs_access_check and not new.job.is_stopped and not new.job.is_scaled_to_zero
    if may_hide_fault and not new.job.has_details:
        return _follow_hidden(old, new, now)
    if old.last_seen and not old.job.has_details:
        old = old.last_seen  # read-job is back, so the fault goes on with its former age.
    new = _await_checks(old, new, monitored, now)
    looks_better = severity_rank(new) > severity_rank(old.last_seen or old)
    if may_hide_fault and new.job.is_access_check_postponed and looks_better:
        return _follow_hidden(old, new, now)
    return _follow(old, new)


def _follow_hidden(old: JudgedJob, new: JudgedJob, now: float) -> JudgedJob:
    """Return ``new`` with the fault that was last seen. The job is not ok, because counts alone prove no repair."""
    followed = _follow(old, replace(new, verdict=in_doubt(new.job, new.verdict)))
    last_seen = replace(old.last_seen or old, is_critical=new.is_critical, is_muted=new.is_muted)
    return replace(followed, last_seen=last_seen, last_seen_at=old.last_seen_at if old.last_seen else now)


def _summarize(
    patterns: _Patterns, jobs: Jobs, by_key: Mapping[JobKey, JudgedJob], previous: JudgedJobs | None, now: float
) -> JudgedJobs:
    present_meta = {key: jobs.by_key[key].meta for key in named_jobs(patterns.critical) if key in jobs.by_key}
    return JudgedJobs(
        jobs=jobs,
        by_key=by_key,
        tally=tally_jobs(by_key.values()),
        tally_by_namespace=tally_namespaces(by_key.values()),
        critical=patterns.critical,
        muted=patterns.muted,
        last_meta={**previous.last_meta, **present_meta} if previous else present_meta,
        judged_at=now,
        valid_until=min((judged.verdict.valid_until for judged in by_key.values()), default=math.inf),
    )


def _await_first_checks(new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
    """Return a job that did not exist in the previous read, with a verdict that awaits the results of its checks."""
    checked_groups = _groups_with_checks(new.job, monitored)
    if not checked_groups:
        return new
    return _await_until(replace(new, checked_groups=checked_groups), now + AWAIT_SECONDS, now)


def _await_checks(old: JudgedJob, new: JudgedJob, monitored: frozenset[Provider], now: float) -> JudgedJob:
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
