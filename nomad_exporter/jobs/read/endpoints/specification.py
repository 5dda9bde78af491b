"""``/v1/job/ID``: the specification of a periodic job, of which only the schedule is decoded."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.read.endpoints.fields import Name, job_path
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Capability, Schedule
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply

CRONS_LIMIT = 100
"""The maximum number of cron expressions of a job."""

_UNKNOWN_SCHEDULE = Schedule(crons=())


class _Periodic(Struct, rename="pascal"):
    enabled: bool = True
    prohibit_overlap: bool = False
    spec_type: Name = "cron"
    spec: Name = ""
    specs: Annotated[list[Name], msgspec.Meta(max_length=CRONS_LIMIT)] | None = None
    time_zone: Name = ""


class _Body(Struct, rename="pascal"):
    id: Name = msgspec.field(name="ID", default="")
    periodic: _Periodic | None = None


_BODY = Decoder(_Body)


def schedule_request(job: ListedJob) -> JobRequest[Schedule]:
    """Return the request for the schedule of a periodic job."""
    return JobRequest(
        job_path(job.namespace, job.id), partial(_decode, job.id), Capability.READ_JOB, statuses=(200, 404)
    )


def _decode(job_id: str, reply: Reply) -> Schedule:
    # Nomad takes the end of an ID such as "db/scale" for an endpoint, and then answers about something else.
    is_other_endpoint = "/" in job_id and not reply.body.startswith(b"{")
    if is_other_endpoint or reply.body.startswith(b"job not found"):
        return _UNKNOWN_SCHEDULE
    body = _BODY.decode(reply.body)
    periodic = body.periodic
    if periodic is None or body.id != job_id:
        return _UNKNOWN_SCHEDULE
    return Schedule(
        crons=_crons(periodic),
        time_zone=printable(periodic.time_zone) or "UTC",
        is_enabled=periodic.enabled,
        prohibits_overlap=periodic.prohibit_overlap,
    )


def _crons(periodic: _Periodic) -> tuple[str, ...]:
    if periodic.spec_type != "cron":
        return ()
    # Nomad 1.6.2 has added the list Specs. The single Spec still takes precedence.
    expressions = periodic.specs or []
    if periodic.spec:
        expressions = [periodic.spec]
    return tuple(printable(expression) for expression in expressions)
