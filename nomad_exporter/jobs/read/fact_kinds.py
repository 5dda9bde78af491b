"""The facts that take one request for each job, and the jobs that need them."""

from __future__ import annotations

from collections.abc import Container, Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.read.details import RegionDetails
from nomad_exporter.jobs.read.endpoints.allocations import Allocations, allocations_request
from nomad_exporter.jobs.read.endpoints.job_list import JobList, ListedJob
from nomad_exporter.jobs.read.endpoints.scale import Scale, scale_request
from nomad_exporter.jobs.read.endpoints.specification import Specification, specification_request
from nomad_exporter.jobs.read.evidence import has_failed_pull, has_silent_wait, needs_specification
from nomad_exporter.jobs.read.facts import NO_FACTS, FactKind, Facts, read_missing_facts, refresh_facts
from nomad_exporter.jobs.read.model import DeploymentStatus, JobKey, JobKind
from nomad_exporter.jobs.read.options import EligibleNodes
from nomad_exporter.jobs.read.run_lists import KINDS_WITH_RUNS, RunLists
from nomad_exporter.jobs.read.runs import has_mixed_results, launch_time
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.jobs.read.system_updates import unfinished_update

SCALE_REFRESHES = 18
"""How many unchanged jobs each read counts again. With the four indexes, a read at rest has 22 requests."""

HEALTH_SECONDS = 600.0
"""How long after a change each read asks whether a new allocation has become healthy. That moves no index.

The time is twice Nomad's default ``healthy_deadline``. In a job without deployments, health is never decided.
"""

PLANNING_SECONDS = 60.0
"""How long after a failure each read asks whether Nomad has planned a replacement. That moves no index, either."""

EXAMINED_SUCCESSES = 2
"""The allocations of so many of a job's newest completed runs are read. The summary of a run cannot prove a success."""

_COUNTED_KINDS = (JobKind.SERVICE, JobKind.SYSTEM)


@dataclass(frozen=True, slots=True, kw_only=True)
class JobFacts:
    """The facts of all kinds."""

    scales: Facts[Scale] = NO_FACTS
    schedules: Facts[Specification] = NO_FACTS
    """The specifications of periodic jobs."""
    allocations: Facts[Allocations] = NO_FACTS
    specifications: Facts[Specification] = NO_FACTS
    """The specifications of the jobs and runs whose allocations alone allow no verdict."""
    examined: Sequence[ListedJob] = ()
    """The jobs and runs whose allocations were needed."""

    @property
    def has_changed(self) -> bool:
        """Whether a fact differs from the previous read."""
        return any(facts.has_changed for facts in (self.scales, self.schedules, self.allocations, self.specifications))


def _any_change(job: ListedJob) -> Hashable:
    return job.spec_index, job.summary_index


def _is_restarting(details: RegionDetails, job: ListedJob) -> bool:
    return job.key in details.unstable.fingerprints and any(summary.starting > 0 for summary in job.summaries.values())


def _scale_revision(details: RegionDetails, job: ListedJob) -> Hashable:
    # A crash loop moves the summary before each read. If its counts came first each time, a slow server would leave no
    # time for the allocations, which show the loop. So these counts are only unsettled, and are read last.
    if _is_restarting(details, job):
        return job.spec_index
    return _any_change(job)


def _is_scale_unsettled(details: RegionDetails, job: ListedJob, scale: Scale, seconds: float) -> bool:
    if scale.is_purged or _is_restarting(details, job) or (seconds < HEALTH_SECONDS and scale.is_health_undecided):
        return True
    # The difference may be canaries. Their promotion moves no index.
    counted = sum(group.running for group in scale.groups.values())
    return sum(summary.running for summary in job.summaries.values()) > counted


def _are_allocations_unsettled(job: ListedJob, allocations: Allocations, seconds: float) -> bool:
    if job.has_ended:
        return False
    for allocation in allocations:
        # A pending allocation may get an event that explains it, and a canary may get its health.
        if allocation.is_live and (allocation.status == "pending" or allocation.awaits_promotion):
            return True
        if allocation.status == "failed" and not allocation.is_replacement_planned and seconds < PLANNING_SECONDS:
            return True
    return False


