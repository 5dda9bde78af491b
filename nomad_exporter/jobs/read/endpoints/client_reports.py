"""``/v1/allocations``: when the clients have last reported on their running allocations.

``ModifyTime`` alone does not show that, because the servers also set it, as in an in-place update on a dead client.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from datetime import datetime
from typing import NamedTuple

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Name, Nanoseconds, escape, filter_text, to_seconds
from nomad_exporter.jobs.read.endpoints.placements import MAX_FILTERED_NODES
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

_ID_PREFIX_LENGTH = 8


class ClientReport(NamedTuple):
    """A running allocation. Its times are Unix times."""

    id: str
    node_id: str
    is_batch: bool
    modified: float
    reported: float
    """A time at or after which the client has reported on the allocation."""


def reports_of_jobs(namespace: str, job_id: str) -> JobRequest[list[ClientReport]]:
    """Return the request for the reports on the jobs with this namespace and this ID. An empty text selects all."""
    values = {"Namespace": namespace, "JobID": job_id}
    return _request(*(f'{field} == "{filter_text(value)}"' for field, value in values.items() if value))


def reports_of_nodes(node_ids: Collection[str]) -> JobRequest[list[ClientReport]]:
    """Return the request for the reports of at least these nodes."""
    if len(node_ids) > MAX_FILTERED_NODES:
        return _request()
    return _request(_match("NodeID", node_ids))


def reports_with_tasks(allocation_ids: Collection[str]) -> JobRequest[list[ClientReport]]:
    """Return the request for the reports on as many of these allocations as fit, with the events of their tasks."""
    return _request(_match("ID", sorted(allocation_ids)[:MAX_FILTERED_NODES]), task_states="true")


def _match(field: str, ids: Collection[str]) -> str:
    prefixes = "|".join(re.escape(each[:_ID_PREFIX_LENGTH]) for each in sorted(ids))
    pattern = filter_text(f"^({prefixes})")
    return f'{field} matches "{pattern}"'


def _request(*conditions: str, task_states: str = "false") -> JobRequest[list[ClientReport]]:
    expression = " and ".join([*conditions, 'ClientStatus == "running"'])
    path = f"/v1/allocations?namespace=*&task_states={task_states}&filter={escape(expression)}"
    return JobRequest(path, _decode, accepts_gzip=True)


class _Health(Struct, gc=False, rename="pascal"):
    healthy: bool | None = None
    timestamp: datetime | None = None


class _Event(Struct, gc=False, rename="pascal"):
    time: Nanoseconds = 0


class _Task(Struct, gc=False, rename="pascal"):
    events: list[_Event] | None = None


class _Entry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID", default="")
    node_id: Name = msgspec.field(name="NodeID")
    job_type: Name = ""
    client_status: Name = ""
    create_time: Nanoseconds = 0
    modify_time: Nanoseconds = 0
    deployment_status: _Health | None = None
    task_states: dict[str, _Task] | None = None


_BODY = BoundedDecoder(Decoder(list[_Entry]))


def _decode(reply: Reply) -> list[ClientReport]:
    return [_to_report(entry) for entry in _BODY.decode(reply.body) if entry.client_status == "running"]


def _to_report(entry: _Entry) -> ClientReport:
    tasks = (entry.task_states or {}).values()
    written_by_client = [to_seconds(event.time) for task in tasks for event in task.events or ()]
    health = entry.deployment_status
    if health and health.healthy and health.timestamp:
        written_by_client.append(health.timestamp.timestamp())
    modified = to_seconds(entry.modify_time)
    written = min(max(written_by_client, default=0.0), modified)  # The client's clock may be ahead.
    # Only the client can say that an allocation runs, and only after its creation.
    reported = max(written, to_seconds(entry.create_time))
    return ClientReport(entry.id, entry.node_id, entry.job_type in ("batch", "sysbatch"), modified, reported)
