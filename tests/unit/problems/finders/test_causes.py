"""A problem has a cause only if there is evidence for it."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.judge.cluster import cluster_states
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import Discovery, Region
from nomad_exporter.discovery.inventory import Inventory
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.finders.causes import connect_causes
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import Problem, Since
from nomad_exporter.problems.record.confirmation import confirm
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.situation.situation import Situation
from nomad_sim.model.raft_loop import propose
from tests.support.answers import REFUSED
from tests.support.clusters import followers, leader, pass_time
from tests.support.discovery import Watcher
from tests.support.fleets import AT, THRESHOLDS, after_poll, agent, cluster, dead, leaderless, with_regions_in_gossip
from tests.support.node_lists import REGION, down, judged, node
from tests.support.region_jobs import gap, given_up, read
from tests.support.situations import problems_of, situation_of, with_dead


def chains(problems):
    """Return each problem, followed by its causes, as kinds and names."""
    return [[f"{link.kind.name.lower()} {link.name}".strip() for link in problem.with_causes()] for problem in problems]


def test_dead_servers_cause_the_outage_and_the_outage_causes_the_rest():
    fleet = with_dead("s2", "s3")

    assert chains(problems_of(fleet, nodes={REGION: NodesGap()}, jobs=[gap(GapReason.OUTDATED)])) == [
        ["quorum_lost", "agent_silent s2"],
        ["agent_silent s2"],
        ["agent_silent s3"],
        ["agent_not_ready s1", "quorum_lost", "agent_silent s2"],
        ["nodes_unread", "quorum_lost", "agent_silent s2"],
        ["jobs_unread", "quorum_lost", "agent_silent s2"],
    ]


def with_servers_never_heard(gossip):
    """Return a cluster in which s2 has no leader, and the listed s1 and s3 have never answered."""
    never_heard = [dead(after_poll(Snapshot(agent(name)), SELF, REFUSED)) for name in ("s1", "s3")]
    snapshots = [leaderless(with_regions_in_gossip(cluster(3, monitor=[2], **gossip)["s2"])), *never_heard]
    agents = judge_agents(snapshots, snapshots, AT, THRESHOLDS)
    return Situation(now=AT, agents=agents, clusters=cluster_states(agents, {"default"}, AT, THRESHOLDS))


@pytest.mark.parametrize("gossip", [{}, {"failed": [1, 3]}])
def test_servers_with_a_wrong_address_do_not_confirm_a_later_outage(gossip):
    situation = with_servers_never_heard(gossip)
    problems = [
        replace(each, cause=None, since=Since(AT.wall - (600 if each.kind is Kind.AGENT_SILENT else 5)))
        for each in find_problems(situation)
    ]

    outage, *_ = confirm(connect_causes(problems, situation), AT.wall)

    assert (outage.kind in OUTAGES, outage.cause, outage.is_confirmed) == (True, None, False)


@pytest.mark.parametrize(("gossip", "kind"), [({}, Kind.NO_LEADER), ({"failed": [1, 3]}, Kind.QUORUM_LOST)])
def test_exporter_that_starts_in_an_outage_names_the_listed_servers_to_start(gossip, kind):
    outage, *_ = find_problems(with_servers_never_heard(gossip))

    assert (outage.kind, outage.cause.name) == (kind, "s1")
    assert "Start Nomad on s1, s3 if it is down" in outage.remedy.advice
    assert "Start the agent if it is down" in outage.cause.remedy.advice


def test_voter_that_fails_now_is_blamed_and_not_a_server_that_has_left_raft():
    fleet = cluster(4)
    fleet["s2"] = leaderless(fleet["s2"])
    fleet["s5"] = dead(cluster(5)["s5"])

    assert ["no_tolerance", "agent_not_ready s2"] in chains(problems_of(fleet))


def test_faults_at_the_same_time_are_not_cause_and_effect():
    elsewhere = gap(GapReason.OUTDATED, RegionKey("default", "west"))
    nodes = {REGION: judged(down("c2"), node("c1"))}

    problems = problems_of(with_dead("s2", "s3", "c1"), nodes=nodes, jobs=[read(given_up()), elsewhere])

    assert [problem.kind for problem in problems if problem.cause] == [Kind.QUORUM_LOST, Kind.AGENT_NOT_READY]
    assert len(problems) == 8


def test_stalled_leader_blames_no_server_and_explains_no_unread_list():
    situation = situation_of(with_dead("s3"), nodes={REGION: NodesGap()})
    [state] = situation.clusters
    stalled = replace(state, quorums=(replace(state.quorum, is_stalled=True),))

    assert chains(find_problems(replace(situation, clusters=[stalled]))) == [
        ["quorum_lost"],
        ["agent_silent s3"],
        ["nodes_unread"],
    ]


def test_dead_follower_is_not_why_there_is_no_leader():
    fleet = {name: leaderless(each) for name, each in cluster(5).items()}
    fleet["s5"] = dead(fleet["s5"])

    no_leader, *_ = problems_of(fleet)

    assert (no_leader.kind, no_leader.cause) == (Kind.NO_LEADER, None)


@pytest.mark.ci
def test_lost_node_is_why_its_client_does_not_respond():
    watcher = Watcher().run()
    watcher.cluster.kill("c2")

    assert chains(watcher.run(3).faults()) == [["node_lost c2"], ["client_silent c2", "node_lost c2"]]


@pytest.mark.ci
@pytest.mark.parametrize(("polls", "is_confirmed"), [(2, False), (5, True)])
def test_lost_node_stays_the_cause_and_gets_confirmed_without_a_quorum(polls, is_confirmed):
    watcher = Watcher().run()
    watcher.cluster.kill("c2")
    watcher.run(3)
    for server in ("s2.global", "s3.global"):
        watcher.cluster.kill(server)

    of_client = [problem for problem in watcher.run(polls).faults() if problem.name == "c2"]
    lost, silent = confirm(of_client, watcher.now().wall)

    assert chains([lost, silent]) == [["node_lost c2"], ["client_silent c2", "node_lost c2"]]
    assert lost.last_seen is not None
    assert (lost.is_confirmed, silent.is_confirmed) == (is_confirmed, is_confirmed)


@pytest.mark.ci
def test_server_with_a_full_disk_is_why_no_other_can_be_lost():
    watcher = Watcher().run()
    follower = followers(watcher.cluster)[0]
    watcher.cluster.fill_disk(follower)
    propose(watcher.cluster.world, leader(watcher.cluster))  # A full disk shows only after a write.
    for _ in range(3):
        pass_time(watcher.cluster, 3)
        watcher.poll()

    not_ready = f"agent_not_ready {follower.removesuffix('.global')}"
    assert chains(watcher.faults()) == [["no_tolerance", not_ready], [not_ready]]


@pytest.mark.ci
def test_dead_server_stays_one_problem_after_autopilot_has_removed_it():
    watcher = Watcher().run()
    watcher.cluster.kill("s3.global")
    pass_time(watcher.cluster, 10)
    watcher.poll()
    at_first = watcher.faults()
    later = watcher.run(4).faults()

    assert "2 of 3 voters" in at_first[0].message
    assert "2 of 2 voters" in later[0].message
    assert chains(later) == chains(at_first) == [["no_tolerance", "agent_silent s3"], ["agent_silent s3"]]
    assert [problem.remedy for problem in later] == [problem.remedy for problem in at_first]
    assert later[1].since == at_first[1].since


def test_agent_that_has_never_answered_is_why_nothing_is_known_and_has_the_only_remedy():
    problems = problems_of({"s1": dead(Snapshot(agent("s1")))})

    assert chains(problems) == [["agent_silent s1"], ["cluster_unknown", "agent_silent s1"]]
    assert problems[1].remedy == problems[0].remedy


def test_seed_that_cannot_be_reached_is_why_jobs_are_unknown_and_has_the_only_remedy():
    seed = Seed(agent("s1"))
    failure = Failure(FailureReason.REFUSED, "connection refused").at(seed.agent.address)
    discovery = Discovery((seed,), regions={"global": Region(Inventory(failure=failure))})

    cause, effect = find_problems(Situation(now=AT, agents=[], discoveries=[discovery], jobs=[gap(GapReason.UNREAD)]))[
        :2
    ]

    assert cause.message == f"Cannot reach Nomad at {seed.agent.address} (connection refused)."
    assert (effect.kind, effect.cause, effect.remedy) == (Kind.JOBS_UNREAD, cause, cause.remedy)


def test_problem_of_tolerance_counts_the_voters_and_answers_no_question():
    assert problems_of(with_dead("s3"))[0].message == "2 of 3 voters healthy, 2 needed (s3 is not responding)."


@pytest.mark.parametrize(
    ("reason", "causes"),
    [(FailureReason.REFUSED, ["quorum_lost", "agent_silent s1"]), (FailureReason.UNAUTHORIZED, [])],
)
def test_dead_only_server_is_why_discovery_gets_no_answer(reason, causes):
    inventory = Inventory(failure=Failure(reason, "failed"))
    discovery = Discovery((Seed(agent("s1")),), regions={"global": Region(inventory)})
    situation = situation_of(with_dead("s1", voters=1), discoveries=[discovery])
    failing = Problem(kind=Kind.DISCOVERY_FAILING, region=RegionKey("default", "unknown"), message="", remedy=None)

    problems = connect_causes([failing, *problems_of(with_dead("s1", voters=1))], situation)

    assert chains(problems)[0] == ["discovery_failing", *causes]
