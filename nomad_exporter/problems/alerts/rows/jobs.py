"""The alerts about jobs, about what jobs depend on, and about jobs that the exporter cannot read."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator, Sequence

from nomad_exporter.jobs.causes import Cause, FaultyPart
from nomad_exporter.jobs.read.model import STALL_SECONDS, DeploymentStatus
from nomad_exporter.jobs.states import LAUNCH_GRACE, REPAIR, REPLACEMENT, SECOND_READ, SLOW_START
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.row import (
    CRITICAL,
    WARNING,
    WARNING_OR_CRITICAL,
    AlertRow,
    AlertSubject,
    Causes,
    Predicate,
    Topic,
    always,
)
from nomad_exporter.problems.alerts.rows.shared import (
    LOOK_AT_REMEDY,
    NO_WORKING_LEADER,
    until_all_clear,
    until_all_clear_of,
    wait_of,
)
from nomad_exporter.problems.alerts.texts import AlertFacts, Texts
from nomad_exporter.problems.finders.jobs import PROMOTION_SECONDS
from nomad_exporter.problems.kinds import DEPENDENCIES, Kind
from nomad_exporter.problems.problem import Problem, fault_of
from nomad_exporter.problems.traits import Severity

_RUNS_NOWHERE = (Kind.JOB_DOWN, Kind.JOB_STARTING)
_FAILED_DEPLOYMENTS = (Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK)


class _JobFacts(AlertFacts):
    """The further placeholders of the texts in this module."""

    @property
    def gap_in_jobs(self) -> str:
        """The end of a sentence, with the reason of a failed request. A sentence about unknown checks may follow."""
        reasons = [each.reason for each in self.context.present(self.region_key, Kind.JOBS_INCOMPLETE) if each.reason]
        end = f": {reasons[0]}." if reasons else "."
        checks = [self.context.words_of(each) for each in self.context.present(self.region_key, Kind.CHECKS_UNKNOWN)]
        return " ".join([end, *(words.summary for words in checks if words)])


# A new exporter has no words for a problem that is still a notice, but Prometheus may hold its predecessor's alert.
_NO_ROOM_FOR_LOSS_TEXTS = Texts("A critical job of {place} is at risk: {details}")
_JOBS_INCOMPLETE_TEXTS = Texts(
    "Facts about jobs of {place} are not read{gap_in_jobs}",
    f"Alerts that need these facts cannot fire. {LOOK_AT_REMEDY}",
    facts=_JobFacts,
)


def _one_dependency(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield Vault, the registry or CSI."""
    fault = problem.kind.value.fault
    yield AlertSubject(fault, {"nomad_fault": fault})


