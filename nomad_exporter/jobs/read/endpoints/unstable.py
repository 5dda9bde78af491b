"""``/v1/allocations``: the *unstable* allocations, whose tasks wait or have failed although the allocation lives.

A sidecar that crashes and a prestart task that hangs move no count and no index of their job. This one list shows
which jobs deserve a look at their allocations. It has no task states, so it is small and holds no secrets.

The server scans all allocations for this list. On Nomad 2.0.5, that costs about 13 µs for each healthy allocation, with
or without the filter. The filter saves 870 bytes for each.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.allocation_lists import ALLOCATIONS_PATH, read_if_changed
from nomad_exporter.jobs.read.endpoints.fields import escape, job_key
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

_IS_LIVE = '(ClientStatus == "running" or ClientStatus == "pending")'
_IS_WAITING = 't.State == "pending" and ClientStatus == "running"'
# A restart by a user or for a changed template has no reason.
_HAS_FAILED = 't.Restarts != 0 and (any t.Events as e { e.Type == "Restarting" and e.RestartReason != "" })'
# Each further level of parentheses multiplies the time that Nomad needs to parse the filter.
_IS_UNSTABLE = f"{_IS_LIVE} and (any TaskStates as _, t {{ {_IS_WAITING} or {_HAS_FAILED} }})"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class UnstableJobs:
    """The jobs and runs that have unstable allocations."""

    fingerprints: Mapping[JobKey, tuple[int, int]] = field(default_factory=dict)
    """The number of these allocations and their newest Raft index, which together change with any of them."""
    index: int | None = None
    namespaces: frozenset[str] = frozenset()
    """The namespaces in which the token was known to have ``read-job`` when the list was read."""
    is_current: bool = True
    """False if the list could not be read, so that the fingerprints are those of an earlier read."""


def read_unstable(session: JobSession, namespaces: frozenset[str], previous: UnstableJobs) -> UnstableJobs | Failure:
    """Return the unstable allocations. Return ``previous`` if the index shows that no allocation has changed."""
    is_comparable = previous.is_current and namespaces == previous.namespaces
    outcome = read_if_changed(
        session,
        previous.index if is_comparable else None,
        _request(_IS_UNSTABLE, namespaces),
        # If Nomad cannot select the unstable allocations, every live allocation deserves a look.
        fallback=_request(_IS_LIVE, namespaces),
    )
    return previous if outcome is None else outcome


def _request(expression: str, namespaces: frozenset[str]) -> JobRequest[UnstableJobs]:
    path = f"{ALLOCATIONS_PATH}&filter={escape(expression)}"
    return JobRequest(path, partial(_decode, namespaces), accepts_gzip=True)


class _UnstableEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    namespace: str
    job_id: str = msgspec.field(name="JobID")
    modify_index: int = 0


_BODY = BoundedDecoder(Decoder(list[_UnstableEntry]))


def _decode(namespaces: frozenset[str], reply: Reply) -> UnstableJobs:
    fingerprints: dict[JobKey, tuple[int, int]] = {}
    for entry in _BODY.decode(reply.body):
        key = job_key(entry.namespace, entry.job_id)
        number, index = fingerprints.get(key, (0, 0))
        fingerprints[key] = (number + 1, max(index, entry.modify_index))
    return UnstableJobs(fingerprints=fingerprints, index=decode_index(reply), namespaces=namespaces)
