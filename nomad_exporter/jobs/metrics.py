"""Families about the jobs of a region, and about the reads of their service checks.

Runs count under their parent, and no series is about a single run.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from functools import cache

from nomad_exporter.jobs.checks.summary import SummedChecks
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.check_results import GroupChecks
from nomad_exporter.jobs.read.model import Capability, Deployment, Group, Job, JobKind, Outcome, Runs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.job_meta import meta_label
from nomad_exporter.output.metrics.family import Family, Samples, info, one
from nomad_exporter.output.metrics.formats import Labels
from nomad_exporter.regions.metrics import InRegion, RegionListMetrics, region_family

JOBS_PER_HOUR = 40_000
"""How many different jobs a region may have in an hour. A job with new groups, meta or node pool counts again."""

JOB_LABELS = ("nomad_cluster", "nomad_region", "nomad_namespace", "nomad_job")
"""The labels that come first in every series about a job."""

# The region


def _count_jobs(judged: JudgedJobs) -> Samples:
    if judged.jobs.obstacle:
        return ()
    return [((condition,), number) for condition, number in judged.counts.items()]


def _capabilities(judged: JudgedJobs) -> Samples:
    return [
        ((namespace, capability), int(capability not in denied))
        for namespace, denied in judged.jobs.namespaces.items()
        for capability in Capability
    ]


def _incomplete(judged: JudgedJobs) -> Samples:
    failure = judged.jobs.failure
    return info(failure.reason) if failure else ()


_OF_THE_REGION: tuple[Family[InRegion[JudgedJobs]], ...] = (
    region_family("nomad_cluster_jobs", "Jobs that the exporter sees, by condition.", _count_jobs, ("condition",)),
    region_family(
        "nomad_cluster_jobs_monitored",
        "Whether jobs can be read; 0 if no token has list-jobs or Nomad is too old.",
        lambda judged: one(int(judged.jobs.obstacle is None)),
    ),
    region_family(
        "nomad_cluster_jobs_capability",
        "ACL capabilities in each namespace with jobs: 0 if Nomad has denied it, otherwise 1.",
        _capabilities,
        ("nomad_namespace", "capability"),
    ),
    region_family(
        "nomad_cluster_jobs_incomplete",
        "Present if the jobs were listed, but a further request has failed; always 1.",
        _incomplete,
        ("reason",),
    ),
)

# Each job

_JobFamily = Family[InRegion[JudgedJob]]


def _of_job(
    name: str, help: str, origin: str, value: Callable[[JudgedJob], Samples], labels: tuple[str, ...] = ()
) -> _JobFamily:
    return Family(f"nomad_job_{name}", help, f"jobs: {origin}", lambda judged: value(judged.value), labels)


def _counted_groups(job: Job) -> Sequence[Group]:
    """Return the task groups that have counts. A job that only launches runs has no allocations of its own."""
    if job.kind is JobKind.PARAMETERIZED:
        return ()
    if job.kind is JobKind.PERIODIC and not (job.runs and job.runs.active):
        return ()
    return job.groups


def _of_groups(name: str, help: str, origin: str, count: Callable[[Job, Group], int | None]) -> _JobFamily:
    def samples(judged: JudgedJob) -> Samples:
        counts = ((group.name, count(judged.job, group)) for group in _counted_groups(judged.job))
        return [((group_name,), number) for group_name, number in counts if number is not None]

    return _of_job(f"allocations_{name}", help, origin, samples, ("task_group",))


def _of_checks(name: str, help: str, count: Callable[[GroupChecks], int]) -> _JobFamily:
    def samples(judged: JudgedJob) -> Samples:
        return [((group.name,), count(group)) for group in judged.checks.groups]

    return _of_job(f"allocations_{name}_checks", help, "checks", samples, ("task_group",))


def _of_deployment(name: str, help: str, value: Callable[[Deployment], Samples], *labels: str) -> _JobFamily:
    def samples(judged: JudgedJob) -> Samples:
        job = judged.job
        return value(job.deployment) if job.deployment and not job.is_stopped else ()

    return _of_job(f"deployment_{name}", help, "deployments", samples, labels)


def _of_runs(name: str, help: str, value: Callable[[Runs], Samples], *labels: str) -> _JobFamily:
    def samples(judged: JudgedJob) -> Samples:
        job = judged.job
        return value(job.runs) if job.runs and job.kind is JobKind.PERIODIC else ()

    return _of_job(f"periodic_{name}", help, "runs", samples, labels)


def _wanted(job: Job, group: Group) -> int | None:
    if job.kind is not JobKind.SERVICE:
        return None
    return 0 if job.is_stopped else group.wanted


def _placement_failures(judged: JudgedJob) -> Samples:
    groups = _counted_groups(judged.job)
    return [((group.name, group.placement_reason), 1) for group in groups if group.placement_reason]


def _cause(judged: JudgedJob) -> Samples:
    trouble = judged.verdict.trouble
    return info(trouble.cause, trouble.group, trouble.task) if trouble else ()


def _missing_nodes(judged: JudgedJob) -> Samples:
    nodes = judged.job.missing_nodes
    return () if nodes is None else one(len(nodes))


def _enabled(judged: JudgedJob) -> Samples:
    schedule = judged.job.schedule
    return one(int(schedule.is_enabled)) if schedule else ()


def _last_results(runs: Runs) -> Samples:
    launches = {Outcome.SUCCESS: runs.last_success, Outcome.FAILURE: runs.last_failure}
    return [((result,), launch) for result, launch in launches.items() if launch is not None]


_OF_EACH_JOB = (
    _of_job(
        "info",
        "Metadata of the job; type is Nomad's scheduler, and kind decides how the job is judged.",
        "Type, NodePool",
        lambda judged: info(judged.job.type, judged.job.kind, judged.job.node_pool),
        ("type", "kind", "node_pool"),
    ),
    _of_job(
        "name_info",
        "Name of the job, if it differs from the ID in nomad_job; always 1.",
        "Name",
        lambda judged: info(judged.job.name) if judged.job.name else (),
        ("name",),
    ),
    _of_job(
        "state",
        "Current state of the job; the label condition says how much is affected; always 1.",
        "verdict",
        lambda judged: info(judged.verdict.state, judged.verdict.condition),
        ("state", "condition"),
    ),
    _of_job(
        "cause",
        "Why the job is broken, with the task group and the task if they are known; always 1.",
        "verdict",
        _cause,
        ("cause", "task_group", "task"),
    ),
    _of_job(
        "critical",
        "Present if --verdict.critical-jobs selects the job; always 1.",
        "configuration",
        lambda judged: one(1) if judged.is_critical else (),
    ),
    _of_job(
        "muted",
        "Present if --verdict.muted-jobs selects the job; always 1.",
        "configuration",
        lambda judged: one(1) if judged.is_muted else (),
    ),
    _of_groups("wanted", "Allocations that a service should run; 0 if the job is stopped.", "scale", _wanted),
    _of_groups(
        "running",
        "Running allocations, without canaries; for a periodic job, those of its active runs.",
        "scale, JobSummary",
        lambda _, group: group.running,
    ),
    _of_groups(
        "starting",
        "Allocations that have a client and do not run yet, or that wait for the restart of a task.",
        "JobSummary",
        lambda _, group: group.starting,
    ),
    _of_groups(
        "queued", "Allocations for which Nomad has found no client.", "JobSummary", lambda _, group: group.queued
    ),
    _of_checks(
        "failing",
        "Running allocations that keep failing a service check; absent without monitored checks.",
        lambda group: group.failing,
    ),
    _of_checks(
        "unknown",
        "Running allocations whose service checks are unknown; absent without monitored checks.",
        lambda group: group.unknown,
    ),
    _of_job(
        "placement_failure",
        "Reason why allocations are queued; always 1; needs read-job.",
        "evaluations",
        _placement_failures,
        ("task_group", "reason"),
    ),
    _of_job(
        "missing_nodes",
        "Nodes on which a system job has failed and was not replaced; needs read-job.",
        "allocations",
        _missing_nodes,
    ),
    _of_deployment(
        "status",
        "Status of an active, failed or rolled back deployment; always 1; needs read-job.",
        lambda deployment: info(deployment.status, str(deployment.version)),
        "status",
        "version",
    ),
    _of_deployment(
        "allocations_wanted",
        "Allocations that the deployment must make healthy, in all task groups.",
        lambda deployment: one(deployment.wanted),
    ),
    _of_deployment(
        "allocations_healthy",
        "Allocations of the deployment that have become healthy, in all task groups.",
        lambda deployment: one(deployment.healthy),
    ),
    _of_runs("active_runs", "Runs of a periodic job that have not ended.", lambda runs: one(runs.active)),
    _of_runs(
        "last_launch_timestamp_seconds", "When the newest known run was launched.", lambda runs: one(runs.last_launch)
    ),
    _of_runs(
        "last_result_timestamp_seconds",
        "When the newest run with this result, success or failure, was launched.",
        _last_results,
        "result",
    ),
    _of_job("periodic_enabled", "Whether the schedule is switched on; needs read-job.", "Periodic", _enabled),
    _of_job(
        "periodic_due_timestamp_seconds",
        "When the next launch is due; in the past if it was missed; needs read-job.",
        "Periodic",
        lambda judged: one(judged.verdict.due),
    ),
)


def _meta_family(meta_keys: Sequence[str]) -> _JobFamily:
    def samples(judged: JudgedJob) -> Samples:
        meta = dict(judged.job.meta)
        return info(*(meta.get(key, "") for key in meta_keys))

    text = "Values of the keys in --poll.jobs-meta, each as a label meta_KEY; always 1."
    return _of_job("meta", text, "Meta", samples, tuple(map(meta_label, meta_keys)))


def _job_labels(region: RegionKey, judged: JudgedJob) -> Labels:
    return dict(zip(JOB_LABELS, (*region, *judged.job.key), strict=True))


def _identity(judged: JudgedJob) -> Hashable:
    job = judged.job
    return job.key, job.name, job.node_pool, job.meta, *(group.name for group in job.groups)


@cache
def job_metrics(meta_keys: tuple[str, ...]) -> RegionListMetrics[JudgedJobs, JudgedJob]:
    """Return the metrics of jobs, with these keys of their ``meta`` as the labels of ``nomad_job_meta``."""
    return RegionListMetrics(
        region_families=_OF_THE_REGION,
        item_families=(*_OF_EACH_JOB, _meta_family(meta_keys)),
        items=lambda judged: judged.by_key.values(),
        item_labels=_job_labels,
        item_identity=_identity,
        items_per_hour=JOBS_PER_HOUR,
    )


def _monitored(checks: SummedChecks) -> Samples:
    monitored = [((provider,), 1) for provider in sorted(checks.providers)]
    return monitored + [((provider,), 0) for provider in checks.region.omissions]


def _oldest_result(checks: SummedChecks) -> Samples:
    return one(checks.oldest.wall) if checks.oldest else ()


CHECK_METRICS: RegionListMetrics[SummedChecks, Hashable] = RegionListMetrics(
    region_families=(
        region_family(
            "nomad_cluster_checks_monitored",
            "Whether the service checks of this provider are read; absent if no job has such checks.",
            _monitored,
            ("provider",),
        ),
        region_family(
            "nomad_cluster_checks_oldest_result_timestamp_seconds",
            "When the oldest known result of a service check was read.",
            _oldest_result,
        ),
    )
)
