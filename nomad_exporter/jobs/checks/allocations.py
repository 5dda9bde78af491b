"""``/v1/allocations``: the running allocations of the services and system jobs that have checks."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.check_results import Provider
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, Nanoseconds, escape, job_key, shown, to_seconds
from nomad_exporter.jobs.read.endpoints.restless import ALLOCATIONS_INDEX, ALLOCATIONS_PATH, is_filter_rejected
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


class Allocation(Struct, frozen=True, kw_only=True, gc=False):
    """A running allocation that is neither a canary nor about to stop."""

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

    @property
    def id(self) -> str:
        return self.origin.allocation_id


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AllocationList:
    """The allocations of the jobs that have checks of the ``providers``. That includes their groups without checks."""

    by_id: Mapping[str, Allocation] = field(default_factory=dict)
    providers: frozenset[Provider] = frozenset()
    index: int | None = None


def read_allocations(
    session: JobSession, providers: frozenset[Provider], options: JobOptions, previous: AllocationList
) -> AllocationList | Failure:
    """Return the allocations with checks. Return ``previous`` if the index shows that no allocation has changed."""
    if previous.index is not None and providers == previous.providers:
        index = session.get(ALLOCATIONS_INDEX)
        if isinstance(index, Failure):
            return index
        if index == previous.index:
            return previous
    outcome = session.get(list_request(_has_checks(providers), providers, options))
    if is_filter_rejected(outcome):
        # The details of each job then show whether it has checks.
        return session.get(list_request(_IS_RUNNING, providers, options))
    return outcome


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


class _DeploymentStatus(Struct, gc=False, rename="pascal"):
    canary: bool = False
    healthy: bool | None = None


class _Entry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    namespace: Name
    job_id: Name = msgspec.field(name="JobID")
    job_type: Name = ""
    job_version: Count = 0
    task_group: Name = ""
    node_id: Name = msgspec.field(name="NodeID", default="")
    node_name: Name = ""
    deployment_status: _DeploymentStatus | None = None
    create_time: Nanoseconds = 0
    modify_time: Nanoseconds = 0


_BODY = Decoder(list[_Entry])
_NO_STATUS = _DeploymentStatus()


def _decode(providers: frozenset[Provider], options: JobOptions, reply: Reply) -> AllocationList:
    by_id = {}
    for entry in _BODY.decode(reply.body):
        status = entry.deployment_status or _NO_STATUS
        job = job_key(entry.namespace, entry.job_id)
        if status.canary or entry.job_type in ("batch", "sysbatch") or not options.selects(job):
            continue
        origin = Origin(
            allocation_id=entry.id,
            created=to_seconds(entry.create_time),
            node_id=entry.node_id,
            node_name=shown(entry.node_name or entry.node_id[:8]),
        )
        by_id[entry.id] = Allocation(
            origin=origin,
            job=job,
            namespace=entry.namespace,
            version=entry.job_version,
            group=shown(entry.task_group),
            is_healthy=status.healthy,
            changed=to_seconds(entry.modify_time),
        )
    return AllocationList(by_id=by_id, providers=providers, index=decode_index(reply))
