"""The verdict about one job: a table of situations, the deadlines, and the commands of the remedies."""

from __future__ import annotations

import math
import shlex

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.read.model import Ending, JobKey, Outcome, PeriodicSchedule, SilentAllocations
from nomad_exporter.jobs.read.troubles import Phase
from nomad_exporter.jobs.states import JobState
from tests.support.job_facts import (
    HOUR,
    MINUTE,
    NOON,
    batch,
    deployment,
    group,
    hourly,
    loop,
    parameterized,
    periodic,
    runs,
    service,
    system,
    trouble,
)
from tests.support.sentences import BEFORE_COMMAND

NOW = NOON + 5 * MINUTE
ELEVEN = NOON - HOUR
TEN = NOON - 2 * HOUR
MEMORY = PlacementReason.MEMORY

NO_MEMORY = "1 allocation cannot be placed: no suitable client has enough free memory"
DEPLOYING = "version 3 is being deployed, 1 of 2 new allocations healthy"
FAILED = "the deployment of version 3 has failed, 1 of 2 new allocations healthy"
ROLLED_BACK = "the deployment of version 3 has failed and was rolled back"
CANARIES = "the canaries of version 3 have waited for promotion since 2026-12-26 12:00 UTC"
DISCONNECTED = "1 allocation is on a disconnected client"
NEXT = "the next launch is due at 2026-12-26 13:00 UTC"
EXITED = "task web exited with code 1"
LOOP = f"crash loop: {EXITED}"
TEMPLATE = "task web on c1 waits for a Vault secret"
STOPPED = "an allocation on c1 was stopped by a drain or by a user"

OUT_OF_MEMORY = trouble("out_of_memory")
WAITING_TEMPLATE = trouble("template_waiting", Phase.STARTING, detail="a Vault secret")
WAITING_PRESTART = trouble("prestart_waiting", Phase.STARTING)

SERVICES = {
    "runs fully": (service(group(2, 2)), "running ok: 2 of 2 running"),
    "runs without read-job": (
        service(group(2, 2), has_details=False),
        "running ok: 2 of 2 running; tasks, checks and deployments are not monitored",
    ),
    "is being scaled down": (service(group(3, 2)), "running ok: 3 running, 2 wanted"),
    "runs partly": (service(group(2, 3)), "partly_running degraded: 2 of 3 running"),
    "replaces some": (
        service(group(1, 3, starting=1)),
        "partly_running degraded: 1 of 3 running; 1 starting or restarting",
    ),
    "replaces all": (service(group(2, 3, starting=1)), "replacing degraded: 2 of 3 running; 1 starting or restarting"),
    "starts": (service(group(0, 2, starting=2)), "starting starting: 0 of 2 running; 2 starting or restarting"),
    "runs nowhere": (service(group(0, 2)), "not_running down: 0 of 2 running; no allocation is starting"),
    "is dead": (service(group(0, 2), status="dead"), "given_up down: 0 of 2 running; Nomad has given up"),
    "runs again since the list called it dead": (service(group(2, 2), status="dead"), "running ok: 2 of 2 running"),
    "is stopped": (
        service(group(0, 2, queued=2), status="pending", is_stopped=True, deployment=deployment("failed")),
        "stopped ok: stopped",
    ),
    "is scaled to 0": (
        service(group(0, 0), status="dead", deployment=deployment("failed")),
        "scaled_to_zero ok: scaled to 0",
    ),
    "has one group scaled to 0": (service(group(2, 2), group(0, 0, "old", queued=1)), "running ok: 2 of 2 running"),
    "has a surplus in one group and nothing in another": (
        service(group(1, 2, "api"), group(0, 1, "db"), group(9, 2, "web")),
        "not_running down: 0 of 1 running in group db, 1 of 2 running in group api; no allocation is starting",
    ),
    "has one group that starts and one that does not": (
        service(group(0, 1, "api", starting=1), group(0, 1, "db")),
        "not_running down: 0 of 1 running in group api, 0 of 1 running in group db; no allocation is starting",
    ),
    "cannot be placed": (
        service(group(0, 1, queued=1, placement_reason=MEMORY), status="pending"),
        f"unplaceable down: 0 of 1 running; {NO_MEMORY}",
    ),
    "cannot be placed, without read-job": (
        service(group(1, 3, "api", queued=2), group(1, 1, "db"), has_details=False),
        "unplaceable degraded: 1 of 3 running in group api; "
        "2 allocations in group api cannot be placed: the reason needs the capability read-job",
    ),
    "has a stale queued count": (service(group(2, 2, queued=1)), "running ok: 2 of 2 running"),
    "is disconnected": (service(group(0, 1, disconnected=1)), f"disconnected down: 0 of 1 running; {DISCONNECTED}"),
    "is disconnected, and the list calls it dead": (
        service(group(0, 1, disconnected=1), status="dead"),
        f"disconnected down: 0 of 1 running; {DISCONNECTED}",
    ),
    "is disconnected and replaced": (
        service(group(2, 2, disconnected=1)),
        f"running ok: 2 of 2 running; {DISCONNECTED}",
    ),
    "is disconnected and cannot be replaced": (
        service(group(1, 2, disconnected=1, queued=1, placement_reason=MEMORY)),
        f"unplaceable degraded: 1 of 2 running; {NO_MEMORY}; {DISCONNECTED}",
    ),
    "never became healthy": (
        service(group(2, 2, unhealthy=1), has_details=False),
        "unhealthy faulty: 2 of 2 running; 1 allocation did not become healthy",
    ),
    "has no counts": (service(group(None), status="dead", is_read=False), "unread unknown: allocations not read"),
    "has no groups": (service(), "unread unknown: allocations not read"),
    "runs, but lacks facts": (service(group(2, 2), is_read=False), "unread unknown: not read completely"),
    "runs partly, and lacks facts": (service(group(1, 2), is_read=False), "partly_running degraded: 1 of 2 running"),
}

