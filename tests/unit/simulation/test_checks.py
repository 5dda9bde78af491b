"""The whole exporter against the service checks of the simulator, in simulated time."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from nomad_exporter.agents.failover import FAILOVER_SECONDS
from nomad_sim.api.jobs.endpoints import CLIENT_ALLOCATION_PREFIX
from nomad_sim.api.jobs.task_states import SECRET
from nomad_sim.model.jobs.catalogue import API, PAYMENTS, WEB
from nomad_sim.model.jobs.specs import Spec
from tests.simulation.jobs import ClusterWithJobs, Watcher
from tests.support.sim_requests import JOB_READER

pytestmark = [
    pytest.mark.slow,  # A quarter of an hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

WEB_PROBE = "/health/jobs?job=web&namespace=default"
API_PROBE = "/health/jobs?job=api&namespace=default"

FAULT_SECONDS = 60.0
"""The time within which an exporter with the default interval sees that a check fails."""


@pytest.fixture
def world(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[ClusterWithJobs]:
    started = ClusterWithJobs(tmp_path, has_acl=getattr(request, "param", True))
    started.pass_time()
    yield started
    started.stop()


without_acls = pytest.mark.parametrize("world", [False], ids=["no ACLs"], indirect=True)


def tokens_for_clients(exporter: Watcher) -> set[str]:
    """Return the tokens of the requests that the servers have forwarded to clients."""
    return {answer.token for answer in exporter.answers if answer.path.startswith(CLIENT_ALLOCATION_PREFIX)}


def clients_of(world: ClusterWithJobs, spec: Spec) -> list[str]:
    return sorted(each.node_name for each in world.cluster.jobs_of("c1").job(spec.key).live)


def count(exporter: Watcher, kind: str, spec: Spec) -> list[float]:
    return exporter.metrics().values(f"nomad_job_allocations_{kind}_checks", nomad_job=spec.key.id)


def test_with_acls_no_client_gets_the_jobs_token_unless_the_flag_is_set(world: ClusterWithJobs) -> None:
    default = world.start_exporter(jobs_token=JOB_READER)
    with_flag = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
    world.inject("fail-checks")
    world.pass_time(FAULT_SECONDS)

    assert tokens_for_clients(default) == set()
    assert default.probe(WEB_PROBE) == (200, "ok")
    assert "checks are not monitored" in default.get(WEB_PROBE)[1]
    assert default.metrics().values("nomad_cluster_checks_monitored", provider="nomad") == [0]
    assert tokens_for_clients(with_flag) == {JOB_READER}
    assert with_flag.probe(WEB_PROBE) == (503, "checks_failing")


@pytest.mark.ci
@without_acls
def test_without_acls_checks_are_read_without_the_jobs_token(world: ClusterWithJobs) -> None:
    default = world.start_exporter(token="", jobs_token=JOB_READER)
    switched_off = world.start_exporter(token="", nomad_checks=False)
    world.inject("fail-checks")
    world.pass_time(FAULT_SECONDS)

    assert tokens_for_clients(default) == {""}
    assert default.probe(WEB_PROBE) == (503, "checks_failing")
    assert tokens_for_clients(switched_off) == set()
    assert switched_off.probe(WEB_PROBE) == (200, "ok")


def test_one_failing_allocation_degrades_its_job_until_it_answers_again(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
    world.pass_time()
    world.inject("fail-one-check")
    world.pass_time(FAULT_SECONDS)
    assert exporter.metrics().values("nomad_job_state", nomad_job="web", condition="degraded") == [1]
    assert count(exporter, "failing", WEB) == [1]

    world.inject("repair")
    world.pass_time()
    assert exporter.probe(WEB_PROBE) == (200, "ok")
    assert count(exporter, "failing", WEB) == [0]


@pytest.mark.ci
def test_frozen_client_makes_only_its_own_allocations_unknown(world: ClusterWithJobs) -> None:
    # The allocations of a frozen client count as running only until the grace for its heartbeats ends.
    world.cluster.world.timing = replace(world.cluster.world.timing, heartbeat_grace=600.0)
    exporter = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
    world.inject("deploy")
    world.pass_time(FAILOVER_SECONDS + 30)  # Under a new leader, the whole job of a silent client would be unknown.
    assert (clients_of(world, WEB), clients_of(world, API)) == (["c1"] * 3, ["c1", "c2"])

    world.cluster.pause("c2")
    world.pass_time(FAULT_SECONDS)
    assert (count(exporter, "unknown", WEB), count(exporter, "unknown", API)) == ([0], [1])
    assert exporter.probe(WEB_PROBE) == (200, "ok")
    assert exporter.probe(API_PROBE) == (503, "checks_unknown")

    world.inject("crash-all", "fail-checks")
    world.pass_time(FAULT_SECONDS)
    states = [exporter.states()[str(spec.key)] for spec in (API, WEB, PAYMENTS)]
    assert states == ["running", "checks_failing", "given_up"]


@pytest.mark.ci
def test_nothing_shows_the_output_of_a_check(world: ClusterWithJobs, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    exporter = world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
    world.inject("fail-checks", "hang-prestart")
    world.pass_time(2 * FAULT_SECONDS)
    targets = ("/", "/metrics", "/health/jobs", WEB_PROBE, API_PROBE)
    shown = "".join((caplog.text, *(exporter.get(target)[1] for target in targets)))

    assert (count(exporter, "failing", WEB), count(exporter, "failing", API)) == ([3], [1])
    assert "storefront" in shown
    assert [text for text in (SECRET, "postgres://", "dial tcp") if text in shown] == []
    assert "storefront" not in exporter.get("/metrics")[1]
