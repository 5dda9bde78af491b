"""Which problems are exported, when they are confirmed, which part is at fault, and what they say."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import DeploymentStatus, Ending, Outcome
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Since
from nomad_exporter.problems.record.record import first_record, next_step
from nomad_exporter.problems.situation.region_nodes import NodesGap
from tests.support.broken_regions import lasting, lost, lost_with, queued, stranded
from tests.support.fleets import AT, with_blocked_leader
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.pages import NOW
from tests.support.region_jobs import batch, deploying, gap, given_up, read, service, unread
from tests.support.situations import exported_of, problems_of, situation_of, with_dead


def exported_at(now, problems, before=None):
    """Return what is exported after a step that has found these problems."""
    return next_step(before or first_record(now), problems, now).record.exported


def outline(exported):
    return {each.problem.name: (each.fault, each.problem.is_confirmed) for each in exported}


def test_notices_and_unread_jobs_have_no_series():
    nodes = {REGION: judged(node("a", eligible=False), node("b"), node("c"), ago=600)}

    assert exported_of(nodes=nodes, jobs=[lasting(deploying(), unread("shop/db"))]) == []


@pytest.mark.parametrize(("seconds", "is_confirmed"), [(175, False), (185, True)])
def test_idle_client_may_reboot(seconds, is_confirmed):
    assert outline(exported_of(nodes=lost("c1", seconds=seconds))) == {"c1": ("clients", is_confirmed)}


@pytest.mark.parametrize(
    ("pool", "seconds", "is_confirmed"), [("spot", 590, False), ("spot", 610, True), ("", 185, True)]
)
def test_client_gets_more_time_where_clients_are_replaced(pool, seconds, is_confirmed):
    start = judged(node("old", pool="spot"), node("c1", pool=pool), ago=9000)
    exchanged = [down("old", pool="spot"), node("new", pool="spot", create_index=9)]
    before = judged(*exchanged, node("c1", pool=pool), after=start, ago=5000)
    nodes = judged(*exchanged, down("c1", pool=pool, modify_index=20), after=before, ago=seconds)

    assert outline(exported_of(nodes={REGION: nodes})) == {"c1": ("clients", is_confirmed)}


def test_silent_client_only_follows_its_node():
    [lost_node] = problems_of(nodes=lost("c1", seconds=170))
    silent = replace(lost_node, kind=Kind.CLIENT_SILENT, about=About(), is_confirmed=None, cause=lost_node)
    silent = replace(silent, since=Since(NOW.wall - 220))

    exported = exported_at(NOW, [lost_node, silent, replace(silent, name="c2", cause=None)])

    assert [each.problem.is_confirmed for each in exported] == [False, False, True]


@pytest.mark.parametrize(("pool", "is_confirmed"), [("spot", False), ("all", False), ("fixed", True)])
def test_job_waits_for_an_autoscaler_only_in_its_own_pool(pool, is_confirmed):
    before = judged(node("old", pool="spot"), ago=9000)
    nodes = judged(down("old", pool="spot"), node("new", pool="spot", create_index=9), after=before, ago=5000)
    job = structs.replace(queued("shop/web", PlacementReason.CPU, running=1), node_pool=pool)

    exported = exported_of(nodes={REGION: nodes}, jobs=[lasting(job, seconds=60)])

    assert outline(exported) == {"shop/web": ("capacity", is_confirmed)}


def test_dead_client_is_confirmed_together_with_its_jobs_and_with_the_rest_of_its_rack():
    jobs = lasting(stranded("shop/db"), stranded("shop/web", running=1), given_up("shop/other"))

    exported = exported_of(nodes=lost("c1", "c2", seconds=40), jobs=[jobs])

    assert outline(exported) == {
        **dict.fromkeys(["c1", "c2", "shop/db", "shop/web"], ("clients", True)),
        "shop/other": ("job", True),
    }
    summaries = {each.problem.name: each.summary for each in exported}
    assert summaries["c1"] == (
        "Client c1 is lost in default/global: it is down, and was neither drained nor replaced. "
        "Jobs that are down because of this: shop/db. Jobs that are impaired by this: shop/web."
    )
    assert summaries["shop/db"].startswith(
        "Job shop/db is down in default/global: an allocation was lost with the client c1. 0 of 2 running; "
    )
    assert summaries["shop/db"].endswith(" The cause: client c1 is lost.")


def test_lost_client_and_its_job_point_to_the_leader_that_nobody_reaches():
    exported = exported_of(with_blocked_leader(), nodes=lost("c1", seconds=40), jobs=[lasting(stranded("shop/db"))])

    summaries = {each.problem.name: each.summary for each in exported}
    assert {each.fault for each in exported} == {"servers"}
    assert all(str(each.remedy).startswith("Open 10.0.0.1:4647") for each in exported)
    assert summaries[""].endswith("Jobs that are down because of this: shop/db.")
    assert summaries["shop/db"].endswith("The cause: no follower reaches the leader of default/global.")


def test_job_that_still_runs_does_not_end_the_wait_for_a_reboot():
    exported = exported_of(nodes=lost("c1", seconds=120), jobs=[lasting(stranded("shop/web", running=1), seconds=120)])

    assert outline(exported) == {"c1": ("clients", False), "shop/web": ("clients", False)}


def test_old_loss_of_a_batch_job_says_nothing_about_a_reboot_of_its_client():
    failed = batch(ending=Ending(Outcome.FAILURE, lost_with("c1", seconds=3600)))

    exported = exported_of(nodes=lost("c1", seconds=20), jobs=[lasting(failed, seconds=3600)])

    assert outline(exported) == {"c1": ("clients", False), "shop/import": ("clients", True)}


def test_restarted_exporter_does_not_take_its_start_for_one_incident():
    jobs = (queued("shop/big", PlacementReason.MEMORY), queued("shop/web", PlacementReason.CPU, running=1))
    restarted = read(*jobs, after=read(*jobs, ago=30))

    assert outline(exported_of(jobs=[lasting(*jobs)])) == dict.fromkeys(["shop/big", "shop/web"], ("capacity", True))
    assert outline(exported_of(jobs=[restarted]))["shop/web"] == ("capacity", False)


def test_job_is_the_effect_only_of_a_driver_that_it_uses():
    uses_docker = queued("shop/web", PlacementReason.DRIVER, drivers=("docker",))
    uses_java = queued("shop/jar", PlacementReason.DRIVER, drivers=("java",))

    exported = exported_of(nodes={REGION: judged(with_docker_down("c1"))}, jobs=[lasting(uses_docker, uses_java)])

    assert outline(exported) == dict.fromkeys(["c1", "shop/web", "shop/jar"], ("drivers", True))
    assert [each.summary.partition(" The cause: ")[2] for each in exported[:2]] == [
        "",
        "client c1 has an unhealthy driver (docker).",
    ]
    assert exported[-1].summary == (
        "Client c1 has an unhealthy driver in default/global: docker. Jobs that are down because of this: shop/web."
    )


def test_problem_without_a_start_is_dated_by_its_first_observation():
    problems = problems_of(nodes={REGION: judged(with_docker_down("c1"))})
    record = first_record(NOW)

    def confirmed_at(seconds, found=problems):
        nonlocal record
        record = next_step(record, found, NOW + seconds).record
        return [problem.is_confirmed for problem in record.problems]

    assert [confirmed_at(seconds) for seconds in (0, 200, 215)] == [[False], [False], [True]]
    assert confirmed_at(230, found=[]) == []
    assert confirmed_at(400) == [False]


@pytest.mark.parametrize(("seconds", "is_confirmed"), [(0, False), (300, True)])
def test_time_without_a_read_neither_confirms_nor_ends_a_problem(seconds, is_confirmed):
    jobs = replace(gap(GapReason.OUTDATED), outdated=lasting(service(running=0), seconds=seconds).known, age=3600.0)
    nodes = NodesGap(outdated=lost("c1", seconds=seconds)[REGION], read_at=NOW.wall)

    found = outline(exported_of(jobs=[jobs], nodes={REGION: nodes}, at=NOW.wall + 3600))

    assert (found["shop/web"], found["c1"]) == (("job", is_confirmed), ("clients", is_confirmed))


@pytest.mark.parametrize(("voters", "advice"), [(3, "no other server may stop."), (5, "the cluster can lose one more")])
def test_dead_server_says_whether_another_may_stop(voters, advice):
    exported = exported_of(with_dead("s3", voters=voters))

    assert {each.fault for each in exported} == {"servers"}
    assert exported[-1].summary.startswith(f"s3 does not respond in default/global: {advice}")
    assert not any(each.problem.is_confirmed for each in exported)


def test_dead_only_server_does_not_warn_about_other_servers():
    exported = exported_of(with_dead("s1", voters=1))

    assert exported[-1].summary == "s1 does not respond in default/global: the cluster has no other server."


def test_dead_server_is_confirmed_with_its_effect_after_the_time_of_a_reboot():
    *effects, server = problems_of(with_dead("s3"))
    dead = replace(server, since=server.since._replace(time=AT.wall))

    def confirmed_at(seconds):
        exported = exported_at(AT + seconds, [*effects, dead])
        return [each.problem.is_confirmed for each in exported]

    assert (confirmed_at(200), confirmed_at(215)) == ([False, False], [True, True])


def test_only_critical_jobs_are_urgent_and_muted_jobs_have_no_series():
    jobs = lasting(
        given_up("shop/pay"), given_up("shop/web"), given_up("lab/test"), critical=("*/pay",), muted=("lab/*",)
    )

    exported = exported_of(jobs=[jobs])

    assert [(each.problem.name, each.problem.is_urgent) for each in exported] == [
        ("shop/pay", True),
        ("shop/web", False),
    ]


def test_rollback_and_forgotten_canaries_are_exported():
    jobs = lasting(deploying(DeploymentStatus.ROLLED_BACK), deploying(DeploymentStatus.AWAITING_PROMOTION, name="a/b"))

    def kinds(seconds):
        return [each.problem.kind for each in exported_of(jobs=[jobs], at=NOW.wall + seconds)]

    assert kinds(3500) == [Kind.JOB_ROLLED_BACK]
    assert kinds(3600) == [Kind.DEPLOYMENT_WAITS, Kind.JOB_ROLLED_BACK]


@pytest.mark.parametrize(
    ("job", "details"),
    [
        (service("shop/pay", is_stopped=True), "somebody has stopped it."),
        (service("shop/pay", running=0, wanted=0), "it is scaled to 0."),
        (service("shop/other"), "no monitored region has this job, or the token cannot see it."),
    ],
)
def test_named_critical_job_must_run(job, details):
    [exported] = exported_of(jobs=[lasting(job, critical=("shop/pay",))])

    assert exported.summary == f"The critical job shop/pay does not run in default/global: {details}"
    assert exported.problem.is_urgent
    assert exported_of(jobs=[lasting(job, critical=("shop/p*",))]) == []


@pytest.mark.parametrize(
    "job", [service("shop/pay", is_stopped=True), service("shop/other")], ids=["stopped", "missing"]
)
@pytest.mark.parametrize(("seconds", "is_confirmed"), [(30, False), (60, True)])
def test_critical_job_stays_as_it_was_last_seen(job, seconds, is_confirmed):
    last = lasting(job, seconds=0, critical=("shop/pay",))
    record = next_step(first_record(NOW), problems_of(jobs=[last]), NOW).record
    outdated = replace(gap(GapReason.OUTDATED), outdated=last.known, age=3600.0 - seconds)
    later = replace(situation_of(jobs=[outdated]), now=NOW + 3600)

    exported = exported_at(later.now, find_problems(later), before=record)

    assert outline(exported)["shop/pay"] == ("job", is_confirmed)


def test_critical_job_is_not_missing_if_another_region_has_it_or_is_unread():
    here = read(service("shop/other"), critical=("shop/pay",))
    west = RegionKey("default", "west")

    assert problems_of(jobs=[here, read(service("shop/pay"), region=west, critical=("shop/pay",))]) == []
    assert [problem.kind for problem in problems_of(jobs=[here, gap(GapReason.UNREAD, west)])] == [Kind.JOBS_UNREAD]
