"""The launches of periodic jobs; pure functions."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.model.jobs import versions
from nomad_sim.model.jobs.state import DEAD, Job
from nomad_sim.model.jobs.store import JobStore


def launch(store: JobStore, job: Job, now: float) -> list[Job]:
    """Return the job and, if a launch takes place, its new run. Of several missed launches, only the last one does."""
    schedule = job.spec.schedule
    if schedule is None or not schedule.is_enabled or job.spec.is_stopped or job.spec.is_parameterized:
        return [job]
    due = now - now % schedule.period
    if due <= job.last_launch:
        return [job]
    job = replace(job, last_launch=due)
    is_blocked = schedule.prohibits_overlap and any(run.status != DEAD for run in store.runs_of(job.spec.key))
    if is_blocked or schedule.is_ignored:
        return [job]
    return [job, versions.register(None, job.spec.launch(due), now, store.next_index)]
