"""Coverage: when the exporter knows enough to end the alerts that another exporter has raised.

Prometheus remembers an alert that an exporter has called due. The alert ends when that exporter says so. If the
exporter is gone or blind, it ends when a successor or a partner has judged such alerts, and has not called it due. So
an exporter must not judge an alert while its predecessor may have known better. A ``Coverage`` is the series with
which the exporter says that it judges alerts. The rules call that series a judgement, and the series of a due
alert a claim. An alert is due until its claim becomes 0, or a judgement is over 90 seconds newer than the claim::

    Time   Event                                                    Claim of A   Judgement of B   Due
    10:00  Exporter A has seen a client down for three minutes.     10:00                         yes
    10:05  A claims the alert in each scrape, and is then stopped.  10:05                         yes
    10:30  The client returns, but no exporter runs.                10:05                         yes
    10:40  Exporter B starts, and has not looked at every client.   10:05                         yes
    10:42  B judges NomadNodeDown, and does not claim this alert.   10:05        10:42            no

If the client were still down, B would claim the alert before its first judgement, and the alert would go on.

The exporter judges the alerts of a row in a region if all of this holds:

- Its first look there is over, so it has found the faults that are older than itself.
- It can see what the alerts are about. Without a leader, for example, it cannot see the nodes.
- It has decided about those old faults. A fault that still waits for its alert is not decided.
- It holds back no such alert as a symptom. Another exporter may have raised that alert before its cause.
- It keeps no such alert about a job that has become unknown. Its own coverage would end that alert.

Some doubts about one alert last for long, and the other alerts of its name must not wait for them. So the exporter
*sets aside* such an alert: the alert gets a topic and a scope of its own, which are judged apart.

- If the servers are slow to notice a death, a job on a silent client can stay unknown for hours.
- If a fault keeps coming back, a successor must watch for long enough to count its returns.
- If a job has an alert about a symptom and one about its cause, a successor holds back the symptom. That lasts for as
  long as the job is broken.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.metrics import filter_label
from nomad_exporter.jobs.judge.region import NOT_SWITCHED_ON, SWITCHED_OFF
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.alerts.alert import Alert, AlertKey, Aside, Labels, id_of
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import AlertRow, Topic
from nomad_exporter.problems.alerts.table import ALERTS, JOB_ALERTS, JUDGED_BY_EXPORTER
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import ANY_NUMBER, NEVER, STARTS_WINDOW, ProblemState

EVERYTHING = "all"
"""The scope of an exporter that can judge a whole topic. It ends the alerts about what has left the configuration."""

_AGENT_ROWS = [row for row in ALERTS if row.topic is Topic.AGENTS]
_DEATH_ROWS = [row for row in ALERTS if row.reports_death_of]
_SERVER_DEATH_ROWS = [row for row in _DEATH_ROWS if row.reports_death_of is Role.SERVER]

RECURRENCE_SECONDS = 1.5 * STARTS_WINDOW
"""How long a new exporter needs to find that a fault recurs.

It counts the starts within ``STARTS_WINDOW``, and the first start can come up to half a window after the exporter's.
"""

_RECURRING_KINDS = {kind for kind in Kind if kind.value.normal_starts != ANY_NUMBER}

_SECONDS_TO_WATCH = {
    row: row.counts_over or RECURRENCE_SECONDS
    for row in JUDGED_BY_EXPORTER
    if row.counts_over or row.is_about_job or not _RECURRING_KINDS.isdisjoint(row.kinds)
}
"""The rows whose faults or causes can recur, and for how long an exporter must watch to rule that out."""

_ROWS_SET_ASIDE = {
    Aside.RECURRING: list(_SECONDS_TO_WATCH),
    Aside.UNKNOWN_JOB: [row for row in ALERTS if row.is_about_job],
    Aside.BESIDE_CAUSE: [row for row in ALERTS if row.is_about_job and row.held_by],
}

RowInRegion = tuple[AlertRow, RegionKey]
"""The alerts of one row in one region. They are judged together."""


class Coverage(NamedTuple):
    """Says that the exporter lists all due alerts of this name. The fields are the labels of a series."""

    alert: str
    topic: str
    nomad_cluster: str
    scope: str
    subject: str = ""
    id: str = ""
    """If this is set, only one alert is covered."""


def find_seen(before: Mapping[RowInRegion, Instant], context: Context) -> Mapping[RowInRegion, Instant]:
    """Return the rows and regions for which the exporter's first look is over, each with the instant of its end."""
    pairs = [(row, region) for region in context.regions for row in JUDGED_BY_EXPORTER]
    seen = [pair for pair in pairs if pair in before or not _awaits_first_answers(*pair, context)]
    return {pair: before.get(pair, context.situation.now) for pair in seen}


