"""The assertions about every history, and their exceptions. Nothing here reads a clock."""

from __future__ import annotations

from collections.abc import Container, Sequence
from enum import Enum
from itertools import pairwise
from typing import NamedTuple

from tools.drill_nomad.histories.shapes import Role, Shape
from tools.drill_nomad.histories.truth import Process, Truth, seconds_in_full, seconds_of_outage
from tools.drill_nomad.reports import Report
from tools.drill_nomad.tally import Demands, Excuse

READ_SECONDS = 15
"""The exporters' ``--poll.jobs-interval``."""

OUTAGE_SECONDS = 60

SETTLED_SECONDS = 60 + READ_SECONDS
"""The time in which a job that serves in full must become ok: for its checks to pass, and for their results."""

HEALTHY_SECONDS = 300 + 2 * READ_SECONDS
"""Five minutes, and the time that the exporter needs to notice their end."""

AGREEMENT_SECONDS = 50
"""For how long two exporters may differ. They read at different moments, and must see a check fail twice."""

LONGEST_START_SECONDS = 300
"""The longest ``healthy_deadline`` of any shape."""


class Garbage(Enum):
    """The records that Nomad's garbage collection removes, and that an exporter can remember."""

    DEPLOYMENT = "a failed deployment"
    ALLOCATION = "an allocation"


class Answer(NamedTuple):
    """What an exporter says about a job."""

    is_yes: bool
    """Whether ``/health/jobs`` answers with the status 200."""
    report: Report
    problems: tuple[str, ...] = ()
    """The kind and the summary of each present problem of the job."""
    is_behind: bool = False
    """Whether the exporter says that its reads are late or time out, because the machine is too busy."""

    @property
    def gist(self) -> tuple[bool, Report]:
        """What two exporters must agree on. The record of problems is a documented memory."""
        return self.is_yes, self.report

    def __str__(self) -> str:
        return " | ".join([f"{'yes' if self.is_yes else 'no'} [{self.report}] {self.report.message}", *self.problems])


class Look(NamedTuple):
    """The answers of both exporters at a time of the monotonic clock."""

    at: float
    running: Answer
    fresh: Answer | None = None
    """None while the fresh exporter starts."""


class Record(NamedTuple):
    """All that is known about a history so far, the oldest first."""

    shape: Shape
    truths: Sequence[Truth]
    looks: Sequence[Look]
    collected: Container[Garbage] = ()
    """What Nomad has removed of the job."""
    processes: Sequence[Process] = ()

    def started_within(self, seconds: float) -> list[Process]:
        """Return the processes that were younger than this at the last look."""
        return [each for each in self.processes if self.looks[-1].at - each.started < seconds]


def outage_is_not_ok(record: Record) -> bool | None:
    """Demand that a job is not ok if a group that should serve has served nobody for a minute."""
    look = record.looks[-1]
    if not record.shape.is_lasting or seconds_of_outage(record.truths, look.at) < OUTAGE_SECONDS:
        return None
    if look.fresh and look.fresh.is_yes:
        return False
    return not look.running.is_yes and look.running.report.condition != "ok"


def submitted_version_is_ok(record: Record) -> bool | None:
    """Demand that a job is ok, and not rolled back, soon after the version that was submitted last serves in full."""
    look = record.looks[-1]
    if record.truths[-1].order.is_rollback or seconds_in_full(record.truths, look.at) < SETTLED_SECONDS:
        return None
    return look.running.is_yes and look.running.report.state != "rolled_back"


def healthy_job_has_no_problem(record: Record) -> bool | None:
    """Demand that a job has no problem if it has served in full for five minutes, in its newest version."""
    look = record.looks[-1]
    if seconds_in_full(record.truths, look.at) < HEALTHY_SECONDS:
        return None
    return look.running.is_yes and not look.running.problems


def exporters_agree(record: Record) -> bool | None:
    """Demand that a fresh exporter arrives at an answer that the running exporter keeps giving."""
    last = record.looks[-1]
    has_agreed = False
    for look in reversed(record.looks):
        if look.fresh is None or look.running.gist != last.running.gist:
            return None
        has_agreed |= look.fresh.gist == look.running.gist
        if last.at - look.at >= AGREEMENT_SECONDS:
            return has_agreed
    return None


def _is_in_shutdown_delay(record: Record) -> bool:
    shape = record.shape
    outage = seconds_of_outage(record.truths, record.looks[-1].at)
    return Role.SIDECAR in shape.helpers and not shape.check and outage < shape.shutdown_delay + 2 * READ_SECONDS


