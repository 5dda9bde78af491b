"""The states of jobs, a closed list, and the conditions that say how much of a job is affected."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum


class Condition(StrEnum):
    """How much of a job is affected, the worst first. The value is the label ``condition`` of ``nomad_job_state``."""

    DOWN = "down"
    """A task group of a service or system job should run, and has no allocation that runs steadily or starts.

    So is a task group whose running allocations all fail a service check.
    """
    STARTING = "starting"
    """Such a task group has no allocation that runs and passes its checks, but an allocation is starting."""
    DEGRADED = "degraded"
    """Every task group runs, but with fewer allocations than it should, or some of them fail a service check."""
    FAULTY = "faulty"
    """No allocation of a service is missing, but something else went wrong: a deployment, a run or a batch job."""
    UNKNOWN = "unknown"
    """Facts about the job were not read, or Nomad may not have noticed yet that its clients are dead."""
    OK = "ok"

    @property
    def rank(self) -> int:
        """The position among all conditions. The worst condition has the rank 0."""
        return _RANKS[self]


_RANKS = {condition: rank for rank, condition in enumerate(Condition)}

RUNS_NOWHERE = frozenset({Condition.DOWN, Condition.STARTING})
"""The conditions in which a task group runs nowhere. A job can alternate between them."""

BROKEN = frozenset({Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY})
"""The conditions in which a job has a cause."""


class JobState(StrEnum):
    """The state of a job. The value is the label ``state`` of ``nomad_job_state``, and the ``reason`` of a report."""

    RUNNING = "running"
    DEPLOYING = "deploying"
    AWAITING_PROMOTION = "awaiting_promotion"
    DEPLOYMENT_PAUSED = "deployment_paused"
    ROLLED_BACK = "rolled_back"
    STOPPED = "stopped"
    SCALED_TO_ZERO = "scaled_to_zero"
    DRAINED = "drained"
    SUCCEEDED = "succeeded"
    ENDED = "ended"
    SCHEDULED = "scheduled"
    DISABLED = "disabled"
    PARAMETERIZED = "parameterized"

    GIVEN_UP = "given_up"
    UNPLACEABLE = "unplaceable"
    DISCONNECTED = "disconnected"
    CRASH_LOOPING = "crash_looping"
    NOT_STARTING = "not_starting"
    NOT_RUNNING = "not_running"
    STARTING = "starting"
    PARTLY_RUNNING = "partly_running"
    REPLACING = "replacing"
    MISSING_ON_NODE = "missing_on_node"
    CHECKS_FAILING = "checks_failing"
    UNHEALTHY = "unhealthy"
    DEPLOYMENT_STUCK = "deployment_stuck"
    DEPLOYMENT_FAILED = "deployment_failed"
    FAILED = "failed"
    INTERRUPTED = "interrupted"
    OVERDUE = "overdue"
    RUN_HANGS = "run_hangs"

    UNREAD = "unread"
    ON_SILENT_CLIENT = "on_silent_client"


class Retry(StrEnum):
    """What makes Nomad try again after a repair outside the job. The value ends a sentence of the advice.

    ``nomad job run`` with an unchanged file only has the job evaluated. Stopping the job first does not help a service
    or a sysbatch job, and purging it would delete its history.
    """

    EVALUATE = "have the job evaluated (nomad job eval JOB)."
    RESCHEDULE = "retry the job (nomad job eval -force-reschedule JOB). If nothing starts, see the runbook."
    """Replaces only the failed allocations. It does nothing if rescheduling is off, which is not read."""
    REDEPLOY = "resubmit with a changed meta value, which replaces all allocations."
    RESUBMIT = "resubmit with a changed meta value, which also repeats successful work."
    LAUNCH = "launch a whole new run (nomad job periodic force JOB)."
    LAUNCH_DISPATCHED = "launch a whole new run (nomad job periodic force DISPATCHED_ID)."
    """Another dispatch of a job that is also periodic would register its schedule twice."""
    DISPATCH = "repeat the whole run with the same inputs (nomad job dispatch)."
    """The command is incomplete on purpose. A run without the meta and the payload could do other work."""


@dataclass(frozen=True, slots=True)
class StateRow:
    """What a state means, and what to do about it, in plain sentences. ``{retry}`` stands for a ``Retry``."""

    conditions: tuple[Condition, ...]
    """The conditions that a job in this state can have."""
    meaning: str
    advice: str = ""
    """The advice of the remedy, as ``JobRemedy.advice`` describes it. Empty if there is nothing to do."""
    sequel: str = ""
    """What follows the advice about a known cause, which then takes the place of ``advice``."""


RETRY_SEQUEL = "After the repair, {retry}"

SYSTEM_JOB_SEQUEL = f"After the repair, {Retry.EVALUATE} Nomad does not reschedule system jobs."

_ENDED_ADVICE = (
    "Find out why the allocations ended. Nomad may be waiting before it replaces them, or may have given up. "
    f"{RETRY_SEQUEL}"
)

_OK = (Condition.OK,)
_DOWN = (Condition.DOWN,)
_DEGRADED = (Condition.DEGRADED,)
_FAULTY = (Condition.FAULTY,)
_BY_COUNTS = (Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY)

JOB_STATES: Mapping[JobState, StateRow] = {
    JobState.RUNNING: StateRow(
        _OK,
        "A service runs all its allocations, a system job runs and is not known to be missing on a node, or a batch "
        "job has not ended yet.",
    ),
    JobState.DEPLOYING: StateRow(
        _OK,
        "The job runs, and a deployment is in progress or waits for another region. During a deployment in progress, "
        "missing allocations are no fault as long as every task group has a running allocation.",
    ),
    JobState.AWAITING_PROMOTION: StateRow(
        _OK,
        "The job runs, and its healthy canaries wait for promotion.",
        "Check the canaries, and then promote them.",
    ),
    JobState.DEPLOYMENT_PAUSED: StateRow(
        _OK,
        "The job runs, and somebody has paused its deployment.",
        "Resume the deployment ({resume}), or end it ({fail}).",
    ),
    JobState.ROLLED_BACK: StateRow(
        _OK,
        "The job runs, but not in the version that was submitted last. The deployment of that version has failed, and "
        "Nomad has reverted the job.",
        "Find out why the allocations of the failed version did not become healthy before you submit it again.",
        "Fix the failed version before you submit it again.",
    ),
    JobState.STOPPED: StateRow(_OK, "Somebody has stopped the job."),
    JobState.SCALED_TO_ZERO: StateRow(_OK, "The count of every task group is 0."),
    JobState.DRAINED: StateRow(_OK, "A system job runs nowhere, because all its clients were drained."),
    JobState.SUCCEEDED: StateRow(_OK, "A batch job has succeeded, or the last finished run of a periodic job has."),
    JobState.ENDED: StateRow(
        _OK,
        "A batch job or the last run of a periodic job has ended, and the result is unclear. It was stopped, it had no "
        "allocation, or it has both failed and completed allocations whose details were not read.",
    ),
    JobState.SCHEDULED: StateRow(
        _OK, "No result of a periodic job is known. No run has ended yet, or Nomad has collected the runs as garbage."
    ),
    JobState.DISABLED: StateRow(_OK, "The schedule of a periodic job is switched off."),
    JobState.PARAMETERIZED: StateRow(_OK, "The job runs only when it is dispatched, and its runs show no fault."),
    JobState.GIVEN_UP: StateRow(
        _DOWN,
        "A service runs nowhere, and Nomad does not replace its allocations any more.",
        "The job does not recover by itself. Find out why its allocations ended, fix the cause, and {retry}",
        "After the repair, you must {retry}",
    ),
    JobState.UNPLACEABLE: StateRow(
        _BY_COUNTS,
        "Nomad finds no client for an allocation. A batch job or a run has this state only while nothing else of "
        "that task group runs or starts. A sysbatch job or its run also has this state if it has ended without a "
        "client.",
        "Add or free a suitable client, or change what the job asks for. Nomad then places the allocations by itself.",
    ),
    JobState.DISCONNECTED: StateRow(
        _BY_COUNTS,
        "Allocations are on a disconnected client, and no replacement runs. They may still run there.",
        "The allocations may still run. Find their client among the job's allocations, and check its network first.",
    ),
    JobState.CRASH_LOOPING: StateRow(
        _BY_COUNTS,
        "A task or a sidecar has failed at least twice, and has not run well since. The state also lasts through the "
        "moments in which the task runs.",
        "Read the events of the allocation, and the log of the task that fails.",
        "If a new version is to blame, revert the job.",
    ),
    JobState.NOT_STARTING: StateRow(
        _BY_COUNTS,
        "An allocation has waited too long for its start: one minute for a template, two minutes for a prestart task, "
        "a CSI volume or the end of the previous allocation, or five minutes for anything else. The state begins at "
        "once if a restart policy delays the start by more than a minute.",
        "Read the events of the allocation. A download may be slow, a volume may be in use, or Docker may hang.",
    ),
    JobState.NOT_RUNNING: StateRow(
        _DOWN,
        "A task group has no running and no starting allocation. That includes a task group of a system job that "
        "matches no client.",
        _ENDED_ADVICE,
    ),
    JobState.STARTING: StateRow(
        (Condition.STARTING,),
        "No allocation of a task group serves yet. Each is starting, waits for the restart of a task, or has not "
        "passed its checks since its start.",
        "If this lasts, read the events of the allocation. A download may be slow, or a task may keep failing.",
    ),
    JobState.PARTLY_RUNNING: StateRow(
        _DEGRADED,
        "A service runs fewer allocations than it should, and not all missing allocations are starting.",
        _ENDED_ADVICE,
    ),
    JobState.REPLACING: StateRow(
        _DEGRADED,
        "A service runs fewer allocations than it should, and all missing allocations are starting, as in a drain. "
        "Without read-job, so does a system job that is starting on a node.",
        "If this lasts, read the events of the allocation. A download may be slow, or a task may keep failing.",
    ),
    JobState.MISSING_ON_NODE: StateRow(
        _DEGRADED,
        "The allocation of a system job has failed or was stopped on an eligible node that the job still wants, and "
        "was not replaced.",
        f"Find out why the allocation failed. {SYSTEM_JOB_SEQUEL}",
        SYSTEM_JOB_SEQUEL,
    ),
    JobState.CHECKS_FAILING: StateRow(
        (Condition.DOWN, Condition.DEGRADED),
        "Allocations run and have started, but keep failing a service check. The job is down if all running "
        "allocations of a task group do so.",
        "Read the output of the check, and then the log of the task.",
        "Nomad restarts the task only if the check has a check_restart.",
    ),
    JobState.UNHEALTHY: StateRow(
        _BY_COUNTS,
        "Allocations did not become healthy when they started, nothing shows that they work by now, and no deployment "
        "is known. Without read-job, a failed deployment looks like this.",
        "A deployment has probably failed. Read the checks and the logs of the unhealthy allocations.",
    ),
    JobState.DEPLOYMENT_STUCK: StateRow(
        _BY_COUNTS,
        "A deployment has not changed for its progress_deadline plus two minutes, or for twelve minutes if it has no "
        "deadline. Or the update of a system job has no deployment, and has reached no further eligible client for its "
        "stagger plus two minutes.",
        "Find out what the deployment waits for. If it cannot succeed, end it ({fail}).",
        "If the deployment cannot succeed, end it ({fail}).",
    ),
    JobState.DEPLOYMENT_FAILED: StateRow(
        _BY_COUNTS,
        "A deployment has failed. Either Nomad has not reverted the job, or the restored version has canaries that "
        "wait for promotion.",
        "Nomad does not continue the deployment. Submit a fixed version, or revert the job to a stable version. "
        f"After a repair outside the job, {Retry.REDEPLOY}",
        f"Then submit a fixed version, revert the job, or {Retry.REDEPLOY}",
    ),
    JobState.FAILED: StateRow(
        _FAULTY,
        "A batch job has failed, or a run of a periodic or parameterized job has failed and no later run has "
        "succeeded.",
        f"Read the logs of the failed allocation soon, before Nomad deletes them. {RETRY_SEQUEL}",
        RETRY_SEQUEL,
    ),
    JobState.INTERRUPTED: StateRow(
        _FAULTY,
        "Nomad has stopped a batch job or a run before its work was done, as at the deadline of a drain. No later run "
        "has succeeded.",
        "Find out why the allocation was stopped. Nomad does not repeat its work. If that is still needed, {retry}",
        "If the work is still needed, you must {retry}",
    ),
    JobState.OVERDUE: StateRow(
        _FAULTY,
        "A periodic job was not launched within two minutes of its due time.",
        "Check that the region has a leader, and read the leader's log. If the run cannot wait, launch it now.",
    ),
    JobState.RUN_HANGS: StateRow(
        _FAULTY,
        "A run of a periodic job with prohibit_overlap is still active two minutes after the next launch was due.",
        "Nomad launches no further run until this run ends. If the run hangs, stop the run, and not the periodic job.",
    ),
    JobState.UNREAD: StateRow(
        (Condition.UNKNOWN,),
        "The exporter has read only a part of the job's data, and that part shows no fault.",
        "If this lasts, read the exporter's log, and check the load of the servers.",
    ),
    JobState.ON_SILENT_CLIENT: StateRow(
        (Condition.UNKNOWN,),
        "A service or a system job seems ok, but needs its allocations on a client that does not respond. The leader "
        "may be too new, or its heartbeat_grace too long, to have noticed that this client is dead.",
        "Check the client's machine (systemctl status nomad). If the client runs, check the firewall of its HTTP port. "
        "Nomad notices a death only after heartbeat_grace, or after failover_heartbeat_ttl (five minutes by default) "
        "if its leader is new.",
    ),
}
"""The meaning of every state. The documentation's table of states is generated from it."""
