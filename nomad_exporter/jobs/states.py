"""The states of jobs, a closed list: what each state means, what to do about it, and when it is confirmed."""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, StrEnum, auto

from nomad_exporter.base.rows import RowEnum
from nomad_exporter.jobs.conditions import Condition, JobStatus

# Jobs are read every 30 seconds by default. Most waits are five seconds shorter than a multiple of that interval, so
# that a read which comes slightly early still confirms the problem.

SECOND_READ = 25.0
"""The wait for a state that proves a fault. One read is not enough, because the job can change between its requests."""

REPLACEMENT = 55.0
"""The wait for a job that is down. Nomad first replaces a failed allocation after 30 seconds."""

REPAIR = 265.0
"""The seconds in which Nomad, or an autoscaler that adds a client, usually brings back a missing allocation."""

SLOW_START = 565.0
"""The wait for a job that is starting or queued. Nomad's default ``progress_deadline`` is ten minutes."""

LAUNCH_GRACE = 120.0
"""The seconds by which a launch may be late. They cover an election, a stale read and clocks that differ."""

NEVER = math.inf
"""The wait of a state that its duration does not confirm."""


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


class Concern(Enum):
    """The kind of problem that a state causes if no allocation of the job is missing, as after a failed run.

    Each member has the name of a ``Kind`` in ``problems/kinds.py``, which this package must not import.
    """

    JOB_FAULTY = auto()
    JOB_UNPLACEABLE = auto()
    BATCH_JOB_FAILED = auto()
    PERIODIC_JOB_OVERDUE = auto()
    DEPLOYMENT_FAILING = auto()
    DEPLOYMENT_STUCK = auto()
    DEPLOYMENT_WAITS = auto()
    JOB_ROLLED_BACK = auto()
    JOB_DEPLOYING = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class StateRow:
    """All that belongs to a state. Raises ValueError if a state of this sort needs a field that is missing."""

    conditions: tuple[Condition, ...]
    """The conditions that a job in this state can have, the worst first."""
    meaning: str
    """Plain sentences, from which the manual's table of states is generated."""
    advice: str = ""
    """The advice of the remedy, as ``JobRemedy.advice`` describes it. ``{retry}`` stands for a ``Retry``."""
    sequel: str = ""
    """What follows the advice about a known cause, which then takes the place of ``advice``."""
    if_only_late: str = ""
    """Replaces ``advice`` if the deployment has missed its deadline, but no new allocation was unhealthy."""
    action: str = ""
    """The command of Nomad that carries out the advice. Without it, the remedy's command shows more about the cause."""
    of_runs: str = ""
    """The finding about a periodic or parameterized job, without the times and the number of its runs."""
    wait: float
    """The seconds after which the state is confirmed, unless the evidence about a job calls for another wait."""
    concern: Concern | None
    """None if the condition alone decides whether the job has a problem, and of which kind."""
    status: JobStatus | None = None
    """The status of a job that is ok. Any other job has the status of its condition."""
    is_idle: bool = False
    """Whether the job does not run because somebody has decided so."""
    if_critical: str | None = None
    """The text of the problem that a critical job gets in this idle state. Empty if the job gets no problem."""
    is_plain_shortage: bool = False
    """Whether allocations are missing, and the state gives no reason why Nomad does not replace them."""
    is_normal_work: bool = False
    """Whether jobs pass through this state when they are started, deployed, scaled or moved."""

    def __post_init__(self) -> None:
        is_ok = Condition.OK in self.conditions
        if is_ok != (self.status is not None):
            raise ValueError("a state must have a status if it is ok, and otherwise none")
        if not is_ok and not self.advice:
            raise ValueError("a state that is not ok must have advice")
        if Condition.FAULTY in self.conditions and self.concern is None:
            raise ValueError("a state that can be faulty must have a concern")
        if self.is_idle and self.if_critical is None:
            raise ValueError("an idle state must have if_critical")

    @property
    def is_broken_deployment(self) -> bool:
        return self.concern in (Concern.DEPLOYMENT_FAILING, Concern.DEPLOYMENT_STUCK)


RETRY_SEQUEL = "After the repair, {retry}"

SYSTEM_JOB_SEQUEL = f"After the repair, {Retry.EVALUATE} Nomad does not reschedule system jobs."

_ENDED_ADVICE = (
    "Find out why the allocations ended. Nomad may be waiting before it replaces them, or may have given up. "
    f"{RETRY_SEQUEL}"
)

_ONLY_LATE = (
    "The deadline has passed, but no new allocation was found unhealthy. That happens if the servers are down, or if "
    "no client has room."
)

