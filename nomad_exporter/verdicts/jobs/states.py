"""The states of jobs, a closed list, and the conditions that say how much of a job is affected."""

from __future__ import annotations

from enum import StrEnum


class Condition(StrEnum):
    """How much of a job is affected, the worst first. The value is the label ``condition`` of ``nomad_job_state``."""

    DOWN = "down"
    """A task group of a service or system job should run, and has no running and no starting allocation."""
    STARTING = "starting"
    """Such a task group has no running allocation, but an allocation is starting."""
    DEGRADED = "degraded"
    """Every task group runs, but with fewer allocations than it should."""
    FAULTY = "faulty"
    """No allocation of a service is missing, but something else went wrong: a deployment, a run or a batch job."""
    UNKNOWN = "unknown"
    """Facts about the job were not read."""
    OK = "ok"


class JobState(StrEnum):
    """The state of a job. The value is the label ``state`` of ``nomad_job_state``, and the ``reason`` of a report."""

    RUNNING = "running"
    DEPLOYING = "deploying"
    AWAITING_PROMOTION = "awaiting_promotion"
    DEPLOYMENT_PAUSED = "deployment_paused"
    ROLLED_BACK = "rolled_back"
    STOPPED = "stopped"
    SCALED_TO_ZERO = "scaled_to_zero"
    SUCCEEDED = "succeeded"
    ENDED = "ended"
    SCHEDULED = "scheduled"
    DISABLED = "disabled"
    PARAMETERIZED = "parameterized"

    GIVEN_UP = "given_up"
    UNPLACEABLE = "unplaceable"
    DISCONNECTED = "disconnected"
    NOT_RUNNING = "not_running"
    STARTING = "starting"
    PARTLY_RUNNING = "partly_running"
    REPLACING = "replacing"
    MISSING_ON_NODE = "missing_on_node"
    UNHEALTHY = "unhealthy"
    DEPLOYMENT_STUCK = "deployment_stuck"
    DEPLOYMENT_FAILED = "deployment_failed"
    FAILED = "failed"
    OVERDUE = "overdue"
    RUN_HANGS = "run_hangs"

    UNREAD = "unread"
