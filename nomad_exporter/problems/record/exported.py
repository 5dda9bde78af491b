"""The problems that ``/metrics`` exports: their labels and texts, and for how long they outlast their end.

A problem that has ended keeps its series, and so its alert, until its all-clear is due.
Alertmanager sends a group again whenever one of its alerts ends. If the alert about a dead client ended before those
about its jobs, the operator would get a new warning in the middle of the repair. So the problems that share a
notification leave ``/metrics`` together. All is pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, printable, truncate
from nomad_exporter.jobs.causes import Cause, FaultyPart
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.kinds import DEPENDENCIES, OUTAGES, Kind
from nomad_exporter.problems.problem import (
    MAX_JOBS,
    MAX_NAME_LENGTH,
    ExportedProblem,
    PendingAllClear,
    Problem,
    ProblemKey,
    SymptomGroupKey,
    fault_of,
)
from nomad_exporter.problems.record.confirmation import AGAIN, tell_returns
from nomad_exporter.problems.traits import ProblemState

MAX_RETURNS = 10
"""The highest number of returns that a summary states. Each other summary is a new series."""

RECURRING = "recurring"
"""The cause of a recurring silence. Without it, a rule would take an agent that responds at the moment for repaired."""

ENDED = "ended"
"""The cause of a problem that has ended, and whose series only stays until its all-clear is due."""

SETTLE = 90.0
"""The seconds from the repair of a whole fault to its all-clear. The symptoms that it holds back end in this time."""

PARTIAL = 120.0
"""The seconds without a further repair after which a partial repair is reported."""

LONGEST = 300.0
"""The longest time for which a repaired problem keeps its series. In a large fleet, repairs never pause."""


_Group = tuple[RegionKey, FaultyPart, str]


def to_exported(problems: Sequence[Problem]) -> list[ExportedProblem]:
    """Return the problems that get a series, in the same order. Pass all ``problems`` of a record."""
    audible = [problem for problem in problems if not problem.about.is_muted]

    affected_jobs: dict[ProblemKey, list[Problem]] = defaultdict(list)
    last_jobs: dict[ProblemKey, str] = {}
    for problem in audible:
        if problem.cause and problem.about.job:
            affected_jobs[problem.root_cause.key].append(problem)
        if problem.about.last_jobs:
            # Once the node is lost, its alert takes the place of the alert about the silent client.
            notified = problem.cause if problem.cause and problem.repeats_its_cause else problem
            last_jobs[notified.key] = problem.about.tell_last_jobs()

    return [
        ExportedProblem(
            problem,
            fault=fault_of(problem),
            summary=_summarize(problem, affected_jobs.get(problem.key, ()), last_jobs.get(problem.key, "")),
            remedy=_remedy_for_label(problem),
        )
        for problem in audible
        if problem.is_confirmed or not _is_routine(problem)
    ]


def _is_routine(problem: Problem) -> bool:
    """Return whether a problem is harmless unless it lasts. After a start, thousands of jobs can be unread."""
    return problem.state is ProblemState.NOTICE or problem.kind is Kind.JOB_UNREAD


def cause_label(problem: Problem) -> str:
    """Return the label ``cause``: why a job is broken, or the reason of a verdict or a poll. It can be empty."""
    if problem.has_ended:
        return ENDED
    if problem.about.job:
        return problem.about.job.verdict.cause or ""
    if problem.returns and problem.kind in (Kind.AGENT_SILENT, Kind.CLIENT_SILENT):
        return RECURRING
    return problem.reason or ""


def remedy_of(problem: Problem) -> Remedy | None:
    """Return the remedy of a problem, or that of its cause if a job cannot tell by itself what is wrong."""
    judged = problem.about.job
    if problem.cause and judged and judged.verdict.cause is Cause.UNKNOWN:
        return problem.cause.remedy
    if judged and fault_of(problem) is FaultyPart.SERVERS:
        return problem.root_cause.remedy  # The job sees only that its client is lost.
    return problem.remedy


def _remedy_for_label(problem: Problem) -> Remedy | None:
    remedy = remedy_of(problem)
    return remedy.for_label() if remedy else None


def _summarize(problem: Problem, jobs: Sequence[Problem], last_jobs: str) -> str:
    title = title_of(problem)
    sentences = [f"{title}: {problem.details}" if problem.details else f"{title}."]
    if problem.returns >= MAX_RETURNS:
        sentences.append(f"The fault has come back at least {MAX_RETURNS} times.")
    elif problem.returns:
        sentences.append(f"The fault has {tell_returns(problem.returns)}.")
    down = [_name(job) for job in jobs if job.kind is Kind.JOB_DOWN]
    if down:
        sentences.append(f"Jobs that are down because of this: {format_list(down, limit=MAX_JOBS)}.")
    impaired = [_name(job) for job in jobs if job.kind is not Kind.JOB_DOWN]
    if impaired:
        sentences.append(f"Jobs that are impaired by this: {format_list(impaired, limit=MAX_JOBS)}.")
    if last_jobs:
        sentences.append(last_jobs)
    # The details of a job already name the error of its dependency.
    if problem.cause and problem.about.job and problem.cause.kind not in DEPENDENCIES:
        driver = problem.root_cause.about.driver
        which = f" ({driver})" if driver else ""
        sentences.append(f"The cause: {title_of(problem.root_cause, is_first=False)}{which}.")
    return printable(" ".join(sentences))


def title_of(problem: Problem, *, is_first: bool = True) -> str:
    """Return the title of a problem. ``is_first`` says that it begins a sentence, and so must name the region."""
    place = problem.region.place
    template = problem.title_template(is_plural=False, is_first=is_first)
    title = template.format(names=_name(problem), regions=place, place=f" in {place}" if is_first else "")
    return title + AGAIN if problem.returns else title


def _name(problem: Problem) -> str:
    return truncate(problem.name, MAX_NAME_LENGTH)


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
    return problem.symptom_group_key in old and problem.state is not ProblemState.NOTICE and not problem.is_excused


def _follow_unlisted(
    unlisted: Iterable[PendingAllClear], problems: Sequence[Problem], now: Instant
) -> Iterable[PendingAllClear]:
    """Yield the problems that have left the list, except those that are replaced or can no longer be seen."""
    symptoms = {
        problem.symptom_group_key: problem for problem in reversed(problems) if problem.state is not ProblemState.NOTICE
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
