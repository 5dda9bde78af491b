"""``/v1/deployments``: the newest deployment of each job, unless that deployment has succeeded."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder
from msgspec.structs import replace

from nomad_exporter.jobs.read.endpoints.fields import Count, Nanoseconds, escape, job_key, to_seconds
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Deployment, DeploymentStatus, JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import decode_index

_PATH = "/v1/deployments"
_NOT_FINISHED = 'Status != "successful" and Status != "cancelled"'

DEPLOYMENTS_INDEX = JobRequest(f"{_PATH}?namespace=*&per_page=1", decode_index)
"""The Raft index of all deployments. The request is denied only if the token has ``read-job`` in no namespace."""

FAILURE_SECONDS = 3600.0
"""How long a failed deployment is remembered after its last change, even if Nomad has collected it as garbage.

Nomad is meant to keep it that long. Some versions, such as 1.11.3, collect it within five minutes.
"""

_STATUSES = {
    "initializing": DeploymentStatus.RUNNING,
    "running": DeploymentStatus.RUNNING,
    "paused": DeploymentStatus.PAUSED,
    "pending": DeploymentStatus.WAITING_FOR_REGION,
    "blocked": DeploymentStatus.WAITING_FOR_REGION,
    "unblocking": DeploymentStatus.WAITING_FOR_REGION,
    "failed": DeploymentStatus.FAILED,
}

_TOO_LATE = "Failed due to progress deadline"
_ROLLING_BACK = " - rolling back to job version"


class ListedDeployment(Struct, frozen=True, kw_only=True, gc=False):
    """A deployment, with the Raft indexes that tie it to a version of its job."""

    deployment: Deployment
    job_create_index: int
    job_spec_index: int
    create_index: int
    modify_index: int


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Deployments:
    """The newest deployment of each job, among those that have neither succeeded nor been cancelled."""

    by_job: Mapping[JobKey, ListedDeployment] = field(default_factory=dict)
    failures: Mapping[JobKey, ListedDeployment] = field(default_factory=dict)
    """The newest failed deployment of each job. It is also here while the rollback is the job's newest deployment."""
    valid_until: float = math.inf
    """The Unix time at which a remembered failure expires."""
    index: int | None = None
    namespaces: frozenset[str] = frozenset()
    """The namespaces in which the token was known to have ``read-job`` when the list was read."""

    def of(self, job: ListedJob, version: int = 0) -> Deployment | None:
        """Return the deployment that explains the current version of a job, if there is one.

        Without the number of that ``version``, the result can also be a rollback that a later version has replaced.
        """
        newest = _if_current(self._newest(job), job, version)
        if newest is None or newest.status is not DeploymentStatus.AWAITING_PROMOTION:
            return newest
        # A rollback can have canaries, too. Until somebody promotes them, the version that has failed keeps running.
        failure = _if_current(self.failures.get(job.key), job, version)
        if failure and failure.status is DeploymentStatus.ROLLED_BACK:
            return replace(failure, status=DeploymentStatus.FAILED)
        return newest

    def _newest(self, job: ListedJob) -> ListedDeployment | None:
        """Return the listed deployment of a job, or a newer failure that Nomad has collected."""
        listed = self.by_job.get(job.key)
        failure = self.failures.get(job.key)
        # A failure of a version that the job has not reached was undone by a snapshot restore.
        if failure is None or failure.job_spec_index > job.spec_index:
            return listed
        return failure if listed is None or listed.create_index < failure.create_index else listed


def _if_current(listed: ListedDeployment | None, job: ListedJob, version: int) -> Deployment | None:
    """Return a deployment, unless it has failed and the job has been changed or restored since."""
    if listed is None or listed.job_create_index != job.create_index:
        return None
    deployment = listed.deployment
    if deployment.status is DeploymentStatus.FAILED and listed.job_spec_index < job.spec_index:
        return None
    # Nomad reverts the job in the Raft entry in which the deployment fails. A later change of the job is a user's.
    # After a snapshot restore, the job can also be back at the version from before the revert.
    may_be_result_of_revert = listed.job_spec_index < job.spec_index <= listed.modify_index
    # Nomad can write a failed deployment again, as with each new version of a system job, which moves its index.
    is_result_of_revert = may_be_result_of_revert and version <= deployment.version + 1
    if deployment.status is DeploymentStatus.ROLLED_BACK and not is_result_of_revert:
        return None
    return deployment


def access_request(namespace: str) -> JobRequest[int | None]:
    """Return a cheap request that is denied unless the token has ``read-job`` in this namespace."""
    return JobRequest(f"{_PATH}?namespace={escape(namespace)}&prefix=00000000", decode_index)


def deployments_request(namespaces: frozenset[str], previous: Deployments, now: float) -> JobRequest[Deployments]:
    """Return the request for the deployments, which is sent at the Unix time ``now``."""
    path = f"{_PATH}?namespace=*&filter={escape(_NOT_FINISHED)}"
    return JobRequest(path, partial(_decode, namespaces, previous, now), accepts_gzip=True)


