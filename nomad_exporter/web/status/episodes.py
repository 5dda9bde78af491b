"""The recent changes as episodes: the lines of the log that have one cause become one episode."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping
from dataclasses import dataclass, replace

from nomad_exporter.agents.events import Event
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.changes.fleet_state import CLUSTER_EVENT, DatedLine, Line
from nomad_exporter.nomad.agent import AgentKey, unique_name
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.verdicts.cluster import ClusterStatus
from nomad_exporter.verdicts.reasons import VerdictReason
from nomad_exporter.web.status.texts import Moment, Names, cluster_name, moment, span_text

MAX_CHANGES = 12
"""How many of the newest episodes are listed."""

RESTART_SECONDS = 60.0
"""How long after an agent's return a restart is still the cause: ``self``, which shows it, is polled less often."""

MERGE_SECONDS = 5.0
"""The time within which equal episodes of several agents become one."""


@dataclass(frozen=True, slots=True)
class Episode:
    """What happened: ``text`` follows the names of the ``subjects``, as in "s1 restarted, away for 36s"."""

    at: Instant
    subjects: tuple[str, ...]
    text: str
    details: str = ""


@dataclass(frozen=True, slots=True)
class ChangeRow:
    """The line of an episode on the page."""

    ended: Moment
    subject: str
    message: str
    details: str


def recent_changes(
    lines: Iterable[DatedLine], agents: Collection[AgentKey], names: Names, now: Instant
) -> list[ChangeRow]:
    """Return the newest episodes, the newest first; with ``agents``, only episodes of these."""
    selected = [(at, line) for at, line in lines if not agents or (line.cluster, line.agent) in agents]
    episodes = build_episodes(selected, names)
    return [
        ChangeRow(moment(episode.at, now), format_list(episode.subjects), episode.text, episode.details)
        for episode in reversed(episodes[-MAX_CHANGES:])
    ]


def build_episodes(lines: Iterable[DatedLine], names: Names) -> list[Episode]:
    """Return the episodes behind the lines of the log, both with the oldest first."""
    story = _Story(names)
    for at, line in lines:
        story.add(at, replace(line, agent=unique_name((line.cluster, line.agent), names.shared)))
    return _merge(episode for episode in story.episodes if episode)


def _merge(episodes: Iterable[Episode]) -> list[Episode]:
    """Merge equal episodes of several agents within ``MERGE_SECONDS``."""
    merged: list[Episode] = []
    places: dict[tuple[str, str], int] = {}
    for episode in episodes:
        place = places.get((episode.text, episode.details))
        if place is not None and episode.at.since(merged[place].at) < MERGE_SECONDS:
            subjects = sorted({*merged[place].subjects, *episode.subjects})
            merged[place] = replace(merged[place], subjects=tuple(subjects))
        else:
            places[episode.text, episode.details] = len(merged)
            merged.append(episode)
    return merged


NO_RESPONSE, RESPONDS, RESTARTED = "stopped responding", "responds again", "restarted"

_SILENT = frozenset({FailureReason.REFUSED, VerdictReason.UNRESPONSIVE})
"""The reasons with which an agent responds to nothing."""

_POLL_REASONS = frozenset({VerdictReason.UNRESPONSIVE, VerdictReason.POLL_ERROR})
"""The reasons of verdicts that only repeat a failed poll."""


