"""What ``read-job`` shows about a whole region: deployments, unstable allocations, and evaluations."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from nomad_exporter.jobs.read.access import SHARE_BEFORE_JOBS, NamespaceAccess, check_access, postponed_checks
from nomad_exporter.jobs.read.backlog import EvaluationQueue, read_queue
from nomad_exporter.jobs.read.endpoints.deployments import DEPLOYMENTS_INDEX, Deployments, deployments_request
from nomad_exporter.jobs.read.endpoints.evaluations import PlacementReasons, placement_reasons_request
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.endpoints.unstable import UnstableJobs, read_unstable
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.run_lists import KINDS_WITH_RUNS, RunLists
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_token_at_fault
from nomad_exporter.nomad.failures import Failure

_DENIAL_REMEDY = (
    "Check that the file of --nomad.jobs-token-file has a token that exists, has not expired, and has the capability "
    "read-job. Until then, allocations, deployments, schedules and causes are not monitored."
)

MANY_RUNS = 200
"""If more dispatched runs are active, the reason for a failed placement is read for only one run of each job."""

MAX_SAMPLES = 20
"""The maximum number of such runs, whose IDs are part of a URL."""

_NO_DEPLOYMENTS = Deployments()
_NO_UNSTABLE = UnstableJobs()
_NO_QUEUE = EvaluationQueue()


@dataclass(frozen=True, slots=True, kw_only=True)
class RegionDetails:
    """What ``read-job`` shows about all jobs of a region."""

    access: Mapping[str, NamespaceAccess] = field(default_factory=dict)
    """The access by namespace. A namespace is missing until it has been checked."""
    turns: Sequence[str] = ()
    """The namespaces whose access has been asked for, in the order of their next turns."""
    postponed_checks: frozenset[str] = frozenset()
    """The namespaces with a fault whose access this read could not check."""
    deleted_namespaces: frozenset[str] = frozenset()
    deployments: Deployments = _NO_DEPLOYMENTS
    unstable: UnstableJobs = _NO_UNSTABLE
    placement_reasons: PlacementReasons = field(default_factory=dict)
    placement_path: str = ""
    """The path of the request that has returned the ``placement_reasons``. Empty if there was none."""
    queue: EvaluationQueue = _NO_QUEUE
    is_token_accepted: bool = False
    """Whether the token has ``read-job`` in any namespace."""

    def covers(self, namespace: str) -> bool:
        """Return whether the details of the jobs in a namespace can be read."""
        return namespace in self.deployments.namespaces

    def is_denied(self, namespace: str) -> bool:
        """Return whether the token is known to lack ``read-job`` in a namespace."""
        return namespace in self.access and not self.access[namespace].is_granted


def read_details(
    session: JobSession, jobs: Sequence[ListedJob], run_lists: RunLists, previous: RegionDetails
) -> RegionDetails | Failure:
    """Read the details about these jobs, as far as the token allows.

    If the token is at fault, return no details. If the deployments cannot be read for any other reason, return the
    failure, because a job with a failed deployment would otherwise look healthy.
    """
    index = session.get(DEPLOYMENTS_INDEX)
    if isinstance(index, Failure):
        if not is_token_at_fault(index):
            return index
        if session.has_jobs_token:
            session.report(replace(index, detail=f"jobs token: {index.detail}", remedy=_DENIAL_REMEDY))
        namespaces = {job.key.namespace for job in jobs}
        return RegionDetails(access=dict.fromkeys(namespaces, NamespaceAccess(is_granted=False, checked=session.began)))

    earlier_access = previous.access if previous.is_token_accepted else {}
    access, turns = check_access(session, jobs, earlier_access, previous.turns, share=SHARE_BEFORE_JOBS)
    granted = frozenset(namespace for namespace, known in access.items() if known.is_granted)
    deployments = _read_deployments(session, index, granted, previous.deployments)
    if isinstance(deployments, Failure):
        return deployments
    request = _placement_request(jobs, run_lists)
    details = RegionDetails(
        access=access,
        turns=turns,
        postponed_checks=postponed_checks(session, access),
        deleted_namespaces=frozenset(namespace for namespace, known in access.items() if known.deleted_after),
        deployments=deployments,
        unstable=_read_unstable(session, granted, previous.unstable),
        queue=read_queue(
            session, granted, run_lists.job_list.jobs, previous.queue, is_anything_queued=request is not None
        ),
        is_token_accepted=True,
    )
    return _with_placement_reasons(session, details, request, previous) if request else details


def with_remaining_checks(session: JobSession, jobs: Sequence[ListedJob], details: RegionDetails) -> RegionDetails:
    """Use the rest of a read for the namespaces that await their first check.

    The lists of this read have left out these namespaces, so only the next read covers them.
    """
    asked = {*details.access, *details.turns}
    waiting = [job for job in jobs if job.key.namespace not in asked]
    access, turns = check_access(session, waiting, {}, (), share=1.0)
    # These namespaces keep their place in line, ahead of the checks that have used up the share of this read.
    return replace(details, access={**details.access, **access}, turns=[*turns, *details.turns])


def _read_deployments(
    session: JobSession, index: int | None, namespaces: frozenset[str], previous: Deployments
) -> Deployments | Failure:
    now = session.began.wall
    is_unchanged = index is not None and index == previous.index and namespaces == previous.namespaces
    if is_unchanged and now < previous.valid_until:
        return previous
    return session.get(deployments_request(namespaces, previous, now))


def _read_unstable(session: JobSession, namespaces: frozenset[str], previous: UnstableJobs) -> UnstableJobs:
    """Return the unstable allocations. After a failure, the earlier list still shows where faults were."""
    unstable = read_unstable(session, namespaces, previous)
    if isinstance(unstable, Failure):
        session.report(unstable)
        return replace(previous, is_current=False)
    return unstable


def _with_placement_reasons(
    session: JobSession, details: RegionDetails, request: JobRequest[PlacementReasons], previous: RegionDetails
) -> RegionDetails:
    """Add the reasons, or none after a failure. The counts alone still show that allocations are queued."""
    has_read_queue = details.queue is not previous.queue
    has_same_evaluations = has_read_queue and details.queue.pending is previous.queue.pending
    if has_same_evaluations and request.path == previous.placement_path:
        return replace(details, placement_reasons=previous.placement_reasons, placement_path=request.path)
    reasons = session.get(request)
    if isinstance(reasons, Failure):
        session.report(reasons)
        return details
    return replace(details, placement_reasons=reasons, placement_path=request.path)


def _placement_request(jobs: Sequence[ListedJob], run_lists: RunLists) -> JobRequest[PlacementReasons] | None:
    """Return the request for the reasons why allocations are queued, or None if no allocation is queued."""
    is_anything_queued = any(job.is_queued for job in jobs)
    samples = []
    for job in jobs:
        if job.kind not in KINDS_WITH_RUNS:
            continue
        queued_runs = [run.id for run in run_lists.of(job) if run.is_queued]
        is_anything_queued = is_anything_queued or bool(queued_runs)
        if job.kind is JobKind.PARAMETERIZED:
            samples += queued_runs[:1]
    if not is_anything_queued:
        return None
    dispatched = sum(
        job.active_launches for job in run_lists.job_list.jobs.values() if job.kind is JobKind.PARAMETERIZED
    )
    return placement_reasons_request(samples[:MAX_SAMPLES] if dispatched > MANY_RUNS else None)
