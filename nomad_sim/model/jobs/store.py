"""The jobs in the state store of a region's servers, and which change moves which index; pure functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TypeVar

from nomad_sim.model.jobs.specs import BATCH, Key, Reschedule
from nomad_sim.model.jobs.state import DEAD, FAILED, RUNNING, Allocation, Deployment, Job

Part = TypeVar("Part", Allocation, Deployment)


@dataclass(frozen=True, slots=True)
class Indexes:
    """The newest write to each table."""

    jobs: int = 1
    """Of the jobs or of their summaries."""
    allocations: int = 1
    deployments: int = 1
    evaluations: int = 1


@dataclass(frozen=True, slots=True)
class JobStore:
    """The jobs of a region. Their indexes count the writes to this store, and are not those of the Raft log."""

    by_key: Mapping[Key, Job] = field(default_factory=dict)
    last_index: int = 1
    indexes: Indexes = Indexes()

    @property
    def next_index(self) -> int:
        return self.last_index + 1

    def runs_of(self, parent: Key) -> list[Job]:
        """Return the runs of a periodic or parameterized job."""
        runs = (job for job in self.by_key.values() if job.spec.parent_id == parent.id)
        return [run for run in runs if run.spec.key.namespace == parent.namespace]


@dataclass(frozen=True, slots=True)
class RegionJobs:
    """The store of a region, and what its scheduler and its clients remember."""

    store: JobStore = JobStore()
    busy: frozenset[Key] = frozenset()
    """The jobs that are not at rest."""
    nodes_index: int = 0
    """The newest change of a node that the scheduler has seen; 0 until the first client has registered."""
    purged: tuple[Job, ...] = ()
    """The jobs of the last purge, whose counters the clients keep for a while."""
    snapshot: JobStore | None = None
    """The store when a user last saved a snapshot."""
    is_paused: bool = False
    """Whether an operator has paused the evaluation broker."""


def write(store: JobStore, jobs: Iterable[Job]) -> JobStore:
    """Return the store after one write of these jobs. A job that has not changed moves no index."""
    changed = [job for job in jobs if job != store.by_key.get(job.spec.key)]
    if not changed:
        return store
    index = store.next_index
    by_key = dict(store.by_key)
    tables: set[str] = set()
    for job in changed:
        before = store.by_key.get(job.spec.key)
        by_key[job.spec.key] = _with_indexes(before, job, index)
        tables |= _changed_tables(before, by_key[job.spec.key], index)
    for run in changed:
        parent = Key(run.spec.key.namespace, run.spec.parent_id)
        if parent in by_key:
            by_key[parent] = _count_run(by_key[parent], store.by_key.get(run.spec.key), run, index)
    return JobStore(by_key, index, replace(store.indexes, **dict.fromkeys(tables, index)))


def purge(store: JobStore, keys: Iterable[Key]) -> JobStore:
    """Return the store without these jobs, their allocations and their deployments."""
    purged = store.by_key.keys() & set(keys)
    if not purged:
        return store
    index = store.next_index
    by_key = {key: job for key, job in store.by_key.items() if key not in purged}
    return JobStore(by_key, index, Indexes(index, index, index, index))


def collect_garbage(store: JobStore, until: float) -> JobStore:
    """Return the store without what has ended by ``until``: allocations, deployments, batch jobs and stopped jobs.

    A service that Nomad has given up stays, and so do the counts in the summaries.
    """
    store = purge(store, (key for key, job in store.by_key.items() if _is_garbage(job, until)))
    return write(store, (_without_garbage(job, until) for job in store.by_key.values()))


def reconcile_summaries(store: JobStore) -> JobStore:
    """Return the store with summaries that count only the allocations and runs that still exist."""
    index = store.next_index

    def recounted(key: Key, job: Job) -> Job:
        runs = Counter(run.status for run in store.runs_of(key)) if job.spec.is_template else {}
        return replace(job, collected={}, runs=dict(runs), summary_index=index)

    by_key = {key: recounted(key, job) for key, job in store.by_key.items()}
    return JobStore(by_key, index, replace(store.indexes, jobs=index))


def restore(store: JobStore, snapshot: JobStore) -> JobStore:
    """Return the store after the restore of a snapshot. All indexes fall, but no later write uses an index again."""
    return replace(snapshot, last_index=store.next_index)


def _is_garbage(job: Job, until: float) -> bool:
    last_change = max((job.submitted, *(allocation.changed for allocation in job.allocations)))
    return job.status == DEAD and (job.spec.is_stopped or job.spec.type == BATCH) and last_change <= until


def _is_needed(job: Job, ended: Allocation) -> bool:
    """Return whether the scheduler needs an ended allocation, to replace it or to avoid a second run."""
    if job.spec.type == BATCH:
        return ended.version == job.version
    can_be_replaced = job.status != DEAD and job.spec.group(ended.group).reschedule is not Reschedule.NEVER
    return can_be_replaced and ended.status == FAILED and not ended.is_stopped


def _without_garbage(job: Job, until: float) -> Job:
    ended = (each for each in job.allocations if not each.is_live and each.changed <= until)
    garbage = {each.id: each for each in ended if not _is_needed(job, each)}
    collected = Counter(job.collected) + Counter((each.group, each.status) for each in garbage.values())
    allocations = tuple(each for each in job.allocations if each.id not in garbage)
    versions_in_use = {allocation.version for allocation in allocations}
    deployments = tuple(
        each
        for each in job.deployments
        if each.status == RUNNING or each.changed > until or each.version in versions_in_use
    )
    return replace(job, allocations=allocations, deployments=deployments, collected=dict(collected))


def _with_indexes(before: Job | None, job: Job, index: int) -> Job:
    is_modified = before is None or _revision(before) != _revision(job)
    # The health of an allocation is no part of the summary, so a verdict about it moves neither index.
    is_summary_modified = before is None or before.summary != job.summary
    return replace(
        job,
        modify_index=index if is_modified else job.modify_index,
        summary_index=index if is_summary_modified else job.summary_index,
        allocations=_parts_with_indexes(before.allocations if before else (), job.allocations, index),
        deployments=_parts_with_indexes(before.deployments if before else (), job.deployments, index),
    )


def _revision(job: Job) -> tuple[int, str, str]:
    return job.version, job.status, job.older_status


def _parts_with_indexes(before: tuple[Part, ...], after: tuple[Part, ...], index: int) -> tuple[Part, ...]:
    unchanged = set(before)
    return tuple(
        part if part in unchanged else replace(part, create_index=part.create_index or index, modify_index=index)
        for part in after
    )


def _changed_tables(before: Job | None, job: Job, index: int) -> set[str]:
    has_changed = {
        "jobs": index in (job.modify_index, job.summary_index),
        "allocations": job.allocations != (before.allocations if before else ()),
        "deployments": job.begun_deployments != (before.begun_deployments if before else []),
        "evaluations": job.summary_index == index or job.waits_since != (before.waits_since if before else None),
    }
    return {table for table, is_changed in has_changed.items() if is_changed}


def _count_run(parent: Job, before: Job | None, run: Job, index: int) -> Job:
    """Return a periodic or parameterized job whose summary has the present status of one of its runs."""
    if before is not None and before.status == run.status:
        return parent
    runs = Counter(parent.runs)
    runs.update([run.status])
    runs.subtract([before.status] if before else [])
    return replace(parent, runs=dict(runs), summary_index=index)