def find_coverages(
    seen: Mapping[RowInRegion, Instant], alerts: Mapping[AlertKey, Alert], context: Context
) -> list[Coverage]:
    """Return the coverages for what is ``seen``, except where the exporter is blind or in doubt."""
    visible = {(row, region) for row, region in seen if row.can_be_seen(context, region)}
    judged = visible.difference(_find_doubts(alerts, context))
    if not judged:
        return []
    coverages = list(_to_coverages(JUDGED_BY_EXPORTER, judged, context))
    for aside, pairs in _find_judged_asides(judged, seen, alerts, context).items():
        coverages += [_as_aside(each, aside) for each in _to_coverages(_ROWS_SET_ASIDE[aside], pairs, context)]
    return sorted(coverages)


def _find_judged_asides(
    judged: set[RowInRegion], seen: Mapping[RowInRegion, Instant], alerts: Mapping[AlertKey, Alert], context: Context
) -> Mapping[Aside, set[RowInRegion]]:
    """Return the ``judged`` rows and regions in which the exporter can also judge the alerts that were set aside."""
    held_back = {(key.row, key.region) for key, alert in alerts.items() if alert.is_held_back}
    pairs = judged - held_back
    watched = {pair for pair in pairs if _has_watched_for_returns(pair[0], seen[pair], context)}
    asides = {Aside.BESIDE_CAUSE: pairs, Aside.RECURRING: watched}
    slow_regions = _find_slow_regions(context)
    if slow_regions:
        undecided = {region for region in slow_regions if _has_undecided_jobs(region, alerts, context)}
        asides[Aside.UNKNOWN_JOB] = {(row, region) for row, region in pairs if region not in undecided}
    return asides


def _find_slow_regions(context: Context) -> set[RegionKey]:
    return {region for region in context.regions if context.detection_of(region).is_slow}


def _has_watched_for_returns(row: AlertRow, since: Instant, context: Context) -> bool:
    return row in _SECONDS_TO_WATCH and context.situation.now.since(since) * context.speed >= _SECONDS_TO_WATCH[row]


def _as_aside(coverage: Coverage, aside: Aside) -> Coverage:
    scope = EVERYTHING if coverage.scope == EVERYTHING else aside.mark(coverage.scope)
    return coverage._replace(topic=aside.mark(coverage.topic), scope=scope)


def find_last_clear(
    seen: Iterable[RowInRegion], alerts: Mapping[AlertKey, Alert], ended: Iterable[Labels], context: Context
) -> Mapping[Coverage, float]:
    """Return the Unix time at which single alerts were last known not to be due.

    What another exporter said before that time was about an earlier fault, whose labels may differ.
    """
    clear_now: list[Mapping[str, str]] = [dict(labels) for labels in ended]
    in_doubt = set(_find_doubts(alerts, context)).intersection(seen)
    for row in _SERVER_DEATH_ROWS:
        clear_now += _answering_servers(row, in_doubt, alerts, context)
    last_clear = {_coverage_of(labels): context.situation.now.wall for labels in clear_now}
    begun = [alert for alert in alerts.values() if alert.has_begun]
    # Of the parts of one alert, the earliest counts.
    for alert in sorted(begun, key=lambda alert: alert.first_seen.wall, reverse=True):
        coverage = _coverage_of(dict(alert.series))
        if alert.is_old:
            last_clear.pop(coverage, None)
        else:
            last_clear[coverage] = alert.first_seen.wall
    return last_clear


