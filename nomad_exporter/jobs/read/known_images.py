"""Known images: those that a job has run before their pull failed.

Some registries answer a wrong name just as they answer an expired login. A known image cannot have a wrong name.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.model import Job
from nomad_exporter.jobs.read.troubles import Phase, Trouble

_IF_KNOWN: Mapping[TaskError | None, TaskError] = {
    None: TaskError.KNOWN_IMAGE_FAILED,
    TaskError.IMAGE_MISSING: TaskError.IMAGE_REMOVED,
}


def with_known_image(trouble: Trouble) -> Trouble:
    """Return a trouble with the error that it has if its image is known. Only a failed pull changes."""
    if trouble.registry is None or trouble.error not in _IF_KNOWN:
        return trouble
    return replace(trouble, error=_IF_KNOWN[trouble.error])


def with_image_of_stable_version(trouble: Trouble, stable_version: int | None) -> Trouble:
    """Return a trouble whose image counts as known, if its version has been deployed with success.

    Unlike old allocations, that sign outlasts garbage collection. But if the task runs by now, the deployment may have
    succeeded only after the failure.
    """
    is_known = trouble.version == stable_version and trouble.phase is not Phase.RUNNING
    return with_known_image(trouble) if is_known else trouble


def with_images_of_earlier_runs(job: Job) -> Job:
    """Return a periodic job whose images count as known, if a run of its newest version has succeeded."""
    runs = job.runs
    if runs is None or runs.last_success is None or runs.last_success < job.submitted:
        return job
    if runs.oldest_active is not None and runs.oldest_active < runs.last_success:
        return job  # That run may have failed before the image was pushed.
    if runs.failure.trouble:
        failure = replace(runs.failure, trouble=with_known_image(runs.failure.trouble))
        runs = replace(runs, failure=failure)
    groups = tuple(replace(group, troubles=tuple(map(with_known_image, group.troubles))) for group in job.groups)
    return replace(job, groups=groups, runs=runs)