DEPLOYMENTS = {
    "rolls": (
        service(group(1, 2, unhealthy=1), deployment=deployment("running")),
        f"deploying ok: 1 of 2 running; {DEPLOYING}",
    ),
    "is the first": (
        service(group(0, 2, starting=2), deployment=deployment("running")),
        f"starting starting: 0 of 2 running; 2 starting or restarting; {DEPLOYING}",
    ),
    "runs nothing": (
        service(group(0, 2), deployment=deployment("running")),
        f"not_running down: 0 of 2 running; no allocation is starting; {DEPLOYING}",
    ),
    "cannot place the new version": (
        service(group(2, 2, queued=1, placement_reason=MEMORY), deployment=deployment("running")),
        f"unplaceable faulty: 2 of 2 running; {NO_MEMORY}; {DEPLOYING}",
    ),
    "counts replaced allocations as healthy": (
        service(group(1, 2, queued=1), deployment=replace(deployment("running"), healthy=2)),
        "unplaceable degraded: 1 of 2 running; "
        "1 allocation cannot be placed: the reason is not known; version 3 is being deployed",
    ),
    "hides no disconnected client": (
        service(group(1, 2, disconnected=1), deployment=deployment("running")),
        f"disconnected degraded: 1 of 2 running; {DISCONNECTED}; {DEPLOYING}",
    ),
    "is stuck": (
        service(group(2, 2), deployment=deployment("running", ELEVEN)),
        "deployment_stuck faulty: 2 of 2 running; "
        "the deployment of version 3 has been stuck since 2026-12-26 11:00 UTC, 1 of 2 new allocations healthy",
    ),
    "waits for promotion": (
        service(group(2, 2), deployment=deployment("awaiting_promotion")),
        f"awaiting_promotion ok: 2 of 2 running; {CANARIES}",
    ),
    "waits for promotion and hides no loss": (
        service(group(1, 2), deployment=deployment("awaiting_promotion")),
        f"partly_running degraded: 1 of 2 running; {CANARIES}",
    ),
    "is paused": (
        service(group(2, 2), deployment=deployment("paused", TEN)),
        "deployment_paused ok: 2 of 2 running; the deployment of version 3 is paused, 1 of 2 new allocations healthy",
    ),
    "waits for a region": (
        service(group(2, 2), deployment=deployment("waiting_for_region", TEN)),
        "deploying ok: 2 of 2 running; the deployment of version 3 waits for another region",
    ),
    "has failed": (
        service(group(2, 2, unhealthy=1), deployment=deployment("failed")),
        f"deployment_failed faulty: 2 of 2 running; {FAILED}",
    ),
    "has failed and lost an allocation": (
        service(group(2, 3), deployment=deployment("failed")),
        f"deployment_failed degraded: 2 of 3 running; {FAILED}",
    ),
    "has failed and left nothing": (
        service(group(0, 2), status="dead", deployment=deployment("failed")),
        f"given_up down: 0 of 2 running; Nomad has given up; {FAILED}",
    ),
    "is being rolled back": (
        service(group(1, 2, starting=1), deployment=deployment("rolled_back")),
        f"rolled_back ok: 1 of 2 running; {ROLLED_BACK}",
    ),
    "was rolled back and hides no loss": (
        service(group(1, 2), deployment=deployment("rolled_back")),
        f"partly_running degraded: 1 of 2 running; {ROLLED_BACK}",
    ),
    "was rolled back long ago and hides no restart": (
        service(group(1, 2, starting=1), deployment=deployment("rolled_back", TEN)),
        f"replacing degraded: 1 of 2 running; 1 starting or restarting; {ROLLED_BACK}",
    ),
}