def _coverage_of(labels: Mapping[str, str]) -> Coverage:
    # Without a topic, the rules do not take it to cover all alerts of this name.
    subject = labels.get("subject", "")
    return Coverage(labels["alert"], "", labels["nomad_cluster"], labels["scope"], subject, labels["id"])


def _answering_servers(
    row: AlertRow, in_doubt: Collection[RowInRegion], alerts: Mapping[AlertKey, Alert], context: Context
) -> Iterator[Mapping[str, str]]:
    """Yield the labels of an alert about dead servers for each server that answers, while that alert is in doubt."""
    silent = {(key.region.cluster, key.subject) for key in alerts if key.row is row}
    for region in context.regions:
        if (row, region) not in in_doubt:
            continue
        for server in context.servers_of(region):
            if server[HEALTH].answered and not server[HEALTH].failure and server.agent.key not in silent:
                labels = {
                    "alert": row.name,
                    "topic": row.topic,
                    "scope": scope_of(row, region, context),
                    "severity": row.severities[0],
                    "nomad_cluster": region.cluster,
                    "agent": server.agent.name,
                }
                yield {**labels, "id": id_of(labels)}


def is_blind(key: AlertKey, context: Context) -> bool:
    """Return whether the exporter should see what an alert is about, but cannot."""
    if key.region not in context.clusters or key.row.can_be_seen(context, key.region):
        return False
    return _is_wanted(key.row, key.region, context)


def is_job_unknown(key: AlertKey, alert: Alert, context: Context) -> bool:
    """Return whether an alert is about a job whose state has become unknown."""
    symptom = context.symptom_of(alert.problem) if key.row.is_about_job else None
    return symptom is not None and symptom.kind is Kind.JOB_UNREAD


def set_aside(
    alerts: Mapping[AlertKey, Alert], explained: Collection[AlertKey], context: Context
) -> dict[AlertKey, Alert]:
    """Return the alerts with the field ``aside`` up to date. ``explained`` has the alerts whose cause is due."""
    slow_regions = _find_slow_regions(context)

    def reason(key: AlertKey, alert: Alert) -> Aside | None:
        if key.region in slow_regions and is_job_unknown(key, alert, context):
            return Aside.UNKNOWN_JOB
        if key.row in _SECONDS_TO_WATCH and _recurs(key.row, alert.problem):
            return Aside.RECURRING
        if key.row.is_about_job and (alert.is_held_back or key in explained):
            return Aside.BESIDE_CAUSE
        return None

    changed = {}
    for key, alert in alerts.items():
        aside = reason(key, alert)
        if aside is not alert.aside:
            changed[key] = alert._replace(aside=aside)
    return {**alerts, **changed}


def _recurs(row: AlertRow, problem: Problem) -> bool:
    return row.counts_over > 0 or any(each.returns for each in problem.with_causes())


def _has_undecided_jobs(region: RegionKey, alerts: Mapping[AlertKey, Alert], context: Context) -> bool:
    """Return whether a job is unknown for the time being, or has a fault that still waits for its alert."""
    if any(each.awaits_heartbeats or each.wait != NEVER for each in context.present(region, Kind.JOB_UNREAD)):
        return True
    for key, alert in alerts.items():
        if key.region == region and key.row.is_about_job:
            is_waiting = alert.is_waiting and alert.problem.state is not ProblemState.NOTICE
            if is_waiting or is_job_unknown(key, alert, context):
                return True
    return False


def _is_switched_off(row: AlertRow, region: RegionKey, context: Context) -> bool:
    return row.topic in (Topic.JOBS, Topic.ROOM) and context.jobs.get(region) in (SWITCHED_OFF, NOT_SWITCHED_ON)


def scope_of(row: AlertRow, region: RegionKey, context: Context) -> str:
    """Return a name for what the exporter monitors. Exporters with the same scope may end each other's alerts."""
    if row.topic is not Topic.AGENTS:
        return f"region {region.name}"
    scope = _scope_of_agents(region, context)
    return f"{scope}, clients" if row.reports_death_of is Role.CLIENT else scope


