"""The content of the first page if it is about one namespace: the jobs of a team, their problems and the causes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.events import namespace_of
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import DatedEvent
from nomad_exporter.problems.finders.all_problems import worst_first
from nomad_exporter.problems.finders.room import room_of_namespace
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.selection import concerns_jobs, with_causes
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.status.ended_problems import EndedList, list_ended
from nomad_exporter.web.status.headline import JUST_CHANGED, Headline, headline
from nomad_exporter.web.status.jobs import JobRow, ShownJob, describe_jobs, find_jobs, job_row
from nomad_exporter.web.status.overview import MAX_ROWS
from nomad_exporter.web.status.pauses import shown_problems
from nomad_exporter.web.status.problem_groups import ProblemList, faults_and_notices, tone_of_worst
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.words import Names

_SERVERS_DOWN = (*OUTAGES, Kind.SERVERS_CONFLICT)
"""The kinds that concern every job at once, although the last read of the jobs may still be fresh."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NamespacePage:
    """The content of the page of a namespace."""

    tone: Tone
    headline: Headline
    problems: ProblemList
    notices: ProblemList
    ended: EndedList
    job_numbers: Mapping[RegionKey, str]
    job_count: int
    job_rows: Sequence[JobRow]
    changes: Sequence[ChangeRow]


def build_namespace_page(
    app_state: AppState, situation: Situation, namespace: str, clusters: Collection[str], *, has_all_rows: bool
) -> NamespacePage:
    """Build the page of a namespace in the ``clusters`` to which the situation is limited, or else in all clusters."""
    now = situation.now
    record, alerts = app_state.record_with_alerts(now)
    selection = JobSelection(namespace=namespace)

    def is_in_clusters(problem: Problem) -> bool:
        return not clusters or problem.region.cluster in clusters

    def is_selected(problem: Problem) -> bool:
        return is_in_clusters(problem) and (problem.kind in _SERVERS_DOWN or concerns_jobs(problem, selection))

    problems = with_causes(shown_problems(record, situation.jobs), is_selected)
    problems = worst_first([*problems, *room_of_namespace(filter(is_in_clusters, record.problems), namespace, now)])
    ended = [each for each in record.ended if is_selected(each.problem)]
    options = {"has_several_regions": situation.has_several_regions, "has_all_rows": has_all_rows}
    faults, notices = faults_and_notices(problems, alerts, now, **options)
    jobs = find_jobs(situation.jobs, situation.fleet_state, namespace=namespace)
    tone, if_fine = _without_problem(situation, namespace, jobs)
    events = list(_events_of(namespace, clusters, app_state.recent_events()))
    return NamespacePage(
        tone=tone_of_worst(problems) or tone,
        headline=headline(problems, if_fine, has_several_regions=situation.has_several_regions),
        problems=faults,
        notices=notices,
        ended=list_ended(ended, now, **options),
        job_numbers={
            entry.region: describe_jobs(entry, Counter(job.status for job in jobs if job.read is entry), namespace)
            for entry in situation.jobs
        },
        job_count=len(jobs),
        job_rows=[job_row(job, situation.fleet_state, now) for job in jobs[:MAX_ROWS]],
        changes=recent_changes(events, (), Names(()), now),
    )


def _without_problem(situation: Situation, namespace: str, jobs: Sequence[ShownJob]) -> tuple[Tone, str]:
    """Return the tone and the headline in case the record has no problem. The worst of the ``jobs`` comes first."""
    if not jobs:
        return Tone.UNKNOWN, f"No job is known in the namespace {namespace}"
    # The situation is newer than the record, usually by up to a second.
    are_servers_down = any(cluster.tone is Tone.BAD for cluster in situation.clusters)
    is_unread = any(entry.outdated for entry in situation.jobs)
    if are_servers_down or is_unread or jobs[0].status.tone not in (Tone.OK, None):
        return Tone.UNKNOWN, JUST_CHANGED
    return Tone.OK, f"No job in the namespace {namespace} has a problem"


def _events_of(namespace: str, clusters: Collection[str], events: Iterable[DatedEvent]) -> Iterator[DatedEvent]:
    """Yield the events about the jobs of a namespace. An event about several jobs loses the other jobs."""
    for at, event in events:
        region = event.about.region
        own = tuple(entity for entity in event.entities if namespace_of(entity) == namespace)
        if own and region and (not clusters or region.cluster in clusters):
            yield DatedEvent(at, replace(event, about=own[0], combined=own) if event.combined else event)
