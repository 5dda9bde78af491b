"""Candidates: the alerts that the present problems call for, whether or not their waits are over."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.problems.alerts.alert import Alert, AlertKey
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import AlertRow, AlertSubject
from nomad_exporter.problems.alerts.table import ALERTS, FALLBACKS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.selection import causes_of_region
from nomad_exporter.problems.traits import NEVER, Area, Impact, Severity

_ROWS_BY_KIND = {kind: [row for row in ALERTS if kind in row.kinds] for kind in Kind}


class Candidate(NamedTuple):
    """A problem that calls for an alert about a subject."""

    problem: Problem
    subject: AlertSubject


def find_candidates(context: Context, before: Mapping[AlertKey, Alert]) -> list[tuple[AlertKey, Candidate]]:
    """Return the candidates with their alerts. The confirmed problems come last."""
    problems = [each for each in context.problems if not each.about.is_muted and each.wait != NEVER]
    found = list(_of_table(problems, context))
    with_alert = [candidate.problem for _, candidate in found]
    for row in FALLBACKS:
        for problem in _left_over(row, problems, with_alert, before):
            found += _of_row(row, problem, context)
    return sorted(found, key=lambda item: bool(item[1].problem.is_confirmed))


def find_paging(candidates: Iterable[tuple[AlertKey, Candidate]]) -> frozenset[ProblemKey]:
    """Return the problems that call for a critical alert. An implied problem counts for those that report it."""
    paging: set[ProblemKey] = set()
    for key, (problem, _) in candidates:
        area = key.row.pages_only_for
        is_bystander = area is not None and area not in problem.areas
        if key.severity == Severity.CRITICAL and not is_bystander:
            reporters = problem.with_causes() if problem.is_implied else [problem]
            paging.update(each.key for each in reporters)
    return frozenset(paging)


def find_reported(
    candidates: Iterable[tuple[AlertKey, Candidate]], alerts: Mapping[AlertKey, Alert], problems: Sequence[Problem]
) -> frozenset[SymptomGroupKey]:
    """Return the faults that an alert reports now, as its own problem or as a cause of that problem."""
    reported: list[Problem] = []
    for key, (problem, _) in candidates:
        if alerts[key].has_begun:
            reported += problem.with_causes()
            reported += [] if problem.name else causes_of_region(problem, problems)
    return frozenset(problem.symptom_group_key for problem in reported)


def _of_table(problems: Iterable[Problem], context: Context) -> Iterator[tuple[AlertKey, Candidate]]:
    # Thousands of clients can share one alert, whose predicate counts them all. So each alert is asked once.
    applies: dict[AlertKey, bool] = {}
    for problem in problems:
        for row in _ROWS_BY_KIND[problem.kind]:
            for key, candidate in _of_row(row, problem, context):
                if key not in applies:
                    applies[key] = row.only_if(problem, context)
                if applies[key]:
                    yield key, candidate


def _of_row(row: AlertRow, problem: Problem, context: Context) -> Iterator[tuple[AlertKey, Candidate]]:
    for subject in row.subjects(problem, context):
        severity = subject.labels.get("severity", row.severities[0])
        yield AlertKey(row, problem.region, subject.name, severity, subject.part), Candidate(problem, subject)


def _left_over(
    fallback: AlertRow, problems: Sequence[Problem], with_alert: Sequence[Problem], before: Mapping[AlertKey, Alert]
) -> Iterator[Problem]:
    """Yield the problems of a fallback for which no other alert stands, neither for them nor for a cause."""
    reported = [alert.problem for key, alert in before.items() if alert.has_begun and not key.row.is_fallback]
    implying = [problem.cause for problem in with_alert if problem.is_implied and problem.cause]
    covered = {problem.symptom_group_key for problem in (*with_alert, *implying, *reported)}
    faults = [problem for problem in reported if problem.kind.value.impact is not Impact.RISK]
    explained_clusters = {problem.region.cluster for problem in faults if Area.SERVERS in problem.areas}
    # The rules raise the alert about a stalled exporter themselves, because such an exporter may judge nothing.
    explained_clusters |= {each.region.cluster for each in problems if each.reason is VerdictReason.EXPORTER_STALLED}
    for problem in problems:
        if problem.kind not in fallback.kinds or problem.reason is VerdictReason.EXPORTER_STALLED:
            continue
        is_explained = problem.kind in fallback.vague_kinds and problem.region.cluster in explained_clusters
        if not is_explained and covered.isdisjoint(each.symptom_group_key for each in problem.with_causes()):
            yield problem