TROUBLES = {
    **{
        f"is a loop in the phase {phase.name}": (
            service(group(running, 1, starting=starting, troubles=(loop(phase),))),
            f"crash_looping down: 0 of 1 running steadily; {LOOP}",
        )
        for phase, running, starting in [
            (Phase.RUNNING, 1, 0),
            (Phase.STARTING, 0, 1),
            (Phase.AWAITING_REPLACEMENT, 0, 0),
        ]
    },
    "is a loop that was read before the counts": (
        service(group(3, 3, troubles=(loop(Phase.STARTING),))),
        f"crash_looping degraded: 2 of 3 running steadily; {LOOP}",
    ),
    "is a loop that has ended": (
        service(group(1, 1, troubles=(loop(Phase.RUNNING, loop_until=NOW),))),
        "running ok: 1 of 1 running",
    ),
    "is a loop of a canary": (
        service(group(2, 2, troubles=(loop(is_canary=True),)), deployment=deployment("running")),
        f"crash_looping faulty: 2 of 2 running; crash loop of a canary: {EXITED}; {DEPLOYING}",
    ),
    "is a loop that a failed deployment has ended": (
        service(group(1, 2, troubles=(loop(Phase.AWAITING_REPLACEMENT),)), deployment=deployment("failed")),
        f"deployment_failed degraded: 1 of 2 running; {EXITED}; {FAILED}",
    ),
    "is a loop after a new version": (
        service(group(0, 1, troubles=(loop(),)), submitted=NOON - MINUTE),
        f"crash_looping down: 0 of 1 running steadily; {LOOP}; "
        "a new version was submitted shortly before, at 2026-12-26 11:59 UTC",
    ),
    "is a loop long after a new version": (
        service(group(0, 1, troubles=(loop(),)), submitted=ELEVEN),
        f"crash_looping down: 0 of 1 running steadily; {LOOP}",
    ),
    "is a loop in an allocation that is older than the new version": (
        service(group(0, 1, troubles=(loop(began=NOON + 2),)), submitted=NOON + 1),
        f"crash_looping down: 0 of 1 running steadily; {LOOP}",
    ),
    "is one of two loops, whichever is newer": (
        service(group(0, 2, troubles=(loop(), replace(loop(began=NOW), cause=Cause.OUT_OF_MEMORY)))),
        f"crash_looping down: 0 of 2 running steadily; {LOOP}",
    ),
    "has healed before the deployment that has failed": (
        service(
            group(2, 2, troubles=(loop(Phase.RUNNING, loop_until=NOON),)),
            deployment=deployment("failed"),
            submitted=NOON + 1,
        ),
        f"deployment_failed faulty: 2 of 2 running; {FAILED}",
    ),
    "is a first failure": (
        service(group(0, 1, troubles=(trouble("driver", Phase.AWAITING_REPLACEMENT),))),
        "not_running down: 0 of 1 running; no allocation is starting; the driver could not start task web on c1",
    ),
    "has made Nomad give up": (
        service(group(0, 1, troubles=(OUT_OF_MEMORY,)), status="dead"),
        "given_up down: 0 of 1 running; task web ran out of memory; Nomad has given up",
    ),
    "is older than the version": (
        service(group(0, 1, troubles=(OUT_OF_MEMORY,)), submitted=NOON + 1),
        "not_running down: 0 of 1 running; no allocation is starting",
    ),
    "does not explain a start": (
        service(group(1, 2, starting=1, troubles=(OUT_OF_MEMORY,))),
        "replacing degraded: 1 of 2 running; 1 starting or restarting",
    ),
    "is a preemption": (
        service(
            group(0, 1, queued=1, placement_reason=MEMORY, troubles=(trouble("preempted", task=""),)),
            deployment=deployment("running"),
        ),
        f"unplaceable down: 0 of 1 running; an allocation on c1 was preempted by a job of higher priority; {NO_MEMORY}",
    ),
    "is a prestart task that hangs": (
        service(group(0, 1, starting=1, troubles=(WAITING_PRESTART,)), deployment=deployment("running")),
        f"not_starting starting: 0 of 1 running; the prestart task web on c1 has not ended; {DEPLOYING}",
    ),
    "is a long prestart task in a rolling update": (
        service(group(1, 2, starting=1, troubles=(WAITING_PRESTART,)), deployment=deployment("running")),
        f"deploying ok: 1 of 2 running; {DEPLOYING}",
    ),
    "is a template in a rolling update": (
        service(group(1, 2, starting=1, troubles=(WAITING_TEMPLATE,)), deployment=deployment("running")),
        f"not_starting degraded: 1 of 2 running; {TEMPLATE}; {DEPLOYING}",
    ),
    "has left only a canary": (
        service(
            group(0, 1, canaries=1, troubles=(OUT_OF_MEMORY,)),
            deployment=deployment("awaiting_promotion"),
            submitted=NOW,
        ),
        f"partly_running degraded: 0 of 1 running; 1 canary runs; task web ran out of memory; {CANARIES}",
    ),
}

