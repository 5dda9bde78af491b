"""Which problems call for a critical alert, and which are left over for ``NomadOtherProblem``."""

from dataclasses import replace

import pytest

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.kinds import REBOOT, Kind
from tests.support.fleets import behind_firewall
from tests.support.situations import situation_of
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, TWO_DEAD, problem, settled

OTHER = "NomadOtherProblem"
NOT_READY = problem(Kind.AGENT_NOT_READY, name="s2", reason=FailureReason.DECODE)


def paging_kinds(run):
    return {each.kind for each in run.record.problems if each.key in run.alerts.paging}


def test_only_the_problem_of_a_critical_alert_pages():
    assert paging_kinds(settled().see(ONE_DEAD, STEP)) == set()
    assert paging_kinds(settled().see(TWO_DEAD, STEP)) == {Kind.QUORUM_LOST}


def test_listed_problem_pages_for_the_failed_polls_that_it_implies():
    rejected = Failure(FailureReason.TLS, "unknown certificate authority")
    fleet = behind_firewall(1, 2, 3, failure=rejected)

    run = settled().see(situation_of(fleet), STEP)

    assert "NomadAllPollsFailing" in run.due
    assert paging_kinds(run) == {Kind.CLUSTER_UNKNOWN}


def test_other_problem_about_the_servers_does_not_explain_itself():
    degraded = problem(Kind.CLUSTER_DEGRADED)

    run = settled().see_twice(HEALTHY, 600, degraded).see(HEALTHY, STEP, degraded)

    assert run.due.keys() == {OTHER}


def test_alert_about_the_servers_explains_only_the_vague_problems_of_its_cluster():
    elsewhere = replace(problem(Kind.CLUSTER_UNKNOWN), region=RegionKey("other", "global"))
    run = settled().see_twice(ONE_DEAD, REBOOT)

    run.see_twice(ONE_DEAD, 600, problem(Kind.NODES_UNREAD), problem(Kind.NODE_ID_SHARED), elsewhere)

    assert run.values_of("kind", OTHER) == {"node_id_shared", "cluster_unknown"}


def test_alert_that_has_not_begun_explains_nothing():
    run = settled().see_twice(HEALTHY, 600, problem(Kind.NODES_UNREAD), problem(Kind.VOTERS_MISSING))

    assert (run.waiting, run.due.keys()) == ({"NomadVotersMissing"}, {OTHER})


@pytest.mark.parametrize(
    ("effect", "is_left_over"),
    [
        pytest.param(problem(Kind.POLL_FAILING, name="s2", cause=NOT_READY, is_implied=True), False, id="implied"),
        pytest.param(problem(Kind.NO_TOLERANCE, cause=NOT_READY), True, id="listed"),
    ],
)
def test_alert_about_an_effect_stands_for_its_cause_only_if_the_effect_is_implied(effect, is_left_over):
    run = settled().see_twice(HEALTHY, 600, NOT_READY, effect)

    assert (OTHER in run.due) is is_left_over
