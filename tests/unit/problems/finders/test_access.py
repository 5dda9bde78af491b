"""The problems of tokens and ACLs."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.token_validity import Validity
from nomad_exporter.problems.finders.access import RENEW_IN_NOMAD_JOB
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.regions.reader import Receipt
from tests.support.fleets import AT, THRESHOLDS, after_poll, client, cluster, dead, reading
from tests.support.situations import problems_of

HOUR = 3600.0
DAY = 24 * HOUR


def with_c1(**fields):
    return {**cluster(3), "c1": structs.replace(client(), **fields)}


def token(left, lifetime):
    return Validity(AT.wall + left - lifetime, AT.wall + left)


def with_acls(snapshot, *, is_enabled):
    return after_poll(snapshot, SELF, replace(snapshot[SELF].answer, acl_enabled=is_enabled))


@pytest.mark.parametrize(
    ("left", "lifetime", "is_problem"),
    [(0.4 * HOUR, HOUR, False), (0.1 * HOUR, HOUR, True), (8 * DAY, 365 * DAY, False), (6 * DAY, 365 * DAY, True)],
)
def test_token_needs_renewal_by_its_lifetime(left, lifetime, is_problem):
    fleet = {name: structs.replace(agent, token=token(left, lifetime)) for name, agent in with_c1().items()}

    assert [problem.kind for problem in problems_of(fleet)] == [Kind.TOKEN_EXPIRING] * is_problem


def test_old_token_of_a_dead_agent_is_no_problem():
    fleet = with_c1(token=token(-HOUR, HOUR))

    assert [problem.kind for problem in problems_of(fleet | {"c1": dead(fleet["c1"])})] == [Kind.CLIENT_SILENT]


def test_jobs_token_needs_renewal():
    fleet = cluster(3)
    read = structs.replace(reading(JOBS, Receipt((), {})), token=token(HOUR, 30 * DAY))

    [problem] = problems_of(fleet | {"s1": fleet["s1"].after(read)})

    assert problem.kind is Kind.JOBS_TOKEN_EXPIRING
    assert RENEW_IN_NOMAD_JOB in problem.remedy.advice


def test_remedy_for_an_expiring_token_reschedules_a_nomad_job():
    [problem] = problems_of(with_c1(token=token(HOUR, 30 * DAY)))

    assert "nomad job restart -reschedule" in problem.remedy.advice


@pytest.mark.parametrize(("have_servers_acls", "names"), [(True, ["c1", "c2"]), (False, [])])
def test_agents_without_acls_are_a_problem_only_beside_one_with_acls(have_servers_acls, names):
    fleet = {name: with_acls(server, is_enabled=have_servers_acls) for name, server in cluster(3).items()}
    fleet |= {name: with_acls(client(name), is_enabled=False) for name in ("c1", "c2")}

    assert [problem.name for problem in problems_of(fleet)] == names


def test_healthy_client_with_an_expiring_token_is_inspected():
    fleet = [client("c1"), client("c2"), structs.replace(client("c3"), token=token(1, HOUR))]

    to_inspect = next_state(FleetState(), fleet, {"default"}, AT, THRESHOLDS).to_inspect

    assert {snapshot.agent.name for snapshot in to_inspect.snapshots} == {"c1", "c3"}