SYSTEM_JOBS = {
    "runs": (system(group(3, starting=1), missing_nodes=()), "running ok: 3 running"),
    "runs without read-job": (
        system(group(3), has_details=False),
        "running ok: 3 running; tasks, checks and failures on single nodes are not monitored",
    ),
    "is missing": (
        system(group(1), missing_nodes=("c2", "c3")),
        "missing_on_node degraded: 1 running; missing on c2, c3",
    ),
    "is missing during a deployment": (
        system(group(1), missing_nodes=("c2",), deployment=deployment("running")),
        f"missing_on_node degraded: 1 running; missing on c2; {DEPLOYING}",
    ),
    "has failed everywhere": (
        system(group(0), missing_nodes=("c1",)),
        "not_running down: 0 running; missing on c1",
    ),
    "has groups that run nowhere": (
        system(group(2), group(0, name="bsd"), group(0, name="mac"), has_failures=True),
        "not_running down: 0 running in groups bsd, mac; no client matches the job, or its allocations have failed",
    ),
    "does not fit on a node": (
        system(group(2, queued=1, placement_reason=MEMORY)),
        f"unplaceable degraded: 2 running; {NO_MEMORY}",
    ),
    "is disconnected": (
        system(group(1, disconnected=2)),
        "disconnected degraded: 1 running; 2 allocations are on disconnected clients",
    ),
    "is scaled to 0": (system(group(0, 0)), "scaled_to_zero ok: scaled to 0"),
    "matches no client": (system(group(0)), "not_running down: 0 running; no available client matches the job"),
    "does not fit on a node, and was drained from another": (
        system(group(2, queued=1, placement_reason=MEMORY, troubles=(trouble("stopped", task=""),))),
        f"unplaceable degraded: 2 running; {NO_MEMORY}",
    ),
    "was drained": (system(group(0, is_drained=True)), "drained ok: 0 running; its clients were drained"),
    "has a drained group": (system(group(2), group(0, name="office", is_drained=True)), "running ok: 2 running"),
    "starts on a node, without read-job": (
        system(group(1, starting=1), has_details=False),
        "replacing degraded: 1 running; 1 starting or restarting",
    ),
    "loops on a node": (
        system(group(2, troubles=(loop(Phase.RUNNING),))),
        f"crash_looping degraded: 1 running steadily; {LOOP}",
    ),
    "does not start on a node": (
        system(group(2, starting=1, troubles=(WAITING_TEMPLATE,))),
        f"not_starting degraded: 2 running; {TEMPLATE}",
    ),
    "has failed on a node": (
        system(group(1, troubles=(OUT_OF_MEMORY,)), missing_nodes=("c1",)),
        "missing_on_node degraded: 1 running; missing on c1; task web ran out of memory",
    ),
}

