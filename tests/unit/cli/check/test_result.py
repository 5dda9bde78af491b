"""The output of a check: lines, JSON, and the state of all agents together."""

from __future__ import annotations

import json
from itertools import product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, VerdictReason
from nomad_exporter.cli.check.result import CommandResult, format_json, format_text
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

MESSAGES = {
    CheckState.OK: "The server can do its work.",
    CheckState.CRITICAL: "Any message about a fault.",
    CheckState.WARNING: "Any message about a fault.",
    CheckState.UNKNOWN: "Any message about a failed poll.",
}
REASONS = {CheckState.OK: VerdictReason.OK, CheckState.UNKNOWN: VerdictReason.POLL_ERROR}


def report(agent: str, state: CheckState, message: str = "") -> Report:
    reason = REASONS.get(state, VerdictReason.NO_LEADER)
    return Report(
        agent,
        state,
        reason,
        message or MESSAGES[state],
        Remedy(VERDICT_REASONS[reason].remedy),
        labels={"agent": agent},
        details={"voters": 3},
        ages={"poll": 0.12345},
    )


def format_lines(question: str, agents: list[Report]) -> str:
    return format_text(question, CommandResult(agents))


def test_line_of_ok_agent_has_no_reason() -> None:
    assert format_lines("ready", [report("s1", CheckState.OK)]) == "OK s1 ready: The server can do its work."


def test_line_has_reason_before_message() -> None:
    line, _ = format_lines("ready", [report("s2", CheckState.CRITICAL)]).splitlines()

    assert line == "CRITICAL s2 ready: no_leader: Any message about a fault."


def test_first_line_is_the_worst() -> None:
    lines = format_lines("ready", [report(state.name.lower(), state) for state in CheckState]).splitlines()

    assert [line.split()[0] for line in lines[:4]] == ["CRITICAL", "UNKNOWN", "WARNING", "OK"]


def test_remedy_is_the_second_line() -> None:
    remedy = VERDICT_REASONS[VerdictReason.NO_LEADER].remedy

    assert format_lines("ready", [report("s2", CheckState.CRITICAL)]).splitlines()[1:] == [f"  Remedy: {remedy}"]


def test_remedy_is_that_of_the_report() -> None:
    exact = report("s2", CheckState.CRITICAL)._replace(remedy=Remedy("Renew it."))

    assert format_lines("ready", [exact]).endswith("\n  Remedy: Renew it.")


def test_remedies_follow_all_agents_once_each() -> None:
    failing = [report(f"s{number}", CheckState.CRITICAL) for number in range(1, 8)]
    lines = format_lines(
        "ready", [*failing, report("c1", CheckState.UNKNOWN), report("c2", CheckState.OK)]
    ).splitlines()

    assert [line.startswith("  ") for line in lines] == [False] * 9 + [True, True]
    assert lines[-2].startswith("  Remedy for s1, s2, s3, s4, s5 and 2 more: Ask on another server's machine")
    assert lines[-1].startswith("  Remedy for c1: ")


def quorum_report(agent: str, state: CheckState, **details: int) -> Report:
    found = report(agent, state)
    return found._replace(details=details)


def test_first_line_of_quorum_has_performance_data() -> None:
    failing = quorum_report("s1", CheckState.CRITICAL, voters=3, healthy=2, unhealthy=1, quorum_size=2)
    lines = format_lines("quorum", [failing, quorum_report("c1", CheckState.OK)]).splitlines()

    assert lines[0].endswith(" | voters=3 healthy=2 quorum_size=2")
    assert not [line for line in lines[1:] if "|" in line]


@pytest.mark.parametrize("question", ["live", "ready", "health"])
def test_other_questions_have_no_performance_data(question: str) -> None:
    assert "|" not in format_lines(question, [quorum_report("s1", CheckState.OK, voters=3, healthy=3, quorum_size=2)])