_OK = (Condition.OK,)
_DOWN = (Condition.DOWN,)
_DEGRADED = (Condition.DEGRADED,)
_FAULTY = (Condition.FAULTY,)
_BY_COUNTS = (Condition.DOWN, Condition.STARTING, Condition.DEGRADED, Condition.FAULTY)


class JobState(RowEnum):
    """The state of a job. The value is the label ``state`` of ``nomad_job_state``, and the ``reason`` of a report."""

    row: StateRow

    # fmt: off
    RUNNING = "running", StateRow(
        conditions=_OK,
        meaning="A service runs all its allocations, a system job runs and is not known to be missing on a node, or a "
        "batch job has not ended yet.",
        wait=NEVER,
        concern=None,
        status=JobStatus.RUNNING,
    )
    DEPLOYING = "deploying", StateRow(
        conditions=_OK,
        # During a deployment in progress, missing allocations are no fault as long as every task group has a running
        # allocation.
        meaning="The job runs, and a deployment is in progress or waits for another region.",
        wait=NEVER,
        concern=Concern.JOB_DEPLOYING,
        status=JobStatus.DEPLOYING,
    )
    AWAITING_PROMOTION = "awaiting_promotion", StateRow(
        conditions=_OK,
        meaning="The job runs, and its healthy canaries wait for promotion.",
        advice="Check the canaries, and then promote them.",
        action="job promote",
        wait=NEVER,
        concern=Concern.DEPLOYMENT_WAITS,
        status=JobStatus.DEPLOYING,
    )
    DEPLOYMENT_PAUSED = "deployment_paused", StateRow(
        conditions=_OK,
        meaning="The job runs, and somebody has paused its deployment.",
        advice="Resume the deployment ({resume}), or end it ({fail}).",
        wait=NEVER,
        concern=Concern.DEPLOYMENT_WAITS,
        status=JobStatus.DEPLOYING,
    )
    ROLLED_BACK = "rolled_back", StateRow(
        conditions=_OK,
        meaning="The job runs, but not in the version that was submitted last. The deployment of that version has "
        "failed, and Nomad has reverted the job.",
        advice="Find out why the allocations of the failed version did not become healthy before you submit it again.",
        sequel="Fix the failed version before you submit it again.",
        if_only_late=f"{_ONLY_LATE} Repair that cause first, and then submit the same version again.",
        wait=SECOND_READ,
        concern=Concern.JOB_ROLLED_BACK,
        status=JobStatus.ROLLED_BACK,
    )
    STOPPED = "stopped", StateRow(
        conditions=_OK,
        meaning="Somebody has stopped the job.",
        wait=NEVER,
        concern=None,
        status=JobStatus.STOPPED,
        is_idle=True,
        if_critical="somebody has stopped it.",
    )
    SCALED_TO_ZERO = "scaled_to_zero", StateRow(
        conditions=_OK,
        meaning="The count of every task group is 0.",
        wait=NEVER,
        concern=None,
        status=JobStatus.SCALED_TO_ZERO,
        is_idle=True,
        if_critical="it is scaled to 0.",
    )
    DRAINED = "drained", StateRow(
        conditions=_OK,
        meaning="A system job runs nowhere, because all its clients were drained.",
        wait=NEVER,
        concern=None,
        status=JobStatus.DRAINED,
        is_idle=True,
        if_critical="",
    )
    SUCCEEDED = "succeeded", StateRow(
        conditions=_OK,
        meaning="A batch job has succeeded, or the last finished run of a periodic job has.",
        wait=NEVER,
        concern=None,
        status=JobStatus.SUCCEEDED,
    )
    ENDED = "ended", StateRow(
        conditions=_OK,
        # The result is unclear if the job was stopped, had no allocation, or has both failed and completed allocations
        # whose details were not read.
        meaning="A batch job or the last run of a periodic job has ended, and the result is unclear.",
        wait=NEVER,
        concern=None,
        status=JobStatus.ENDED,
    )
    SCHEDULED = "scheduled", StateRow(
        conditions=_OK,
        # No run has ended yet, or Nomad has collected the runs as garbage.
        meaning="No result of a periodic job is known.",
        wait=NEVER,
        concern=None,
        status=JobStatus.WITHOUT_RESULT,
    )
    DISABLED = "disabled", StateRow(
        conditions=_OK,
        meaning="The schedule of a periodic job is switched off.",
        wait=NEVER,
        concern=None,
        status=JobStatus.DISABLED,
        is_idle=True,
        if_critical="",
    )
    PARAMETERIZED = "parameterized", StateRow(
        conditions=_OK,
        meaning="The job runs only when it is dispatched, and its runs show no fault.",
        wait=NEVER,
        concern=None,
        status=JobStatus.PARAMETERIZED,
    )
    GIVEN_UP = "given_up", StateRow(
        conditions=_DOWN,
        meaning="A service runs nowhere, and Nomad does not replace its allocations any more.",
        advice="The job does not recover by itself. Find out why its allocations ended, fix the cause, and {retry}",
        sequel="After the repair, you must {retry}",
        wait=SECOND_READ,
        concern=None,
    )
    UNPLACEABLE = "unplaceable", StateRow(
        conditions=_BY_COUNTS,
        # A batch job or a run has this state only while nothing else of that task group runs or starts. A sysbatch job
        # or its run also has this state if it has ended without a client.
        meaning="Nomad finds no client for an allocation.",
        advice="Add or free a suitable client, or change what the job asks for. Nomad then places the allocations by "
        "itself.",
        of_runs="a run gets no allocation",
        wait=REPLACEMENT,
        concern=Concern.JOB_UNPLACEABLE,
    )
    DISCONNECTED = "disconnected", StateRow(
        conditions=_BY_COUNTS,
        meaning="Allocations are on a disconnected client, and no replacement runs. They may still run there.",
        advice="The allocations may still run. Find their client among the job's allocations, and check its network "
        "first.",
        of_runs="a run is on a disconnected client",
        wait=REPAIR,
        concern=Concern.JOB_FAULTY,
    )
    # The wait is that of batch jobs and runs, whose retries may still succeed.
    CRASH_LOOPING = "crash_looping", StateRow(
        conditions=_BY_COUNTS,
        # The state also lasts through the moments in which the task runs.
        meaning="A task or a sidecar has failed at least twice, and has not run well since.",
        advice="Read the events of the allocation, and the log of the task that fails.",
        sequel="If a new version is to blame, revert the job.",
        of_runs="an active run keeps failing",
        wait=SLOW_START,
        concern=Concern.JOB_FAULTY,
    )
    NOT_STARTING = "not_starting", StateRow(
        conditions=_BY_COUNTS,
        # The limit is one minute for a template, two minutes for a prestart task, a CSI volume or the end of the
        # previous allocation, or five minutes for anything else. The state begins at once if a restart policy delays
        # the start by more than a minute.
        meaning="An allocation has waited too long for its start.",
        advice="Read the events of the allocation. A download may be slow, a volume may be in use, or Docker may hang.",
        of_runs="an active run does not start",
        wait=REPAIR,
        concern=Concern.JOB_FAULTY,
    )
    NOT_RUNNING = "not_running", StateRow(
        conditions=_DOWN,
        # A system job also has this state if one of its task groups matches no client.
        meaning="A task group has no running and no starting allocation.",
        advice=_ENDED_ADVICE,
        wait=REPLACEMENT,
        concern=None,
        is_plain_shortage=True,
    )
    STARTING = "starting", StateRow(
        conditions=(Condition.STARTING,),
        # Each allocation is starting, waits for the restart of a task, or has not passed its checks since its start.
        meaning="No allocation of a task group serves yet.",
        advice="If this lasts, read the events of the allocation. A download may be slow, or a task may keep failing.",
        wait=SLOW_START,
        concern=None,
        is_normal_work=True,
    )
    PARTLY_RUNNING = "partly_running", StateRow(
        conditions=_DEGRADED,
        meaning="A service runs fewer allocations than it should, and not all missing allocations are starting.",
        advice=_ENDED_ADVICE,
        wait=REPAIR,
        concern=None,
        is_plain_shortage=True,
    )
    # If the start takes too long, the state becomes NOT_STARTING.
    REPLACING = "replacing", StateRow(
        conditions=_DEGRADED,
        # Without read-job, a system job that is starting on a node also has this state.
        meaning="A service runs fewer allocations than it should, and all missing allocations are starting, as in a "
        "drain.",
        advice="If this lasts, read the events of the allocation. A download may be slow, or a task may keep failing.",
        wait=NEVER,
        concern=None,
        is_normal_work=True,
    )
    MISSING_ON_NODE = "missing_on_node", StateRow(
        conditions=_DEGRADED,
        meaning="The allocation of a system job has failed or was stopped on an eligible node that the job still "
        "wants, and was not replaced.",
        advice=f"Find out why the allocation failed. {SYSTEM_JOB_SEQUEL}",
        sequel=SYSTEM_JOB_SEQUEL,
        wait=SECOND_READ,
        concern=None,
    )
    # The duration of the checks' failure confirms this state.
    CHECKS_FAILING = "checks_failing", StateRow(
        conditions=(Condition.DOWN, Condition.DEGRADED),
        meaning="Allocations run and have started, but keep failing a service check. The job is down if all running "
        "allocations of a task group do so.",
        advice="Read the output of the check, and then the log of the task.",
        sequel="Nomad restarts the task only if the check has a check_restart.",
        wait=NEVER,
        concern=None,
    )
    UNHEALTHY = "unhealthy", StateRow(
        conditions=_BY_COUNTS,
        # Without read-job, a job whose deployment has failed also has this state.
        meaning="Allocations did not become healthy when they started, nothing shows that they work by now, and no "
        "deployment is known.",
        advice="A deployment has probably failed. Read the checks and the logs of the unhealthy allocations.",
        wait=SECOND_READ,
        concern=Concern.DEPLOYMENT_FAILING,
    )
    DEPLOYMENT_STUCK = "deployment_stuck", StateRow(
        conditions=_BY_COUNTS,
        meaning="A deployment has not changed for its progress_deadline plus two minutes, or for twelve minutes if it "
        "has no deadline. Or the update of a system job has no deployment, and has reached no further eligible client "
        "for its stagger plus two minutes.",
        advice="Find out what the deployment waits for. If it cannot succeed, end it ({fail}).",
        sequel="If the deployment cannot succeed, end it ({fail}).",
        wait=SECOND_READ,
        concern=Concern.DEPLOYMENT_STUCK,
    )
    DEPLOYMENT_FAILED = "deployment_failed", StateRow(
        conditions=_BY_COUNTS,
        # Either Nomad has not reverted the job, or the restored version has canaries that wait for promotion.
        meaning="A deployment has failed.",
        advice="Nomad does not continue the deployment. Submit a fixed version, or revert the job to a stable version. "
        f"After a repair outside the job, {Retry.REDEPLOY}",
        sequel=f"Then submit a fixed version, revert the job, or {Retry.REDEPLOY}",
        if_only_late=f"{_ONLY_LATE} Repair that cause first. If the problem remains, {Retry.REDEPLOY}",
        wait=SECOND_READ,
        concern=Concern.DEPLOYMENT_FAILING,
    )
    FAILED = "failed", StateRow(
        conditions=_FAULTY,
        meaning="A batch job has failed, or a run of a periodic or parameterized job has failed and no later run has "
        "succeeded.",
        advice=f"Read the logs of the failed allocation soon, before Nomad deletes them. {RETRY_SEQUEL}",
        sequel=RETRY_SEQUEL,
        of_runs="a run has failed, and no later run has succeeded",
        wait=SECOND_READ,
        concern=Concern.BATCH_JOB_FAILED,
    )
    INTERRUPTED = "interrupted", StateRow(
        conditions=_FAULTY,
        meaning="Nomad has stopped a batch job or a run before its work was done, as at the deadline of a drain. No "
        "later run has succeeded.",
        advice="Find out why the allocation was stopped. Nomad does not repeat its work. If that is still needed, "
        "{retry}",
        sequel="If the work is still needed, you must {retry}",
        of_runs="a run was interrupted, and no later run has succeeded",
        wait=SECOND_READ,
        concern=Concern.BATCH_JOB_FAILED,
    )
    OVERDUE = "overdue", StateRow(
        conditions=_FAULTY,
        meaning="A periodic job was not launched within two minutes of its due time.",
        advice="Check that the region has a leader, and read the leader's log. If the run cannot wait, launch it now.",
        action="job periodic force",
        wait=REPLACEMENT,
        concern=Concern.PERIODIC_JOB_OVERDUE,
    )
    RUN_HANGS = "run_hangs", StateRow(
        conditions=_FAULTY,
        meaning="A run of a periodic job with prohibit_overlap is still active two minutes after the next launch was "
        "due.",
        advice="Nomad launches no further run until this run ends. If the run hangs, stop the run, and not the "
        "periodic job.",
        wait=REPAIR,
        concern=Concern.PERIODIC_JOB_OVERDUE,
    )
    # The problems of the two unknown states have the wait of their kind.
    UNREAD = "unread", StateRow(
        conditions=(Condition.UNKNOWN,),
        meaning="The exporter has read only a part of the job's data, and that part shows no fault.",
        advice="If this lasts, read the exporter's log, and check the load of the servers.",
        wait=NEVER,
        concern=None,
    )
    ON_SILENT_CLIENT = "on_silent_client", StateRow(
        conditions=(Condition.UNKNOWN,),
        meaning="A service or a system job seems ok, but needs its allocations on a client that does not respond. The "
        "leader may be too new, or its heartbeat_grace too long, to have noticed that this client is dead.",
        advice="Check the client's machine (systemctl status nomad). If the client runs, check the firewall of its "
        "HTTP port. Nomad notices a death only after heartbeat_grace, or after failover_heartbeat_ttl (five minutes "
        "by default) if its leader is new.",
        wait=NEVER,
        concern=None,
    )
    # fmt: on
