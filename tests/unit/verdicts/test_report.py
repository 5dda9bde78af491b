"""Reports and summaries."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.reports.remedy import Remedy
from nomad_exporter.verdicts.details import source_ages, verdict_details
from nomad_exporter.verdicts.json_output import clusters_to_dict, summarize, to_dict
from nomad_exporter.verdicts.reasons import VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.verdicts.report import Report, build_report, check_state
from nomad_exporter.verdicts.verdict import Verdict
from tests.support.answers import agent
from tests.support.fleets import AT, after_poll, client, cluster, dead, evaluate_fleet, leaderless

EXPIRED = Failure(FailureReason.TLS, "certificate has expired")

FLEET = {**cluster(3), "s2": leaderless(cluster(3)["s2"]), "c1": client()}
EVALUATIONS = evaluate_fleet(FLEET)


def failing(agent: str, reason: VerdictReason = VerdictReason.NO_LEADER, failure: str = "") -> Report:
    verdict = Verdict(Question.READY, reason, "Any message.")
    return Report(
        agent, verdict, check_state(verdict, True), labels={"agent": agent}, details={}, ages={}, failure=failure
    )


@pytest.mark.parametrize("question", Question)
@pytest.mark.parametrize("name", FLEET)
def test_report_has_verdict_details_and_ages(name: str, question: Question) -> None:
    evaluation, report = EVALUATIONS[name], build_report(EVALUATIONS[name], question, AT)

    assert (report.name, report.verdict) == (name, evaluation.verdicts[question])
    assert (report.details, report.ages) == (
        verdict_details(evaluation, question),
        source_ages(evaluation, question, AT),
    )


def test_to_dict_has_remedy_and_rounds_ages_to_milliseconds() -> None:
    verdict = Verdict(Question.LIVE, VerdictReason.OK, "Any message.")
    report = Report(
        "s1", verdict, check_state(verdict, True), labels={"agent": "s1"}, details={"voters": 3}, ages={"self": 0.12345}
    )

    assert json.loads(json.dumps(to_dict(report))) == {
        "ok": True,
        "agent": "s1",
        "reason": "ok",
        "message": "Any message.",
        "remedy": "None.",
        "details": {"voters": 3},
        "ages": {"self": 0.123},
    }


@pytest.mark.parametrize(
    ("snapshot", "question", "failure"),
    [
        pytest.param(cluster(1)["s1"], Question.READY, "", id="ready"),
        pytest.param(dead(cluster(1)["s1"]), Question.READY, "connection refused", id="unresponsive"),
        pytest.param(after_poll(Snapshot(agent("s1")), HEALTH, EXPIRED), Question.READY, str(EXPIRED), id="TLS"),
        pytest.param(dead(cluster(1)["s1"]), Question.LIVE, "", id="below the failure threshold"),
        pytest.param(dead(dead(dead(cluster(1)["s1"]))), Question.LIVE, "connection refused", id="not live"),
        pytest.param(after_poll(leaderless(cluster(1)["s1"]), SELF, EXPIRED), Question.READY, "", id="no leader"),
    ],
)
def test_report_names_the_poll_failure_behind_the_verdict(snapshot: Snapshot, question: Question, failure: str) -> None:
    assert build_report(evaluate_fleet({"s1": snapshot})["s1"], question, AT).failure == failure


def test_own_remedy_is_in_the_object_and_in_the_summary() -> None:
    exact = failing("s1")._replace(verdict=replace(failing("s1").verdict, own_remedy=Remedy("Renew it.")))

    assert to_dict(exact)["remedy"] == summarize(Question.READY, 1, 0, [exact])["remedy"] == "Renew it."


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
