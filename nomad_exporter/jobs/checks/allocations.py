"""``/v1/allocations``: the running allocations of the services and system jobs that have checks."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.allocation_lists import ALLOCATIONS_PATH, AllocationEntry, read_if_changed
from nomad_exporter.jobs.read.endpoints.fields import Name, escape, job_key, shown, to_seconds
from nomad_exporter.jobs.read.model import Capability, JobKey
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.jobs.read.troubles import Origin
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

_IS_RUNNING = 'ClientStatus == "running" and DesiredStatus == "run"'
_IS_LASTING = 'Job.Type != "batch" and Job.Type != "sysbatch"'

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


def read_allocations(
    session: JobSession, providers: frozenset[Provider], options: JobOptions, previous: AllocationList
) -> AllocationList | Failure:
    """Return the allocations with checks. Return ``previous`` if the index shows that no allocation has changed."""
    outcome = read_if_changed(
        session,
        previous.index if providers == previous.providers else None,
        list_request(_has_checks(providers), providers, options),
        # With all running allocations, the details of each job show whether it has checks.
        fallback=list_request(_IS_RUNNING, providers, options),
    )
    return previous if outcome is None else outcome


def is_provider_used(session: JobSession, provider: Provider) -> bool | Failure:
    """Return whether a running service or system job has checks of a provider."""
    path = f"{ALLOCATIONS_PATH}&filter={escape(_has_checks(frozenset({provider})))}&per_page=1"
    return session.get(JobRequest(path, lambda reply: bool(_BODY.decode(reply.body)), Capability.READ_JOB))


def _has_checks(providers: frozenset[Provider]) -> str:
    """Return the filter for checks of these providers. Unlike the response, a filter sees the allocation's job."""
    test = "s.Checks is not empty"
    if len(providers) == 1:
        [provider] = providers
        test = f"{test} and {_IS_OF_PROVIDER[provider]}"
    in_group = f"any g.Services as s {{ {test} }}"
    in_task = f"any g.Tasks as t {{ any t.Services as s {{ {test} }} }}"
    return f"{_IS_RUNNING} and {_IS_LASTING} and (any Job.TaskGroups as g {{ ({in_group}) or ({in_task}) }})"


def list_request(expression: str, providers: frozenset[Provider], options: JobOptions) -> JobRequest[AllocationList]:
    """Return the request for the allocations that match a filter."""
    path = f"{ALLOCATIONS_PATH}&filter={escape(expression)}"
    return JobRequest(path, partial(_decode, providers, options), Capability.READ_JOB, accepts_gzip=True)


class _CheckedEntry(AllocationEntry, kw_only=True):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")


_BODY = Decoder(list[_CheckedEntry])


def _decode(providers: frozenset[Provider], options: JobOptions, reply: Reply) -> AllocationList:
    by_id = {}
    for entry in _BODY.decode(reply.body):
        job = job_key(entry.namespace, entry.job_id)
        if entry.is_canary or entry.job_type in ("batch", "sysbatch") or not options.selects(job):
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
    return AllocationList(by_id=by_id, providers=providers, index=decode_index(reply))
