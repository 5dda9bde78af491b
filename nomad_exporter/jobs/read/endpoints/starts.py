"""``/v1/allocations``: when allocations last started on the clients on which several jobs have failed.

The allocations of a healthy job are not read otherwise, and only they can show that such a client works again.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.client_symptoms import LastStarts, StartsByNode
from nomad_exporter.jobs.read.endpoints.allocation_lists import AllocationEntry
from nomad_exporter.jobs.read.endpoints.fields import Name, escape, filter_text, to_seconds
from nomad_exporter.jobs.read.endpoints.task_events import TaskState, first_start
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply

MAX_CLIENTS = 20
"""The maximum number of clients in one request. The response has the task events of all their allocations."""


@dataclass(frozen=True, slots=True)
class Starts:
    """The last starts on some clients."""

    by_node: StartsByNode = field(default_factory=dict)
    node_ids: frozenset[str] = frozenset()
    """The nodes about which the servers were asked."""
    index: int | None = None
    """The Raft index of the allocations before that request."""


def read_starts(session: JobSession, candidates: Sequence[str], index: int | None, previous: Starts) -> Starts:
    """Return the last starts on the nodes with these IDs.

    Return ``previous`` if no allocation has changed, if the read has no time left, or if the request fails.
    """
    node_ids = frozenset(candidates[:MAX_CLIENTS])
    if not node_ids:
        return Starts()
    is_known = index is not None and (node_ids, index) == (previous.node_ids, previous.index)
    if is_known or not session.can_get_single:
        return previous
    expression = " or ".join(f'NodeID == "{filter_text(node_id)}"' for node_id in sorted(node_ids))
    path = f"/v1/allocations?namespace=*&resources=true&filter={escape(expression)}"
    outcome = session.get_single(JobRequest(path, _decode, accepts_gzip=True))
    return previous if isinstance(outcome, Failure) else Starts(outcome, node_ids, index)


class _Network(Struct, gc=False, rename="pascal"):
    mode: Name = ""


class _SharedResources(Struct, gc=False, rename="pascal"):
    networks: list[_Network] | None = None


class _Resources(Struct, gc=False, rename="pascal"):
    shared: _SharedResources | None = None


class _Entry(AllocationEntry, kw_only=True):
    allocated_resources: _Resources | None = None
    task_states: dict[Name, TaskState] | None = None

    @property
    def started(self) -> float:
        """When the last of its tasks first started. The client's clock dates that, and may be ahead."""
        starts = (first_start(state.events or ()) for state in (self.task_states or {}).values())
        return min(max(starts, default=0.0), to_seconds(self.modify_time))

    @property
    def uses_cni(self) -> bool:
        shared = self.allocated_resources.shared if self.allocated_resources else None
        networks = shared.networks if shared else None
        return any(network.mode.startswith(("bridge", "cni/")) for network in networks or ())


_BODY = BoundedDecoder(Decoder(list[_Entry]))


def _decode(reply: Reply) -> StartsByNode:
    by_node: dict[str, list[_Entry]] = defaultdict(list)
    for entry in _BODY.decode(reply.body):
        by_node[entry.node_id].append(entry)
    return {
        node_id: LastStarts(
            of_any=max(entry.started for entry in entries),
            with_cni=max((entry.started for entry in entries if entry.uses_cni), default=0.0),
        )
        for node_id, entries in by_node.items()
    }