def test_agents_of_two_clusters_have_no_performance_data() -> None:
    reports = [quorum_report(f"s{voters}", CheckState.OK, voters=voters, healthy=3, quorum_size=2) for voters in (3, 4)]

    assert "|" not in format_lines("quorum", reports)


@pytest.mark.parametrize(
    ("name", "label"),
    [
        pytest.param("east", "east", id="plain"),
        pytest.param("it's", "it''s", id="quote"),
        pytest.param("a|b", "a/b", id="bar"),
        pytest.param("{env}", "{env}", id="braces"),
        pytest.param("a{", "a{", id="one brace"),
    ],
)
def test_performance_data_of_several_clusters_name_each_cluster(name: str, label: str) -> None:
    clusters = [quorum_report(f"{cluster}/global", CheckState.OK, voters=3) for cluster in (name, "west")]
    first_line = format_text("quorum", CommandResult([], clusters)).splitlines()[0]

    assert first_line.endswith(f" | '{label}/global voters'=3 'west/global voters'=3")


@given(st.text(), st.text())
def test_line_never_has_control_characters_or_bars(name: str, message: str) -> None:
    lines = format_lines("health", [report(name, CheckState.CRITICAL, message or "-")]).split("\n")

    assert [line.isprintable() for line in lines] == [True, True]
    assert not [line for line in lines if "|" in line]


@pytest.mark.parametrize(
    ("states", "worst"),
    [
        ((CheckState.OK, CheckState.OK), CheckState.OK),
        ((CheckState.OK, CheckState.WARNING), CheckState.WARNING),
        ((CheckState.WARNING, CheckState.UNKNOWN), CheckState.UNKNOWN),
        ((CheckState.UNKNOWN, CheckState.CRITICAL), CheckState.CRITICAL),
        ((CheckState.CRITICAL, CheckState.OK), CheckState.CRITICAL),
    ],
)
def test_worst_state_counts(states: tuple[CheckState, ...], worst: CheckState) -> None:
    reports = [report("s1", state) for state in states]

    assert CommandResult(reports).state is CommandResult(reports[::-1]).state is worst


def test_states_are_exit_codes_of_nagios() -> None:
    assert {state.name: int(state) for state in CheckState} == {"OK": 0, "WARNING": 1, "CRITICAL": 2, "UNKNOWN": 3}


def test_downgrade_changes_only_critical() -> None:
    result = CommandResult([report("s1", state) for state in CheckState]).downgraded()

    assert [downgraded.state for downgraded in result.reports] == [
        CheckState.OK,
        CheckState.WARNING,
        CheckState.WARNING,
        CheckState.UNKNOWN,
    ]


def test_json_of_one_agent_equals_json_of_path() -> None:
    result = json.loads(format_json("quorum", CommandResult([report("s1", CheckState.CRITICAL)])))

    assert result == {
        "verdict": "quorum",
        "ok": False,
        "state": "CRITICAL",
        "agent": "s1",
        "reason": "no_leader",
        "message": "Any message about a fault.",
        "remedy": VERDICT_REASONS[VerdictReason.NO_LEADER].remedy,
        "details": {"voters": 3},
        "ages": {"poll": 0.123},
    }


def test_json_of_several_agents_has_summary_and_each_agent() -> None:
    result = json.loads(
        format_json("ready", CommandResult([report("s1", CheckState.OK), report("s2", CheckState.CRITICAL)]))
    )

    assert (result["verdict"], result["ok"], result["state"], result["reason"]) == (
        "ready",
        False,
        "CRITICAL",
        "no_leader",
    )
    assert result["message"] == "1 of 2 agents ready. Not ready: s2 (no_leader)."
    assert [(agent["agent"], agent["ok"]) for agent in result["agents"]] == [("s1", True), ("s2", False)]


@pytest.mark.parametrize(("first", "second"), list(product(CheckState, CheckState)))
def test_several_agents_are_ok_only_together(first: CheckState, second: CheckState) -> None:
    result = json.loads(format_json("live", CommandResult([report("s1", first), report("s2", second)])))

    assert result["ok"] is (first is second is CheckState.OK)
