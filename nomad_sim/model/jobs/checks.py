"""What a client finds when it runs the checks of an allocation; pure functions.

Only the client knows the results, so they are no part of the store, and move no index.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from nomad_sim.model.jobs.specs import Behavior, TaskKind
from nomad_sim.model.jobs.state import RUNNING, Allocation, Job
from nomad_sim.model.timing import Timing


class Outcome(Enum):
    """How a run of a check has ended."""

    NOT_RUN = auto()
    PASSED = auto()
    REFUSED = auto()
    """Nothing listens, because the main task does not run."""
    ERROR = auto()
    """The main task answers with an error."""


class Run(NamedTuple):
    """A run of the checks of an allocation. They all ask the main task, and so have the same outcome."""

    outcome: Outcome
    time: float

    @property
    def has_failed(self) -> bool:
        return self.outcome in (Outcome.REFUSED, Outcome.ERROR)


def has_checks(job: Job, allocation: Allocation) -> bool:
    """Return whether the client runs checks for an allocation of this job."""
    service = job.spec.group(allocation.group).service
    return allocation.is_live and service is not None and bool(service.checks)


def last_run(allocation: Allocation, now: float, timing: Timing) -> Run:
    """Return the newest run of the checks of a live allocation. Nomad waits half an interval before the first run."""
    first = allocation.created + timing.check_interval / 2
    if now < first:
        return Run(Outcome.NOT_RUN, allocation.created)
    time = now - (now - first) % timing.check_interval
    main = next(task for task in allocation.tasks if task.kind is TaskKind.MAIN)
    if main.state != RUNNING or main.since > time:
        return Run(Outcome.REFUSED, time)
    return Run(Outcome.ERROR if main.behavior is Behavior.FAILS_CHECK else Outcome.PASSED, time)
