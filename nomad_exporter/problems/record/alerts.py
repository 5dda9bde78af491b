"""The alerts over time: which are due, and which the exporter can judge at all. All is pure.

Prometheus remembers an alert that an exporter has called due. The alert ends when that exporter says so. If the
exporter is gone or blind, it ends when a successor or a partner has judged such alerts, and has not called it due. So
an exporter must not judge an alert while its predecessor may have known better.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.discovery.metrics import filter_label
from nomad_exporter.cluster.jobs.judge.region import NOT_SWITCHED_ON, SWITCHED_OFF
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record import alert_subjects
from nomad_exporter.problems.record.alert_context import Context
from nomad_exporter.problems.record.alert_table import (
    AGENT_NOT_LIVE,
    ALERTS,
    OTHER_PROBLEM,
    VAGUE_KINDS,
    AlertRow,
    Topic,
)
from nomad_exporter.problems.traits import NEVER, Area, Severity

SETTLE_SECONDS = 105.0
"""How long a new exporter needs to find the faults that are older than itself. A hanging leader takes 90 seconds."""

ENDED_SECONDS = 600.0
"""For how long the exporter says that an alert has ended, so that Prometheus hears it although scrapes fail."""

EVERYTHING = "all"
"""The scope of an exporter that can judge a whole topic. It ends the alerts about what is no longer configured."""

_ROWS = (*ALERTS, OTHER_PROBLEM)
_ROWS_BY_KIND = {kind: [row for row in ALERTS if kind in row.kinds] for kind in Kind}
_AGENT_ROWS = [row for row in ALERTS if row.topic is Topic.AGENTS]
_JOB_ROWS = [row for row in ALERTS if row.subjects is alert_subjects.job]

Labels = tuple[tuple[str, str], ...]

_Place = tuple[AlertRow, RegionKey]
"""The alerts of one row in one region. They are judged together."""


class AlertKey(NamedTuple):
    """What tells an alert from all others."""

    row: AlertRow
    region: RegionKey
    subject: str
    severity: str


class Alert(NamedTuple):
    """An alert that is due, or that waits to begin."""

    problem: Problem
    """The last problem that the alert was about."""

    first_seen: Instant
    is_old: bool
    """Whether the exporter's first look has found the problem, so that a predecessor may have called the alert due."""

    labels: Labels = ()
    """The labels of its series. They are those of the moment when the alert began, and empty until then."""

    due_at: float = 0.0
    """The Unix time at which the exporter last saw that the alert is due."""


class Judgement(NamedTuple):
    """Says that no such alert is due but those that the exporter names. The fields are the labels of a series."""

    alert: str
    topic: Topic
    nomad_cluster: str
    scope: str


@dataclass(frozen=True, kw_only=True, eq=False)
class Alerts:
    """The alerts at the instant ``at``, and all that the next step needs to remember."""

    started: Instant
    at: Instant
    by_key: Mapping[AlertKey, Alert] = field(default_factory=dict)
    ended: Mapping[Labels, Instant] = field(default_factory=dict)
    judgements: Sequence[Judgement] = ()
    seen: frozenset[_Place] = frozenset()
    """Where the first look is over."""

    @property
    def due(self) -> Mapping[Labels, float]:
        """The ``due_at`` of each alert that has begun, by its labels."""
        return {alert.labels: alert.due_at for alert in self.by_key.values() if alert.labels}


class _Candidate(NamedTuple):
    problem: Problem
    subject: alert_subjects.Subject


def next_alerts(before: Alerts, context: Context) -> Alerts:
    """Return the alerts after a step of the record."""
    now = context.situation.now
    candidates = _find_candidates(context, before)
    by_key = {key: _with_problem(key, candidate, before, context) for key, candidate in candidates.items()}
    for key, alert in before.by_key.items():
        if key not in by_key and (lasting := _without_problem(key, alert, context)):
            by_key[key] = lasting

    due = {alert.labels for alert in by_key.values()}
    ended = {**before.ended, **dict.fromkeys(before.due, now)}
    ended = {labels: at for labels, at in ended.items() if labels not in due and now.since(at) < ENDED_SECONDS}

    visible = {(row, region) for region in context.regions for row in _ROWS if row.can_be_seen(context, region)}
    seen = {place for place in before.seen if place[1] in context.regions}
    if now.since(before.started) >= SETTLE_SECONDS:
        seen |= {place for place in visible - seen if not _awaits_first_answers(*place, context)}
    judged = (visible & seen) - set(_find_doubts(by_key, context))
    return Alerts(
        started=before.started,
        at=now,
        by_key=by_key,
        ended=ended,
        judgements=sorted(set(_to_judgements(judged, context))),
        seen=frozenset(seen),
    )


