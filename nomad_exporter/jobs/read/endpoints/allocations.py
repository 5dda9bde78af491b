"""The allocations of one job: how a batch job or a run has ended, and on which nodes a system job is missing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Name, Nanoseconds, escape, job_path, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Capability, Outcome
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply


class _Allocation(Struct, gc=False, kw_only=True, rename="pascal"):
    name: str = ""
    task_group: str = ""
    node_id: str = msgspec.field(name="NodeID", default="")
    node_name: Name = ""
    desired_status: str
    client_status: str
    job_version: int = 0
    create_index: int = 0
    modify_time: Nanoseconds = 0


_BODY = Decoder(list[_Allocation])


class Ending(Struct, frozen=True, gc=False):
    """How and when a batch job or a run has ended."""

    outcome: Outcome
    ended: float | None
    """When its last allocation changed. None if Nomad has collected the allocations as garbage."""


def ending_request(job: ListedJob) -> JobRequest[Ending]:
    """Return the request for the ending of a batch job or a run."""
    path = job_path(job.namespace, job.id, "/allocations")
    decode = _decode_sysbatch_ending if job.type == "sysbatch" else _decode_batch_ending
    return JobRequest(path, decode, Capability.READ_JOB, accepts_gzip=True)


def missing_nodes_request(job: ListedJob) -> JobRequest[Mapping[str, str]]:
    """Return the request for the nodes on which a system job has failed. The answer has their names by their IDs."""
    # Unlike the endpoint of the job, this list can leave out the states of tasks, which are four fifths of its size.
    expression = f'JobID == "{_filter_text(job.id)}"'
    path = f"/v1/allocations?namespace={escape(job.namespace)}&task_states=false&filter={escape(expression)}"
    return JobRequest(path, partial(_decode_missing_nodes, job.create_index), Capability.READ_JOB, accepts_gzip=True)


def _filter_text(text: str) -> str:
    """Return a text as the content of a string in a filter expression, which has no short escape for a quote."""
    return "".join(chr(byte) if bytes([byte]).isalnum() else f"\\x{byte:02x}" for byte in text.encode())


def _decode_batch_ending(reply: Reply) -> Ending:
    allocations = _of_newest_version(_BODY.decode(reply.body))
    # A replacement has the name of the allocation that it replaces, such as "backup.app[0]".
    last_attempts = {allocation.name: allocation for allocation in allocations}
    return _ending(list(last_attempts.values()))


def _decode_sysbatch_ending(reply: Reply) -> Ending:
    return _ending(_newest_on_each_node(_BODY.decode(reply.body)))


def _ending(last_attempts: Sequence[_Allocation]) -> Ending:
    if not last_attempts:
        return Ending(Outcome.UNCLEAR, None)
    ended = to_seconds(max(allocation.modify_time for allocation in last_attempts))
    if any(allocation.client_status in ("failed", "lost") for allocation in last_attempts):
        return Ending(Outcome.FAILURE, ended)
    # An allocation that somebody has stopped is complete, too, although its work may not be done.
    if all(
        allocation.client_status == "complete" and allocation.desired_status == "run" for allocation in last_attempts
    ):
        return Ending(Outcome.SUCCESS, ended)
    return Ending(Outcome.UNCLEAR, ended)


def _decode_missing_nodes(job_create_index: int, reply: Reply) -> Mapping[str, str]:
    # The list also has the allocations of a purged job with the same ID, whose versions may be higher.
    own = [allocation for allocation in _BODY.decode(reply.body) if allocation.create_index >= job_create_index]
    return {
        allocation.node_id: shown(allocation.node_name or allocation.node_id[:8])
        for allocation in _newest_on_each_node(own)
        if allocation.client_status == "failed" and allocation.desired_status == "run"
    }


def _newest_on_each_node(allocations: Sequence[_Allocation]) -> list[_Allocation]:
    """Return the newest allocation of each task group on each node."""
    newest = {(allocation.node_id, allocation.task_group): allocation for allocation in _of_newest_version(allocations)}
    return list(newest.values())


def _of_newest_version(allocations: Sequence[_Allocation]) -> list[_Allocation]:
    """Return the allocations of the job's newest version, the oldest first.

    What has failed in an older version may no longer be wanted, for example on a node that a constraint now excludes.
    """
    version = max((allocation.job_version for allocation in allocations), default=0)
    current = [allocation for allocation in allocations if allocation.job_version == version]
    return sorted(current, key=lambda allocation: allocation.create_index)
