"""``/v1/allocations``: the running allocations of the services and system jobs that have checks.

For that list, a server scans all allocations of the region. So after a scan has found none, the server is only asked
whether a job has checks. The jobs alone cannot replace the first scan, because an allocation can run an older version.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.allocation_lists import (
    ALLOCATIONS_PATH,
    AllocationEntry,
    read_filtered,
    read_index,
)
from nomad_exporter.jobs.read.endpoints.fields import Name, escape, job_key, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import PATH as JOBS_PATH
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.jobs.read.troubles import Origin
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

RESCAN_SECONDS = 600.0
"""For how long the jobs can confirm an empty list.

The jobs do not show a version that has come and gone between two reads, and an allocation can still run that version.
"""

_SHOULD_RUN = 'DesiredStatus == "run"'
_IS_RUNNING = f'ClientStatus == "running" and {_SHOULD_RUN}'

# A job from before Nomad 1.3 has no provider, and uses Consul.
_IS_OF_PROVIDER: Mapping[Provider, str] = {
    Provider.NOMAD: 's.Provider == "nomad"',
    Provider.CONSUL: 's.Provider != "nomad"',
}


class CheckedAllocation(Struct, frozen=True, kw_only=True, gc=False):
    """A running allocation that is neither the canary of a service nor about to stop."""

    id: str
    origin: Origin
    job: JobKey
    namespace: str
    """The namespace as Nomad writes it."""
    version: int
    """The version of the job that the allocation runs."""
    group: str
    is_healthy: bool | None
    """How Nomad has judged the allocation's start, which it does only once. None if Nomad has not judged it."""
    changed: float
    """The Unix time of the allocation's last change. No task has started or restarted since."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AllocationList:
    """The allocations of the jobs that have checks of the ``providers``. That includes their groups without checks."""

    by_id: Mapping[str, CheckedAllocation] = field(default_factory=dict)
    providers: frozenset[Provider] = frozenset()
    index: int | None = None
    """The Raft index of the allocations at the scan."""
    is_empty: bool = False
    """Whether the scan has found nothing, not even a canary, or an allocation that may run later."""
    scanned: Instant | None = None
    confirmed_index: int | None = None
    """The newest Raft index of the allocations at which no job had checks, so that an empty list was kept."""

    def can_be_confirmed(self, now: Instant) -> bool:
        """Return whether the list still holds if no job has checks."""
        return self.is_empty and self.scanned is not None and now.since(self.scanned) < RESCAN_SECONDS


def read_allocations(
    session: JobSession, providers: frozenset[Provider], options: JobOptions, previous: AllocationList
) -> AllocationList | Failure:
    """Return the allocations with checks. Return ``previous`` if the index shows that no allocation has changed."""
    if previous.index is not None and providers == previous.providers:
        index = read_index(session)
        if isinstance(index, Failure):
            return index
        if index == previous.index:
            return previous
        if index is not None and previous.can_be_confirmed(session.began):
            if index == previous.confirmed_index:
                return previous
            if not may_jobs_have_checks(session, providers):
                return replace(previous, confirmed_index=index)
    outcome = read_filtered(
        session,
        list_request(_allocation_filter(providers), providers, options),
        # With all running allocations, the details of each job show whether it has checks.
        fallback=list_request(_IS_RUNNING, providers, options),
    )
    return outcome if isinstance(outcome, Failure) else replace(outcome, scanned=session.began)


def is_provider_used(session: JobSession, provider: Provider) -> bool | Failure:
    """Return whether an allocation that should run has checks of a provider. The server scans until it finds one."""
    path = f"{ALLOCATIONS_PATH}&filter={escape(_allocation_filter(frozenset({provider})))}&per_page=1"
    return session.get(JobRequest(path, _has_entries))


def may_jobs_have_checks(session: JobSession, providers: frozenset[Provider]) -> bool:
    """Return False if the server says that the newest version of no job has checks of these providers."""
    expression = f"Stop == false and {_has_checks(providers, job='')}"
    path = f"{JOBS_PATH}?namespace=*&filter={escape(expression)}&per_page=1"
    outcome = session.get(JobRequest(path, _has_entries))
    return isinstance(outcome, Failure) or outcome


def _allocation_filter(providers: frozenset[Provider]) -> str:
    """Return the filter for allocations with checks. Unlike the response, a filter sees the allocation's job."""
    return f"{_SHOULD_RUN} and {_has_checks(providers, job='Job.')}"


def _has_checks(providers: frozenset[Provider], job: str) -> str:
    """Return the filter for a service or system job with checks. The names of the job's fields begin with ``job``."""
    test = "s.Checks is not empty"
    if len(providers) == 1:
        [provider] = providers
        test = f"{test} and {_IS_OF_PROVIDER[provider]}"
    in_group = f"any g.Services as s {{ {test} }}"
    in_task = f"any g.Tasks as t {{ any t.Services as s {{ {test} }} }}"
    is_lasting = f'{job}Type != "batch" and {job}Type != "sysbatch"'
    return f"{is_lasting} and (any {job}TaskGroups as g {{ ({in_group}) or ({in_task}) }})"


def _has_entries(reply: Reply) -> bool:
    return bool(_ANY_LIST.decode(reply.body))


def list_request(expression: str, providers: frozenset[Provider], options: JobOptions) -> JobRequest[AllocationList]:
    """Return the request for the allocations that match a filter."""
    path = f"{ALLOCATIONS_PATH}&filter={escape(expression)}"
    return JobRequest(path, partial(_decode, providers, options), accepts_gzip=True)


class _CheckedEntry(AllocationEntry, kw_only=True):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")
    client_status: Name


_BODY = BoundedDecoder(Decoder(list[_CheckedEntry]))
_ANY_LIST = BoundedDecoder(Decoder(list[msgspec.Raw]))


def _decode(providers: frozenset[Provider], options: JobOptions, reply: Reply) -> AllocationList:
    by_id = {}
    entries = _BODY.decode(reply.body)
    for entry in entries:
        if entry.client_status != "running" or entry.is_canary or entry.job_type in ("batch", "sysbatch"):
            continue
        job = job_key(entry.namespace, entry.job_id)
        if not options.selects(job):
            continue
        by_id[entry.id] = CheckedAllocation(
            id=entry.id,
            origin=entry.origin,
            job=job,
            namespace=entry.namespace,
            version=entry.job_version,
            group=shown(entry.task_group),
            is_healthy=entry.is_healthy,
            changed=to_seconds(entry.modify_time),
        )
    return AllocationList(by_id=by_id, providers=providers, index=decode_index(reply), is_empty=not entries)
