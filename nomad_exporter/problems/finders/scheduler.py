"""The problem of a region in which work waits for Nomad's scheduler."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.cluster.jobs.judge.region import RegionJobs
from nomad_exporter.cluster.jobs.read.model import EVALUATIONS_LIMIT, Backlog
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, Problem, Since, as_read
from nomad_exporter.problems.situation.situation import Situation

STALL_SECONDS = 55.0
"""How long work may wait until a short pause cannot explain that. It is a little less than two default intervals."""


class _Reason(NamedTuple):
    """What the scheduler's configuration says about a backlog, and what to do about it."""

    finding: str
    advice: str
    subcommand: str
    options: Mapping[str, str]
    is_action: bool = False


_BY_PAUSE: Mapping[bool | None, _Reason] = {
    True: _Reason(
        "The evaluation broker is paused.",
        "Find out who has paused the evaluation broker. If the pause is no longer needed, end it.",
        "operator scheduler set-config",
        {"pause-eval-broker": "false"},
        is_action=True,
    ),
    False: _Reason(
        "The evaluation broker is not paused.",
        "Check that the servers run schedulers for all types of jobs (num_schedulers and enabled_schedulers), and read "
        "the leader's log.",
        "eval list",
        {"namespace": "*", "status": "pending"},
    ),
    None: _Reason(
        "",
        "Check whether somebody has paused the evaluation broker. If not, check that the servers run schedulers for "
        "all types of jobs (num_schedulers and enabled_schedulers).",
        "operator scheduler get-config",
        {},
    ),
}


def problems_of_scheduler(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each region that has a backlog."""
    for entry in situation.jobs:
        backlog = last_backlog(entry)
        if backlog is None:
            continue
        problem = _problem(entry.region, backlog, backlog.since - entry.skew, entry.read_at(situation.now))
        yield from as_read(problem, [entry], situation.now)


def last_backlog(entry: RegionJobs) -> Backlog | None:
    """Return the backlog that the newest read of a region has found, even if that read is out of date."""
    judged = entry.last_known
    return judged.jobs.backlog if judged else None


def _problem(region: RegionKey, backlog: Backlog, since: float, read_at: float) -> Problem:
    reason = _BY_PAUSE[backlog.is_paused]
    names = [truncate(str(key), MAX_NAME_LENGTH) for key in sorted(backlog.jobs)]
    effect = f"Nomad places and replaces no allocations of {format_list(names)}."
    message = f"{effect} {reason.finding}".rstrip()
    cause = "the evaluation broker is paused" if backlog.is_paused else "evaluations are not processed"
    lower_bound = "at least " if backlog.evaluations >= EVALUATIONS_LIMIT else ""
    command = nomad_command(reason.subcommand, region=region.name, options=reason.options)
    return Problem(
        kind=Kind.SCHEDULING_STALLED,
        region=region,
        since=Since(since),
        # The number grows all the time, and each change of the details would be a new series.
        message=f"{message} Waiting evaluations: {lower_bound}{backlog.evaluations}.",
        details=f"{cause}. {effect}",
        remedy=Remedy(reason.advice, command, is_action=reason.is_action),
        is_confirmed=read_at - since >= STALL_SECONDS,
    )
