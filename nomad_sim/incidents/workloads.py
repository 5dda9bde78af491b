"""Incidents with jobs, which only Nomad's own telemetry shows: every agent stays healthy."""

from __future__ import annotations

from nomad_sim.incidents.expectations import client_ready, healthy
from nomad_sim.incidents.scenario import SERVERS, Action, Incident, Role, Step

_HEALTHY = (healthy(SERVERS), client_ready(Role.CLIENT))
_PURGE = Step("The job is stopped and purged.", (Action("purge-jobs", (Role.LEADER,)),), _HEALTHY)

JOB_DOES_NOT_FIT = Incident(
    "job-does-not-fit",
    "A job needs more CPU than any client has.",
    (
        Step(
            "A job is submitted and stays queued. Only Nomad's own telemetry shows it (--prometheus).",
            (Action("run-big-job", (Role.LEADER,)),),
            _HEALTHY,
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
            "A job is submitted, and its tasks crash. Only Nomad's own telemetry shows it (--prometheus).",
            (Action("run-crashing-job", (Role.LEADER,)),),
            _HEALTHY,
        ),
        _PURGE,
    ),
    alerts=("NomadTaskRestarting", "NomadAllocationsFailing"),
)
