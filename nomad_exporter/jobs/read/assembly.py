"""Joins the answers of all endpoints into one ``Job`` for each listed job.

Nomad's garbage collection deletes finished periodic runs and failed deployments. So these results, and nothing else,
are carried over from the previous read.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from nomad_exporter.jobs.read.details import Details
from nomad_exporter.jobs.read.endpoints.fields import shown
from nomad_exporter.jobs.read.endpoints.job_list import JobList, ListedJob, Summary
from nomad_exporter.jobs.read.endpoints.scale import GroupScale, Scale
from nomad_exporter.jobs.read.model import Group, Job, JobKey, JobKind, PlacementReason
from nomad_exporter.jobs.read.outcomes import has_mixed_results, outcome_of
from nomad_exporter.jobs.read.runs import Earlier, sum_up_runs
from nomad_exporter.jobs.read.topics import JobFacts, may_miss_nodes, runs_that_need_ending

_NO_ALLOCATIONS = Summary()


@dataclass(frozen=True, slots=True)
class Answers:
    """The answers of all endpoints in one read."""

    job_list: JobList
    details: Details
    facts: JobFacts
    eligible_nodes: frozenset[str] | None


@dataclass(frozen=True, slots=True)
class Memory:
    """What a read leaves for the next read."""

    answers: Answers | None = None
    jobs: Mapping[JobKey, Job] = field(default_factory=dict)


def assemble(answers: Answers, before: Memory, now: float) -> Mapping[JobKey, Job]:
    """Return the jobs at the Unix time ``now``. A job or a mapping that has not changed stays the same object."""
    if before.answers and not _has_changed(before.answers, answers):
        return before.jobs
    jobs = {}
    for key, listed in answers.job_list.jobs.items():
        scale = answers.facts.scales.of(listed)
        if scale and scale.is_purged:
            continue
        job = _assemble_job(listed, answers, before, now)
        old = before.jobs.get(key)
        if old is not None and old == job:
            job = old
        jobs[key] = job
    if jobs == before.jobs:
        return before.jobs
    return jobs


def _has_changed(old: Answers, new: Answers) -> bool:
    return (
        new.job_list is not old.job_list
        or new.facts.has_changed
        or new.eligible_nodes != old.eligible_nodes
        or new.details.deployments is not old.details.deployments
        or new.details.placement_reasons != old.details.placement_reasons
        or new.details.access.keys() != old.details.access.keys()
    )


def _assemble_job(listed: ListedJob, answers: Answers, before: Memory, now: float) -> Job:
    namespace = listed.key.namespace
    job = Job(
        key=listed.key,
        kind=listed.kind,
        type=listed.type,
        status=listed.status,
        is_stopped=listed.is_stopped,
        node_pool=listed.node_pool,
        meta=listed.meta,
        # Until the access to its namespace is checked, the job may have a failed deployment that was not read.
        is_read=namespace in answers.details.access,
        has_details=answers.details.covers(namespace),
    )
    match listed.kind:
        case JobKind.SERVICE:
            return _with_counts(job, listed, answers)
        case JobKind.SYSTEM:
            return _with_missing_nodes(_with_counts(job, listed, answers), listed, answers)
        case JobKind.BATCH:
            return _with_outcome(job, listed, answers)
        case JobKind.PERIODIC:
            return _with_runs(job, listed, answers, _earlier(listed, before), now)
        case JobKind.PARAMETERIZED:
            return job


def _with_counts(job: Job, listed: ListedJob, answers: Answers) -> Job:
    """Return a service or a system job with its groups and its deployment."""
    scale = answers.facts.scales.of(listed)
    if scale is None:
        groups = tuple(replace(_group(name, [listed], answers), running=None) for name in sorted(listed.summaries))
        return replace(job, groups=groups, is_read=False)
    groups = tuple(
        replace(
            _group(name, [listed], answers),
            wanted=_wanted(job.kind, counts.desired),
            running=counts.running,
            unhealthy=counts.unhealthy,
        )
        for name, counts in _expected_groups(listed, scale)
    )
    deployment = answers.details.deployments.of(listed) if job.has_details else None
    return replace(job, groups=groups, deployment=deployment)


def _expected_groups(listed: ListedJob, scale: Scale) -> list[tuple[str, GroupScale]]:
    """Return the counts of the groups that should run, with their names."""
    # The names come from the counts, because the summaries keep groups that the job no longer has.
    groups = sorted(scale.groups.items())
    if listed.kind is not JobKind.SYSTEM or not any(counts.running for _, counts in groups):
        return groups
    # A system job can have a group for a kind of client that the cluster lacks, such as Windows.
    never_placed = {name for name, summary in listed.summaries.items() if summary == _NO_ALLOCATIONS}
    return [(name, counts) for name, counts in groups if counts.running or name not in never_placed]


def _wanted(kind: JobKind, desired: int) -> int | None:
    # The count of a system job is for each node, and only Nomad's scheduler knows the number of suitable nodes.
    if kind is JobKind.SYSTEM and desired > 0:
        return None
    return desired


def _with_missing_nodes(job: Job, listed: ListedJob, answers: Answers) -> Job:
    if not job.has_details or job.is_stopped:
        return job
    if not may_miss_nodes(listed):
        return replace(job, missing_nodes=())
    failed_on = answers.facts.missing_nodes.of(listed)
    if failed_on is None:
        return replace(job, is_read=False)
    # A failed allocation stays as it is when its node is drained or removed.
    eligible = answers.eligible_nodes
    names = [name for node_id, name in failed_on.items() if eligible is None or node_id in eligible]
    return replace(job, missing_nodes=tuple(sorted(names)))


def _with_outcome(job: Job, listed: ListedJob, answers: Answers) -> Job:
    ending = answers.facts.endings.of(listed)
    lacks_ending = job.has_details and has_mixed_results(listed) and ending is None
    return replace(
        job,
        groups=tuple(_group(name, [listed], answers) for name in sorted(listed.summaries)),
        outcome=outcome_of(listed, ending),
        is_read=job.is_read and not lacks_ending,
    )


def _with_runs(job: Job, listed: ListedJob, answers: Answers, earlier: Earlier | None, now: float) -> Job:
    runs = answers.job_list.runs.get(listed.key, ())
    active_by_group = _by_group(run for run in runs if not run.has_ended)
    schedule = answers.facts.schedules.of(listed)
    endings = answers.facts.endings
    needs_details = job.has_details and not job.is_stopped
    lacks_ending = any(endings.of(run) is None for run in runs_that_need_ending(runs, schedule))
    lacks_details = needs_details and (schedule is None or lacks_ending)
    return replace(
        job,
        groups=tuple(_group(name, active_by_group[name], answers) for name in sorted(active_by_group)),
        runs=sum_up_runs(listed, runs, endings, earlier, now),
        schedule=schedule,
        is_read=job.is_read and not lacks_details,
    )


def _by_group(runs: Iterable[ListedJob]) -> Mapping[str, Sequence[ListedJob]]:
    """Return the runs that have a task group, by the name of the group."""
    by_group: dict[str, list[ListedJob]] = {}
    for run in runs:
        for name in run.summaries:
            by_group.setdefault(name, []).append(run)
    return by_group


def _earlier(listed: ListedJob, before: Memory) -> Earlier | None:
    """Return a periodic job as the previous read saw it. A job that was purged and registered again is a new job."""
    old_job = before.jobs.get(listed.key)
    if before.answers is None or old_job is None or old_job.runs is None:
        return None
    old_listed = before.answers.job_list.jobs[listed.key]
    if old_listed.create_index != listed.create_index:
        return None
    return Earlier(old_listed, old_job.runs)


def _group(name: str, owners: Sequence[ListedJob], answers: Answers) -> Group:
    """Return a group with the sums of the summaries of its ``owners``: one job, or the active runs of a job."""
    running = 0
    starting = 0
    queued = 0
    disconnected = 0
    placement_reason: PlacementReason | None = None
    for owner in owners:
        summary = owner.summaries.get(name, _NO_ALLOCATIONS)
        running += max(0, summary.running)
        starting += max(0, summary.starting)
        disconnected += max(0, summary.unknown)
        if summary.queued > 0 and not owner.is_stopped:
            queued += summary.queued
            placement_reason = answers.details.placement_reasons.get((owner.key, name), placement_reason)
    return Group(
        name=shown(name),
        running=running,
        starting=starting,
        queued=queued,
        disconnected=disconnected,
        placement_reason=placement_reason,
    )
