"""Families about jobs: the lines of each kind of job, and what is absent."""

from __future__ import annotations

import pytest
from prometheus_client.parser import text_string_to_metric_families

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.metrics import JOBS_PER_HOUR, job_metrics
from nomad_exporter.jobs.read.endpoints.job_list import JOBS_LIMIT
from nomad_exporter.jobs.read.model import Capability, JobKey, Jobs, Obstacle
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.output.metrics.lines import render_table
from nomad_exporter.regions.metrics import InRegion
from tests.support.job_facts import HOUR, NOON, deployment, group, loop, parameterized, periodic, runs, service, system
from tests.support.job_server import JobServer
from tests.support.scraping import lines_of

REGION = RegionKey("prod", "eu")
REGION_LABELS = {"nomad_cluster": "prod", "nomad_region": "eu"}
JOB_LABELS = {**REGION_LABELS, "nomad_namespace": "shop", "nomad_job": "pay"}


def judged(job, critical=(), muted=()):
    return judge_jobs(critical, Jobs(by_key={job.key: job}), None, NOON, muted=muted).by_key[job.key]


def render(job, meta_keys=(), **patterns):
    metrics = job_metrics(meta_keys)
    item = judged(job, **patterns)
    return b"".join(render_table(metrics.item_families, InRegion(REGION, item), metrics.item_labels(REGION, item)))


def lines(job, prefix="", **settings):
    """Return the lines that begin with ``nomad_job_PREFIX``, without ``nomad_job_`` and the labels of the job."""
    all_lines = lines_of(render(job, **settings), "nomad_job_", **JOB_LABELS)
    return [line for line in all_lines if line.startswith(prefix)]


def region_lines(jobs):
    chunks = render_table(job_metrics(()).region_families, InRegion(REGION, judge_jobs((), jobs, None, NOON)), {})
    return lines_of(b"".join(chunks), **REGION_LABELS)


@pytest.mark.parametrize(("name", "shown"), [("pay", []), ("Shop", ["Shop"]), ("x" * 2000, ["x" * 1000])], ids=len)
def test_name_has_a_series_if_it_is_not_the_id(name, shown):
    server = JobServer()
    server.put("pay", namespace="shop", Name=name)
    [job] = server.read().by_key.values()

    assert [line for line in lines(job) if "name_info" in line] == [f'name_info{{name="{each}"}} 1' for each in shown]


def test_service_has_six_series_and_a_cause_if_it_is_broken():
    assert lines(service(group(2, 3, starting=1), node_pool="gpu")) == [
        'info{type="service",kind="service",node_pool="gpu"} 1',
        'state{state="replacing",condition="degraded"} 1',
        'cause{cause="unknown",task_group="",task=""} 1',
        'allocations_wanted{task_group="app"} 3',
        'allocations_running{task_group="app"} 2',
        'allocations_starting{task_group="app"} 1',
        'allocations_queued{task_group="app"} 0',
    ]
    assert len(lines(service(group(3, 3)))) == 6


def test_cause_names_the_task_and_no_allocation():
    job = service(group(0, 1, troubles=(loop(),)))
    assert lines(job, "cause") == ['cause{cause="exited",task_group="app",task="web"} 1']


def test_counts_that_were_not_read_are_absent():
    assert lines(service(group(None, queued=1), is_read=False), "allocations") == [
        'allocations_starting{task_group="app"} 0',
        'allocations_queued{task_group="app"} 1',
    ]


def test_stopped_service_wants_nothing_and_has_no_deployment():
    job = service(group(0, 3), is_stopped=True, deployment=deployment("failed"))

    assert lines(job, "allocations_wanted") == ['allocations_wanted{task_group="app"} 0']
    assert lines(job, "deployment") == []


def test_deployment_and_failed_placement():
    waiting = group(2, 2, queued=1, placement_reason=PlacementReason.CPU)
    job = service(waiting, group(1, 1, "db"), deployment=deployment("running"))

    assert lines(job, "placement") == ['placement_failure{task_group="app",reason="cpu"} 1']
    assert lines(job, "deployment") == [
        'deployment_status{status="running",version="3"} 1',
        "deployment_allocations_wanted 2",
        "deployment_allocations_healthy 1",
    ]