BATCH_JOBS = {
    "runs": (batch(group(2)), "running ok: not finished, 2 running"),
    "works through its queue": (batch(group(2, queued=8)), "running ok: not finished, 2 running; 8 allocations queued"),
    "cannot be placed": (
        batch(group(0, queued=1, placement_reason=MEMORY)),
        f"unplaceable faulty: not finished, 0 running; {NO_MEMORY}",
    ),
    "is disconnected": (
        batch(group(0, disconnected=1)),
        f"disconnected faulty: not finished, 0 running; {DISCONNECTED}",
    ),
    "has succeeded": (
        batch(group(0, queued=1), status="dead", ending=Ending(Outcome.SUCCESS)),
        "succeeded ok: completed",
    ),
    "has failed": (
        batch(group(0), status="dead", ending=Ending(Outcome.FAILURE)),
        "failed faulty: ended with failed or lost allocations; Nomad does not try again",
    ),
    "has ended": (
        batch(group(0), status="dead", ending=Ending(Outcome.UNCLEAR)),
        "ended ok: ended with an unclear result; no allocation was placed, or some failed and others completed",
    ),
    "was killed by a drain": (
        batch(group(0), status="dead", ending=Ending(Outcome.INTERRUPTED, trouble("stopped", task=""))),
        f"interrupted faulty: ended before its work was done; {STOPPED}; Nomad does not try again",
    ),
    "has got no client": (
        batch(group(0), status="dead", ending=Ending(Outcome.UNPLACED)),
        "unplaceable faulty: ended without an allocation; no available client matches the job",
    ),
    "loops": (
        batch(group(0, starting=1, troubles=(loop(),))),
        f"crash_looping faulty: not finished, 0 running; {LOOP}",
    ),
    "waits for a template": (
        batch(group(0, starting=1, troubles=(WAITING_TEMPLATE,))),
        f"not_starting faulty: not finished, 0 running; {TEMPLATE}",
    ),
    "has a long prestart task": (
        batch(group(0, starting=1, troubles=(WAITING_PRESTART,))),
        "running ok: not finished, 0 running",
    ),
    "is parameterized": (parameterized(), "parameterized ok: parameterized; no result of a run is known"),
    "has a dispatched run that has failed": (
        parameterized(runs=runs(last_failure=NOON, failure=Ending(Outcome.FAILURE, OUT_OF_MEMORY))),
        "failed faulty: the run of 2026-12-26 12:00 UTC failed; task web ran out of memory; no successful run is known",
    ),
}