def _allocations_revision(
    details: RegionDetails, scales: Facts[Scale], updating: Container[JobKey], job: ListedJob
) -> Hashable:
    scale = scales.of(job)
    counts = tuple(scale.groups.values()) if scale else ()
    # An update in place moves only the index of all allocations.
    index = details.unstable.index if job.key in updating else None
    # An old Nomad calls a job dead until it has planned a replacement, and only the status shows that it has.
    return _any_change(job), job.status, details.unstable.fingerprints.get(job.key), counts, index


def _updating_jobs(facts: JobFacts, details: RegionDetails, eligible: EligibleNodes | None) -> Iterator[JobKey]:
    """Yield the system jobs whose newest version has not reached all clients, according to these ``facts``."""
    for job in facts.examined:
        if job.kind is not JobKind.SYSTEM:
            continue
        allocations = facts.allocations.last_known(job) or ()
        update = unfinished_update(job, allocations, facts.specifications.of(job), details, eligible)
        if update and not update.may_be_intended:
            yield job.key


_SPECIFICATIONS: FactKind[Specification] = FactKind(request=specification_request, revision=lambda job: job.spec_index)


def read_job_facts(
    session: JobSession,
    jobs: Sequence[ListedJob],
    run_lists: RunLists,
    details: RegionDetails,
    previous: JobFacts,
    *,
    previous_list: JobList | None,
    eligible_nodes: EligibleNodes | None,
    is_at_rest: bool,
) -> JobFacts:
    """Return the facts that these ``jobs`` of the list need, as far as the session and the token allow.

    ``previous_list`` is the list of the previous read, or None in the first read. ``is_at_rest`` says that the jobs,
    their runs and the details are those of the previous read.
    """
    counted = [job for job in jobs if job.kind in _COUNTED_KINDS]
    scales_kind: FactKind[Scale] = FactKind(
        request=scale_request,
        revision=partial(_scale_revision, details),
        is_unsettled=partial(_is_scale_unsettled, details),
        refreshes=0 if session.is_continuation else SCALE_REFRESHES,
    )
    scales = read_missing_facts(session, scales_kind, counted, previous.scales)

    detailed = [job for job in jobs if details.covers(job.key.namespace) and not job.is_stopped]
    # Schedules come before allocations, because many crash loops can use up every read.
    periodic = [job for job in detailed if job.kind is JobKind.PERIODIC]
    schedules = read_missing_facts(session, _SPECIFICATIONS, periodic, previous.schedules)

    examined = previous.examined
    # A refresh can have changed the previous counts after that read had chosen its jobs.
    if not is_at_rest or scales.has_changed or previous.scales.has_changed:
        examined = [each for job in detailed for each in to_examine(job, run_lists, details, scales.of(job))]
    updating = set(_updating_jobs(previous, details, eligible_nodes))
    allocations_kind: FactKind[Allocations] = FactKind(
        request=allocations_request,
        revision=partial(_allocations_revision, details, scales, updating),
        is_unsettled=_are_allocations_unsettled,
        keeps_outdated=True,
    )
    allocations = read_missing_facts(session, allocations_kind, examined, previous.allocations)

    without_driver = {
        key for (key, _), failure in details.placement_reasons.items() if failure.reason is PlacementReason.DRIVER
    }
    specified = [
        job
        for job in examined
        if job.key in without_driver
        or _may_have_old_records(job, details, allocations)
        or _needs_more(job, scales, allocations)
    ]
    specified += filter(_may_be_scaled_to_zero, detailed)
    if previous_list and scales.has_changed:
        already_specified = {job.key for job in specified}
        others = (job for job in detailed if job.key not in already_specified)
        specified += [job for job in others if _has_begun_to_run(job, scales, previous.scales, previous_list)]
    specifications = read_missing_facts(session, _SPECIFICATIONS, specified, previous.specifications)

    # Refreshes come last, so that no job stays unread in a busy region.
    return JobFacts(
        scales=refresh_facts(session, scales_kind, counted, scales),
        schedules=refresh_facts(session, _SPECIFICATIONS, periodic, schedules),
        allocations=refresh_facts(session, allocations_kind, examined, allocations),
        specifications=refresh_facts(session, _SPECIFICATIONS, specified, specifications),
        examined=examined,
    )


