"""Faults of the standard jobs, and their repair."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from nomad_sim.model.job_operations import JobOperator
from nomad_sim.model.jobs.catalogue import API, BACKUP, CART, LOG_SHIPPER, MIGRATE, PAYMENTS, TRANSCODE, WEB
from nomad_sim.model.jobs.specs import Behavior, Key, Restart, Spec, TaskKind

REPAIR = "repair"

Change = Callable[[JobOperator], None]


@dataclass(frozen=True, slots=True)
class JobFault:
    """A change to the jobs of a region, which raises LookupError if it is impossible, and a phrase for people."""

    apply: Change
    effect: str


def _run(spec: Spec) -> Change:
    return lambda operator: operator.run(spec)


def behave(key: Key, behavior: Behavior, **changes: Any) -> Change:
    """Return a change of what the tasks of a job do, and of other fields of its groups, without a new version."""

    def apply(operator: JobOperator) -> None:
        operator.change_behavior(operator.job(key).spec.with_groups(behavior=behavior, **changes))

    return apply


def _dispatch(behavior: Behavior) -> Change:
    return lambda operator: operator.dispatch(TRANSCODE.key, behavior)


def _break_one_allocation(key: Key, behavior: Behavior = Behavior.EXITS) -> Change:
    def apply(operator: JobOperator) -> None:
        job = operator.job(key)
        if not job.live:
            raise LookupError(f"{key} runs nowhere")
        operator.change_behavior(job.spec.with_groups(behavior=behavior, only_in_slot=job.live[-1].slot))

    return apply


def _miss_launches(operator: JobOperator) -> None:
    operator.change_behavior(operator.job(BACKUP.key).spec.with_schedule(is_ignored=True))


def deploy(spec: Spec) -> Change:
    """Return the deployment of a new release with this specification."""

    def apply(operator: JobOperator) -> None:
        # The version of the job counts all earlier releases, so this release is a new one.
        operator.run(replace(spec, release=operator.job(spec.key).version + 2))

    return apply


_UNHEALTHY_API = API.with_groups(behavior=Behavior.FAILS_CHECK)
_CART_WITHOUT_VARIABLE = CART.with_groups(behavior=Behavior.WAITS_FOR_TEMPLATE)
_API_WITH_HANGING_PRESTART = API.with_groups(
    tasks=(TaskKind.PRESTART, TaskKind.MAIN), behavior=Behavior.HANGS, only_in_task=TaskKind.PRESTART
)

JOB_FAULTS: Mapping[str, JobFault] = {
    "crash-one": JobFault(
        _break_one_allocation(WEB.key), "let one of the three allocations of web fail again and again"
    ),
    "crash-all": JobFault(
        behave(PAYMENTS.key, Behavior.EXITS),
        "let all allocations of payments fail, so that Nomad gives up",
    ),
    "crash-loop": JobFault(
        behave(WEB.key, Behavior.EXITS, restart=Restart.TWICE),
        "let the tasks of web crash at each start, so that Nomad restarts them twice and then replaces them",
    ),
    "leak-memory": JobFault(
        behave(WEB.key, Behavior.LEAKS, restart=Restart.FOR_EVER),
        "let the tasks of web run out of memory once a minute",
    ),
    "crash-sidecar": JobFault(
        behave(CART.key, Behavior.EXITS, only_in_task=TaskKind.SIDECAR, restart=Restart.FOR_EVER),
        "let the sidecars of cart crash at each start, while their allocations count as running",
    ),
    "fail-checks": JobFault(
        behave(WEB.key, Behavior.FAILS_CHECK, only_in_slot=""),
        "let all allocations of web fail their checks, while they keep running",
    ),
    "fail-one-check": JobFault(
        _break_one_allocation(WEB.key, Behavior.FAILS_CHECK), "let one of the three allocations of web fail its checks"
    ),
    "scale-to-zero": JobFault(_run(CART.with_groups(count=0)), "scale cart to 0"),
    "stop": JobFault(_run(replace(CART, is_stopped=True)), "stop cart"),
    "purge": JobFault(lambda operator: operator.purge(CART.key), "stop and purge cart"),
    "deploy": JobFault(deploy(API), "deploy a version of api that works"),
    "deploy-unhealthy": JobFault(deploy(_UNHEALTHY_API), "deploy a version of api that fails its health check"),
    "deploy-and-revert": JobFault(
        deploy(replace(_UNHEALTHY_API, has_auto_revert=True)),
        "deploy a version of api that fails its health check, and is rolled back",
    ),
    "deploy-too-big": JobFault(
        deploy(API.with_groups(is_too_big=True)), "deploy a version of api that fits on no client, and gets stuck"
    ),
    "hang-prestart": JobFault(deploy(_API_WITH_HANGING_PRESTART), "deploy a version of api whose prestart task hangs"),
    "miss-variable": JobFault(
        deploy(_CART_WITHOUT_VARIABLE), "deploy a version of cart whose template waits for a variable"
    ),
    "deploy-canary": JobFault(
        deploy(replace(API, has_canary=True)), "deploy a canary of api, which waits for its promotion"
    ),
    "promote": JobFault(lambda operator: operator.promote(API.key), "promote the canary of api"),
    "fail-runs": JobFault(behave(BACKUP.key, Behavior.EXITS), "let the runs of backup fail"),
    "hang-run": JobFault(
        behave(BACKUP.key, Behavior.HANGS), "let the next run of backup hang and block all later runs"
    ),
    "miss-launches": JobFault(_miss_launches, "let the leader miss the launches of backup"),
    "disable-schedule": JobFault(_run(BACKUP.with_schedule(is_enabled=False)), "disable the schedule of backup"),
    "fail-batch": JobFault(_run(MIGRATE.with_groups(behavior=Behavior.EXITS)), "run migrate again, and let it fail"),
    "dispatch": JobFault(_dispatch(Behavior.WORKS), "dispatch a run of transcode that succeeds"),
    "dispatch-failing": JobFault(_dispatch(Behavior.EXITS), "dispatch a run of transcode that fails"),
    "dispatch-hanging": JobFault(
        _dispatch(Behavior.HANGS), "dispatch a run of transcode that lasts until a drain of its client kills it"
    ),
    "fail-on-node": JobFault(_break_one_allocation(LOG_SHIPPER.key), "let log-shipper fail on one client"),
    "collect-garbage": JobFault(
        JobOperator.collect_garbage, "remove ended runs, allocations and deployments, and stopped jobs"
    ),
    "recount": JobFault(JobOperator.reconcile_summaries, "reconcile the summaries, which forget what was collected"),
    "save-snapshot": JobFault(JobOperator.save_snapshot, "save a snapshot of the jobs"),
    "restore-snapshot": JobFault(JobOperator.restore_snapshot, "restore the saved snapshot, so that indexes fall"),
    "pause-scheduler": JobFault(
        lambda operator: operator.set_paused(is_paused=True), "pause the evaluation broker, so that nothing is placed"
    ),
    "resume-scheduler": JobFault(lambda operator: operator.set_paused(is_paused=False), "resume the evaluation broker"),
    REPAIR: JobFault(JobOperator.repair, "run a working version of each changed job, and resume the scheduler"),
}
"""Faults by name. ``REPAIR`` ends all of them."""