PERIODIC_JOBS = {
    "has no result": (periodic(runs()), f"scheduled ok: no result of a run is known; {NEXT}"),
    "has its first run": (
        periodic(runs(active=1, oldest_active=NOON), group(1)),
        f"scheduled ok: no result of a run is known; 1 run active; {NEXT}",
    ),
    "has recovered": (
        periodic(runs(last_success=NOON, last_failure=ELEVEN, last_unclear=TEN)),
        f"succeeded ok: the run of 2026-12-26 12:00 UTC succeeded; {NEXT}",
    ),
    "has failed": (
        periodic(runs(last_success=TEN, last_failure=NOON)),
        "failed faulty: the run of 2026-12-26 12:00 UTC failed; "
        f"the last success was the run of 2026-12-26 10:00 UTC; {NEXT}",
    ),
    "stays failed after an unclear run and during a new run": (
        periodic(runs(last_failure=TEN, last_unclear=ELEVEN, active=1, oldest_active=NOON), group(1)),
        f"failed faulty: the run of 2026-12-26 10:00 UTC failed; no successful run is known; 1 run active; {NEXT}",
    ),
    "has an unclear run": (
        periodic(runs(last_success=ELEVEN, last_unclear=NOON)),
        "ended ok: the run of 2026-12-26 12:00 UTC ended with an unclear result; "
        f"the last success was the run of 2026-12-26 11:00 UTC; {NEXT}",
    ),
    "is overdue": (
        periodic(runs(ELEVEN, last_success=ELEVEN)),
        "overdue faulty: overdue; a launch was due at 2026-12-26 12:00 UTC",
    ),
    "is overdue after a failure": (
        periodic(runs(ELEVEN, last_failure=ELEVEN)),
        "overdue faulty: overdue; a launch was due at 2026-12-26 12:00 UTC; the run of 2026-12-26 11:00 UTC failed",
    ),
    "may have been blocked by a run whose end is unread": (
        periodic(runs(ELEVEN, last_success=ELEVEN), is_read=False),
        "unread unknown: not read completely",
    ),
    "has failed, and lacks facts": (
        periodic(runs(last_failure=NOON), schedule=None, is_read=False),
        "failed faulty: the run of 2026-12-26 12:00 UTC failed; no successful run is known",
    ),
    "hangs": (
        periodic(runs(active=1, oldest_active=TEN), group(1), schedule=hourly(prohibits_overlap=True)),
        "run_hangs faulty: blocked by a run; "
        "the run of 2026-12-26 10:00 UTC has not ended, and a launch was due at 2026-12-26 11:00 UTC",
    ),
    "may overlap": (
        periodic(runs(active=3, oldest_active=TEN), group(2, queued=1)),
        f"scheduled ok: no result of a run is known; 3 runs active; 1 allocation queued; {NEXT}",
    ),
    "cannot place its run": (
        periodic(runs(active=1, oldest_active=NOON), group(0, queued=1, placement_reason=MEMORY)),
        f"unplaceable faulty: 1 run waiting; {NO_MEMORY}",
    ),
    "is disabled after a failure": (
        periodic(runs(TEN, last_failure=TEN), schedule=hourly(is_enabled=False)),
        "disabled ok: disabled; the run of 2026-12-26 10:00 UTC failed",
    ),
    "is stopped after a failure": (periodic(runs(TEN, last_failure=TEN), is_stopped=True), "stopped ok: stopped"),
    "is seen without read-job": (
        periodic(runs(TEN, last_success=TEN), schedule=None, has_details=False),
        "succeeded ok: the run of 2026-12-26 10:00 UTC succeeded; the schedule is not monitored",
    ),
    "has an unknown schedule": (
        periodic(runs(TEN), schedule=PeriodicSchedule(crons=("0 0 LW * *",))),
        "scheduled ok: no result of a run is known; "
        "the schedule gives no due time, so missed launches are not detected",
    ),
    "has a run that restarts for ever": (
        periodic(runs(active=1, oldest_active=NOON), group(1, troubles=(loop(Phase.RUNNING),))),
        f"crash_looping faulty: 1 run active; {LOOP}",
    ),
    "stays failed while its next run loops": (
        periodic(runs(last_failure=ELEVEN, active=1, oldest_active=NOON), group(0, starting=1, troubles=(loop(),))),
        f"failed faulty: the run of 2026-12-26 11:00 UTC failed; no successful run is known; 1 run active; {NEXT}",
    ),
    "has unread runs": (periodic(None), "unread unknown: runs not read"),
}

