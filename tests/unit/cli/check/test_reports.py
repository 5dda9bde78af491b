"""The reports of a check: state, reason and message of each agent after a single poll."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.command import AGENT_QUESTIONS
from nomad_exporter.cli.check.failures import NO_TIME_REMEDY
from nomad_exporter.cli.check.polls import NOT_POLLED
from nomad_exporter.cli.check.reports import check, required_sources
from nomad_exporter.nomad.failures import FAILURE_REASONS, Failure, FailureReason
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF
from nomad_exporter.output.reports.report import CheckState
from tests.support.answers import GATEWAY, HEALTHY, REFUSED, agent, health
from tests.support.fleets import AT, NO_LEADER, after_poll, autopilot, client, cluster, self_answer
from tests.unit.cli.check.once import (
    ALL,
    DENIED,
    EXPIRED,
    ONCE,
    TIMED_OUT,
    UNREADABLE,
    UNRESOLVED,
    UNTRUSTED,
    failed,
    report_of,
    server,
    snapshots_of,
)


@pytest.mark.parametrize("question", AGENT_QUESTIONS)
def test_required_sources_depend_on_question(question: str) -> None:
    needed = {
        "live": {HEALTH},
        "health": {HEALTH},
        "ready": {HEALTH, SELF},
        "quorum": {HEALTH, SELF, MEMBERS},
    }[question]

    assert set(required_sources(question, Thresholds())) == needed
    assert set(required_sources(question, Thresholds(autopilot=True))) == needed | (
        {AUTOPILOT} if question == "quorum" else set()
    )


def test_different_leaders_conflict_at_once() -> None:
    other = server(2, agent_self=self_answer(2, ALL, leader=2))

    report = report_of("quorum", server(1), other, server(3))

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.CONFLICTING_VIEWS)


def test_details_and_ages_equal_those_of_path() -> None:
    report = report_of("quorum", *snapshots_of(cluster(3)))

    assert {
        "voters": 3,
        "healthy": 3,
        "quorum_size": 2,
        "failure_tolerance": 1,
    }.items() <= report.details.items()
    assert set(report.ages or ()) == {"poll", "health", "self", "members"}


def test_reports_keep_order_of_fleet() -> None:
    fleet = snapshots_of(cluster(3))

    assert [report.name for report in check("ready", fleet, ["s3", "s1"], AT, ONCE).reports] == ["s1", "s3"]


def test_check_uses_configured_thresholds() -> None:
    late = client(numbers={"client.heartbeat_ttl": 12.0, "client.last_heartbeat": 25.0})

    assert report_of("ready", late).reason is VerdictReason.SERVERS_UNREACHABLE
    assert report_of("ready", late, thresholds=replace(ONCE, heartbeat_grace=60.0)).state is CheckState.OK


# Statuses.


@pytest.mark.parametrize("question", AGENT_QUESTIONS)
def test_healthy_cluster_is_ok_for_every_question(question: str) -> None:
    report = report_of(question, server(1), server(2), server(3))

    assert (report.state, report.reason) == (CheckState.OK, VerdictReason.OK)


FAILURES = {
    "name not resolved": (UNRESOLVED, CheckState.UNKNOWN),
    "proxy": (Failure(FailureReason.PROXY, "any detail"), CheckState.UNKNOWN),
    "credential file": (UNREADABLE, CheckState.UNKNOWN),
    "token": (DENIED, CheckState.UNKNOWN),
    "unknown CA": (UNTRUSTED, CheckState.UNKNOWN),
    "expired client certificate": (replace(EXPIRED, is_client_certificate=True), CheckState.UNKNOWN),
    "not polled": (NOT_POLLED, CheckState.UNKNOWN),
    "refused": (REFUSED, CheckState.CRITICAL),
    "reset": (Failure(FailureReason.RESET, "connection closed"), CheckState.CRITICAL),
    "timeout": (TIMED_OUT, CheckState.CRITICAL),
    "no route": (Failure(FailureReason.UNREACHABLE, "any detail"), CheckState.CRITICAL),
    "gateway": (GATEWAY, CheckState.CRITICAL),
    "expired certificate of the agent": (EXPIRED, CheckState.CRITICAL),
    "not Nomad": (Failure(FailureReason.DECODE, "any detail"), CheckState.CRITICAL),
}
"""The state of an agent by the failure of its polls."""


@pytest.mark.parametrize(("failure", "state"), FAILURES.values(), ids=FAILURES)
@pytest.mark.parametrize("question", ["ready", "quorum", "health"])
def test_failure_has_one_state_for_every_question(question: str, failure: Failure, state: CheckState) -> None:
    report = report_of(question, failed(1, failure), server(2), server(3))

    assert report.state is state
    assert describe_failure(failure) in report.message


@pytest.mark.parametrize(("failure", "state"), FAILURES.values(), ids=FAILURES)
def test_every_response_of_nomad_is_live(failure: Failure, state: CheckState) -> None:
    expected = CheckState.OK if failure.proves_life else CheckState.UNKNOWN if failure.is_foreign else state

    assert report_of("live", failed(1, failure)).state is expected


@pytest.mark.parametrize("question", AGENT_QUESTIONS)
@pytest.mark.parametrize(
    ("failure", "questions_with_yes"),
    [
        pytest.param(UNRESOLVED, set(), id="dns"),
        pytest.param(UNREADABLE, set(), id="credentials"),
        # An agent that rejects a token, or that shows a certificate, is live.
        pytest.param(DENIED, {"live"}, id="unauthorized"),
        pytest.param(UNTRUSTED, {"live"}, id="tls"),
    ],
)
def test_remedy_of_failed_poll_is_that_of_failure(
    question: str, failure: Failure, questions_with_yes: set[str]
) -> None:
    report = report_of(question, failed(1, failure))

    if question in questions_with_yes:
        assert report.reason is VerdictReason.OK
    else:
        assert (report.ok, str(report.remedy)) == (False, FAILURE_REASONS[failure.reason].remedy)


@pytest.mark.parametrize("question", AGENT_QUESTIONS)
@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param([failed(1, REFUSED)], id="dead"),
        pytest.param([server(1)], id="one of three servers"),
        pytest.param([server(1), failed(2, REFUSED), failed(3, REFUSED)], id="one of three servers responds"),
        pytest.param([server(1), server(2), server(3, health({Role.SERVER: NO_LEADER}))], id="one without a leader"),
        pytest.param([server(number, health({Role.SERVER: NO_LEADER})) for number in (1, 2, 3)], id="no leader"),
        pytest.param([server(1, health({Role.SERVER: Check(ok=False, message="disk full")}))], id="unhealthy"),
    ],
)
def test_message_does_not_repeat_the_reason(question: str, fleet: list[Snapshot]) -> None:
    result = check(question, fleet, [], AT, ONCE)
    for report in (*result.agents, *result.clusters):
        repeated = str(report.reason).replace("_", " ")
        assert repeated == "ok" or not report.message.lower().startswith(repeated)
        assert f"{repeated}:" not in report.message


@pytest.mark.parametrize("question", AGENT_QUESTIONS)
def test_agent_that_was_not_polled_is_unknown(question: str) -> None:
    report = report_of(question, failed(1, NOT_POLLED), server(2), server(3))

    assert report.state is CheckState.UNKNOWN
    assert "not polled" in report.message
    assert report.remedy == NO_TIME_REMEDY


def test_dead_agent_is_critical_even_if_self_was_not_polled() -> None:
    report = report_of("ready", server(1, REFUSED, agent_self=NOT_POLLED))

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.UNRESPONSIVE)


def test_voter_that_was_not_polled_makes_quorum_unknown() -> None:
    report = report_of("quorum", server(1), server(2), failed(3, NOT_POLLED))

    assert (report.state, report.reason) == (CheckState.UNKNOWN, VerdictReason.INSUFFICIENT_EVIDENCE)


def test_ready_is_unknown_if_self_is_denied() -> None:
    report = report_of("ready", server(1, agent_self=DENIED))

    assert (report.state, report.reason) == (CheckState.UNKNOWN, VerdictReason.POLL_ERROR)


def test_unhealthy_server_is_critical_even_if_self_is_denied() -> None:
    report = report_of("ready", server(1, health({Role.SERVER: NO_LEADER}), agent_self=DENIED))

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.NO_LEADER)


def test_one_dead_server_of_three_makes_quorum_critical() -> None:
    report = report_of("quorum", server(1), server(2), failed(3, REFUSED))

    assert report.state is CheckState.CRITICAL
    assert "refused" in report.message


def test_evidence_source_that_denies_access_makes_quorum_unknown() -> None:
    report = report_of("quorum", server(1), server(2), failed(3, DENIED))

    assert (report.state, report.reason) == (CheckState.UNKNOWN, VerdictReason.INSUFFICIENT_EVIDENCE)
    assert report.message.endswith(f"Not reporting: s3 ({DENIED}).")


def test_quorum_is_unknown_if_members_are_denied() -> None:
    report = report_of("quorum", *(server(number, members=DENIED) for number in (1, 2, 3)))

    assert (report.state, report.reason) == (CheckState.UNKNOWN, VerdictReason.INSUFFICIENT_EVIDENCE)


def test_message_names_each_failure_once() -> None:
    fleet = [server(1), *(failed(number, TIMED_OUT) for number in (2, 3)), failed(4, REFUSED)]

    message = report_of("quorum", *fleet).message

    assert message.endswith("Not reporting: s2, s3 (no complete response within 4s), s4 (connection refused).")


def test_dead_agent_has_the_failure_once_and_its_remedy() -> None:
    report = report_of("quorum", *(failed(number, REFUSED) for number in (1, 2, 3)))

    assert report.message.endswith(" /v1/agent/self (connection refused).")
    assert report.message.count("connection refused") == 1
    assert str(report.remedy) == FAILURE_REASONS[FailureReason.REFUSED].remedy


def test_dead_agent_outweighs_a_rejected_token() -> None:
    assert report_of("quorum", server(1), failed(2, DENIED), failed(3, REFUSED)).state is CheckState.CRITICAL


def test_denied_access_is_irrelevant_if_evidence_suffices() -> None:
    four_of_five = snapshots_of(cluster(5))[:4]

    report = report_of("quorum", *four_of_five, failed(5, DENIED))

    assert (report.state, report.reason) == (CheckState.OK, VerdictReason.OK)


@pytest.mark.parametrize(
    "thresholds",
    [
        pytest.param(replace(ONCE, trust_gossip=True), id="trusting gossip"),
        pytest.param(replace(ONCE, autopilot=True), id="trusting autopilot"),
    ],
)
def test_dead_server_is_not_healthy_before_gossip_notices(thresholds: Thresholds) -> None:
    reporting = [after_poll(server(number), AUTOPILOT, autopilot(1, 2, 3)) for number in (1, 2)]

    before = report_of("quorum", *reporting, thresholds=thresholds)
    report = report_of("quorum", *reporting, failed(3, REFUSED), thresholds=thresholds)

    assert before.state is CheckState.OK
    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.INSUFFICIENT_EVIDENCE)
    assert report.message.endswith("Not reporting: s3 (connection refused).")


def test_dead_client_is_irrelevant_if_every_voter_responds() -> None:
    trusting = replace(ONCE, trust_gossip=True, autopilot=False)

    report = report_of("quorum", server(1), server(2), server(3), failed(4, REFUSED), thresholds=trusting)

    assert report.state is CheckState.OK
    assert "refused" not in report.message


def test_client_may_be_stopped() -> None:
    report = report_of("quorum", client())

    assert (report.state, report.reason) == (CheckState.OK, VerdictReason.NOT_A_VOTER)


def test_health_message_quotes_nomad() -> None:
    both = health({Role.SERVER: NO_LEADER, Role.CLIENT: HEALTHY})
    report = report_of("health", after_poll(Snapshot(agent("s1")), HEALTH, both))

    assert (report.state, report.reason) == (CheckState.CRITICAL, VerdictReason.UNHEALTHY)
    assert report.message == "Nomad reports client: ok; server: no leader."
    assert report.details == {"server_health": "no leader", "client_health": "ok"}
