"""The recent changes as events: several lines of the log that one event has caused become one."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping
from dataclasses import dataclass, replace

from nomad_exporter.clock import Instant
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.polling.transitions import Event as Kind
from nomad_exporter.verdicts.changes import CLUSTER_EVENT, DatedLine, Line
from nomad_exporter.verdicts.cluster import ClusterStatus
from nomad_exporter.verdicts.reasons import VerdictReason
from nomad_exporter.verdicts.verdict import format_list
from nomad_exporter.web.names import Names, cluster_name
from nomad_exporter.web.times import Moment, moment, span_text

MAX_CHANGES = 12
"""How many of the newest events are listed."""

RESTART_SECONDS = 60.0
"""How long after an agent's return a restart is still the cause: ``self``, which shows it, is polled less often."""

MERGE_SECONDS = 5.0
"""The time within which equal events of several agents become one."""


@dataclass(frozen=True, slots=True)
class Event:
    """What happened: ``text`` follows the names of the ``subjects``, as in "s1 restarted, away for 36s"."""

    at: Instant
    subjects: tuple[str, ...]
    text: str
    details: str = ""


@dataclass(frozen=True, slots=True)
class ChangeRow:
    """The line of an event on the page."""

    ended: Moment
    subject: str
    message: str
    details: str


def recent_changes(lines: Iterable[DatedLine], agents: Collection[str], names: Names, now: Instant) -> list[ChangeRow]:
    """Return the newest events, the newest first; with ``agents``, only events of these."""
    events = build_events([(at, line) for at, line in lines if not agents or line.agent in agents], names)
    return [
        ChangeRow(moment(event.at, now), format_list(event.subjects), event.text, event.details)
        for event in reversed(events[-MAX_CHANGES:])
    ]


def build_events(lines: Iterable[DatedLine], names: Names) -> list[Event]:
    """Return the events behind the lines of the log, both with the oldest first."""
    story = _Story(names)
    for at, line in lines:
        story.add(at, line)
    return _merge(event for event in story.events if event)


def _merge(events: Iterable[Event]) -> list[Event]:
    """Merge equal events of several agents within ``MERGE_SECONDS``."""
    merged: list[Event] = []
    places: dict[tuple[str, str], int] = {}
    for event in events:
        place = places.get((event.text, event.details))
        if place is not None and event.at.since(merged[place].at) < MERGE_SECONDS:
            subjects = sorted({*merged[place].subjects, *event.subjects})
            merged[place] = replace(merged[place], subjects=tuple(subjects))
        else:
            places[event.text, event.details] = len(merged)
            merged.append(event)
    return merged


NO_RESPONSE, RESPONDS, RESTARTED = "stopped responding", "responds again", "restarted"

_SILENT = frozenset({FailureReason.REFUSED, VerdictReason.UNRESPONSIVE})
"""The reasons with which an agent responds to nothing."""

_POLL_REASONS = frozenset({VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR})
"""The reasons of verdicts that only repeat a failed poll."""