ON_C2 = SilentAllocations(("c2",), (("app", 1),))
NO_PROOF = "the servers may not have noticed a death yet"
NEEDS_C2 = f"according to Nomad; the job needs the client c2, which does not respond, and {NO_PROOF}"

ON_SILENT_CLIENTS = {
    "would be down": (
        service(group(1, 1), silent_allocations=ON_C2),
        f"on_silent_client unknown: 1 of 1 running {NEEDS_C2}",
    ),
    "would be degraded": (
        service(group(3, 3), silent_allocations=ON_C2),
        f"on_silent_client unknown: 3 of 3 running {NEEDS_C2}",
    ),
    "has an allocation to spare": (service(group(2, 1), silent_allocations=ON_C2), "running ok: 2 running, 1 wanted"),
    "keeps its fault": (service(group(1, 2), silent_allocations=ON_C2), "partly_running degraded: 1 of 2 running"),
    "runs on another client": (system(group(2), silent_allocations=ON_C2), "running ok: 2 running"),
    "has a group that runs on no other client": (
        system(group(1), group(5, name="other"), silent_allocations=ON_C2),
        f"on_silent_client unknown: 6 running {NEEDS_C2}",
    ),
    "may be anywhere": (
        service(group(1, 1), silent_allocations=SilentAllocations(("c2", "c3"), (("app", 1),), is_assumed=True)),
        "on_silent_client unknown: 1 of 1 running according to Nomad; the job's allocations could not be listed, so "
        f"it may need the clients c2, c3, which do not respond, and {NO_PROOF}",
    ),
}

TABLES = {
    "job on silent clients": ON_SILENT_CLIENTS,
    "service": SERVICES,
    "deployment": DEPLOYMENTS,
    "trouble": TROUBLES,
    "system job": SYSTEM_JOBS,
    "batch job": BATCH_JOBS,
    "periodic job": PERIODIC_JOBS,
}
SITUATIONS = {f"{kind} {name}": case for kind, table in TABLES.items() for name, case in table.items()}


@pytest.mark.parametrize(("job", "expected"), SITUATIONS.values(), ids=SITUATIONS)
def test_situation(job, expected):
    verdict = judge_job(job, NOW)

    assert f"{verdict.state} {verdict.condition}: {verdict.summary}" == expected


def test_every_state_has_a_situation():
    states = {judge_job(job, NOW).state for job, _ in SITUATIONS.values()}
    assert states == set(JobState) - {JobState.CHECKS_FAILING}  # That state has its table in test_checks.py.


@pytest.mark.parametrize(
    ("situation", "cause"),
    [
        ("service runs fully", None),
        ("service runs, but lacks facts", None),
        ("service runs nowhere", "unknown"),
        ("service cannot be placed", "no_memory"),
        ("service is disconnected", "node_disconnected"),
        ("service never became healthy", "unhealthy"),
        ("trouble is a preemption", "preempted"),
        ("batch job has got no client", "no_match"),
        ("periodic job hangs", "blocking_run"),
    ],
)
def test_only_a_broken_job_has_a_cause(situation, cause):
    job, _ = SITUATIONS[situation]

    assert judge_job(job, NOW).cause == cause


