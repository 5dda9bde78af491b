"""The table "Recent changes": the newest events that no problem stands for, in words."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.agents.events import AgentChange, ChangedMember, NewLeader
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count, format_list, shorten
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.output.events.event import DatedEvent, Event
from nomad_exporter.web.status.words import Moment, Names, moment

MAX_CHANGES = 12
"""The maximum number of rows of rare events. Frequent events, such as those of jobs, get as many rows again."""

MERGE_SECONDS = 5.0
"""The time within which events of several agents or jobs share one row if they read the same."""


@dataclass(frozen=True, slots=True)
class ChangeRow:
    """A row of the table. The ``message`` continues the ``subject``, as in "s1 restarted, away for 36s"."""

    at: Moment
    subject: str
    message: str
    details: str


class _Wording(NamedTuple):
    """An event in words."""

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
    """Return the rows of the table, the newest first. If ``agents`` are given, use only what concerns them."""
    if agents:
        events = _concerning(events, agents, names)
    rare = [dated for dated in events if not dated.event.about.category.is_frequent]
    frequent = [dated for dated in events if dated.event.about.category.is_frequent]
    rows = [*_newest_rows(frequent, names), *_newest_rows(rare, names)]
    rows.sort(key=lambda row: row.at.monotonic)
    return [
        ChangeRow(moment(row.at, now), format_list(sorted(row.subjects)), row.message, row.details)
        for row in reversed(rows)
    ]


def _newest_rows(events: Iterable[DatedEvent], names: Names) -> list[_MergedRow]:
    return _merge(_describe_all(events, names))[-MAX_CHANGES:]


def _concerning(events: Iterable[DatedEvent], agents: Collection[AgentKey], names: Names) -> list[DatedEvent]:
    """Return the events of the ``agents``, and all reports about the leader and the members of their servers' clusters.

    The reports of one server are not enough, because a server that has been away reports late, and only the outcome.
    """
    clusters = {names.cluster_of(agent) for agent in agents if names.may_be_server(agent)}

    def is_kept(event: Event) -> bool:
        if any(entity.agent in agents for entity in event.entities):
            return True
        reporter = event.about.agent
        is_about_cluster = isinstance(event.payload, NewLeader | ChangedMember)
        return is_about_cluster and reporter is not None and names.cluster_of(reporter) in clusters

    return [dated for dated in events if is_kept(dated.event)]


def _merge(wordings: Iterable[tuple[Instant, _Wording]]) -> list[_MergedRow]:
    """Return a row for each event, except that events share a row if they differ only in their subject."""
    rows = []
    newest_rows: dict[tuple[str, str], _MergedRow] = {}
    for at, (subject, message, details) in wordings:
        row = newest_rows.get((message, details))
        if row and at.since(row.at) < MERGE_SECONDS:
            row.subjects.add(subject)
        else:
            row = _MergedRow(at, {subject}, message, details)
            newest_rows[message, details] = row
            rows.append(row)
    return rows


def _describe_all(events: Iterable[DatedEvent], names: Names) -> Iterator[tuple[Instant, _Wording]]:
    """Yield the events in words. Every server reports the same new leader or member, so only the first one counts."""
    newest_reports: dict[tuple[str, str], str] = {}
    for at, event in events:
        reporter = None if event.combined else event.about.agent
        match event.payload:
            case NewLeader() as change if reporter:
                cluster = names.cluster_of(reporter) or names.agent_name(reporter)
                report = names.server_name(reporter, change.new_address)
                last_leader = newest_reports.get((names.cluster_of(reporter), cluster))
                wording = _Wording(cluster, *_describe_new_leader(change, reporter, last_leader, names))
            case ChangedMember(name, report) if reporter:
                if names.is_monitored(reporter, name):  # The server's own polls are better evidence than gossip.
                    continue
                wording = _Wording(name, f"{report} in gossip")
            case _:
                yield at, _describe_event(event, names)
                continue
        about = (names.cluster_of(reporter), wording.subject)
        if newest_reports.get(about) != report:
            newest_reports[about] = report
            yield at, wording


def _describe_new_leader(
    change: NewLeader, reporter: AgentKey, last_leader: str | None, names: Names
) -> tuple[str, str]:
    """Return the message and the details. ``last_leader`` is the leader in the cluster's previous row, if any."""
    old = names.server_name(reporter, change.old_address)
    new = names.server_name(reporter, change.new_address)
    if change.is_late:
        return f"leader changed to {new}", f"seen when {names.agent_name(reporter)} was back"
    if last_leader not in (None, old):  # The reporter has missed a leader, for example because it was cut off.
        return f"leader changed to {new}", ""
    return f"leader changed from {old} to {new}", ""


def _describe_event(event: Event, names: Names) -> _Wording:
    about = event.about
    details = event.summary or _list_fields(event.fields)
    if event.kind is AgentChange.RESTARTED:
        details = ""  # Its field names the proof, such as "refused", which a reader would take for a failure.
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
