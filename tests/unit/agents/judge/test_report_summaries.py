"""Summaries of the reports on several agents or clusters."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.agents.judge.report import clusters_to_dict, summarize
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report


def failing(agent: str, reason: VerdictReason = VerdictReason.NO_LEADER, failure: str = "") -> Report:
    remedy = Remedy(VERDICT_REASONS[reason].remedy)
    return Report(agent, CheckState.CRITICAL, reason, "Any message.", remedy, failure=failure)


def test_summary_is_ok_if_no_agent_is_failing() -> None:
    assert summarize(Question.READY, 3, 3, []) == {
        "ok": True,
        "reason": "ok",
        "message": "3 of 3 agents ready.",
        "remedy": "None.",
    }


@pytest.mark.parametrize("question", [*Question, "health"])
def test_summary_of_no_agents_is_not_ok(question: str) -> None:
    assert summarize(question, 0, 0, []) == {
        "ok": False,
        "reason": "not_discovered",
        "message": "No agent is known.",
        "remedy": VERDICT_REASONS[VerdictReason.NOT_DISCOVERED].remedy,
    }


def test_summary_of_no_clusters_is_not_ok() -> None:
    assert clusters_to_dict([]) == {
        "ok": False,
        "reason": "unknown",
        "message": "Do not stop a server: no cluster is known.",
        "remedy": VERDICT_REASONS[VerdictReason.UNKNOWN].remedy,
        "clusters": [],
    }


def test_summary_needs_a_failing_report_unless_all_agents_are_healthy() -> None:
    with pytest.raises(ValueError, match="failing must have a report"):
        summarize(Question.QUORUM, 3, 2, [])


def test_summary_has_reason_and_remedy_of_first_failing_agent() -> None:
    refused = failing("s1", VerdictReason.UNRESPONSIVE, "connection refused")

    assert summarize(Question.READY, 3, 1, [failing("s2"), refused]) == {
        "ok": False,
        "reason": "no_leader",
        "message": "1 of 3 agents ready. Not ready: s2 (no_leader), s1 (connection refused).",
        "remedy": VERDICT_REASONS[VerdictReason.NO_LEADER].remedy,
    }


@pytest.mark.parametrize(
    ("question", "healthy", "message"),
    [
        ("live", 2, "2 of 3 agents live. Not live: s1 (no_leader)."),
        ("ready", 2, "2 of 3 agents ready. Not ready: s1 (no_leader)."),
        ("quorum", 2, "2 of 3 agents safe to stop, one at a time. Not safe to stop: s1 (no_leader)."),
        ("quorum", 1, "1 of 3 agents safe to stop. Not safe to stop: s1 (no_leader) and 1 more."),
        ("health", 2, "2 of 3 agents healthy. Not healthy: s1 (no_leader)."),
    ],
)
def test_summary_names_the_condition(question: str, healthy: int, message: str) -> None:
    assert summarize(question, 3, healthy, [failing("s1")])["message"] == message


def test_summary_names_five_failing_agents_at_most() -> None:
    reports = [failing(f"c{number}", failure="timeout") for number in range(1, 8)]
    message = summarize(Question.LIVE, 20, 3, reports)["message"]

    named = ", ".join(f"c{number} (timeout)" for number in range(1, 6))
    assert message == f"3 of 20 agents live. Not live: {named} and 12 more."
