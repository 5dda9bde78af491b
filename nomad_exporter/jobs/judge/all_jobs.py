"""Judges the jobs of a region after each read. A job that has not changed keeps its verdict until that expires."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import fields, replace
from fnmatch import fnmatchcase

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.states import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs, tally_jobs, tally_namespaces
from nomad_exporter.jobs.read.model import Job, JobKey, Jobs


def judge_jobs(critical: tuple[str, ...], jobs: Jobs, previous: JudgedJobs | None, now: float) -> JudgedJobs:
    """Return the verdicts about ``jobs``, and reuse those of ``previous`` that still hold.

    Return ``previous`` itself if the read has changed nothing and no verdict has expired. ``critical`` are shell
    patterns over ``namespace/ID``.
    """
    # The verdicts can outlast many reads, and must not keep the answers of an old read alive.
    if jobs.memory is not None:
        jobs = replace(jobs, memory=None)
    if previous is None or (previous.jobs.obstacle and not jobs.obstacle):
        by_key = {key: _judge_new(critical, job, now, is_first_read=True) for key, job in jobs.by_key.items()}
        return _summarize(critical, jobs, by_key, now)

    # A reload can change the patterns. After a step of the clock back, a deadline that had passed may lie ahead again.
    can_reuse = critical == previous.critical and now >= previous.judged_at
    has_same_jobs = jobs.by_key is previous.jobs.by_key or not (jobs.by_key or previous.by_key)
    if can_reuse and has_same_jobs and now < previous.valid_until:
        if _is_equal_except_for_jobs(jobs, previous.jobs):
            return previous
        return replace(previous, jobs=jobs)

    by_key = {}
    for key, job in jobs.by_key.items():
        old = previous.by_key.get(key)
        if old is None:
            by_key[key] = _judge_new(critical, job, now, is_first_read=False)
        elif can_reuse and old.job is job and now < old.verdict.valid_until:
            by_key[key] = old
        else:
            by_key[key] = _follow(old, _judge_new(critical, job, now, is_first_read=False))
    return _summarize(critical, jobs, by_key, now)


def _is_equal_except_for_jobs(new: Jobs, old: Jobs) -> bool:
    """Return whether two reads agree in everything but the jobs themselves."""
    names = (field.name for field in fields(Jobs) if field.name != "by_key")
    return all(getattr(new, name) == getattr(old, name) for name in names)


def _judge_new(critical: tuple[str, ...], job: Job, now: float, *, is_first_read: bool) -> JudgedJob:
    return JudgedJob(
        job=job,
        verdict=judge_job(job, now),
        is_critical=any(fnmatchcase(str(job.key), pattern) for pattern in critical),
        since=now,
        is_since_first_read=is_first_read,
    )


def _follow(old: JudgedJob, new: JudgedJob) -> JudgedJob:
    """Return ``new`` as the successor of ``old``, or ``old`` itself if nothing has changed."""
    if (new.job, new.verdict, new.is_critical) == (old.job, old.verdict, old.is_critical):
        return old
    conditions = {old.verdict.condition, new.verdict.condition}
    if len(conditions) == 1 or conditions == RUNS_NOWHERE:
        return replace(new, since=old.since, is_since_first_read=old.is_since_first_read)
    # While the job was unread, it may have been in its new condition already.
    return replace(new, is_since_first_read=old.verdict.condition is Condition.UNKNOWN)


def _summarize(critical: tuple[str, ...], jobs: Jobs, by_key: Mapping[JobKey, JudgedJob], now: float) -> JudgedJobs:
    return JudgedJobs(
        jobs=jobs,
        by_key=by_key,
        tally=tally_jobs(by_key.values()),
        tally_by_namespace=tally_namespaces(by_key.values()),
        critical=critical,
        judged_at=now,
        valid_until=min((judged.verdict.valid_until for judged in by_key.values()), default=math.inf),
    )
