"""What a user does to the jobs of a region, and what happens to their tasks."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model import job_loop, operations, raft_loop
from nomad_sim.model.jobs import catalogue, store, versions
from nomad_sim.model.jobs.specs import Behavior, Key, Spec
from nomad_sim.model.jobs.state import DEAD, FAILED, Job
from nomad_sim.model.jobs.store import JobStore
from nomad_sim.model.world import World


class JobOperator:
    """Changes the jobs of one region. Each change raises LookupError without a leader, or if its job is unknown."""

    def __init__(self, world: World, region: str) -> None:
        self._world = world
        self._region = region

    @property
    def store(self) -> JobStore:
        """The jobs of the region as they are now."""
        return self._world.jobs[self._region].store

    def job(self, key: Key) -> Job:
        """Return a job. Raises LookupError if it is unknown."""
        if key not in self.store.by_key:
            raise LookupError(f"job {key} not found")
        return self.store.by_key[key]

    def run(self, spec: Spec) -> None:
        """Register a job or its next version, as ``nomad job run`` does. An unchanged job stays as it is."""
        known = self.store.by_key.get(spec.key)
        self._propose()
        if known is None or known.spec != spec:
            self._register(spec)

    def change_behavior(self, spec: Spec) -> None:
        """Let the tasks of a job and of its active runs behave as in ``spec``, without a new version."""
        job = self.job(spec.key)
        self._propose()
        self._write(versions.with_behavior(job, spec))
        self._pass_on_to_runs(spec)

    def dispatch(self, key: Key, behavior: Behavior = Behavior.WORKS) -> None:
        """Dispatch a run of a parameterized job that has this behavior. Raises LookupError if the job is stopped."""
        spec = self.job(key).spec.with_groups(behavior=behavior)
        if spec.is_stopped:
            raise LookupError(f"job {key} is stopped")
        self._propose()
        self._register(spec.dispatch(self._world.now, self.store.next_index))

    def promote(self, key: Key) -> None:
        """Promote the canaries of a job. Raises LookupError if it has no healthy ones."""
        promoted = versions.promote(self.job(key), self._world.now)
        self._propose()
        self._write(promoted)

    def purge(self, *keys: Key) -> None:
        """Stop and purge those of the jobs that exist."""
        self._propose()
        stopped = [self.job(key) for key in keys if key in self.store.by_key]
        for job in stopped:
            self._register(replace(job.spec, is_stopped=True))
        known = self._world.jobs[self._region]
        self._world.put_jobs(self._region, replace(known, purged=tuple(self.job(job.spec.key) for job in stopped)))
        job_loop.put_store(self._world, self._region, store.purge(self.store, keys))

    def collect_garbage(self) -> None:
        """Remove all that has ended, as ``nomad system gc`` does."""
        self._propose()
        job_loop.put_store(self._world, self._region, store.collect_garbage(self.store, self._world.now))

    def reconcile_summaries(self) -> None:
        """Count the allocations and runs again, as ``nomad system reconcile summaries`` does."""
        self._propose()
        job_loop.put_store(self._world, self._region, store.reconcile_summaries(self.store))

    def save_snapshot(self) -> None:
        """Keep the jobs as they are now, as ``nomad operator snapshot save`` does."""
        self._propose()
        self._world.put_jobs(self._region, replace(self._world.jobs[self._region], snapshot=self.store))

    def restore_snapshot(self) -> None:
        """Put the jobs back as they were in the last snapshot. Raises LookupError if none was saved."""
        known = self._world.jobs[self._region]
        if known.snapshot is None:
            raise LookupError("no snapshot was saved")
        self._propose()
        restored = store.restore(self.store, known.snapshot)
        self._world.put_jobs(self._region, replace(known, store=restored, busy=frozenset(restored.by_key)))

    def set_paused(self, *, is_paused: bool) -> None:
        """Pause or resume the scheduler, as ``nomad operator scheduler set-config -pause-eval-broker`` does."""
        self._propose()
        self._world.put_jobs(self._region, replace(self._world.jobs[self._region], is_paused=is_paused))

    def repair(self) -> None:
        """Register a working version of each standard job that was changed, has failed to deploy or is gone.

        If the newest dispatched run has not succeeded, dispatch another run. Resume a paused scheduler.
        """
        self.set_paused(is_paused=False)
        for spec in catalogue.STANDARD:
            known = self.store.by_key.get(spec.key)
            # After an automatic revert, the specification is the standard one, and the failure is the last but one.
            if known is None or known.spec != spec or any(each.status == FAILED for each in known.deployments[-2:]):
                self._register(spec)
                self._pass_on_to_runs(spec)
        self._pass_on_to_runs(catalogue.TRANSCODE)
        runs = self.store.runs_of(catalogue.TRANSCODE.key)
        if runs and any(each.status == FAILED or each.is_stopped for each in runs[-1].allocations):
            self.dispatch(catalogue.TRANSCODE.key)

    def _register(self, spec: Spec) -> None:
        self._write(versions.register(self.store.by_key.get(spec.key), spec, self._world.now, self.store.next_index))

    def _pass_on_to_runs(self, spec: Spec) -> None:
        active = (run for run in self.store.runs_of(spec.key) if run.status != DEAD)
        self._write(*(versions.with_behavior(run, replace(run.spec, groups=spec.groups)) for run in active))

    def _write(self, *jobs: Job) -> None:
        job_loop.write(self._world, self._region, jobs)

    def _propose(self) -> None:
        # A change takes two log entries: the evaluation and the plan result.
        raft_loop.propose(self._world, operations.find_leader(self._world, self._region), 2)
