"""When the all-clear for a problem is due. Until then, a problem that has ended keeps its series, and so its alert.

Alertmanager sends a group again whenever one of its alerts ends. If the alert about a dead client ended before those
about its jobs, the operator would get a new warning in the middle of the repair. So the problems that share a
notification leave ``/metrics`` together. All is pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import printable
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.faults import fault_of
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import ExportedProblem, PendingAllClear, Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.record.exported import title_of
from nomad_exporter.problems.traits import Severity

SETTLE = 90.0
"""The seconds from the repair of a whole fault to its all-clear. The symptoms that it holds back end in this time."""

PARTIAL = 120.0
"""The seconds without a further repair after which a partial repair is reported."""

LONGEST = 300.0
"""The longest time for which a repaired problem keeps its series. In a large fleet, repairs never pause."""


_Group = tuple[RegionKey, FaultyPart, str]


def next_all_clears(
    before: Mapping[ProblemKey, PendingAllClear],
    problems: Sequence[Problem],
    now: Instant,
    *,
    old: Container[SymptomGroupKey],
    pausing: Container[SymptomGroupKey],
) -> Mapping[ProblemKey, PendingAllClear]:
    """Return the problems whose all-clear is not due, given the present ``problems`` with the worst first.

    The faults in ``old`` were there when the exporter started, so its predecessor may have confirmed them.
    The faults in ``pausing`` are expected to come back with their recurring cause.
    """
    pending = {}
    for problem in problems:
        earlier = before.get(problem.key)
        if earlier and earlier.problem.is_confirmed:
            pending[problem.key] = PendingAllClear(problem if problem.is_confirmed else earlier.problem, earlier.fault)
        elif earlier or _may_need_all_clear(problem, old):
            pending[problem.key] = PendingAllClear(problem, fault_of(problem))

    unlisted = [each for key, each in before.items() if key not in pending]
    if not unlisted:
        return pending
    pending |= {each.problem.key: each for each in _follow_unlisted(unlisted, problems, now)}

    groups: dict[_Group, list[PendingAllClear]] = defaultdict(list)
    for each in pending.values():
        groups[_group_of(each)].append(each)
    due = {
        problem.key
        for group in groups.values()
        for problem in _due(group, now)
        if problem.symptom_group_key not in pausing
    }
    return {key: each for key, each in pending.items() if key not in due}


def _may_need_all_clear(problem: Problem, old: Container[SymptomGroupKey]) -> bool:
    # A problem of the monitoring shares its notification with no other problem, so it ends at once.
    if problem.kind.value.fault is FaultyPart.MONITORING or problem.about.is_muted or problem.repeats_its_cause:
        return False
    if problem.is_confirmed:
        return True
    return problem.symptom_group_key in old and problem.severity is not Severity.NOTICE and not problem.is_excused


def _follow_unlisted(
    unlisted: Iterable[PendingAllClear], problems: Sequence[Problem], now: Instant
) -> Iterable[PendingAllClear]:
    """Yield the problems that have left the list, except those that are replaced or can no longer be seen."""
    symptoms = {
        problem.symptom_group_key: problem for problem in reversed(problems) if problem.severity is not Severity.NOTICE
    }
    unread = {problem.region for problem in problems if problem.kind is Kind.JOBS_UNREAD}
    for pending in unlisted:
        problem = pending.problem
        symptom = symptoms.get(problem.symptom_group_key)
        if problem.about.is_muted or (pending.is_listed and problem.about.job_key and problem.region in unread):
            continue
        if symptom is None and problem.repeats_one_of(symptoms):
            continue  # The client's node is still missing, and the all-clear for that node will cover both.
        if symptom is None or _ends_outage(symptom, problem) or _only_awaits_leader(symptom):
            yield pending._replace(is_listed=False, repaired_at=pending.repaired_at or _time_of_repair(problem, now))
        elif not symptom.is_confirmed and symptom.kind is not Kind.JOB_UNREAD:
            yield pending._replace(is_listed=False, repaired_at=None)


def _ends_outage(symptom: Problem, problem: Problem) -> bool:
    """Return whether a cluster works again. Whoever was paged need not wait until every server is back."""
    return problem.kind in OUTAGES and symptom.kind not in OUTAGES


def _only_awaits_leader(symptom: Problem) -> bool:
    """Return whether an agent is back, and is not ready only because the outage of its region goes on."""
    return symptom.kind is Kind.AGENT_NOT_READY and symptom.cause is not None and symptom.cause.kind in OUTAGES


def _time_of_repair(problem: Problem, now: Instant) -> Instant:
    # A recurring problem has already waited in the list.
    return now + -SETTLE if problem.returns else now


def _group_of(pending: PendingAllClear) -> _Group:
    """Return what the problems of one notification have in common, as in ``alertmanager.yml``."""
    own_name = pending.problem.name if pending.fault is FaultyPart.JOB else ""
    return pending.problem.region, pending.fault, own_name


def _due(group: Sequence[PendingAllClear], now: Instant) -> list[Problem]:
    """Return the problems of one notification whose all-clear is due."""
    repaired = [(each.problem, now.since(each.repaired_at)) for each in group if each.repaired_at]
    ages = [age for _, age in repaired]
    wait = SETTLE if len(repaired) == len(group) else PARTIAL
    if ages and (min(ages) >= wait or max(ages) >= LONGEST):
        return [problem for problem, age in repaired if age >= SETTLE]
    return []


def export_ended(pending: Iterable[PendingAllClear]) -> list[ExportedProblem]:
    """Return the problems that have left the list, as they are exported."""
    return [
        ExportedProblem(
            replace(each.problem, has_ended=True),
            fault=each.fault,
            summary=printable(f"Ended: {title_of(each.problem, is_first=False)}."),
            remedy=None,
        )
        for each in pending
        if not each.is_listed
    ]
