"""Joins the answers of all endpoints into one ``Job`` for each listed job.

Nomad's garbage collection deletes finished runs and failed deployments. So these results, and nothing else, are
carried over from the previous read.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from nomad_exporter.jobs.read.answers import Answers
from nomad_exporter.jobs.read.client_symptoms import ClientSymptom, newest_client_symptoms
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.placements import Placements
from nomad_exporter.jobs.read.endpoints.starts import Starts
from nomad_exporter.jobs.read.evidence import client_symptoms_of, with_images_of_earlier_runs, with_outcome
from nomad_exporter.jobs.read.groups import (
    batch_groups,
    counted_groups,
    is_drain_in_doubt,
    missing_nodes,
    uncounted_groups,
    with_present_groups,
)
from nomad_exporter.jobs.read.model import Job, JobKey, JobKind, Runs
from nomad_exporter.jobs.read.run_lists import KINDS_WITH_RUNS
from nomad_exporter.jobs.read.runs import Earlier, ending_by_facts, sum_up_runs
from nomad_exporter.jobs.read.system_updates import unfinished_update


@dataclass(frozen=True, slots=True)
class Memory:
    """What a read leaves for the next read."""

    answers: Answers | None = None
    jobs: Mapping[JobKey, Job] = field(default_factory=dict)
    starts: Starts = field(default_factory=Starts)
    placements: Placements = field(default_factory=Placements)


def assemble(answers: Answers, before: Memory, now: float) -> Mapping[JobKey, Job]:
    """Return the jobs at the Unix time ``now``. A job or a mapping that has not changed stays the same object."""
    if before.answers and not answers.differs_from(before.answers):
        return before.jobs
    jobs = {}
    for key, listed in answers.job_list.jobs.items():
        scale = answers.facts.scales.of(listed)
        if (scale and scale.is_purged) or key.namespace in answers.details.deleted_namespaces:
            continue
        job = _assemble_job(listed, answers, before, now)
        old = before.jobs.get(key)
        if old is not None and old == job:
            job = old
        jobs[key] = job
    if jobs == before.jobs:
        return before.jobs
    return jobs


def _assemble_job(listed: ListedJob, answers: Answers, before: Memory, now: float) -> Job:
    namespace = listed.key.namespace
    has_details = answers.details.covers(namespace)
    is_access_unknown = not has_details and not answers.details.is_denied(namespace)
    lacks_evidence = has_details and not listed.is_stopped and not answers.has_evidence(listed)
    job = Job(
        key=listed.key,
        name=listed.name,
        kind=listed.kind,
        type=listed.type,
        status=listed.status,
        is_stopped=listed.is_stopped,
        is_scaled_to_zero=_is_scaled_to_zero(listed, answers),
        submitted=0.0 if listed.spec_index == listed.create_index else listed.submitted,
        has_failures=listed.has_failures,
        has_schedule=listed.has_schedule,
        node_pool=listed.node_pool,
        meta=listed.meta,
        # Until the access to its namespace is checked, the job may have a failed deployment that was not read.
        is_read=not is_access_unknown and not lacks_evidence,
        has_details=has_details,
        is_access_unknown=is_access_unknown,
        is_access_check_postponed=namespace in answers.details.postponed_checks,
        client_symptoms=_client_symptoms(listed, answers),
    )
    match listed.kind:
        case JobKind.SERVICE | JobKind.SYSTEM:
            return _with_counts(job, listed, answers)
        case JobKind.BATCH:
            return _with_ending(job, listed, answers)
        case JobKind.PERIODIC:
            return _with_scheduled_runs(job, listed, answers, _earlier(listed, answers, before), now)
        case JobKind.PARAMETERIZED:
            return _with_dispatched_runs(job, listed, answers, _earlier(listed, answers, before))


def _client_symptoms(listed: ListedJob, answers: Answers) -> tuple[ClientSymptom, ...]:
    facts = answers.facts
    client_symptoms: list[ClientSymptom] = []
    for owner in answers.run_lists.of(listed) if listed.kind in KINDS_WITH_RUNS else (listed,):
        allocations = facts.allocations.last_known(owner)
        if allocations:
            client_symptoms += client_symptoms_of(allocations, facts.specifications.of(owner))
    return newest_client_symptoms(client_symptoms) if client_symptoms else ()


def _is_scaled_to_zero(listed: ListedJob, answers: Answers) -> bool:
    if listed.kind in (JobKind.SERVICE, JobKind.SYSTEM):
        return False
    specification = answers.facts.schedules.of(listed) or answers.facts.specifications.of(listed)
    return specification is not None and specification.is_scaled_to_zero


def _with_counts(job: Job, listed: ListedJob, answers: Answers) -> Job:
    """Return a service or a system job with its groups and its deployment."""
    scale = answers.facts.scales.of(listed)
    if scale is None:
        return replace(job, groups=uncounted_groups(listed, answers), is_read=False)
    allocations = answers.allocations_of(listed)
    specification = answers.facts.specifications.of(listed)
    version = specification.version if specification else 0
    deployment = answers.details.deployments.of(listed, version) if job.has_details else None
    if deployment:
        obsolete = len(answers.facts.allocations.last_known(listed) or ()) - len(allocations)
        deployment = with_outcome(deployment, allocations, obsolete)
    job = replace(job, groups=counted_groups(listed, scale, answers), deployment=deployment)
    job = replace(job, silent_allocations=answers.silent_jobs.allocations_of(job))
    if job.kind is not JobKind.SYSTEM or not job.has_details or job.is_stopped:
        return job
    if deployment is None:
        update = unfinished_update(listed, allocations, specification, answers.details, answers.eligible_nodes)
        job = replace(job, unfinished_update=update)
    if is_drain_in_doubt(listed, job.groups, answers):
        job = replace(job, is_read=False)
    nodes = missing_nodes(listed, answers)
    return replace(job, missing_nodes=nodes) if nodes or job.is_read else job


def _with_ending(job: Job, listed: ListedJob, answers: Answers) -> Job:
    listed = with_present_groups(listed, answers)
    allocations = answers.facts.allocations if job.has_details else None
    return replace(job, groups=batch_groups([listed], answers), ending=ending_by_facts(listed, allocations))


def _with_scheduled_runs(job: Job, listed: ListedJob, answers: Answers, earlier: Earlier | None, now: float) -> Job:
    runs = answers.run_lists.of(listed)
    specification = answers.facts.schedules.of(listed)
    schedule = specification.schedule if specification else None
    lacks_schedule = job.has_details and not job.is_stopped and schedule is None
    allocations = answers.facts.allocations if job.has_details else None
    blocks_launches = schedule is not None and schedule.prohibits_overlap
    active = [run for run in runs if not run.has_ended]
    job = replace(
        job,
        groups=batch_groups(active, answers),
        old_runs=_old_runs(job, listed, active, answers),
        runs=sum_up_runs(listed, runs, allocations, earlier, now, blocks_launches=blocks_launches),
        schedule=schedule,
        is_read=job.is_read and not lacks_schedule,
    )
    return with_images_of_earlier_runs(job)


def _with_dispatched_runs(job: Job, listed: ListedJob, answers: Answers, earlier: Earlier | None) -> Job:
    """Return a parameterized job with its runs. If it has several dispatched schedules, one that fails counts."""
    allocations = answers.facts.allocations if job.has_details else None
    all_series = answers.run_lists.series_of(listed) or [()]
    if len(all_series) > 1 or listed.has_schedule or (earlier and earlier.job.has_schedule):
        earlier = None  # The earlier result may be that of another dispatched schedule.
    results = [sum_up_runs(listed, series, allocations, earlier, now=0.0) for series in all_series]
    active = [run for run in answers.run_lists.of(listed) if not run.has_ended]
    number = len(active) if listed.has_schedule else max(len(active), listed.active_launches)
    return replace(
        job,
        groups=batch_groups(active, answers),
        old_runs=_old_runs(job, listed, active, answers),
        runs=replace(max(results, key=_importance), active=number),
        is_read=job.is_read and answers.run_lists.is_read(listed),
    )


def _old_runs(job: Job, listed: ListedJob, active: Sequence[ListedJob], answers: Answers) -> tuple[Job, ...]:
    # A run of a dispatched schedule is left out, because the next run of that schedule has the old version, too.
    old = [run for run in active if run.create_index < listed.spec_index and run.parent_id == listed.id]
    old.sort(key=lambda run: run.create_index)
    return tuple(replace(job, key=run.key, groups=batch_groups([run], answers)) for run in old)


def _importance(runs: Runs) -> tuple[bool, float]:
    return runs.is_failing, runs.last_launch or 0.0


def _earlier(listed: ListedJob, answers: Answers, before: Memory) -> Earlier | None:
    """Return a job with runs as the previous read saw it, unless what was known then has been disproved."""
    old_job = before.jobs.get(listed.key)
    if before.answers is None or old_job is None or old_job.runs is None:
        return None
    old_listed = before.answers.job_list.jobs[listed.key]
    if old_listed.create_index != listed.create_index:
        return None
    if _is_restored(old_listed, before.answers.run_lists.of(old_listed), listed, answers.run_lists.of(listed)):
        return None
    return Earlier(old_listed, old_job.runs)


def _is_restored(old: ListedJob, old_runs: Sequence[ListedJob], new: ListedJob, new_runs: Sequence[ListedJob]) -> bool:
    """Return whether a snapshot has been restored between two reads of a job and its runs."""
    if new.summary_index < old.summary_index or new.spec_index < old.spec_index:
        return True
    old_keys = {run.key for run in old_runs}
    launched = {run.key for run in new_runs if run.create_index > old.summary_index} - old_keys
    # A run that begins or ends after the restore raises the index again, but the undone launches stay uncounted.
    if new.launches >= old.launches + len(launched):
        return False
    # ``nomad system reconcile summaries`` lowers the count, too, but it leaves the runs as they are.
    kept = {run.key for run in new_runs} - launched
    if launched:
        return kept != old_keys
    # Garbage collection takes the oldest runs first, and a restore takes the newest.
    newest = max(old_runs, key=lambda run: run.create_index, default=None)
    return bool(kept) and newest is not None and newest.key not in kept
