"""The table "Recent changes": the newest episodes, in words."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.events import EVENTS, Event
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, shorten
from nomad_exporter.changes.events import (
    AgentEvent,
    ClusterEvent,
    CombinedEvent,
    DatedEvent,
    FleetEvent,
    OmittedEvents,
    PollEvent,
    VerdictEvent,
    is_about_jobs,
)
from nomad_exporter.changes.job_events import AnyJobEvent, CombinedJobEvent, JobDetail, JobEvent, Scaling
from nomad_exporter.changes.lines import line_kind
from nomad_exporter.changes.node_events import NodeEvent
from nomad_exporter.jobs.judge.texts import format_count
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import Deployment
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.verdicts.quorum.state import VoterHealth
from nomad_exporter.web.status.episodes import (
    Episode,
    LeaderChange,
    LoneEvent,
    MemberChange,
    NotReady,
    Outage,
    ReadyAgain,
    Recovery,
    Restart,
    StatusChange,
    build_episodes,
)
from nomad_exporter.web.status.names import Names, cluster_name
from nomad_exporter.web.status.times import Moment, moment, span_text

MAX_CHANGES = 12
"""The maximum number of rows about agents, nodes and clusters. The table has as many rows about jobs in addition."""

MERGE_SECONDS = 5.0
"""The time within which episodes of several agents or jobs share one row if they read the same."""


@dataclass(frozen=True, slots=True)
class ChangeRow:
    """A row of the table. The ``message`` continues the ``subject``, as in "s1 restarted, away for 36s"."""

    at: Moment
    subject: str
    message: str
    details: str


class _Wording(NamedTuple):
    """An episode in words."""

    subject: str
    message: str
    details: str = ""


@dataclass(slots=True)
class _MergedRow:
    """A row to which further subjects can still be added. A subject names an agent, a cluster, a member or a job."""

    at: Instant
    subjects: set[str]
    message: str
    details: str


def recent_changes(
    events: Sequence[DatedEvent], agents: Collection[AgentKey], names: Names, now: Instant
) -> list[ChangeRow]:
    """Return the rows of the table, the newest first. If ``agents`` are given, use only the events of these agents."""
    if agents:
        events = [dated for dated in events if _is_about(dated.event, agents)]
    of_agents = [dated for dated in events if not is_about_jobs(dated.event)]
    of_jobs = [dated for dated in events if is_about_jobs(dated.event)]
    rows = [*_newest_rows(of_jobs, names), *_newest_rows(of_agents, names)]
    rows.sort(key=lambda row: row.at.monotonic)
    return [
        ChangeRow(moment(row.at, now), format_list(sorted(row.subjects)), row.message, row.details)
        for row in reversed(rows)
    ]


def _newest_rows(events: Iterable[DatedEvent], names: Names) -> list[_MergedRow]:
    return _merge(build_episodes(events, names), names)[-MAX_CHANGES:]


def _is_about(event: FleetEvent, agents: Collection[AgentKey]) -> bool:
    """Return whether an event is about at least one of the ``agents``."""
    match event:
        case PollEvent() | VerdictEvent():
            return event.agent in agents
        case OmittedEvents():
            return event.subject in agents
        case CombinedEvent():
            return any(agent in agents for agent in event.agents)
        case NodeEvent():
            return any((event.region.cluster, name) in agents for name in event.names)
        case ClusterEvent() | JobEvent() | CombinedJobEvent():
            return False


def _merge(episodes: Iterable[Episode], names: Names) -> list[_MergedRow]:
    """Return a row for each episode, except that episodes share a row if they differ only in their subject."""
    rows = []
    newest_rows: dict[tuple[str, str], _MergedRow] = {}
    for episode in episodes:
        subject, message, details = _describe(episode, names)
        row = newest_rows.get((message, details))
        if row and episode.at.since(row.at) < MERGE_SECONDS:
            row.subjects.add(subject)
        else:
            row = _MergedRow(episode.at, {subject}, message, details)
            newest_rows[message, details] = row
            rows.append(row)
    return rows


def _describe(episode: Episode, names: Names) -> _Wording:
    match episode:
        case Outage(agent=agent, is_total=True):
            return _Wording(names.agent_name(agent), "stopped responding", episode.detail)
        case Outage(agent=agent):
            return _Wording(names.agent_name(agent), f"failed a poll of {episode.source}", episode.detail)
        case Recovery(outage=outage):
            return _Wording(names.agent_name(outage.agent), _recovery_message(episode), outage.detail)
        case NotReady(agent=agent):
            return _Wording(names.agent_name(agent), "not ready", episode.verdict.message)
        case ReadyAgain(problem=problem):
            duration = span_text(episode.at.since(problem.at))
            return _Wording(names.agent_name(problem.agent), f"ready again after {duration}", problem.verdict.message)
        case Restart(agent=agent):
            return _Wording(names.agent_name(agent), "restarted")
        case LeaderChange():
            return _Wording(episode.cluster, f"leader changed from {episode.old_leader} to {episode.new_leader}")
        case MemberChange():
            what_happened = EVENTS[episode.kind].message.removeprefix("member ")
            return _Wording(episode.member, f"{what_happened} in gossip")
        case StatusChange(event=event):
            return _Wording(cluster_name(event.name, event.region), _status_message(episode), _status_details(event))
        case LoneEvent():
            return _describe_event(episode.event, names)


def _recovery_message(recovery: Recovery) -> str:
    duration = span_text(recovery.at.since(recovery.outage.at))
    if recovery.has_restarted:
        return f"restarted, away for {duration}"
    if recovery.outage.is_total:
        return f"responds again, away for {duration}"
    return f"answers all polls again after {duration}"


def _status_message(change: StatusChange) -> str:
    message = line_kind(change.event).message
    if change.worse_since is None:
        return message
    return f"{message} after {span_text(change.at.since(change.worse_since))}"


def _status_details(event: ClusterEvent) -> str:
    if event.conflict:
        return f"servers {','.join(shorten(event.conflict.servers))}"
    if event.voters:
        return f"{event.voters.by_health[VoterHealth.HEALTHY]} of {event.voters.total} voters healthy"
    return ""


def _describe_event(
    event: PollEvent | CombinedEvent | OmittedEvents | AnyJobEvent | NodeEvent, names: Names
) -> _Wording:
    match event:
        case PollEvent():
            return _Wording(names.agent_name(event.agent), _agent_message(event), _list_fields(event.change.fields))
        case CombinedEvent():
            subject = f"{len(event.agent_names)} agents"
            return _Wording(subject, _agent_message(event.first), ", ".join(shorten(event.agent_names)))
        case OmittedEvents():
            details = f"of {event.event_name}, changes {event.count}"
            return _Wording(names.agent_name(event.subject), line_kind(event).message, details)
        case JobEvent():
            subject = names.in_region(str(event.job), event.region)
            return _Wording(subject, _job_message(event), _job_details(event.detail))
        case CombinedJobEvent():
            subject = names.in_region(format_count(event.count, "more job"), event.region)
            return _Wording(subject, _job_message(event), ", ".join(event.names))
        case NodeEvent():
            subject = names.in_region(format_list(event.names), event.region)
            return _Wording(subject, line_kind(event).message, event.driver)


def _job_message(event: AnyJobEvent) -> str:
    """Return what happened to a job, in words that can follow its name."""
    return line_kind(event).message.removeprefix("job ")


def _job_details(detail: JobDetail) -> str:
    match detail:
        case Scaling():
            return f"group {detail.group} from {detail.old_count} to {detail.new_count}"
        case Deployment():
            return f"version {detail.version}"
        case JobVerdict():
            return detail.summary
        case None:
            return ""


def _agent_message(event: AgentEvent) -> str:
    """Return what happened to an agent, in words that can follow its name."""
    if isinstance(event, PollEvent) and event.change.event is Event.AGENT_UP:
        return "first answered"
    return line_kind(event).message.removeprefix("agent ")


def _list_fields(fields: Mapping[str, str]) -> str:
    return ", ".join(f"{name} {value}" for name, value in fields.items())
