"""The log lines of events."""

from __future__ import annotations

from nomad_exporter.agents.events import Change, Event
from nomad_exporter.changes.events import CombinedEvent, OmittedEvents, PollEvent, VerdictEvent
from nomad_exporter.changes.lines import CLUSTER_LINES, VERDICT_EVENTS, line_fields
from nomad_exporter.conclusions.fleet_state import LOGGED_QUESTIONS
from nomad_exporter.verdicts.cluster import ClusterStatus
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.verdict import Verdict


def test_every_logged_verdict_has_an_event() -> None:
    assert set(VERDICT_EVENTS) == {(question, ok) for question in LOGGED_QUESTIONS for ok in (True, False)}


def test_every_status_has_its_lines() -> None:
    assert list(CLUSTER_LINES) == list(ClusterStatus)


def test_fields_end_with_agent_message_and_cluster() -> None:
    event = VerdictEvent(("lab", "s1"), Verdict(Question.READY, VerdictReason.NO_LEADER, "Any."))

    assert list(line_fields(event).items()) == [
        ("event", "not_ready"),
        ("reason", "no_leader"),
        ("agent", "s1"),
        ("message", "Any."),
        ("nomad_cluster", "lab"),
    ]


def test_default_cluster_is_not_named() -> None:
    event = OmittedEvents(subject=("default", "s1"), event_name="term", count=7)

    assert line_fields(event) == {"event": "truncated", "of": "term", "changes": "7", "agent": "s1"}


def test_combined_line_tells_agents_with_equal_names_apart() -> None:
    agents = (("lab", "s1"), ("prod", "s1"), ("prod", "s2"))

    fields = line_fields(CombinedEvent(PollEvent(agents[0], Change(Event.RESTARTED)), agents))

    assert fields["names"] == "lab/s1,prod/s1,s2"