class _Story:
    """The events so far. An event that goes on is found by its topic; its end removes it and adds another event."""

    def __init__(self, names: Names) -> None:
        self.events: list[Event | None] = []
        self._names = names
        self._topics: dict[Hashable, int] = {}
        self._reported: dict[Hashable, str] = {}
        """What was last reported of each leader and member: all servers report the same change."""

    def add(self, at: Instant, line: Line) -> None:
        """Add a line of the log."""
        kind = line.fields.get("event", "")
        # Many equal lines about different agents have become one, which names no agent.
        rule = _RULES.get(kind) if line.agent or kind == CLUSTER_EVENT else None
        (rule or _Story._add_line)(self, at, line)

    def _begin(self, topic: Hashable, event: Event) -> None:
        self._topics[topic] = len(self.events)
        self.events.append(event)

    def _find(self, topic: Hashable) -> Event | None:
        return self.events[self._topics[topic]] if topic in self._topics else None

    def _change(self, topic: Hashable, text: str, details: str) -> None:
        index = self._topics[topic]
        event = self.events[index]
        self.events[index] = replace(event, text=text, details=details) if event else None

    def _end(self, topic: Hashable) -> Event | None:
        event = self._find(topic)
        if event:
            self.events[self._topics.pop(topic)] = None
        return event

    def _is_news(self, topic: Hashable, report: str) -> bool:
        """Return whether no other server has reported the same before."""
        before, self._reported[topic] = self._reported.get(topic), report
        return before != report

    # Rules.

    def _add_line(self, at: Instant, line: Line) -> None:
        is_first = line.fields.get("event") == Kind.AGENT_UP
        text = "first answered" if is_first else line.kind.message.removeprefix("agent ")
        if line.agent:
            self.events.append(Event(at, (line.agent,), text, _details(line)))
        else:
            subject = f"{line.fields.get('agents', 'several')} agents"
            self.events.append(Event(at, (subject,), text, line.fields.get("names", "").replace(",", ", ")))

    def _omit(self, at: Instant, line: Line) -> None:
        """Add nothing: another line is about the same event."""

    def _start_failing(self, at: Instant, line: Line) -> None:
        fields, topic = line.all_fields, ("polls", line.agent)
        is_silent, before = fields.get("reason") in _SILENT, self._find(topic)
        text = NO_RESPONSE if is_silent else f"failed a poll of {fields.get('source', 'health')}"
        details = fields.get("detail") or fields.get("message", "")
        if before is None:
            self._begin(topic, Event(at, (line.agent,), text, details))
        elif is_silent and before.text != NO_RESPONSE:
            self._change(topic, text, details)

    def _respond(self, at: Instant, line: Line) -> None:
        before = self._end(("polls", line.agent))
        if before:
            text = f"{RESPONDS}, away for" if before.text == NO_RESPONSE else "answers all polls again after"
            event = Event(at, (line.agent,), f"{text} {span_text(at.since(before.at))}", before.details)
            self._begin(("return", line.agent), event)

    def _restart(self, at: Instant, line: Line) -> None:
        self._respond(at, line)
        topic = ("return", line.agent)
        back = self._find(topic)
        if back and back.text.startswith(RESPONDS) and at.since(back.at) < RESTART_SECONDS:
            self._change(topic, back.text.replace(RESPONDS, RESTARTED), back.details)
        else:
            self.events.append(Event(at, (line.agent,), RESTARTED))

    def _become_unready(self, at: Instant, line: Line) -> None:
        fields, topic = line.all_fields, ("ready", line.agent)
        if fields.get("reason") in _POLL_REASONS:
            self._start_failing(at, line)
        elif self._find(topic):
            self._change(topic, "not ready", fields.get("message", ""))
        else:
            self._begin(topic, Event(at, (line.agent,), "not ready", fields.get("message", "")))

    def _become_ready(self, at: Instant, line: Line) -> None:
        before = self._end(("ready", line.agent))
        if before:
            text = f"ready again after {span_text(at.since(before.at))}"
            self.events.append(Event(at, (line.agent,), text, before.details))

    def _change_leader(self, at: Instant, line: Line) -> None:
        old, new = (self._names.find_server(line.agent, line.fields.get(name, "")) for name in ("from", "to"))
        cluster = self._names.cluster_of(line.agent) or line.agent
        if self._is_news(("leader", cluster), new):
            self.events.append(Event(at, (cluster,), f"leader changed from {old} to {new}"))

    def _change_member(self, at: Instant, line: Line) -> None:
        member, status = line.fields.get("member", ""), line.kind.message.removeprefix("member ")
        cluster = self._names.cluster_of(line.agent)
        # Of a monitored server, its own polls are better evidence.
        if not self._names.find_agent(line.agent, member) and self._is_news((cluster, member), status):
            self.events.append(Event(at, (member,), f"{status} in gossip"))

    def _change_cluster(self, at: Instant, line: Line) -> None:
        fields = line.all_fields
        cluster = cluster_name(fields.get("nomad_cluster", ""), fields.get("nomad_region", ""))
        topic, state = ("cluster", cluster), fields.get("state", "")
        before, old = self._find(topic), self._reported.get(topic, "")
        self._reported[topic] = state
        after = f" after {span_text(at.since(before.at))}" if before and _is_better(state, old) else ""
        self._begin(topic, Event(at, (cluster,), f"{line.kind.message}{after}", _voters(fields)))


def _is_better(new: str, old: str) -> bool:
    """Return whether a cluster has recovered from its ``old`` status, at least in part."""
    order = list(ClusterStatus)
    return new != ClusterStatus.UNKNOWN and order.index(ClusterStatus(new)) > order.index(ClusterStatus(old))


_Rule = Callable[[_Story, Instant, Line], None]

_RULES: Mapping[str, _Rule] = {
    Kind.POLL_FAILED: _Story._start_failing,
    "not_live": _Story._start_failing,
    Kind.AGENT_RECOVERED: _Story._respond,
    "live": _Story._respond,
    Kind.RESTARTED: _Story._restart,
    "not_ready": _Story._become_unready,
    "ready": _Story._become_ready,
    Kind.LEADER_CHANGED: _Story._change_leader,
    CLUSTER_EVENT: _Story._change_cluster,
    **dict.fromkeys((kind for kind in Kind if kind.startswith("member_")), _Story._change_member),
    # The verdict or the state of the cluster that follows says the same.
    **dict.fromkeys((Kind.POLL_RECOVERED, Kind.HEALTHY, Kind.UNHEALTHY, Kind.RAFT_STATE, Kind.TERM), _Story._omit),
    **dict.fromkeys((Kind.LEADER_FOUND, Kind.LEADER_LOST, Kind.LEADER_BACK), _Story._omit),
}
"""How the lines with each ``event`` are joined; any other line is an event of its own."""

_NO_DETAILS = frozenset({"event", "remedy", "state", "agent"})
"""Fields of a log line that the page shows elsewhere."""


def _details(line: Line) -> str:
    fields = line.all_fields
    others = (f"{name.replace('_', ' ')} {value}" for name, value in fields.items() if name not in _NO_DETAILS)
    return fields.get("message") or ", ".join(others)


def _voters(fields: Mapping[str, str]) -> str:
    """Return the numbers of voters in the line of a cluster, or the servers that conflict."""
    if "names" in fields:
        return f"servers {fields['names']}"
    return f"{fields['healthy']} of {fields['voters']} voters healthy" if "voters" in fields else ""
