"""The reports on agents and clusters."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.cluster import cluster_states
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.report import (
    build_report,
    clusters_with_quorum,
    source_ages,
    summarize,
    verdict_details,
)
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import to_dict
from tests.support.answers import agent
from tests.support.fleets import AT, THRESHOLDS, after_poll, client, cluster, dead, judge_fleet, leaderless

EXPIRED = Failure(FailureReason.TLS, "certificate has expired")

FLEET = {**cluster(3), "s2": leaderless(cluster(3)["s2"]), "c1": client()}
JUDGED = judge_fleet(FLEET)


@pytest.mark.parametrize("question", Question)
@pytest.mark.parametrize("name", FLEET)
def test_report_has_verdict_details_and_ages(name: str, question: Question) -> None:
    judged, report = JUDGED[name], build_report(JUDGED[name], question, AT)
    verdict = judged.verdicts[question]

    assert (report.name, report.ok, report.reason) == (name, verdict.ok, verdict.reason)
    assert (report.message, report.remedy) == (verdict.message, verdict.remedy)
    assert (report.details, report.ages) == (
        verdict_details(judged, question),
        source_ages(judged, question, AT),
    )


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
    assert build_report(judge_fleet({"s1": snapshot})["s1"], question, AT).failure == failure


def test_own_remedy_is_in_the_object_and_in_the_summary() -> None:
    verdict = Verdict(Question.READY, VerdictReason.NO_LEADER, "Any message.", Remedy("Renew it."))
    exact = build_report(JUDGED["s1"], Question.READY, AT, verdict)

    assert to_dict(exact)["remedy"] == summarize(Question.READY, 1, 0, [exact])["remedy"] == "Renew it."


def test_clusters_of_clients_are_reported_only_if_no_cluster_has_servers() -> None:
    judged_agents = judge_fleet({**cluster(3), "c1": client(region="eu"), "c2": client("c2", region="us")})
    with_servers, *with_clients = cluster_states([*judged_agents.values()], {"default"}, AT, THRESHOLDS)

    assert clusters_with_quorum([with_servers, *with_clients]) == [with_servers]
    assert [each.region for each in clusters_with_quorum(with_clients)] == ["eu", "us"]