def _scope_of_agents(region: RegionKey, context: Context) -> str:
    # An agent that has never answered may have a wrong address, after which it is named. Any successor judges it.
    if context.has_single_agent and region.name != UNKNOWN_REGION:
        return f"agent {context.situation.agents[0].snapshot.agent.name}"
    discovery = context.discoveries.get(region.cluster)
    discovered = discovery.regions.get(region.name) if discovery else None
    if discovered and discovered.inventory.clients.filter:
        return f"region {region.name}, filter {filter_label(discovered.inventory.clients.filter)}"
    return f"region {region.name}"


def row_in_regions(row: AlertRow, region: RegionKey, context: Context) -> list[RowInRegion]:
    """Return a row with its region. The unknown region may be any region of its cluster."""
    if region.name != UNKNOWN_REGION:
        return [(row, region)]
    return [(row, each) for each in context.regions_of(region.cluster)]


def _awaits_first_answers(row: AlertRow, region: RegionKey, context: Context) -> bool:
    """Return whether a new exporter has yet to poll agents or to read jobs, which takes minutes in a large region."""
    if not row.can_be_seen(context, region):
        return True
    if row.topic is Topic.JOBS:
        unread = context.present(region, Kind.JOB_UNREAD, Kind.CHECKS_UNKNOWN)
        if any(each.awaits_heartbeats for each in unread) and not context.detection_of(region).is_slow:
            return True
        return any(not each.is_confirmed and each.wait != NEVER for each in unread)
    if row.topic is Topic.AGENTS:
        undiscovered = context.present(RegionKey(region.cluster, UNKNOWN_REGION), Kind.NOT_DISCOVERED)
        return bool(undiscovered) or context.has_unpolled_agents
    return False


def _find_doubts(alerts: Mapping[AlertKey, Alert], context: Context) -> Iterator[RowInRegion]:
    """Yield the row and the region of each alert that this exporter cannot confirm or name, even of a predecessor."""
    for key, alert in alerts.items():
        if alert.has_begun and is_job_unknown(key, alert, context) and not context.detection_of(key.region).is_slow:
            yield key.row, key.region
        if alert.is_held_back and not key.row.is_about_job:
            yield key.row, key.region
        if alert.is_old:
            for row in _rows_in_doubt(key, alert, context):
                yield from row_in_regions(row, key.region, context)


def _rows_in_doubt(key: AlertKey, alert: Alert, context: Context) -> Iterable[AlertRow]:
    problem = alert.problem
    if alert.is_waiting and not key.row.is_about_job:
        yield key.row
    elif alert.is_waiting and problem.state is not ProblemState.NOTICE:
        yield from JOB_ALERTS  # The fault of a job can take on another kind until it is confirmed.

    if problem.kind is Kind.POLL_FAILING and not context.has_answers_from(key.region):
        yield from _AGENT_ROWS  # The predecessor may have been locked out while it ran.

    # Discovery may be unable to tell which server is missing.
    if problem.kind is Kind.VOTERS_MISSING and key.region.cluster in context.discoveries:
        yield from _SERVER_DEATH_ROWS

    if not alert.has_begun and key.row.may_hide_death(problem, context):
        yield from _DEATH_ROWS


def _to_coverages(rows: Sequence[AlertRow], judged: Collection[RowInRegion], context: Context) -> Iterator[Coverage]:
    unknown_regions = {RegionKey(region.cluster, UNKNOWN_REGION) for region in context.regions}
    pairs: dict[Coverage, list[RowInRegion]] = defaultdict(list)
    for row in rows:
        # A predecessor with a wrong address or certificate has had its alerts in the unknown region.
        may_lack_region = row.topic in (Topic.SERVERS, Topic.AGENTS)
        for region in {*context.regions, *(unknown_regions if may_lack_region else ())}:
            coverage = Coverage(row.name, row.topic, region.cluster, scope_of(row, region, context))
            pairs[coverage] += row_in_regions(row, region, context)
    if not any(map(_may_hide_a_region, context.problems)):
        for row in rows:
            wanted = [region for region in context.regions if _is_wanted(row, region, context)]
            pairs[Coverage("", row.topic, "", EVERYTHING)] += [(row, region) for region in wanted]
    yield from (coverage for coverage, needed in pairs.items() if all(pair in judged for pair in needed))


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
