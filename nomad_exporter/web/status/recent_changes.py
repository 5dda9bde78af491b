"""The table "Recent changes": the newest episodes, in words."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count, format_list, shorten
from nomad_exporter.events.event import DatedEvent, Event
from nomad_exporter.nomad.agent import AgentKey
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
"""The maximum number of rows of rare events. Frequent events, such as those of jobs, get as many rows again."""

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
    rare = [dated for dated in events if not dated.event.about.category.is_frequent]
    frequent = [dated for dated in events if dated.event.about.category.is_frequent]
    rows = [*_newest_rows(frequent, names), *_newest_rows(rare, names)]
    rows.sort(key=lambda row: row.at.monotonic)
    return [
        ChangeRow(moment(row.at, now), format_list(sorted(row.subjects)), row.message, row.details)
        for row in reversed(rows)
    ]


def _newest_rows(events: Iterable[DatedEvent], names: Names) -> list[_MergedRow]:
    return _merge(build_episodes(events, names), names)[-MAX_CHANGES:]


def _is_about(event: Event, agents: Collection[AgentKey]) -> bool:
    """Return whether an event is about at least one of the ``agents``."""
    return any(entity.agent in agents for entity in event.entities)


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
        case MemberChange(member=member):
            return _Wording(member.name, f"{member.outcome} in gossip")
        case StatusChange(region=region):
            return _Wording(cluster_name(region.cluster, region.name), _status_message(episode), episode.event.summary)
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
    message = change.event.kind.message
    if change.worse_since is None:
        return message
    return f"{message} after {span_text(change.at.since(change.worse_since))}"


def _describe_event(event: Event, names: Names) -> _Wording:
    about = event.about
    details = event.summary or _list_fields(event.fields)
    if about.category.is_always_combined:
        subject = format_list(event.names)
    elif event.combined:
        subject = format_count(len(event.combined), about.category.noun)
        details = ", ".join(shorten(event.names))
    elif about.agent:
        subject = names.agent_name(about.agent)
    else:
        subject = about.name
    if about.region:
        subject = names.in_region(subject, about.region)
    return _Wording(subject, event.kind.phrase or event.kind.message, details)


def _list_fields(fields: Mapping[str, str]) -> str:
    return ", ".join(f"{name} {value}" for name, value in fields.items())