# Which problems have an alert.


def _find_candidates(context: Context, before: Alerts) -> Mapping[AlertKey, _Candidate]:
    """Return the alerts that the present problems call for. Of several problems, a confirmed one stands for all."""
    problems = [each for each in context.problems if not each.about.is_muted and each.wait != NEVER]
    problems.sort(key=lambda problem: not problem.is_confirmed)
    candidates: dict[AlertKey, _Candidate] = {}
    asked: dict[AlertKey, bool] = {}
    covered = {alert.problem.symptom_group_key for key, alert in before.by_key.items() if key.row is not OTHER_PROBLEM}
    for problem in problems:
        for row in _ROWS_BY_KIND[problem.kind]:
            for key, subject in _subjects_of(row, problem, context):
                # Thousands of clients can share one alert, whose condition counts them all.
                if key not in asked:
                    asked[key] = row.only_if(problem, context)
                if asked[key]:
                    candidates.setdefault(key, _Candidate(problem, subject))
                    covered.add(problem.symptom_group_key)
                    if problem.is_implied and problem.cause:
                        covered.add(problem.cause.symptom_group_key)

    explained = {key.region.cluster for key, alert in before.by_key.items() if _explains_vague_problems(key, alert)}
    for problem in problems:
        if problem.kind not in OTHER_PROBLEM.kinds or problem.reason is VerdictReason.EXPORTER_STALLED:
            continue
        is_explained = problem.kind in VAGUE_KINDS and problem.region.cluster in explained
        if not is_explained and covered.isdisjoint(each.symptom_group_key for each in problem.with_causes()):
            for key, subject in _subjects_of(OTHER_PROBLEM, problem, context):
                candidates.setdefault(key, _Candidate(problem, subject))
    return candidates


def _subjects_of(
    row: AlertRow, problem: Problem, context: Context
) -> Iterator[tuple[AlertKey, alert_subjects.Subject]]:
    for subject in row.subjects(problem, context):
        severity = subject.labels.get("severity", row.severity)
        yield AlertKey(row, problem.region, subject.name, severity), subject


def _explains_vague_problems(key: AlertKey, alert: Alert) -> bool:
    return bool(alert.labels) and key.row is not OTHER_PROBLEM and Area.SERVERS in alert.problem.areas


# When an alert begins and ends.


def _with_problem(key: AlertKey, candidate: _Candidate, before: Alerts, context: Context) -> Alert:
    """Return an alert that has a problem now."""
    now = context.situation.now
    problem = candidate.problem
    alert = before.by_key.get(key)
    if alert is None:
        is_old = not before.seen.issuperset(_places_of(key.row, key.region, context))
        alert = Alert(problem, now, is_old)
    labels = alert.labels
    if not labels and key.row.begins(problem, context, now.since(alert.first_seen) * context.speed):
        labels = _labels_of(key, candidate.subject, context)
    due_at = (alert.due_at or now.wall) if _is_blind(key, context) else now.wall
    return Alert(problem, alert.first_seen, alert.is_old, labels, due_at)


def _without_problem(key: AlertKey, alert: Alert, context: Context) -> Alert | None:
    """Return an alert that has no problem now, or None if it ends. What cannot be seen ends nothing."""
    if not alert.labels and not alert.is_old:
        return None
    symptom = context.symptom_of(alert.problem)
    if symptom and symptom.about.is_muted:
        return None
    is_job_unread = key.row in _JOB_ROWS and symptom is not None and symptom.kind is Kind.JOB_UNREAD
    if alert.labels and (is_job_unread or _is_blind(key, context)):
        return alert
    if key.row.lasts(alert.problem, context):
        return alert._replace(due_at=context.situation.now.wall)
    return None


def _is_blind(key: AlertKey, context: Context) -> bool:
    """Return whether the exporter should see what an alert is about, but cannot."""
    if key.region not in context.clusters or key.row.can_be_seen(context, key.region):
        return False
    return _is_wanted(key.row, key.region, context)


def _is_switched_off(row: AlertRow, region: RegionKey, context: Context) -> bool:
    if row.topic is not Topic.JOBS:
        return False
    unwanted = (SWITCHED_OFF, NOT_SWITCHED_ON)
    return any(entry.region == region and entry.known in unwanted for entry in context.situation.jobs)


def _labels_of(key: AlertKey, subject: alert_subjects.Subject, context: Context) -> Labels:
    labels = {
        "alert": key.row.name,
        "topic": key.row.topic,
        "scope": _scope_of(key.row, key.region, context),
        "subject": key.subject,
        "severity": key.severity,
        "nomad_cluster": key.region.cluster,
        "nomad_region": key.region.name,
        **subject.labels,
    }
    return tuple((name, value) for name, value in labels.items() if value)