def _is_new_and_unchecked(record: Record) -> bool:
    young = [each for each in record.started_within(2 * READ_SECONDS) if each.role in (Role.APP, Role.SIDECAR)]
    return not record.shape.check and any(each.restarts < 2 for each in young)


def _has_only_problems_with(words: str, record: Record) -> bool:
    answer = record.looks[-1].running
    return answer.is_yes and all(words in problem for problem in answer.problems)


def _is_rollback(record: Record) -> bool:
    return record.truths[-1].order.is_rollback and _has_only_problems_with("job_rolled_back", record)


def _is_recurring(record: Record) -> bool:
    has_lost_server = any(before.servers - after.servers for before, after in pairwise(record.truths))
    return has_lost_server and _has_only_problems_with("again and again", record)


def _is_recovering_from_loop(record: Record) -> bool:
    report = record.looks[-1].running.report
    has_started = any(each.role == report.task for each in record.started_within(HEALTHY_SECONDS))
    return has_started and report.state == "crash_looping"


def _has_looping_hook(record: Record) -> bool:
    report = record.looks[-1].running.report
    is_looping = any(each.restarts and each.role == report.task for each in record.started_within(120))
    return is_looping and report.state == "crash_looping"


def _remembers_deployment(record: Record) -> bool:
    look = record.looks[-1]
    states = {answer.report.state for answer in (look.running, look.fresh) if answer}
    return Garbage.DEPLOYMENT in record.collected and bool(states & {"deployment_failed", "rolled_back"})


def _remembers_allocation(record: Record) -> bool:
    look = record.looks[-1]
    knows_more = not look.running.is_yes or record.shape.kind == "periodic"
    return Garbage.ALLOCATION in record.collected and knows_more


def _remembers_failing_check(record: Record) -> bool:
    look = record.looks[-1]
    shape = record.shape
    is_first_start_judged = shape.kind == "service" and shape.health_check == "checks" and shape.max_parallel > 0
    young = record.started_within(LONGEST_START_SECONDS + 2 * READ_SECONDS)
    can_be_starting = any(each.restarts or not is_first_start_judged for each in young)
    return can_be_starting and "a service check fails" in look.running.report.message


def _remembers_passed_check(record: Record) -> bool:
    look = record.looks[-1]
    is_marked = look.fresh is not None and look.fresh.report.state in ("deployment_failed", "unhealthy")
    has_served = any(truth.servers for truth in record.truths)
    return is_marked and has_served and look.running.report.state in ("checks_failing", "starting")


def _is_behind(record: Record) -> bool:
    return record.looks[-1].running.is_behind


def _was_either_behind(record: Record) -> bool:
    recent = [look for look in record.looks if record.looks[-1].at - look.at <= AGREEMENT_SECONDS]
    return any(answer and answer.is_behind for look in recent for answer in (look.running, look.fresh))


_BUSY = "The machine is too busy, and an exporter says that its reads are late or time out."

EXCUSES = (
    Excuse(outage_is_not_ok, _is_new_and_unchecked, "Without a check, a new task looks well until it fails twice."),
    Excuse(outage_is_not_ok, _is_in_shutdown_delay, "Nomad calls a crashed sidecar running during a shutdown_delay."),
    Excuse(submitted_version_is_ok, _is_recovering_from_loop, "A crash loop ends after up to five healthy minutes."),
    Excuse(submitted_version_is_ok, _is_behind, _BUSY),
    Excuse(healthy_job_has_no_problem, _is_rollback, "After a rollback, the submitted version does not run."),
    Excuse(healthy_job_has_no_problem, _is_recurring, "A recurring problem stays for up to ten minutes."),
    Excuse(healthy_job_has_no_problem, _has_looping_hook, "A poststart or poststop task still fails again and again."),
    Excuse(healthy_job_has_no_problem, _is_behind, _BUSY),
    Excuse(exporters_agree, _remembers_deployment, "One exporter remembers a failed deployment that Nomad removed."),
    Excuse(exporters_agree, _remembers_allocation, "The running exporter remembers a fault or run that Nomad removed."),
    Excuse(exporters_agree, _remembers_failing_check, "A fresh exporter takes a failing check for a recent start."),
    Excuse(exporters_agree, _remembers_passed_check, "A fresh exporter has not seen an unhealthy allocation recover."),
    Excuse(exporters_agree, _was_either_behind, _BUSY),
)

DEMANDS = Demands((outage_is_not_ok, submitted_version_is_ok, healthy_job_has_no_problem, exporters_agree), EXCUSES)