@pytest.mark.parametrize(
    ("job", "minutes", "before", "after"),
    [
        (service(group(2, 2), deployment=deployment("running", NOON, HOUR)), 62, "deploying", "deployment_stuck"),
        (service(group(2, 2), deployment=deployment("running", NOON, 0)), 12, "deploying", "deployment_stuck"),
        (service(group(1, 2, starting=1), deployment=deployment("rolled_back")), 12, "rolled_back", "replacing"),
        (
            service(group(1, 1, troubles=(loop(Phase.RUNNING, loop_until=NOON + MINUTE),))),
            1,
            "crash_looping",
            "running",
        ),
        (service(group(0, 1, starting=1, troubles=(WAITING_TEMPLATE,))), 1, "starting", "not_starting"),
        (service(group(0, 1, starting=1, troubles=(WAITING_PRESTART,))), 2, "starting", "not_starting"),
        (
            service(group(0, 1, starting=1, troubles=(trouble("unknown", Phase.STARTING),))),
            5,
            "starting",
            "not_starting",
        ),
        (periodic(runs()), 62, "scheduled", "overdue"),
        (
            periodic(runs(active=1, oldest_active=NOON), group(1), schedule=hourly(prohibits_overlap=True)),
            62,
            "scheduled",
            "run_hangs",
        ),
    ],
)
def test_verdict_says_when_it_changes(job, minutes, before, after):
    deadline = NOON + minutes * MINUTE
    early = judge_job(job, deadline - 1)
    late = judge_job(job, deadline)

    assert (early.state, early.valid_until) == (before, deadline)
    assert (late.state, late.valid_until) == (after, math.inf)


@pytest.mark.parametrize(
    ("situation", "due"),
    [
        ("has recovered", NOON + HOUR),
        ("is overdue", NOON),
        ("hangs", ELEVEN),
        ("is disabled after a failure", None),
        ("is stopped after a failure", None),
        ("may have been blocked by a run whose end is unread", None),
    ],
)
def test_due_time(situation, due):
    job, _ = PERIODIC_JOBS[situation]

    assert judge_job(job, NOW).due == due


@pytest.mark.parametrize(
    ("situation", "ending"),
    [
        ("service is dead", f"see the runbook. {BEFORE_COMMAND}nomad job status -namespace=shop pay"),
        ("deployment waits for promotion", "promote them. To do that: nomad job promote -namespace=shop pay"),
        ("system job has failed everywhere", f"any constraints. {BEFORE_COMMAND}nomad job status -namespace=shop pay"),
        ("periodic job is overdue", "launch it now. To do that: nomad job periodic force -namespace=shop pay"),
        (
            "trouble is a loop of a canary",
            "nomad alloc logs -stderr -namespace=shop -task=web 0a1b2c3d; "
            "nomad alloc logs -namespace=shop -task=web 0a1b2c3d",
        ),
        ("trouble has made Nomad give up", f"the runbook. {BEFORE_COMMAND}nomad alloc status -namespace=shop 0a1b2c3d"),
        ("trouble has left only a canary", "promote them. To do that: nomad job promote -namespace=shop pay"),
        ("batch job was killed by a drain", f"successful work. {BEFORE_COMMAND}nomad node status 9f8e7d6c"),
        ("periodic job hangs", "nomad job status -namespace=shop pay/periodic-1798279200"),
    ],
)
def test_remedy_ends_with_a_command(situation, ending):
    job, _ = SITUATIONS[situation]

    assert str(judge_job(job, NOW).remedy_in("")).endswith(ending)


@pytest.mark.parametrize(
    ("access", "is_blamed"),
    [
        pytest.param({"has_details": True}, False, id="granted"),
        pytest.param({"has_details": False, "is_access_unknown": True}, False, id="not checked"),
        pytest.param({"has_details": False}, True, id="denied"),
    ],
)
def test_remedy_of_an_unread_job_names_read_job_only_after_a_denial(access, is_blamed):
    verdict = judge_job(service(group(None), is_read=False, **access), NOW)

    assert ("read-job" in str(verdict.remedy_in(""))) is is_blamed


@pytest.mark.parametrize(
    ("job_id", "arguments"),
    [
        ("it's<b>$HOME;`id`", ["it's<b>$HOME;`id`"]),
        ("заказы/a?b%{0}", ["заказы/a?b%{0}"]),
        ("-verbose", ["--", "-verbose"]),
        ("a\nreboot", ["a reboot"]),
    ],
)
def test_job_id_is_one_argument_of_the_command(job_id, arguments):
    remedy = str(judge_job(service(group(0, 1), key=JobKey("-team", job_id)), NOW).remedy_in(""))

    _, command = remedy.split(BEFORE_COMMAND)
    assert shlex.split(command) == ["nomad", "job", "status", "-namespace=-team", *arguments]