@pytest.mark.parametrize(("nodes", "expected"), [(None, []), ((), ["missing_nodes 0"]), (("c2",), ["missing_nodes 1"])])
def test_system_job_has_missing_nodes_if_they_were_read_and_no_wanted_count(nodes, expected):
    job = system(group(0, 0), missing_nodes=nodes)

    assert lines(job, "missing_nodes") == expected
    assert lines(job, "allocations_wanted") == []


def test_periodic_job_has_the_times_of_its_runs():
    job = periodic(runs(last_launch=NOON, last_success=NOON - HOUR, last_failure=NOON))

    assert lines(job, "periodic") == [
        "periodic_active_runs 0",
        f"periodic_last_launch_timestamp_seconds {NOON}",
        f'periodic_last_result_timestamp_seconds{{result="success"}} {NOON - HOUR}',
        f'periodic_last_result_timestamp_seconds{{result="failure"}} {NOON}',
        "periodic_enabled 1",
        f"periodic_due_timestamp_seconds {NOON + HOUR}",
    ]


def test_unknown_runs_and_schedule_are_absent():
    assert lines(periodic(runs(), schedule=None), "periodic") == ["periodic_active_runs 0"]


@pytest.mark.parametrize(
    ("job", "expected"),
    [
        (periodic(runs(active=2), group(2)), ['allocations_running{task_group="app"} 2']),
        (periodic(runs(), group(0)), []),
        (parameterized(group(0)), []),
    ],
)
def test_job_that_launches_runs_has_counts_only_for_active_periodic_runs(job, expected):
    assert lines(job, "allocations_running") == expected


def test_chosen_meta_keys_become_labels():
    keys = ("team", "cost-center")

    assert lines(service(meta=(("cost-center", "7"),)), "meta", meta_keys=keys) == [
        'meta{meta_team="",meta_cost_center="7"} 1'
    ]
    assert lines(service(), "meta", meta_keys=keys) == []


def test_chosen_job_is_critical():
    assert lines(service(), "critical", critical=("shop/*",)) == ["critical 1"]


def test_chosen_job_is_muted():
    assert lines(service(), "muted", muted=("shop/*",)) == ["muted 1"]
    assert lines(service(), "muted") == []


def test_names_survive_the_exposition():
    name = 'a"}\\\n?%日本'
    text = render(service(group(1, 1, name), key=JobKey("shop", name))).decode()

    samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
    assert {sample.labels["nomad_job"] for sample in samples} == {name}
    assert samples[-1].labels["task_group"] == name


def test_identity_changes_only_with_what_users_choose():
    def identity(job):
        return job_metrics(()).item_identity(judged(job))

    plain = identity(service(group(2, 2)))
    others = [
        service(group(2, 2, "db")),
        service(group(2, 2), node_pool="gpu"),
        service(group(2, 2), name="Shop"),
        service(group(2, 2), meta=(("team", "a"),)),
        service(group(2, 2), key=JobKey("test", "pay")),
    ]

    assert identity(service(group(0, 5), status="dead", deployment=deployment("failed"))) == plain
    assert plain not in map(identity, others)


def test_budget_lets_every_job_change_once_an_hour():
    assert JOBS_PER_HOUR == 2 * JOBS_LIMIT


def test_region_has_counts_capabilities_and_the_failure():
    job = service(group(0, 2))
    denied = {"shop": frozenset({Capability.READ_JOB})}
    jobs = Jobs(by_key={job.key: job}, namespaces=denied, failure=Failure(FailureReason.TIMEOUT, "slow"))

    assert region_lines(jobs) == [
        'nomad_cluster_jobs{condition="down"} 1',
        *(
            f'nomad_cluster_jobs{{condition="{condition}"}} 0'
            for condition in ("starting", "degraded", "faulty", "unknown", "ok")
        ),
        "nomad_cluster_jobs_monitored 1",
        'nomad_cluster_jobs_capability{nomad_namespace="shop",capability="list-jobs"} 1',
        'nomad_cluster_jobs_capability{nomad_namespace="shop",capability="read-job-scaling"} 1',
        'nomad_cluster_jobs_capability{nomad_namespace="shop",capability="read-job"} 0',
        'nomad_cluster_jobs_incomplete{reason="timeout"} 1',
    ]


def test_region_with_an_obstacle_has_no_counts():
    assert region_lines(Jobs(obstacle=Obstacle.PERMISSION)) == ["nomad_cluster_jobs_monitored 0"]
