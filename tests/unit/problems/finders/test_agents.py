"""The problems of single agents."""

from __future__ import annotations

import re

from msgspec.structs import replace

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, VerdictReason
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureReason
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF
from nomad_exporter.problems.finders.agents import problems_of_agents, with_failed_polls
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Since
from nomad_exporter.problems.situation.situation import situation_of_agents
from tests.support.pages import NOW, app_state_of, failed, recorded, store_of

SERVER = [recorded(source, "2.0.5/healthy/s1-follower") for source in (HEALTH, SELF, MEMBERS)]
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]
DEAD = [failed(HEALTH)] * 3


def problems(*readings):
    """Return the problems of an agent with these readings, five seconds later."""
    store = store_of(*readings)
    situation = situation_of_agents(app_state_of(store), store.entries(), NOW + 5.0)
    found = with_failed_polls(list(problems_of_agents(situation)), situation)
    return [problem for problem in found if not problem.is_implied]


def test_healthy_agent_has_no_problem():
    assert problems(*CLIENT) == []


def test_dead_agent_is_one_problem_whichever_verdicts_and_polls_show_it():
    [not_ready] = problems(*SERVER, failed(HEALTH))
    [not_live] = problems(*SERVER, *DEAD, failed(SELF))

    for problem in (not_ready, not_live):
        assert (problem.kind, problem.reason, problem.since) == (Kind.AGENT_SILENT, "unresponsive", Since(NOW.wall))
        assert problem.remedy.advice == VERDICT_REASONS[VerdictReason.UNRESPONSIVE].remedy
        assert "connection refused" in problem.message


def test_agent_that_has_never_answered_may_have_a_wrong_address():
    [problem] = problems(*DEAD)

    assert re.fullmatch(r"Cannot reach Nomad at http://\S+ \(connection refused\)\.", problem.message)
    assert problem.remedy.advice == FAILURE_REASONS[FailureReason.REFUSED].remedy


def test_client_that_answers_only_health_is_silent_since_its_last_other_answer():
    later = NOW + 300.0
    no_answer = failed(SELF, FailureReason.RESET, "closed")
    store = store_of(*CLIENT, replace(no_answer, began=later), replace(CLIENT[0], began=later))

    [problem] = problems_of_agents(situation_of_agents(app_state_of(store), store.entries(), later))

    assert (problem.kind, problem.since) == (Kind.CLIENT_SILENT, Since(NOW.wall))


def test_poll_error_is_named_by_the_failed_poll():
    [problem] = problems(*(failed(source, FailureReason.UNAUTHORIZED, "HTTP 403") for source in (HEALTH, SELF)))

    assert (problem.state, problem.reason) == ("unknown", FailureReason.UNAUTHORIZED)
    assert "HTTP 403" in problem.message
    assert problem.remedy.advice.startswith(FAILURE_REASONS[FailureReason.UNAUTHORIZED].remedy)


def test_failed_poll_of_a_ready_agent_is_a_notice():
    [problem] = problems(*SERVER, failed(AUTOPILOT, FailureReason.UNAUTHORIZED, "HTTP 403"))

    assert (problem.state, problem.message) == ("notice", "Poll of autopilot failed (HTTP 403).")
    assert problem.remedy.advice == FAILURE_REASONS[FailureReason.UNAUTHORIZED].remedy


def test_different_failures_are_all_named():
    found = problems(failed(HEALTH, FailureReason.TLS, "handshake"), failed(SELF, FailureReason.STATUS, "HTTP 500"))

    assert [problem.reason for problem in found] == [FailureReason.TLS, FailureReason.STATUS]
