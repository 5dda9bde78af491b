"""The conditions, which say how much of a job is affected, and the statuses by which the status page lists jobs."""

from __future__ import annotations

from enum import StrEnum

from nomad_exporter.agents.judge.tone import Status, Tone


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


class JobStatus(Status):
    """The status of a job, the worst first."""

    DOWN = "down", Tone.BAD
    STARTING = "starting", Tone.WARN
    DEGRADED = "degraded", Tone.WARN
    FAULTY = "faulty", Tone.WARN
    UNKNOWN = "unknown", Tone.UNKNOWN
    RUNNING = "running", Tone.OK
    DEPLOYING = "being deployed", Tone.OK
    ROLLED_BACK = "rolled back", Tone.OK
    PERIODIC = "periodic", Tone.OK
    PARAMETERIZED = "parameterized", Tone.OK
    SUCCEEDED = "succeeded", Tone.OK
    WITHOUT_RESULT = "without result", None, False
    ENDED = "ended", None, False
    DISABLED = "disabled", None, False
    DRAINED = "drained", None, False
    SCALED_TO_ZERO = "scaled to 0", None, False
    STOPPED = "stopped", None, False
