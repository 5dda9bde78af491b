"""``/v1/allocations``: the *placements*, which say on which nodes the allocations of services and system jobs run.

The allocations of a healthy job are not read otherwise.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.allocation_lists import ALLOCATIONS_PATH, AllocationEntry
from nomad_exporter.jobs.read.endpoints.fields import Name, escape, filter_text, job_key, shown
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

MAX_FILTERED_NODES = 400
"""The most nodes that a filter names. More would not fit into a URL of 8 kB, which is the limit of many gateways."""

_ID_PREFIX_LENGTH = 8

_RUNS = 'DesiredStatus == "run" and ClientStatus == "running" and Job.Type != "batch" and Job.Type != "sysbatch"'


class Placement(NamedTuple):
    """A running allocation that is not the canary of a service."""

    job: JobKey
    group: str


@dataclass(frozen=True, slots=True, eq=False)
class Placements:
    """The placements in a region, or on some of its nodes."""

    by_node: Mapping[str, Sequence[Placement]] = field(default_factory=dict)
    """The placements by the ID of their node."""
    index: int | None = None
    """The Raft index of the allocations."""


def placements_request(node_ids: Collection[str] = ()) -> JobRequest[Placements]:
    """Return the request for the placements on at least these nodes, or else on all nodes."""
    expression = _RUNS
    if 0 < len(node_ids) <= MAX_FILTERED_NODES:
        prefixes = "|".join(re.escape(node_id[:_ID_PREFIX_LENGTH]) for node_id in sorted(node_ids))
        pattern = filter_text(f"^({prefixes})")
        expression = f'NodeID matches "{pattern}" and {_RUNS}'
    return JobRequest(f"{ALLOCATIONS_PATH}&filter={escape(expression)}", _decode, accepts_gzip=True)


class _PlacedEntry(AllocationEntry, kw_only=True):
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")


_BODY = BoundedDecoder(Decoder(list[_PlacedEntry]))


def _decode(reply: Reply) -> Placements:
    by_node = defaultdict(list)
    for entry in _BODY.decode(reply.body):
        if not entry.is_canary:
            job = job_key(entry.namespace, entry.job_id)
            by_node[entry.node_id].append(Placement(job, shown(entry.task_group)))
    return Placements(dict(by_node), decode_index(reply))