# What the exporter can judge.


def _scope_of(row: AlertRow, region: RegionKey, context: Context) -> str:
    """Return what exporters have in common that see the same, so that each may end the alerts of the others."""
    scope = f"region {region.name}"
    if row.topic is not Topic.AGENTS:
        return scope
    situation = context.situation
    if len(situation.agents) == 1 and not situation.discoveries and not any(situation.left_out.values()):
        return f"agent {situation.agents[0].snapshot.agent.name}"
    discovery = context.discoveries.get(region.cluster)
    discovered = discovery.regions.get(region.name) if discovery else None
    if discovered and discovered.inventory.clients.filter:
        return f"{scope}, filter {filter_label(discovered.inventory.clients.filter)}"
    return scope


def _places_of(row: AlertRow, region: RegionKey, context: Context) -> list[_Place]:
    """Return the place of a row in a region. The unknown region may be any region of its cluster."""
    if region.name != UNKNOWN_REGION:
        return [(row, region)]
    return [(row, each) for each in context.regions if each.cluster == region.cluster]


def _awaits_first_answers(row: AlertRow, region: RegionKey, context: Context) -> bool:
    """Return whether a new exporter has yet to poll agents or to read jobs, which takes minutes in a large region."""
    if row.topic is Topic.JOBS:
        unread = context.present(region, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN)
        return any(not problem.is_confirmed and problem.wait != NEVER for problem in unread)
    if row.topic is Topic.AGENTS:
        undiscovered = context.present(RegionKey(region.cluster, UNKNOWN_REGION), Kind.NOT_DISCOVERED)
        return bool(undiscovered) or not all(snapshot.is_polled for snapshot in context.snapshots.values())
    return False


def _find_doubts(alerts: Mapping[AlertKey, Alert], context: Context) -> Iterator[_Place]:
    """Yield the places in which a predecessor may have had an alert that this exporter cannot confirm or name."""
    for key, alert in alerts.items():
        if alert.is_old:
            for row in _rows_in_doubt(key, alert, context):
                yield from _places_of(row, key.region, context)


def _rows_in_doubt(key: AlertKey, alert: Alert, context: Context) -> Iterable[AlertRow]:
    problem = alert.problem
    if not alert.labels and key.row not in _JOB_ROWS:
        yield key.row
    elif not alert.labels and problem.severity is not Severity.NOTICE:
        yield from _JOB_ROWS  # The fault of a job can take on another kind until it is confirmed.

    if problem.kind is Kind.POLL_FAILING and not context.has_answers_from(key.region):
        yield from _AGENT_ROWS  # The predecessor may have been locked out while it ran.

    # An agent that has never answered may be anybody, and discovery does not find a server that has left.
    is_nameless = key.row is AGENT_NOT_LIVE and "member" not in dict(alert.labels)
    if is_nameless or (problem.kind is Kind.VOTERS_MISSING and key.region.cluster in context.discoveries):
        yield AGENT_NOT_LIVE


def _to_judgements(judged: Collection[_Place], context: Context) -> Iterator[Judgement]:
    unknown_regions = {RegionKey(region.cluster, UNKNOWN_REGION) for region in context.regions}
    places: dict[Judgement, list[_Place]] = defaultdict(list)
    for row in _ROWS:
        # A predecessor with a wrong address or certificate has had its alerts in the unknown region.
        may_lack_region = row.topic in (Topic.SERVERS, Topic.AGENTS)
        for region in {*context.regions, *(unknown_regions if may_lack_region else ())}:
            judgement = Judgement(row.name, row.topic, region.cluster, _scope_of(row, region, context))
            places[judgement] += _places_of(row, region, context)
    if not any(map(_may_hide_a_region, context.problems)):
        for row in _ROWS:
            wanted = [region for region in context.regions if _is_wanted(row, region, context)]
            places[Judgement("", row.topic, "", EVERYTHING)] += [(row, region) for region in wanted]
    if judged:
        yield from (judgement for judgement, needed in places.items() if all(place in judged for place in needed))


def _is_wanted(row: AlertRow, region: RegionKey, context: Context) -> bool:
    """Return whether the configuration lets the exporter judge the alerts of a row in a region."""
    cluster = context.clusters.get(region)
    has_only_clients = cluster is not None and cluster.status is None
    lacks_nodes = row.topic is not Topic.JOBS and bool(context.present(region, Kind.NODES_NOT_MONITORED))
    if has_only_clients or (lacks_nodes and context.has_leader(region)):
        return row.can_be_seen(context, region)
    return not _is_switched_off(row, region, context)


def _may_hide_a_region(problem: Problem) -> bool:
    return problem.kind in (Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING, Kind.AGENTS_REFUSED)
