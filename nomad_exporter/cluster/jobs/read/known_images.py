"""Known images: those that a job has run before.

Some registries answer a wrong name just as they answer an expired login. A known image cannot have a wrong name.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from nomad_exporter.cluster.jobs.read.model import Job
from nomad_exporter.cluster.jobs.read.troubles import TaskError, Trouble

_IF_KNOWN: Mapping[TaskError | None, TaskError] = {
    None: TaskError.KNOWN_IMAGE_FAILED,
    TaskError.IMAGE_MISSING: TaskError.IMAGE_REMOVED,
}


def with_known_image(trouble: Trouble) -> Trouble:
    """Return a trouble with the error that it has if its image is known. Only a failed pull changes."""
    if trouble.registry is None or trouble.error not in _IF_KNOWN:
        return trouble
    return replace(trouble, error=_IF_KNOWN[trouble.error])


def with_images_of_earlier_runs(job: Job) -> Job:
    """Return a periodic job whose images count as known, if a run of its newest version has succeeded."""
    runs = job.runs
    if runs is None or runs.last_success is None or runs.last_success < job.submitted:
        return job
    if runs.failure.trouble:
        failure = replace(runs.failure, trouble=with_known_image(runs.failure.trouble))
        runs = replace(runs, failure=failure)
    groups = tuple(replace(group, troubles=tuple(map(with_known_image, group.troubles))) for group in job.groups)
    return replace(job, groups=groups, runs=runs)
