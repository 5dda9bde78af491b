"""The log lines of events."""

from __future__ import annotations

from nomad_exporter.agents.events import AgentChange, about_agent
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.output.events.event import Event
from nomad_exporter.output.events.limits import TRUNCATED
from nomad_exporter.problems.watch import verdict_event


def test_fields_end_with_agent_message_and_cluster() -> None:
    event = verdict_event(("lab", "s1"), Verdict(Question.READY, VerdictReason.NO_LEADER, "Any."))

    assert list(event.log_fields().items()) == [
        ("event", "not_ready"),
        ("reason", "no_leader"),
        ("agent", "s1"),
        ("message", "Any."),
        ("nomad_cluster", "lab"),
    ]


def test_agent_is_not_called_not_ready_for_a_fault_of_the_exporter() -> None:
    failure = Failure(FailureReason.CREDENTIALS, "no token file")
    verdict = Verdict(Question.READY, VerdictReason.POLL_ERROR, "Any.", named_failure=failure)

    kind = verdict_event(("lab", "s1"), verdict).kind

    assert (kind.name, kind.message) == ("not_ready", "agent state unknown")


def test_default_cluster_is_not_named() -> None:
    event = Event(TRUNCATED, about_agent(("default", "s1")), {"of": "term", "changes": "7"})

    assert event.log_fields() == {"event": "truncated", "of": "term", "changes": "7", "agent": "s1"}


def test_combined_line_tells_agents_with_equal_names_apart() -> None:
    agents = tuple(map(about_agent, [("lab", "s1"), ("prod", "s1"), ("prod", "s2")]))

    fields = Event(AgentChange.RESTARTED, agents[0], combined=agents).log_fields()

    assert fields == {"event": "restarted", "agents": "3", "names": "lab/s1,prod/s1,s2"}
