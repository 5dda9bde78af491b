"""The headline of the status page, and its tone."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import Capability, Ending, Group, Outcome
from nomad_exporter.jobs.read.troubles import Origin, Trouble
from nomad_exporter.nodes.read.node import Drain
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.web.status.headline import headline, title
from nomad_exporter.web.status.overview import build_overview
from tests.support.fleets import client, cluster, dead, leaderless
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.pages import record_of
from tests.support.region_jobs import batch, deploying, gap, given_up, read, service, unread
from tests.support.situations import overview_of, problems_of, situation_of, with_dead

WORKS = "Cluster default/global works"
WEST = RegionKey("default", "west")
REJECTED = Failure(FailureReason.UNAUTHORIZED, "the jobs token is rejected")


@pytest.mark.parametrize(
    ("fleet", "tone", "expected"),
    [
        (cluster(3), Tone.OK, WORKS),
        (cluster(1), Tone.OK, WORKS),
        (with_dead("s1", voters=1), Tone.BAD, "The only server of default/global does not work: s1 does not respond"),
        (with_dead("s5", voters=5), Tone.WARN, "Cluster default/global is degraded: s5 does not respond"),
        (with_dead("s3"), Tone.WARN, "Cluster default/global cannot lose another server: s3 does not respond"),
        (
            with_dead("s2", "s3"),
            Tone.BAD,
            "Cluster default/global has no quorum that the exporter can see: s2, s3 do not respond",
        ),
        (
            with_dead("s1", "s2", "s3", "c1"),
            Tone.BAD,
            "Cluster default/global has no quorum that the exporter can see: s1, s2, s3 do not respond; 1 more problem",
        ),
        (
            {name: leaderless(each) for name, each in cluster(3).items()},
            Tone.BAD,
            "Cluster default/global has no known leader",
        ),
        (
            cluster(3, monitor=[1]),
            Tone.OK,
            "s1 is ready; the other servers are not monitored",
        ),
        ({"c1": client("c1")}, Tone.OK, "c1 is ready"),
        ({name: client(name) for name in ("c1", "c2")}, Tone.OK, "2 of 2 machines are ready"),
        ({name: dead(client(name)) for name in ("c1", "c2")}, Tone.WARN, "2 clients do not respond"),
    ],
)
def test_headline_follows_the_agents(fleet, tone, expected):
    overview = overview_of(fleet)

    assert (overview.tone, str(overview.headline)) == (tone, expected)


@pytest.mark.parametrize(
    ("nodes", "tone", "expected"),
    [
        (judged(node("c1")), Tone.OK, WORKS),
        (judged(node("c1", eligible=False)), Tone.OK, WORKS),
        (judged(down("c1", eligible=False, last_drain=Drain(is_complete=True))), Tone.OK, WORKS),
        (judged(down("c1", modify_index=5), node("c2", create_index=6)), Tone.OK, WORKS),
        (judged(down("c1", eligible=False)), Tone.WARN, "Client c1 is lost"),
        (judged(node("c1", status="disconnected")), Tone.WARN, "Client c1 is disconnected"),
        (judged(with_docker_down("c1")), Tone.WARN, "Client c1 has an unhealthy driver"),
        (judged(node("c1", status="")), Tone.UNKNOWN, "Client c1 has an unknown status"),
        (judged(down("c1"), down("c2"), node("c3"), node("c4")), Tone.WARN, "2 clients are lost"),
        (judged(down("c1"), down("c2"), node("c3")), Tone.BAD, "2 clients are lost"),
        (NodesGap(), Tone.UNKNOWN, "The state of nodes is unknown"),
        (NodesGap(is_monitored=False), Tone.OK, f"{WORKS}; nodes are not monitored"),
    ],
)
def test_headline_follows_the_nodes(nodes, tone, expected):
    overview = overview_of(nodes={REGION: nodes})

    assert (overview.tone, str(overview.headline)) == (tone, expected)


@pytest.mark.parametrize(
    ("regions", "tone", "expected"),
    [
        ([read(service(), deploying(name="shop/api"))], Tone.OK, WORKS),
        ([read(service(), namespaces={"shop": {Capability.READ_JOB}})], Tone.OK, WORKS),
        ([gap(GapReason.NOT_MONITORED)], Tone.OK, f"{WORKS}; jobs are not monitored"),
        ([gap(GapReason.UNREAD)], Tone.UNKNOWN, "The state of jobs is unknown"),
        ([read(), gap(GapReason.OUTDATED, WEST)], Tone.UNKNOWN, "The state of jobs in default/west is unknown"),
        ([read(unread(), service("shop/api"))], Tone.UNKNOWN, "The state of job shop/web is unknown"),
        ([read(service(), failure=REJECTED)], Tone.WARN, "Jobs are read only in part"),
        ([read(given_up())], Tone.BAD, "Job shop/payments is down"),
        ([read(service(running=0, starting=1))], Tone.WARN, "Job shop/web does not run yet"),
        ([read(service(running=1))], Tone.WARN, "Job shop/web is degraded"),
        ([read(batch(ending=Ending(Outcome.FAILURE)))], Tone.WARN, "Job shop/import has failed"),
        ([read(*(given_up(f"a/{n}") for n in range(99)))], Tone.BAD, "Jobs a/0, a/1, a/10 and 96 more are down"),
        ([read(given_up("a/" + "x" * 999))], Tone.BAD, f"Job a/{'x' * 57}… is down"),
        ([read(given_up("a/{names}"))], Tone.BAD, "Job a/{names} is down"),
        (
            [read(service("a/a", 1), given_up(), unread(), batch(ending=Ending(Outcome.FAILURE)))],
            Tone.BAD,
            "Job shop/payments is down; 3 more problems",
        ),
        (
            [gap(GapReason.NOT_MONITORED), read(given_up(), region=WEST)],
            Tone.BAD,
            "Job shop/payments is down in default/west; jobs in default/global are not monitored",
        ),
    ],
)
def test_headline_follows_the_jobs(regions, tone, expected):
    overview = overview_of(jobs=regions)

    assert (overview.tone, str(overview.headline)) == (tone, expected)


def test_worst_problem_comes_first_whatever_it_is_about():
    jobs = [read(given_up())]

    assert overview_of(with_dead("s3"), jobs=jobs).headline.main == "Job shop/payments is down"
    assert overview_of(with_dead("s2", "s3"), jobs=jobs).headline.remarks == ["1 more problem"]


def test_headline_calls_only_that_critical_which_the_metric_calls_so():
    jobs = [read(given_up(), critical=("*",))]

    assert overview_of(with_dead("s2", "s3"), jobs=jobs).headline.remarks == ["1 more problem (1 critical)"]


def test_single_broken_job_has_the_cause_that_its_allocation_shows():
    trouble = Trouble(cause=Cause.EXITED, group="app", task="main", detail="3", origin=Origin(allocation_id="a1"))
    crashed = service(running=0, groups=(Group(name="app", wanted=1, running=0, troubles=(trouble,)),))

    assert overview_of(jobs=[read(crashed)]).headline.cause == "task main exited with code 3"
    assert overview_of(jobs=[read(crashed, given_up("z/z"))]).headline.cause == ""


def test_headline_begins_with_what_keeps_the_exporter_from_seeing():
    [silent] = problems_of(with_dead("c1"))
    cause = replace(silent, kind=Kind.AGENT_UNKNOWN)
    effect = replace(silent, kind=Kind.CLUSTER_UNKNOWN, name="", cause=cause)

    assert str(headline([effect, cause], "", has_several_regions=False)) == "The state of c1 is unknown"


def test_effects_of_a_named_problem_are_not_named_again():
    alone = overview_of(with_dead("s2", "s3"))
    with_effects = overview_of(with_dead("s2", "s3"), nodes={REGION: NodesGap()}, jobs=[gap(GapReason.OUTDATED)])

    assert with_effects.headline == alone.headline


def test_effect_is_counted_with_its_cause():
    assert overview_of(with_dead("s3"), jobs=[read(given_up())]).headline.remarks == ["1 more problem"]


def test_cause_of_a_client_is_only_its_own_node():
    first, second, client_problem = problems_of(with_dead("c1"), nodes={REGION: judged(down("c1"), down("c2"))})
    effect = replace(client_problem, cause=first)

    assert str(headline([effect, first, second], "", has_several_regions=False)) == (
        "Client c1 does not respond: client c1 is lost; 1 more problem (1 critical)"
    )


def test_cause_is_not_named_for_problems_that_do_not_all_have_it():
    problems = problems_of(with_dead("s3"))
    elsewhere = replace(problems[0], region=WEST, cause=None)

    assert str(headline([problems[0], elsewhere, *problems[1:]], "", has_several_regions=True)) == (
        "Clusters default/global, default/west cannot lose another server; 1 more problem"
    )


def test_several_clusters_without_problems_are_counted():
    situation = situation_of()
    [state] = situation.clusters
    situation = replace(situation, clusters=[state, replace(state, name="lab")])

    assert build_overview(situation, RecordWithAlerts(record_of(situation))).headline.main == ("Both clusters work")


@pytest.mark.parametrize("kind", Kind)
@pytest.mark.ci
def test_every_kind_has_a_title_for_one_and_for_several(kind):
    [one] = problems_of(with_dead("c1"))
    one = replace(one, kind=kind)

    for problems in ([one], [one, replace(one, region=WEST, name="c2")]):
        text = title(problems, has_several_regions=True)
        assert "default/global" in text
        assert ":" not in text  # A program would take "Cluster NAME:" for the line of a cluster.
