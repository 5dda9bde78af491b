"""``/v1/job/ID/allocations``: which tasks of a service run.

Nomad calls an allocation running as soon as any task runs, even if that is only a sidecar or a prestart task.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import job_path
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

IdleTasks = Mapping[str, frozenset[str]]
"""The names of the tasks that do not run, by the ID of their allocation."""


class _Task(Struct, gc=False, rename="pascal"):
    state: str


class _Entry(Struct, gc=False, rename="pascal"):
    id: str = msgspec.field(name="ID")
    task_states: dict[str, _Task] | None = None


_BODY = BoundedDecoder(Decoder(list[_Entry]))


def idle_tasks_request(namespace: str, job_id: str) -> JobRequest[IdleTasks]:
    """Return the request for the tasks of a job that do not run."""
    return JobRequest(job_path(namespace, job_id, "/allocations"), _decode, accepts_gzip=True)


def _decode(reply: Reply) -> IdleTasks:
    return {
        entry.id: frozenset(name for name, task in (entry.task_states or {}).items() if task.state != "running")
        for entry in _BODY.decode(reply.body)
    }
