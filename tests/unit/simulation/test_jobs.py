"""The whole exporter against the jobs of the simulator, in simulated time."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import pytest

from nomad_sim.api.acl import MONITORING
from nomad_sim.api.jobs.task_states import SECRET
from nomad_sim.model.jobs.catalogue import TOO_BIG
from tests.simulation.jobs import COUNTS_TOKEN, SHOP_TOKEN, ClusterWithJobs, Watcher
from tests.support.scraping import QUESTIONS
from tests.support.sim_requests import JOB_READER, MONITOR, UNKNOWN_TOKEN

pytestmark = [
    pytest.mark.slow,  # Half an hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

HEALTHY = {
    "default/api": "running",
    "default/backup": "succeeded",
    "default/log-shipper": "running",
    "default/transcode": "parameterized",
    "default/web": "running",
    "shop/cart": "running",
    "shop/migrate": "succeeded",
    "shop/payments": "running",
}

FIRST_RUN_SECONDS = 40.0
"""The time until the first run of backup has ended."""


class Situation(NamedTuple):
    """Faults of different jobs, the seconds until they show, and the states that differ from ``HEALTHY``."""

    faults: tuple[str, ...]
    seconds: float
    with_core: Mapping[str, str]
    """With list-jobs and read-job-scaling."""
    with_read_job: Mapping[str, str]
    """The states that differ from ``with_core``."""


SITUATIONS = {
    "allocations fail": Situation(
        ("crash-one", "crash-all", "fail-on-node", "fail-runs", "scale-to-zero", "deploy-unhealthy"),
        100.0,
        {
            "default/web": "partly_running",
            "shop/payments": "given_up",
            "default/backup": "failed",
            "shop/cart": "scaled_to_zero",
            "default/api": "unhealthy",
        },
        {"default/web": "crash_looping", "default/log-shipper": "missing_on_node", "default/api": "deployment_failed"},
    ),
    "tasks fail while their allocations run": Situation(
        ("crash-sidecar", "hang-prestart", "dispatch-failing"),
        100.0,
        {"default/api": "unhealthy", "default/transcode": "failed"},
        {"shop/cart": "crash_looping", "default/api": "deployment_failed"},
    ),
    "changes are undone": Situation(
        ("stop", "deploy-and-revert", "disable-schedule", "fail-batch"),
        115.0,
        # The summary of migrate has the completion of its first version and the failure of its second one.
        {"shop/cart": "stopped", "shop/migrate": "ended"},
        {"default/api": "rolled_back", "default/backup": "disabled", "shop/migrate": "failed"},
    ),
    "a canary and a run wait": Situation(
        ("deploy-canary", "hang-run"), 280.0, {}, {"default/api": "awaiting_promotion", "default/backup": "run_hangs"}
    ),
    "nothing is placed or launched": Situation(
        ("deploy-too-big", "miss-launches"), 220.0, {}, {"default/api": "unplaceable", "default/backup": "overdue"}
    ),
}


@pytest.fixture
def world(tmp_path: Path) -> Iterator[ClusterWithJobs]:
    started = ClusterWithJobs(tmp_path)
    started.pass_time(FIRST_RUN_SECONDS)
    yield started
    started.stop()


def failing_polls(exporter: Watcher) -> set[tuple[str, str]]:
    samples = exporter.metrics().samples.get("nomad_exporter_poll_failing", ())
    return {(labels["source"], labels["reason"]) for labels, value in samples if value}


def agent_verdicts(exporter: Watcher) -> set[int]:
    agents = exporter.metrics().agents
    assert len(agents) == 5
    return {exporter.get(f"/health/{question}?agent={agent}")[0] for agent in agents for question in QUESTIONS}


@pytest.mark.ci
@pytest.mark.parametrize("name", SITUATIONS)
def test_situation_has_its_states_whenever_the_exporter_starts(world: ClusterWithJobs, name: str) -> None:
    situation = SITUATIONS[name]
    core = {**HEALTHY, **situation.with_core}
    full = {**core, **situation.with_read_job}
    early = [world.start_exporter(COUNTS_TOKEN), world.start_exporter(jobs_token=JOB_READER)]
    world.pass_time()
    assert [exporter.states() for exporter in early] == [HEALTHY, HEALTHY]
    assert [exporter.probe("/health/jobs")[0] for exporter in early] == [200, 200]

    world.inject(*situation.faults)
    world.pass_time(situation.seconds)
    assert [exporter.states() for exporter in early] == [core, full]

    late = [world.start_exporter(COUNTS_TOKEN), world.start_exporter(jobs_token=JOB_READER)]
    world.pass_time(10.0)
    assert [exporter.states() for exporter in late] == [core, full]
    assert [exporter.probe("/health/jobs")[0] for exporter in (early[1], late[1])] == [503, 503]

    world.inject("repair")
    world.pass_time(95.0)
    assert [early[1].states(), late[1].states()] == [HEALTHY, HEALTHY]


@pytest.mark.ci
def test_normal_work_is_never_a_no(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER, jobs_interval="2s", timeout="1s")
    world.pass_time(10.0)
    world.inject("stop", "deploy-canary")
    seen = set()
    for second in range(60):
        if second == 20:
            world.inject("promote")
        world.pass_time(1.0)
        assert exporter.get("/health/jobs")[0] == 200, exporter.states()
        seen.add(exporter.states()["default/api"])

    assert seen == {"running", "deploying", "awaiting_promotion"}


@pytest.mark.ci
def test_jobs_recover_from_the_loss_of_all_clients(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER)
    for name in ("c1", "c2"):
        world.cluster.kill(name)
    world.pass_time(70.0)
    assert exporter.probe("/health/jobs?job=web&namespace=default") == (503, "unplaceable")
    assert exporter.probe("/health/jobs?job=log-shipper&namespace=default") == (503, "not_running")
    assert exporter.metrics().values("nomad_job_placement_failure", nomad_job="web", reason="no_nodes") == [1]

    for name in ("c1", "c2"):
        world.cluster.start(name)
    world.pass_time(60.0)
    assert exporter.states() == HEALTHY


def test_purged_job_leaves_nothing(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER, jobs_meta=["team"])
    world.cluster.jobs_of("c1").run(TOO_BIG)
    world.pass_time()
    assert exporter.metrics().values("nomad_job_placement_failure", nomad_job="too-big", reason="cpu") == [1]
    assert exporter.metrics().values("nomad_job_meta", nomad_job="cart", meta_team="shop") == [1]

    world.cluster.jobs_of("c1").purge(TOO_BIG.key)
    world.inject("purge")
    world.pass_time()

    _, metrics = exporter.get("/metrics")
    assert [line for line in metrics.splitlines() if '"too-big"' in line or '"cart"' in line] == []
    assert exporter.get("/health/jobs?job=cart&namespace=shop")[0] == 404
    assert exporter.get("/health/jobs")[0] == 200


@pytest.mark.ci
def test_periodic_failure_outlasts_garbage_collection_until_a_run_succeeds(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(COUNTS_TOKEN, jobs_interval="5s", timeout="1s")
    world.inject("fail-runs")
    world.pass_time(60.0)
    world.inject("collect-garbage", "repair")
    assert "backup/periodic-120" not in {key.id for key in world.cluster.jobs_of("c1").store.by_key}

    world.pass_time(30.0)
    assert exporter.states()["default/backup"] == "failed"

    world.pass_time(35.0)
    assert exporter.states()["default/backup"] == "succeeded"


@pytest.mark.ci
def test_missing_jobs_token_fails_no_poll_unless_jobs_were_asked_for(world: ClusterWithJobs) -> None:
    upgraded, explicit = world.start_exporter(MONITOR), world.start_exporter(MONITOR, jobs=True)
    world.pass_time()

    assert failing_polls(upgraded) == set()
    assert upgraded.probe("/health/jobs") == (503, "not_monitored")
    assert upgraded.metrics().values("nomad_cluster_jobs_monitored") == [0]
    assert "list-jobs" in upgraded.get("/")[1]
    assert failing_polls(explicit) == {("jobs", "unauthorized")}
    assert explicit.get("/health/jobs")[0] == 503
    assert "list-jobs" in explicit.get("/health/jobs")[1]
    assert upgraded.probe("/health/problems") == (200, "ok")
    assert explicit.probe("/health/problems") == (503, "unknown")
    assert upgraded.states() == explicit.states() == {}
    assert agent_verdicts(upgraded) == agent_verdicts(explicit) == {200}


@pytest.mark.ci
@pytest.mark.parametrize("token", [MONITOR, COUNTS_TOKEN], ids=["agents and nodes", "counts"])
def test_rejected_jobs_token_is_reported_whatever_the_agent_token_may_read(world: ClusterWithJobs, token: str) -> None:
    exporter = world.start_exporter(token, UNKNOWN_TOKEN)
    world.pass_time(FIRST_RUN_SECONDS + 30)

    assert exporter.probe("/health/jobs") == (503, "not_monitored")
    assert "--nomad.jobs-token-file" in exporter.get("/health/jobs")[1]
    assert exporter.states() == {}
    assert exporter.probe("/health/problems")[0] == 503


@pytest.mark.ci
def test_clients_are_refused_until_the_policy_is_fixed_and_jobs_stay_monitored(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(COUNTS_TOKEN, JOB_READER, jobs_interval="10s")
    world.pass_time()
    assert "has the right list-jobs" in exporter.get("/")[1]
    assert [labels["agent"] for labels, _ in exporter.metrics().samples["nomad_agent_up"]] == ["s1", "s2", "s3"]
    assert exporter.probe("/health/jobs")[0] == 200

    world.set_policy(COUNTS_TOKEN, MONITORING)
    for _ in range(9):
        world.pass_time(10)
        assert exporter.probe("/health/jobs")[0] == 200

    page = exporter.get("/")[1]
    assert "has the right list-jobs" not in page
    assert page.startswith("Status: ok")
    assert agent_verdicts(exporter) == {200}


@pytest.mark.ci
def test_token_for_one_namespace_sees_only_that_namespace(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(SHOP_TOKEN)
    world.pass_time()

    assert exporter.states() == {key: state for key, state in HEALTHY.items() if key.startswith("shop/")}
    assert exporter.get("/health/jobs?job=web&namespace=default")[0] != 200
    assert failing_polls(exporter) == set()


@pytest.mark.ci
def test_broken_jobs_affect_no_verdict_about_an_agent(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.inject("crash-all", "crash-one", "fail-on-node")
    world.pass_time()

    assert exporter.get("/health/jobs")[0] == 503
    assert agent_verdicts(exporter) == {200}


@pytest.mark.ci
def test_jobs_are_read_from_another_server_after_the_loss_of_the_first(world: ClusterWithJobs) -> None:
    exporter = world.start_exporter(jobs_token=JOB_READER)
    world.pass_time()
    world.cluster.kill("s1.global")
    world.pass_time(10.0)
    world.inject("crash-all")
    world.pass_time()

    assert exporter.states() == {**HEALTHY, "shop/payments": "given_up"}


def test_nothing_shows_a_specification_or_a_token(world: ClusterWithJobs, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    exporter = world.start_exporter(jobs_token=JOB_READER, jobs_meta=["team"])
    world.inject("crash-all", "fail-runs", "deploy-too-big", "miss-variable")
    world.pass_time(90.0)
    targets = ("/", "/metrics", "/health/jobs", "/health/jobs?job=backup&namespace=default", "/health/jobs?job=cart")
    shown = "".join((caplog.text, *(exporter.get(target)[1] for target in targets)))

    # Only the specification has the schedule, so the exporter has received the secret.
    assert exporter.metrics().values("nomad_job_periodic_enabled", nomad_job="backup") == [1]
    # The event of the waiting template has the secret, too.
    assert exporter.metrics().values("nomad_job_cause", nomad_job="cart", cause="template_waiting") == [1]
    assert [text for text in (SECRET, "git.example.com", "/usr/local/bin/app", JOB_READER) if text in shown] == []
