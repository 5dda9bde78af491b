"""The alerts over time: when the exporter calls them due, and when it may end those of another exporter."""

from dataclasses import replace

import pytest

from nomad_exporter.nodes.read.node import Node
from nomad_exporter.problems.alerts.lifecycle import ENDED_SECONDS, SETTLE_SECONDS
from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About
from nomad_exporter.problems.record.exported import SETTLE
from tests.support.situations import situation_of, with_dead
from tests.unit.problems.alerts.runs import BLIND, HEALTHY, ONE_DEAD, STEP, TWO_DEAD, Run, problem, settled


def test_new_exporter_judges_nothing_until_it_has_looked_for_old_faults():
    run = Run().see(HEALTHY, SETTLE_SECONDS - STEP)

    assert run.judged == set()
    assert {"NomadQuorumLost", "NomadAgentNotLive"} <= run.see(HEALTHY, STEP).judged


def test_what_is_not_read_is_not_judged():
    assert settled().judged.isdisjoint({"NomadNodeDown", "NomadJobDown"})


def test_alert_lasts_from_the_confirmation_to_the_all_clear():
    run = settled()

    assert run.see(ONE_DEAD, REBOOT).due == {}
    assert run.see(ONE_DEAD, STEP).due == {"NomadAgentNotLive": run.now.wall}
    assert run.see(HEALTHY, SETTLE).due == {"NomadAgentNotLive": run.now.wall}
    assert run.see(HEALTHY, STEP).due == {}


def test_new_exporter_does_not_add_up_short_outages():
    run = Run()
    for _ in range(5):
        run.see(TWO_DEAD, STEP).see(HEALTHY, 2 * STEP)

    assert "NomadNoLeader" not in {*run.due, *run.held_back}
    assert "NomadNoLeader" in run.see(TWO_DEAD, Kind.NO_LEADER.value.wait + STEP).held_back


def test_series_of_an_ended_alert_is_zero_for_a_while():
    run = settled().see(ONE_DEAD, REBOOT + STEP)
    [line] = run.due_lines
    series = line.rpartition(" ")[0]

    assert run.see(HEALTHY, SETTLE + ENDED_SECONDS).due_lines == [f"{series} 0"]
    assert run.see(HEALTHY, STEP).due_lines == []


def test_only_a_fault_that_is_older_than_the_exporter_leaves_a_doubt_while_it_waits():
    restarted = Run().see(ONE_DEAD, REBOOT)

    assert "NomadAgentNotLive" in settled().see(ONE_DEAD, REBOOT).judged
    assert "NomadAgentNotLive" not in restarted.judged
    assert "NomadAgentNotLive" in restarted.see(ONE_DEAD, STEP).judged


def test_blind_exporter_keeps_an_alert_with_the_time_of_its_last_look():
    run = settled().see(TWO_DEAD, 60)
    last_look = run.now.wall

    assert run.see(BLIND, 900).due == {"NomadQuorumLost": last_look}
    assert "NomadQuorumLost" not in run.judged


def test_second_server_that_blinks_pages_nobody_although_the_first_is_confirmed_dead():
    run = settled().see(ONE_DEAD, 300)

    assert run.see(TWO_DEAD, 30).due.keys() == {"NomadAgentNotLive"}
    assert "NomadQuorumLost" in run.see(TWO_DEAD, STEP).due


def test_unnamed_voters_that_are_missing_at_the_start_are_told_almost_as_soon_as_a_dead_server():
    unnamed = problem(Kind.VOTERS_MISSING, own_wait=REBOOT)

    assert "NomadVotersMissing" in Run().see(HEALTHY, 240 + STEP, unnamed).due
    assert "NomadVotersMissing" not in Run().see(HEALTHY, 240 + STEP, problem(Kind.VOTERS_MISSING)).due


def test_implied_problem_has_its_alert_without_being_listed():
    run = settled().see(ONE_DEAD, 1200 + STEP, problem(Kind.VOTERS_MISSING, is_implied=True))

    assert "NomadVotersMissing" in run.held_back
    assert Kind.VOTERS_MISSING not in {listed.kind for listed in run.record.problems}


@pytest.mark.parametrize("kind", [Kind.NODE_ID_SHARED, Kind.DISCOVERY_IGNORED], ids=lambda kind: kind.label)
def test_problem_without_an_alert_of_its_own_is_still_told(kind):
    [line] = settled().see(HEALTHY, 600 + STEP, problem(kind)).due_lines

    assert 'alert="NomadOtherProblem"' in line
    assert f'kind="{kind.label}"' in line


@pytest.mark.ci
def test_vague_problem_is_told_only_while_no_alert_about_the_servers_explains_it():
    unread = problem(Kind.NODES_UNREAD)

    assert "NomadOtherProblem" in settled().see(HEALTHY, 900, unread).due
    assert "NomadOtherProblem" not in settled().see(ONE_DEAD, 900, unread).due
    assert "NomadOtherProblem" in settled().see(HEALTHY, 900, unread, problem(Kind.CERTIFICATE_EXPIRING)).due


def test_server_that_returns_just_before_the_quorum_shares_the_all_clear_of_the_others():
    def silent_agents():
        alerts = map(dict, run.alerts.due)
        return {labels["agent"] for labels in alerts if labels["alert"] == "NomadAgentNotLive"}

    run = settled().see(situation_of(with_dead("s1", "s2", "s3")), 300).see(TWO_DEAD, STEP)

    run.see(HEALTHY, SETTLE)
    assert silent_agents() == {"s1", "s2", "s3"}
    run.see(HEALTHY, STEP)
    assert silent_agents() == set()


def test_client_that_a_hanging_leader_calls_lost_has_no_alert():
    lost = problem(Kind.NODE_LOST, name="c1", about=About(node=Node("1", "c1")), is_confirmed=True)

    assert settled().see(HEALTHY, 300, lost).due.keys() == {"NomadNodeDown"}
    assert settled().see(HEALTHY, 300, lost, problem(Kind.LEADER_HANGS)).due.keys() == {"NomadLeaderHangs"}


def test_alert_keeps_its_labels_if_the_name_of_its_agent_becomes_known():
    nameless = problem(Kind.ACL_OFF, name="c1", about=About(member="0a1b2c3d"))
    run = settled().see(HEALTHY, 300, nameless)
    [labels] = run.alerts.due

    assert list(run.see(HEALTHY, STEP, replace(nameless, about=About(member="c1"))).alerts.due) == [labels]


@pytest.mark.parametrize(
    ("fault", "seconds", "expected"),
    [
        pytest.param(ONE_DEAD, 150, {"s3": False}, id="reboot"),
        pytest.param(TWO_DEAD, 150, {"s2": True, "s3": True}, id="named in the alert about the quorum"),
    ],
)
def test_ended_problem_knows_whether_an_alert_has_reported_it(fault, seconds, expected):
    record = Run().see(HEALTHY, 300).see(fault, seconds).see(HEALTHY, 15).record

    silent = [each for each in record.ended if each.problem.kind is Kind.AGENT_SILENT]
    assert {each.problem.name: each.may_have_notified for each in silent} == expected
    assert not any(each.problem.is_confirmed for each in silent)