class _GroupState(Struct, gc=False, rename="pascal"):
    desired_total: Count = 0
    desired_canaries: Count = 0
    healthy_allocs: Count = 0
    unhealthy_allocs: Count = 0
    promoted: bool = False
    auto_promote: bool = False
    progress_deadline: Nanoseconds = 0


class _DeploymentEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: str = msgspec.field(name="ID", default="")
    namespace: str
    job_id: str = msgspec.field(name="JobID")
    status: str
    status_description: str = ""
    job_version: Count = 0
    task_groups: dict[str, _GroupState] | None = None
    job_create_index: int = 0
    job_spec_modify_index: int = 0
    create_index: int = 0
    modify_index: int = 0
    modify_time: Nanoseconds = 0


_BODY = BoundedDecoder(Decoder(list[_DeploymentEntry]))


def _decode(namespaces: frozenset[str], previous: Deployments, now: float, reply: Reply) -> Deployments:
    entries = [entry for entry in _BODY.decode(reply.body) if entry.status in _STATUSES]
    entries.sort(key=lambda entry: entry.create_index)
    failed_entries = [entry for entry in entries if entry.status == "failed"]
    failures = _newest_by_job(failed_entries, previous.failures, now)
    by_job = _newest_by_job(entries, previous.by_job, now)
    unexpired = {
        key: old
        for key, old in previous.failures.items()
        if now < _expiry(old) and not _is_retried(old, by_job.get(key))
    }
    remembered = _newer_than(failures, unexpired)
    return Deployments(
        by_job=by_job,
        failures={**failures, **remembered},
        valid_until=min(map(_expiry, remembered.values()), default=math.inf),
        index=decode_index(reply),
        namespaces=namespaces,
    )


def _newest_by_job(
    oldest_first: Iterable[_DeploymentEntry], before: Mapping[JobKey, ListedDeployment], now: float
) -> dict[JobKey, ListedDeployment]:
    newest = {job_key(entry.namespace, entry.job_id): entry for entry in oldest_first}
    return {key: _listed(entry, before.get(key), now) for key, entry in newest.items()}


def _newer_than(
    listed: Mapping[JobKey, ListedDeployment], known: Mapping[JobKey, ListedDeployment]
) -> dict[JobKey, ListedDeployment]:
    """Return the ``known`` failures of the jobs that have no ``listed`` failure, or only one that came earlier."""
    # After a snapshot restore, an older deployment can fail later, so the order of creation does not decide.
    return {key: old for key, old in known.items() if key not in listed or listed[key].modify_index < old.modify_index}


def _is_retried(failure: ListedDeployment, newest: ListedDeployment | None) -> bool:
    """Return whether a newer deployment has the same version of the job as the failed deployment."""
    if newest is None:
        return False
    return newest.job_spec_index == failure.job_spec_index and newest.create_index > failure.create_index


def _expiry(failure: ListedDeployment) -> float:
    return failure.deployment.last_change + FAILURE_SECONDS


def _listed(entry: _DeploymentEntry, before: ListedDeployment | None, now: float) -> ListedDeployment:
    groups = (entry.task_groups or {}).values()
    has_unhealthy = any(group.unhealthy_allocs > 0 for group in groups)
    deployment = Deployment(
        id=entry.id,
        status=_status(entry, groups),
        version=entry.job_version,
        wanted=sum(max(0, group.desired_total) for group in groups),
        healthy=sum(max(0, group.healthy_allocs) for group in groups),
        last_change=_last_change(entry, before, now),
        progress_deadline=to_seconds(max((group.progress_deadline for group in groups), default=0)),
        is_only_late=entry.status_description.startswith(_TOO_LATE) and not has_unhealthy,
    )
    return ListedDeployment(
        deployment=deployment,
        job_create_index=entry.job_create_index,
        job_spec_index=entry.job_spec_modify_index,
        create_index=entry.create_index,
        modify_index=entry.modify_index,
    )


def _status(entry: _DeploymentEntry, groups: Collection[_GroupState]) -> DeploymentStatus:
    status = _STATUSES[entry.status]
    if status is DeploymentStatus.FAILED and _ROLLING_BACK in entry.status_description:
        return DeploymentStatus.ROLLED_BACK
    if status is DeploymentStatus.RUNNING and _awaits_promotion(groups):
        return DeploymentStatus.AWAITING_PROMOTION
    return status


def _awaits_promotion(groups: Collection[_GroupState]) -> bool:
    """Return whether all canaries are healthy, and Nomad will not promote them by itself."""
    unpromoted = [group for group in groups if group.desired_canaries > 0 and not group.promoted]
    if all(group.auto_promote for group in unpromoted):
        return False
    return all(group.healthy_allocs >= group.desired_canaries for group in unpromoted)


def _last_change(entry: _DeploymentEntry, before: ListedDeployment | None, now: float) -> float:
    if entry.modify_time > 0:
        return to_seconds(entry.modify_time)
    # Before Nomad 1.9.2, a deployment has no times. Some later versions erase the time when it fails.
    if before and before.modify_index == entry.modify_index:
        return before.deployment.last_change
    return now
