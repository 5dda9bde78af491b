"""Confirmation: which problems normal work cannot explain, so that somebody should be notified.

The status page shows every problem at once, even a server that only reboots. Such a server looks like a dead server,
so its problem is confirmed only if it lasts longer than a reboot.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Sequence
from dataclasses import replace

from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.jobs.errors import CLIENT_ERRORS
from nomad_exporter.jobs.read.troubles import Phase
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.faults import fault_of
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, ProblemKey
from nomad_exporter.problems.traits import Severity

TOGETHER = 60.0
"""Problems with the same fault that begin within so many seconds are one incident, such as the loss of a rack."""

_SHARED_FAULTS = frozenset({FaultyPart.CLIENTS, FaultyPart.DRIVERS, FaultyPart.CAPACITY})

_Incident = tuple[RegionKey, FaultyPart]


def confirm(problems: Sequence[Problem], now: float, before: Container[ProblemKey] = ()) -> list[Problem]:
    """Return the problems in the same order, each with ``is_confirmed`` decided at the Unix time ``now``.

    A cause and its effects are confirmed together, because they would otherwise be two notifications. The problem of a
    muted job confirms no other problem. The problem of a job that was confirmed ``before`` stays confirmed, also if its
    cause has ended or the job has another state.
    """
    confirmed = {problem.key for problem in problems if _has_outlasted_patience(problem, now)}
    confirmed |= {problem.key for problem in problems if _is_broken_job(problem) and problem.key in before}
    unmuted = [problem for problem in problems if not problem.about.is_muted]
    effects = [problem for problem in unmuted if problem.key in confirmed and _confirms_its_cause(problem)]
    confirmed |= {effect.cause.key for effect in effects if effect.cause}
    confirmed |= _begun_together(unmuted, confirmed)
    return [_decided(problem, is_confirmed=_is_among(confirmed, problem)) for problem in problems]


def _confirms_its_cause(problem: Problem) -> bool:
    """Return whether confirming this problem also confirms its cause.

    That holds for a broken job, because it no longer matters then whether the job's client only reboots. It also holds
    for a client that does not respond. While the list of nodes is out of date, the client's silence is the only
    evidence that its node is still lost. An implied problem is not listed, so its cause must stand for its alert.
    """
    return problem.about.job is not None or problem.repeats_its_cause or problem.is_implied


def _is_among(confirmed: Container[ProblemKey], problem: Problem) -> bool:
    if problem.is_implied or _may_recover_elsewhere(problem):
        return problem.key in confirmed
    return any(each.key in confirmed for each in problem.with_causes())


def _may_recover_elsewhere(problem: Problem) -> bool:
    """Return whether Nomad may be moving a job off a failing client, so that the job gets its usual patience.

    Such a client attracts every placement. Each deployment would otherwise add an alert, and end it a minute later.
    """
    trouble = problem.about.job.trouble if problem.about.job else None
    if trouble is None or trouble.error not in CLIENT_ERRORS or trouble.phase is Phase.GONE:
        return False
    return trouble.phase is Phase.RUNNING or not trouble.has_failed_in_replacement


def _is_broken_job(problem: Problem) -> bool:
    return problem.about.job_key is not None and problem.severity is not Severity.NOTICE


def _decided(problem: Problem, *, is_confirmed: bool) -> Problem:
    if is_confirmed and problem.severity is Severity.NOTICE:
        # Somebody is notified, so the status page must not be ok.
        return replace(problem, is_confirmed=True, own_severity=Severity.WARNING)
    if problem.is_confirmed is is_confirmed:
        return problem
    return replace(problem, is_confirmed=is_confirmed)


def _has_outlasted_patience(problem: Problem, now: float) -> bool:
    if problem.is_confirmed is not None:
        return problem.is_confirmed
    if problem.repeats_its_cause and problem.cause and problem.cause.last_seen is None:
        return False  # Only its node shows whether a replacement can be expected.
    wait = problem.wait
    if wait is None or problem.since is None:
        raise ValueError(f"the finder of {problem.kind.label} must decide whether its problem is confirmed")
    seen_until = now if problem.last_seen is None else problem.last_seen
    return seen_until - problem.since.time >= wait


def _begun_together(problems: Sequence[Problem], confirmed: set[ProblemKey]) -> set[ProblemKey]:
    """Return the problems that began together with a confirmed one that has the same fault."""
    starts: dict[_Incident, dict[ProblemKey, float]] = defaultdict(dict)
    for problem in problems:
        # A restarted exporter dates all problems at its own start, so only exact starts are compared.
        if _can_share_incident(problem) and problem.since and problem.since.is_exact:
            starts[problem.region, fault_of(problem)][problem.key] = problem.since.time

    together = set()
    for by_key in starts.values():
        certain = sorted(start for key, start in by_key.items() if key in confirmed)
        together |= {key for key, start in by_key.items() if _has_near(certain, start)}
    return together


def _can_share_incident(problem: Problem) -> bool:
    if problem.severity is Severity.NOTICE or _may_recover_elsewhere(problem):
        return False
    if problem.about.node or problem.about.job:
        return fault_of(problem) in _SHARED_FAULTS
    return problem.kind is Kind.AGENT_SILENT


def _has_near(times: Sequence[float], time: float) -> bool:
    """Return whether one of the sorted ``times`` is within ``TOGETHER`` of a ``time``."""
    index = bisect_left(times, time - TOGETHER)
    return index < len(times) and times[index] <= time + TOGETHER