def _unread_jobs(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield a region whose jobs are out of date, or cannot be read."""
    if any(each.kind is Kind.JOBS_UNREAD for each in problem.with_causes()):
        yield AlertSubject()


def _one_job(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the job that a problem is about, with its severity, the part that is at fault, and its meta."""
    key = problem.about.job_key
    if key is None:
        return
    pending = context.all_clears.get(problem.key)
    labels = {
        "severity": Severity.CRITICAL if problem.is_urgent else Severity.WARNING,
        "nomad_fault": pending.fault if pending else fault_of(problem),
        "nomad_namespace": key.namespace,
        "nomad_job": key.id,
        **problem.about.meta_labels,
    }
    yield AlertSubject(problem.name, labels)


def _has_leader(problem: Problem, context: Context) -> bool:
    """Return whether the region of a problem has a leader."""
    return context.has_leader(problem.region)


def _has_failed_deployment(problem: Problem, context: Context) -> bool:
    """Return whether a job's deployment has failed. If the job also lacks allocations, the kind does not show that."""
    if problem.kind in (Kind.DEPLOYMENT_FAILING, Kind.JOB_ROLLED_BACK):
        return True
    deployment = problem.about.job.job.deployment if problem.about.job else None
    return deployment is not None and deployment.status in (DeploymentStatus.FAILED, DeploymentStatus.ROLLED_BACK)


def _wait_for_start(cause: Cause) -> float:
    """Return the seconds after which the problem of an allocation is confirmed whose start waits for this cause."""
    wait = cause.row.start_wait
    return wait.normal + (wait.confirmation or 0.0) if wait else 0.0


def _job(
    name: str,
    *kinds: Kind,
    severities: Sequence[str] = WARNING_OR_CRITICAL,
    only_if: Predicate = always,
    confirmed_after: Sequence[float] = (),
    lasts: Predicate = until_all_clear,
    held_by: Sequence[Causes] = (),
) -> AlertRow:
    """Return the row of an alert about one job. By default, it is critical for the jobs that are marked as critical."""
    return AlertRow(
        name,
        Topic.JOBS,
        kinds,
        _one_job,
        needs="jobs",
        severities=severities,
        only_if=only_if,
        confirmed_after=confirmed_after,
        lasts=lasts,
        held_by=held_by,
        is_about_job=True,
    )


def _of_same_job(*names: str) -> Causes:
    """Return the alerts that say more about the same fault of the same job."""
    return Causes(names, same=("severity", "nomad_fault", "nomad_namespace", "nomad_job"))


_JOB_RUNS_NOWHERE = _of_same_job("NomadJobDown", "NomadJobNotStarting")
_JOB_LACKS_ALLOCATIONS = _of_same_job(*_JOB_RUNS_NOWHERE.names, "NomadJobDegraded")

# fmt: off
OF_SERVICES = (
    AlertRow(
        "NomadSchedulingStalled", Topic.JOBS, [Kind.SCHEDULING_STALLED],
        needs="jobs", severities=WARNING, fault=FaultyPart.SCHEDULER, confirmed_after=[STALL_SECONDS],
        lasts=until_all_clear, held_by=[NO_WORKING_LEADER],
    ),
    AlertRow(
        "NomadDependencyFailing", Topic.JOBS, DEPENDENCIES, _one_dependency,
        needs="jobs", severities=WARNING, confirmed_after=[REPLACEMENT], lasts=until_all_clear,
    ),
    # A job that does not start and then fails has one fault.
    _job(
        "NomadJobDown", Kind.JOB_DOWN,
        confirmed_after=[SECOND_READ, _wait_for_start(Cause.PREVIOUS_ALLOCATION)],
        lasts=until_all_clear_of(*_RUNS_NOWHERE), held_by=[_of_same_job("NomadJobNotStarting")],
    ),
    _job(
        "NomadJobNotStarting", Kind.JOB_STARTING, Kind.JOB_FAULTY,
        confirmed_after=[_wait_for_start(Cause.TEMPLATE_WAITING), SLOW_START],
        lasts=until_all_clear_of(*_RUNS_NOWHERE, Kind.JOB_FAULTY),
    ),
    _job("NomadJobDegraded", Kind.JOB_DEGRADED, confirmed_after=[SECOND_READ, REPAIR], held_by=[_JOB_RUNS_NOWHERE]),
    _job(
        "NomadJobUnplaceable", Kind.JOB_UNPLACEABLE,
        confirmed_after=[REPLACEMENT, SLOW_START], held_by=[_JOB_LACKS_ALLOCATIONS],
    ),
    _job(
        "NomadDeploymentFailed", *_FAILED_DEPLOYMENTS, *_RUNS_NOWHERE, Kind.JOB_DEGRADED,
        only_if=_has_failed_deployment, confirmed_after=[SECOND_READ, SLOW_START],
        lasts=until_all_clear_of(*_FAILED_DEPLOYMENTS), held_by=[_JOB_LACKS_ALLOCATIONS],
    ),
)
"""The alerts about jobs that should run, and about what these jobs depend on."""

OF_RUNS = (
    _job("NomadPeriodicJobFailed", Kind.PERIODIC_JOB_FAILED, confirmed_after=[SECOND_READ]),
    _job(
        "NomadPeriodicJobOverdue", Kind.PERIODIC_JOB_OVERDUE,
        confirmed_after=[LAUNCH_GRACE + REPLACEMENT, LAUNCH_GRACE + REPAIR],
    ),
    _job("NomadBatchJobFailed", Kind.BATCH_JOB_FAILED, confirmed_after=[SECOND_READ]),
    _job("NomadCriticalJobStopped", Kind.CRITICAL_JOB_STOPPED, severities=CRITICAL),
    _job(
        "NomadDeploymentStuck", Kind.DEPLOYMENT_STUCK,
        confirmed_after=[SECOND_READ], held_by=[_JOB_LACKS_ALLOCATIONS],
    ),
    _job(
        "NomadDeploymentAwaitsPromotion", Kind.DEPLOYMENT_WAITS,
        severities=WARNING, confirmed_after=[PROMOTION_SECONDS],
    ),
    AlertRow(
        "NomadNoRoomForLoss", Topic.ROOM, [Kind.NO_ROOM_FOR_CRITICAL_JOB],
        needs="jobs", severities=WARNING, texts=_NO_ROOM_FOR_LOSS_TEXTS, lasts=until_all_clear,
    ),
    AlertRow(
        "NomadJobsIncomplete", Topic.JOBS, [Kind.JOBS_INCOMPLETE, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN],
        needs="jobs", severities=WARNING, texts=_JOBS_INCOMPLETE_TEXTS, wait=900, held_by=[NO_WORKING_LEADER],
    ),
)
"""The alerts about runs, deployments and room, and about jobs that are read only in part."""

JOBS_UNREAD = AlertRow(
    "NomadJobsUnread", Topic.SERVERS, [Kind.JOBS_UNREAD, Kind.POLL_FAILING], _unread_jobs,
    needs="jobs", severities=WARNING, look_back="1d", only_if=_has_leader, wait=wait_of(Kind.JOBS_UNREAD),
    held_by=[NO_WORKING_LEADER], premise=Lack.JOBS,
)
# fmt: on
