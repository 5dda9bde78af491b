"""Incidents with jobs and their telemetry, in which every agent stays healthy."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.incidents.expectations import HEARTBEAT, client_ready, equals, healthy
from nomad_sim.incidents.scenario import (
    SERVERS,
    Action,
    Incident,
    JobExpectation,
    Match,
    Requirements,
    Role,
    SampleExpectation,
    Step,
)
from nomad_sim.job_faults import REPAIR
from nomad_sim.model.jobs.catalogue import API, CRASHES, DATABASE, LEAKS, PAYMENTS, TOO_BIG, WEB
from nomad_sim.options import ROOM_PAUSE

DEPLOYMENT = 15.0
"""The time until a new allocation has started and is healthy."""

PROGRESS_DEADLINE = 65.0
"""The time until a deployment without a healthy allocation has failed."""

TWO_CRASHES = 10.0
"""The time until a task that exits at each start has failed twice, which is a crash loop."""

TWO_CHECKS = 10.0
"""The time until a client has run a check twice."""

TWO_MEMORY_KILLS = 130.0
"""The time until a task with a memory leak was killed twice."""

_HEALTHY = (healthy(SERVERS), client_ready(Role.CLIENT))
_INDISPENSABLE = "nomad_cluster_indispensable_clients"
_PURGE = Step("The job is stopped and purged.", (Action("purge-jobs", (Role.LEADER,)),), _HEALTHY)

SERVICE_DOWN = Incident(
    "service-down",
    "All allocations of a service fail, and Nomad gives up.",
    (
        Step(
            "The allocations of payments fail, and are not replaced.",
            (Action("crash-all"),),
            _HEALTHY,
            (JobExpectation(PAYMENTS.key, "given_up", cause="exited"),),
        ),
        Step(
            "A version that works is deployed.",
            (Action(REPAIR),),
            _HEALTHY,
            (JobExpectation(PAYMENTS.key, "running", DEPLOYMENT),),
        ),
    ),
    alerts=("NomadJobDown",),
)

CHECKS_FAIL = Incident(
    "checks-fail",
    "All allocations of a service keep running, but fail their health check.",
    (
        Step(
            "The allocations of web answer their checks with an error. The servers still count them as healthy.",
            (Action("fail-checks"),),
            _HEALTHY,
            (JobExpectation(WEB.key, "checks_failing", TWO_CHECKS, "nomad_check"),),
        ),
        Step(
            "The allocations answer again.",
            (Action(REPAIR),),
            _HEALTHY,
            (JobExpectation(WEB.key, "running", TWO_CHECKS),),
        ),
    ),
    Requirements(versions=("2.0", "1.10", "1.6")),
    alerts=("NomadJobDown",),
)

DEPLOYMENT_FAILS = Incident(
    "deployment-fails",
    "The new version of a service runs, but fails its health check.",
    (
        Step(
            "A version of api is deployed that never becomes healthy. Nomad's own telemetry counts it as running.",
            (Action("deploy-unhealthy"),),
            _HEALTHY,
            (JobExpectation(API.key, "deployment_failed", PROGRESS_DEADLINE, "unhealthy"),),
        ),
        Step(
            "The previous version is deployed again.",
            (Action(REPAIR),),
            _HEALTHY,
            (JobExpectation(API.key, "running", DEPLOYMENT),),
        ),
    ),
    alerts=("NomadDeploymentFailed",),
)

JOB_DOES_NOT_FIT = Incident(
    "job-does-not-fit",
    "A job needs more CPU than any client has.",
    (
        Step(
            "A job is submitted and stays queued.",
            (Action("run-big-job", (Role.LEADER,)),),
            _HEALTHY,
            (JobExpectation(TOO_BIG.key, "unplaceable", cause="no_cpu"),),
        ),
        _PURGE,
    ),
    alerts=("NomadJobDown", "NomadAllocationsQueued"),
)

NO_ROOM_FOR_LOSS = Incident(
    "no-room-for-loss",
    "Every job runs, but the other clients have no room for the allocations of a client that is lost.",
    (
        Step(
            "A job takes more than half of the memory of each client. The status page gets a notice.",
            (Action("fill-clients", (Role.LEADER,)),),
            _HEALTHY,
            (JobExpectation(DATABASE.key, "running", DEPLOYMENT + ROOM_PAUSE),),
            (SampleExpectation(_INDISPENSABLE, match=Match.AT_LEAST),),
        ),
        replace(
            _PURGE,
            jobs=(JobExpectation(PAYMENTS.key, "running", ROOM_PAUSE),),
            of_region=(equals(_INDISPENSABLE, 0),),
        ),
    ),
    Requirements(clients=2, versions=("2.0", "1.10", "1.6")),
)

TASK_CRASHES = Incident(
    "task-crashes",
    "Both tasks of a job crash at each start. Nomad keeps restarting one task, and replaces the allocation of the "
    "other task.",
    (
        Step(
            "A job is submitted, and its tasks crash. The job is crash-looping even in the moments in which they run.",
            (Action("run-crashing-job", (Role.LEADER,)),),
            _HEALTHY,
            (JobExpectation(CRASHES.key, "crash_looping", TWO_CRASHES, "exited"),),
        ),
        _PURGE,
    ),
    alerts=("NomadJobDown", "NomadTaskRestarting", "NomadAllocationsFailing"),
)

TASK_OUT_OF_MEMORY = Incident(
    "task-out-of-memory",
    "A task has a memory leak: it is killed and restarted once a minute, and Nomad counts it as healthy.",
    (
        Step(
            "A job with a memory leak is submitted. The second kill shows that it is a crash loop.",
            (Action("run-leaking-job", (Role.LEADER,)),),
            _HEALTHY,
            (JobExpectation(LEAKS.key, "crash_looping", TWO_MEMORY_KILLS, "out_of_memory"),),
        ),
        _PURGE,
    ),
    alerts=("NomadJobDown", "NomadTaskOutOfMemory"),
)

SCHEDULER_PAUSED = Incident(
    "scheduler-paused",
    "Somebody has paused the scheduler and forgotten it. Nomad accepts jobs, but places nothing.",
    (
        Step(
            "The evaluation broker is paused, and a new version of api is submitted. The old version keeps running.",
            (Action("pause-scheduler"), Action("deploy")),
            _HEALTHY,
            (JobExpectation(API.key, "running"),),
        ),
        Step(
            "The broker is resumed, and Nomad begins to deploy the new version.",
            (Action("resume-scheduler"),),
            _HEALTHY,
            (JobExpectation(API.key, "running", 2 * DEPLOYMENT),),
        ),
    ),
    alerts=("NomadSchedulingStalled",),
)

_RESTARTED = (healthy(SERVERS), client_ready(Role.CLIENT, after=HEARTBEAT))

TELEMETRY_FILTERED = Incident(
    "telemetry-filtered",
    "A filter removes series from the telemetry of a client, so that alerts about its machine cannot fire.",
    (
        Step(
            "The client is restarted with a filter. Its telemetry is still scraped without an error (--prometheus).",
            (Action("filter-telemetry", (Role.CLIENT,)),),
            _RESTARTED,
        ),
        Step("The client is restarted without the filter.", (Action("restart", (Role.CLIENT,)),), _RESTARTED),
    ),
    alerts=("NomadTelemetryMissing",),
)