def _needs_more(job: ListedJob, scales: Facts[Scale], allocations: Facts[Allocations]) -> bool:
    """Return whether the specification must show if a job works, why it does not, or if it has checks to pass."""
    known = allocations.last_known(job)
    if not known:
        return False
    scale = scales.of(job)
    has_outage = scale is not None and scale.has_outage
    return has_outage or needs_specification(known) or has_silent_wait(known) or has_failed_pull(known)


def _may_have_old_records(job: ListedJob, details: RegionDetails, allocations: Facts[Allocations]) -> bool:
    """Return whether the specification must show if a rollback, an allocation or a summary still concerns a job."""
    is_changed = job.spec_index != job.create_index
    if job.kind is JobKind.SYSTEM:
        return is_changed or not all(allocation.is_live for allocation in allocations.last_known(job) or ())
    if job.kind is JobKind.BATCH:
        return is_changed and not job.has_ended and len(job.summaries) > 1
    deployment = details.deployments.of(job)
    return deployment is not None and deployment.status in (DeploymentStatus.ROLLED_BACK, DeploymentStatus.FAILED)


def _has_begun_to_run(job: ListedJob, scales: Facts[Scale], previous: Facts[Scale], previous_list: JobList) -> bool:
    """Return whether a task group runs, and ran nowhere in the previous read.

    The read of checks may not know that group yet, so only the specification shows if results must be awaited.
    """
    scale = scales.of(job)
    old_scale = previous.of(job) if job.key in previous_list.jobs else Scale({})
    if scale is None or old_scale is None or old_scale is scale:
        return False
    return not scale.running_groups <= old_scale.running_groups


def _may_be_scaled_to_zero(job: ListedJob) -> bool:
    """Return whether a batch job that has ended, or a parameterized job, was changed after its first version."""
    if job.spec_index == job.create_index:
        return False
    return job.kind is JobKind.PARAMETERIZED or (job.kind is JobKind.BATCH and job.has_ended)


def to_examine(job: ListedJob, run_lists: RunLists, details: RegionDetails, scale: Scale | None) -> Iterator[ListedJob]:
    """Yield the job itself, or those of its runs, of which the allocations are needed for a verdict."""
    if job.kind in KINDS_WITH_RUNS:
        for runs in run_lists.series_of(job):
            yield from _runs_to_examine(runs, details)
    elif job.kind is JobKind.BATCH:
        if job.has_ended or _shows_trouble(job, details):
            yield job
    elif _shows_trouble(job, details) or details.deployments.of(job) or (scale is not None and scale.has_deficit):
        yield job


def _shows_trouble(job: ListedJob, details: RegionDetails) -> bool:
    """Return whether an allocation does not run or has ever failed. Only the allocations show if that is over."""
    for summary in job.summaries.values():
        if summary.starting > 0 or summary.queued > 0 or summary.unknown > 0 or summary.failed > 0 or summary.lost > 0:
            return True
        # Nomad does not replace the allocation of a system job that somebody has stopped.
        if summary.complete > 0 and job.kind is JobKind.SYSTEM:
            return True
    return job.key in details.unstable.fingerprints


def _runs_to_examine(runs: Sequence[ListedJob], details: RegionDetails) -> Iterator[ListedJob]:
    yield from (run for run in runs if not run.has_ended and not run.is_stopped and _shows_trouble(run, details))
    ended = sorted((run for run in runs if run.has_ended and not run.is_stopped), key=launch_time, reverse=True)
    yield from filter(has_mixed_results, ended)
    plain = [run for run in ended if not has_mixed_results(run)]
    yield from [run for run in plain if not run.has_failures][:EXAMINED_SUCCESSES]
    yield from [run for run in plain if run.has_failures][:1]
