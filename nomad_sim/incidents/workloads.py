"""Incidents with jobs, in which every agent stays healthy."""

from __future__ import annotations

from nomad_sim.incidents.expectations import client_ready, healthy
from nomad_sim.incidents.scenario import SERVERS, Action, Incident, JobExpectation, Role, Step
from nomad_sim.job_faults import REPAIR
from nomad_sim.model.jobs.catalogue import API, CRASHES, PAYMENTS, TOO_BIG

DEPLOYMENT = 15.0
"""The time until a new allocation has started and is healthy."""

PROGRESS_DEADLINE = 65.0
"""The time until a deployment without a healthy allocation has failed."""

_HEALTHY = (healthy(SERVERS), client_ready(Role.CLIENT))
_PURGE = Step("The job is stopped and purged.", (Action("purge-jobs", (Role.LEADER,)),), _HEALTHY)

SERVICE_DOWN = Incident(
    "service-down",
    "All allocations of a service fail, and Nomad gives up.",
    (
        Step(
            "The allocations of payments fail, and are not replaced.",
            (Action("crash-all"),),
            _HEALTHY,
            (JobExpectation(PAYMENTS.key, "given_up"),),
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

DEPLOYMENT_FAILS = Incident(
    "deployment-fails",
    "The new version of a service runs, but fails its health check.",
    (
        Step(
            "A version of api is deployed that never becomes healthy. Nomad's own telemetry counts it as running.",
            (Action("deploy-unhealthy"),),
            _HEALTHY,
            (JobExpectation(API.key, "deployment_failed", PROGRESS_DEADLINE),),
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
            (JobExpectation(TOO_BIG.key, "unplaceable"),),
        ),
        _PURGE,
    ),
    alerts=("NomadAllocationsQueued",),
)

TASK_CRASHES = Incident(
    "task-crashes",
    "The tasks of a job crash at each start: Nomad restarts one for ever, and replaces the other.",
    (
        Step(
            "A job is submitted, and its tasks crash. Only Nomad's own telemetry counts the restarts (--prometheus).",
            (Action("run-crashing-job", (Role.LEADER,)),),
            _HEALTHY,
            (JobExpectation(CRASHES.key, "deployment_failed", PROGRESS_DEADLINE),),
        ),
        _PURGE,
    ),
    alerts=("NomadTaskRestarting", "NomadAllocationsFailing"),
)
