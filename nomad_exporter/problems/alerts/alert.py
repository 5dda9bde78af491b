"""Alerts as values, and the candidates: the alerts that the present problems call for, even before their waits end."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from hashlib import blake2s
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import AlertRow, AlertSubject, Topic
from nomad_exporter.problems.alerts.table import ALERTS, FALLBACKS
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, ProblemKey, SymptomGroupKey
from nomad_exporter.problems.selection import causes_of_region
from nomad_exporter.problems.traits import NEVER, Area, Impact, Severity

Labels = tuple[tuple[str, str], ...]

_OF_EVERY_ALERT = ("alert", "severity", "nomad_cluster")
_OF_A_JOB = ("nomad_region", "nomad_namespace", "nomad_job")
_OF_OTHER_SUBJECTS = ("nomad_region", "nomad_fault", "agent", "member", "driver", "reason", "kind")
_JUDGED_BY = ("topic", "scope")

_ROWS_BY_KIND = {kind: [row for row in ALERTS if kind in row.kinds] for kind in Kind}


class Aside(StrEnum):
    """Why another exporter may need longer to judge an alert than others of its name. See ``coverage.py``."""

    UNKNOWN_JOB = "unknown jobs"
    RECURRING = "recurring"
    BESIDE_CAUSE = "beside a cause"

    def mark(self, topic_or_scope: str) -> str:
        """Return the topic or the scope of the alerts that are set aside for this reason."""
        return f"{topic_or_scope}, {self}"


class AlertKey(NamedTuple):
    """What has a wait of its own. Keys that differ only in their ``part`` are served as one alert."""

    row: AlertRow
    region: RegionKey
    subject: str
    severity: str
    part: str = ""


class Alert(NamedTuple):
    """An alert that is due, or that waits to begin."""

    problem: Problem
    """The last problem that the alert was about."""

    first_seen: Instant
    last_seen: Instant
    """When the alert last had a problem."""

    is_old: bool
    """Whether the exporter's first look has found the problem, so that a predecessor may have called the alert due."""

    labels: Labels = ()
    """The labels, which stay once the alert has begun. While it waits, only an old alert has labels."""

    due_at: float = 0.0
    """The Unix time at which the exporter last saw the fault, or that its all-clear is not due."""

    has_begun: bool = False
    """Whether the alert is due."""

    is_held_back: bool = False
    """Whether the wait is over, but the alert has not begun because its cause is due."""

    aside: Aside | None = None
    """Why the alert is judged apart from the other alerts of its name, or None if it is not."""

    @property
    def is_waiting(self) -> bool:
        """Whether the alert's own wait is not over yet."""
        return not self.has_begun and not self.is_held_back

    @property
    def series(self) -> Labels:
        """The labels of the alert's series. The rules drop ``topic`` and ``scope``, so these two can change."""
        if self.aside is None:
            return self.labels
        return tuple((name, self.aside.mark(value) if name in _JUDGED_BY else value) for name, value in self.labels)


class Candidate(NamedTuple):
    """A problem that calls for an alert about a subject."""

    problem: Problem
    subject: AlertSubject


def id_of(labels: Mapping[str, str]) -> str:
    """Return the label ``id``, which is equal for all exporters that report the same fault.

    It depends only on labels that the rules keep. Otherwise two alerts of a rule could have equal labels, which fails
    the whole rule. It leaves out what a restarted exporter may not know, such as the region of a dead agent.
    """
    subject: tuple[str, ...] = _OF_OTHER_SUBJECTS
    if labels.get("nomad_job"):
        subject = _OF_A_JOB
    elif labels.get("agent") and labels["topic"] == Topic.AGENTS:
        subject = ("agent",)
    values = [labels.get(name, "") for name in (*_OF_EVERY_ALERT, *subject)]
    return blake2s(ascii(list(map(str, values))).encode(), digest_size=8).hexdigest()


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