class _Story:
    """The episodes so far. One that goes on is found by its topic; its end removes it and adds another episode."""

    def __init__(self, names: Names) -> None:
        self.episodes: list[Episode | None] = []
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

    def _begin(self, topic: Hashable, episode: Episode) -> None:
        self._topics[topic] = len(self.episodes)
        self.episodes.append(episode)

    def _find(self, topic: Hashable) -> Episode | None:
        return self.episodes[self._topics[topic]] if topic in self._topics else None

    def _change(self, topic: Hashable, text: str, details: str) -> None:
        index = self._topics[topic]
        episode = self.episodes[index]
        self.episodes[index] = replace(episode, text=text, details=details) if episode else None

    def _end(self, topic: Hashable) -> Episode | None:
        episode = self._find(topic)
        if episode:
            self.episodes[self._topics.pop(topic)] = None
        return episode

    def _is_news(self, topic: Hashable, report: str) -> bool:
        """Return whether no other server has reported the same before."""
        before, self._reported[topic] = self._reported.get(topic), report
        return before != report

    # Rules.

    def _add_line(self, at: Instant, line: Line) -> None:
        is_first = line.fields.get("event") == Event.AGENT_UP
        text = "first answered" if is_first else line.kind.message.removeprefix("agent ")
        if line.agent:
            self.episodes.append(Episode(at, (line.agent,), text, _details(line)))
        else:
            subject = f"{line.fields.get('agents', 'several')} agents"
            self.episodes.append(Episode(at, (subject,), text, line.fields.get("names", "").replace(",", ", ")))

    def _omit(self, at: Instant, line: Line) -> None:
        """Add nothing: another line is about the same episode."""

    def _start_failing(self, at: Instant, line: Line) -> None:
        fields, topic = line.all_fields, ("polls", line.agent)
        is_silent, before = fields.get("reason") in _SILENT, self._find(topic)
        text = NO_RESPONSE if is_silent else f"failed a poll of {fields.get('source', 'health')}"
        details = fields.get("detail") or fields.get("message", "")
        if before is None:
            self._begin(topic, Episode(at, (line.agent,), text, details))
        elif is_silent and before.text != NO_RESPONSE:
            self._change(topic, text, details)

    def _respond(self, at: Instant, line: Line) -> None:
        before = self._end(("polls", line.agent))
        if before:
            text = f"{RESPONDS}, away for" if before.text == NO_RESPONSE else "answers all polls again after"
            episode = Episode(at, (line.agent,), f"{text} {span_text(at.since(before.at))}", before.details)
            self._begin(("return", line.agent), episode)

    def _restart(self, at: Instant, line: Line) -> None:
        self._respond(at, line)
        topic = ("return", line.agent)
        back = self._find(topic)
        if back and back.text.startswith(RESPONDS) and at.since(back.at) < RESTART_SECONDS:
            self._change(topic, back.text.replace(RESPONDS, RESTARTED), back.details)
        else:
            self.episodes.append(Episode(at, (line.agent,), RESTARTED))

    def _become_unready(self, at: Instant, line: Line) -> None:
        fields, topic = line.all_fields, ("ready", line.agent)
        if fields.get("reason") in _POLL_REASONS:
            self._start_failing(at, line)
        elif self._find(topic):
            self._change(topic, "not ready", fields.get("message", ""))
        else:
            self._begin(topic, Episode(at, (line.agent,), "not ready", fields.get("message", "")))

    def _become_ready(self, at: Instant, line: Line) -> None:
        before = self._end(("ready", line.agent))
        if before:
            text = f"ready again after {span_text(at.since(before.at))}"
            self.episodes.append(Episode(at, (line.agent,), text, before.details))

    def _change_leader(self, at: Instant, line: Line) -> None:
        old, new = (self._names.find_server(line.agent, line.fields.get(name, "")) for name in ("from", "to"))
        cluster = self._names.cluster_of(line.agent) or line.agent
        if self._is_news(("leader", cluster), new):
            self.episodes.append(Episode(at, (cluster,), f"leader changed from {old} to {new}"))

    def _change_member(self, at: Instant, line: Line) -> None:
        member, status = line.fields.get("member", ""), line.kind.message.removeprefix("member ")
        cluster = self._names.cluster_of(line.agent)
        # Of a monitored server, its own polls are better evidence.
        if not self._names.find_agent(line.agent, member) and self._is_news((cluster, member), status):
            self.episodes.append(Episode(at, (member,), f"{status} in gossip"))

    def _change_cluster(self, at: Instant, line: Line) -> None:
        fields = line.all_fields
        cluster = cluster_name(fields.get("nomad_cluster", ""), fields.get("nomad_region", ""))
        topic, state = ("cluster", cluster), fields.get("state", "")
        before, old = self._find(topic), self._reported.get(topic, "")
        self._reported[topic] = state
        after = f" after {span_text(at.since(before.at))}" if before and _is_better(state, old) else ""
        self._begin(topic, Episode(at, (cluster,), f"{line.kind.message}{after}", _voters(fields)))


def _is_better(new: str, old: str) -> bool:
    """Return whether a cluster has recovered from its ``old`` status, at least in part."""
    order = list(ClusterStatus)
    return new != ClusterStatus.UNKNOWN and order.index(ClusterStatus(new)) > order.index(ClusterStatus(old))


_Rule = Callable[[_Story, Instant, Line], None]

_RULES: Mapping[str, _Rule] = {
    Event.POLL_FAILED: _Story._start_failing,
    "not_live": _Story._start_failing,
    Event.AGENT_RECOVERED: _Story._respond,
    "live": _Story._respond,
    Event.RESTARTED: _Story._restart,
    "not_ready": _Story._become_unready,
    "ready": _Story._become_ready,
    Event.LEADER_CHANGED: _Story._change_leader,
    CLUSTER_EVENT: _Story._change_cluster,
    **dict.fromkeys((kind for kind in Event if kind.startswith("member_")), _Story._change_member),
    # The verdict or the state of the cluster that follows says the same.
    **dict.fromkeys((Event.POLL_RECOVERED, Event.HEALTHY, Event.UNHEALTHY, Event.RAFT_STATE, Event.TERM), _Story._omit),
    **dict.fromkeys((Event.LEADER_FOUND, Event.LEADER_LOST, Event.LEADER_BACK), _Story._omit),
}
"""How the lines with each ``event`` are joined; any other line is an episode of its own."""

_NO_DETAILS = frozenset({"event", "remedy", "state", "agent", "nomad_cluster"})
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
