"""The problem of a region in which work waits for Nomad's scheduler, because it is not taken up or because it fails."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import EVALUATIONS_LIMIT, STALL_SECONDS, Backlog
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, Problem, Since, as_read
from nomad_exporter.problems.situation.situation import Situation

OLDER_FAULT_SECONDS = 120.0
"""A job that was broken so long before a backlog began stays its own fault, although its repair now waits, too."""


class _Reason(NamedTuple):
    """Why there is a backlog, and what to do about it."""

    cause: str
    finding: str
    advice: str
    subcommand: str
    options: Mapping[str, str]
    is_action: bool = False


_BY_PAUSE: Mapping[bool | None, _Reason] = {
    True: _Reason(
        "the evaluation broker is paused",
        "The evaluation broker is paused.",
        "Find out who has paused the evaluation broker. If the pause is no longer needed, end it.",
        "operator scheduler set-config",
        {"pause-eval-broker": "false"},
        is_action=True,
    ),
    False: _Reason(
        "evaluations are not processed",
        "The evaluation broker is not paused.",
        "Check that the servers run schedulers for all types of jobs (num_schedulers and enabled_schedulers), and read "
        "the leader's log.",
        "eval list",
        {"namespace": "*", "status": "pending"},
    ),
    None: _Reason(
        "evaluations are not processed",
        "",
        "Check whether somebody has paused the evaluation broker. If not, check that the servers run schedulers for "
        "all types of jobs (num_schedulers and enabled_schedulers).",
        "operator scheduler get-config",
        {},
    ),
}

_ERRORS = _Reason(
    "evaluations have failed",
    "The scheduler has failed to process the evaluations.",
    "Search the servers' logs for errors of the worker. After the repair, run nomad job eval for each job or run.",
    "eval list",
    {"namespace": "*", "status": "failed"},
)

_REJECTED_PLANS = _Reason(
    "the leader has rejected the scheduler's plans",
    "The evaluations have failed because the leader rejected their plans.",
    "Search the leader's log for 'plan for node rejected', which names the client and the reason. If several jobs "
    "are rejected on one client, make that client ineligible.",
    "eval list",
    {"namespace": "*", "status": "failed"},
)


def problems_of_scheduler(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each region that has a backlog."""
    for entry in situation.jobs:
        backlog = last_backlog(entry)
        if backlog is None:
            continue
        if _has_failed_once(backlog) and not _holds_up_a_job(backlog, entry):
            continue
        problem = _problem(entry.region, backlog, backlog.since - entry.skew, entry.read_at(situation.now))
        yield from as_read(problem, [entry], situation.now)


def last_backlog(entry: RegionJobs) -> Backlog | None:
    """Return the backlog that the newest read of a region has found, even if that read is out of date."""
    judged = entry.last_known
    return judged.jobs.backlog if judged else None


def is_held_up(judged: JudgedJob, backlog: Backlog) -> bool:
    """Return whether a job lacks allocations because of a backlog, and has no other fault."""
    if judged.job.key not in backlog.jobs or not _only_lacks_allocations(judged):
        return False
    trouble = judged.verdict.trouble
    return not (trouble and 0 < trouble.began < backlog.since - OLDER_FAULT_SECONDS)


def _only_lacks_allocations(judged: JudgedJob) -> bool:
    verdict = judged.verdict
    if verdict.state in (JobState.UNPLACEABLE, JobState.DEPLOYMENT_STUCK):
        return verdict.cause is Cause.UNKNOWN
    if verdict.state is JobState.RUN_HANGS:
        return not any(group.running or group.starting for group in judged.job.groups)
    return verdict.state.row.is_plain_shortage


def _has_failed_once(backlog: Backlog) -> bool:
    """Return whether no retry has failed yet. Such a backlog only explains broken jobs, and is confirmed with them."""
    return backlog.has_failed and not backlog.keeps_failing


def _holds_up_a_job(backlog: Backlog, entry: RegionJobs) -> bool:
    by_key = entry.last_known.by_key if entry.last_known else {}
    return any(is_held_up(by_key[key], backlog) for key in backlog.jobs if key in by_key)


def _reason(backlog: Backlog) -> _Reason:
    if backlog.is_paused or not backlog.has_failed:
        return _BY_PAUSE[backlog.is_paused]
    return _REJECTED_PLANS if backlog.are_plans_rejected else _ERRORS


def _count(backlog: Backlog) -> str:
    if backlog.has_failed:
        return f"Failed evaluations: at least {backlog.evaluations}."
    lower_bound = "at least " if backlog.evaluations >= EVALUATIONS_LIMIT else ""
    return f"Waiting evaluations: {lower_bound}{backlog.evaluations}."


def _problem(region: RegionKey, backlog: Backlog, since: float, read_at: float) -> Problem:
    reason = _reason(backlog)
    names = [truncate(str(key), MAX_NAME_LENGTH) for key in sorted(backlog.jobs)]
    effect = f"Nomad places and replaces no allocations of {format_list(names)}."
    message = f"{effect} {reason.finding}".rstrip()
    command = nomad_command(reason.subcommand, region=region.name, options=reason.options)
    return Problem(
        kind=Kind.SCHEDULING_STALLED,
        region=region,
        since=Since(since),
        # The number grows all the time, and each change of the details would be a new series.
        message=f"{message} {_count(backlog)}",
        details=f"{reason.cause}. {effect}",
        remedy=Remedy(reason.advice, command, is_action=reason.is_action),
        is_confirmed=read_at - since >= STALL_SECONDS and not _has_failed_once(backlog),
    )
