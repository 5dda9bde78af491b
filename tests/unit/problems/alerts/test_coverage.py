"""When an exporter knows enough to end the alerts of its predecessor or partner."""

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.discovery.cluster import with_seeds
from nomad_exporter.drain.room.model import Exemption, Room
from nomad_exporter.jobs.judge.region import SWITCHED_OFF, GapReason, RegionJobs, waiting_gap
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.alerts.coverage import EVERYTHING, RECURRENCE_SECONDS
from nomad_exporter.problems.alerts.row import Topic
from nomad_exporter.problems.alerts.table import ALERTS, JOB_ALERTS
from nomad_exporter.problems.finders.servers import FLAPPING_SECONDS
from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.traits import NEVER
from tests.support.answers import agent
from tests.support.discovery import Watcher, seed
from tests.support.fleets import AT, THRESHOLDS, after_poll, client, cluster, leaderless
from tests.support.job_reports import job_key, region_of, service
from tests.support.node_lists import REGION, node
from tests.support.situations import situation_of, with_dead
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, listed, never_answered, problem, settled

NOT_LIVE = "NomadAgentNotLive"
ALL_TOPICS = set(Topic)
REJECTED = Failure(FailureReason.TLS, "unknown certificate authority")

DISCOVERY = Watcher().run().shown
JOBS_OFF = [RegionJobs(REGION, SWITCHED_OFF)]
JOBS_UNREAD = [RegionJobs(REGION, waiting_gap(GapReason.UNREAD, can_ask_server=True))]
NODES_DENIED = {REGION: NodesGap(is_monitored=False)}


def seeing(fleet=None, **changed):
    """Return a situation in which nodes and jobs are read, unless ``changed`` says otherwise."""
    usual = {"nodes": {REGION: listed(node("c1"))}, "jobs": [region_of(service("web"))]}
    usual["rooms"] = {REGION: Room(exemption=Exemption.TOO_SMALL)}
    return situation_of(fleet or with_dead(), **usual | changed)


def of_job(kind, **fields):
    return problem(kind, name="default/web", about=About(job_key=job_key("web")), **fields)


def scopes_of(alert, run):
    return {coverage.scope for coverage in run.usual_coverages if coverage.alert == alert}


def whole_topics(run):
    return {coverage.topic for coverage in run.usual_coverages if coverage.scope == EVERYTHING}


def unjudged(run):
    return {row.name for row in ALERTS} - run.judged


# What the exporter can see.


@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param({"c1": client()}, id="only a client"),
        pytest.param({name: after_poll(each, HEALTH, REJECTED) for name, each in cluster(3).items()}, id="locked out"),
    ],
)
def test_exporter_that_can_ask_no_server_judges_no_alert_about_the_servers(fleet):
    run = settled().see(situation_of(fleet), STEP)

    assert run.judged.isdisjoint(row.name for row in ALERTS if row.topic is Topic.SERVERS)
    assert NOT_LIVE in run.judged


def test_failed_servers_and_lost_regions_are_not_judged_without_a_leader():
    run = settled().see(situation_of(with_dead("s2", "s3")), STEP)

    assert "NomadQuorumLost" in run.judged
    assert run.judged.isdisjoint({"NomadServerFailed", "NomadRegionLost"})


def test_exporter_that_has_discovered_nothing_judges_nothing_but_still_raises_its_alert():
    nothing = replace(HEALTHY, agents=[], clusters=[], discoveries=[with_seeds(None, [seed()])])

    run = settled(nothing).see(nothing, 2 * STEP)

    assert run.judged == set()
    assert "NomadDiscoveryFailing" in run.due


# The first look.


def test_agents_are_not_judged_before_each_has_been_polled():
    situation = seeing()
    unpolled = judge_agents([], [Snapshot(replace(agent("c2"), roles=frozenset({Role.CLIENT})))], AT, THRESHOLDS)
    run = settled(replace(situation, agents=[*situation.agents, *unpolled]))

    assert unjudged(run) == {row.name for row in ALERTS if row.topic is Topic.AGENTS}
    assert unjudged(run.see(situation, STEP)) == set()


@pytest.mark.parametrize(
    ("unread", "is_judged"),
    [
        pytest.param(of_job(Kind.JOB_UNREAD), False, id="not read yet"),
        pytest.param(problem(Kind.CHECKS_UNKNOWN), False, id="checks not read yet"),
        pytest.param(of_job(Kind.JOB_UNREAD, is_confirmed=True), True, id="unread for too long"),
        pytest.param(of_job(Kind.JOB_UNREAD, own_wait=NEVER), True, id="never readable"),
    ],
)
def test_jobs_are_judged_as_soon_as_no_first_read_is_worth_waiting_for(unread, is_judged):
    assert ("NomadJobDown" in settled(seeing(), unread).judged) is is_judged


# Doubts about faults that are older than the exporter.


@pytest.mark.parametrize(
    ("old_fault", "in_doubt"),
    [
        pytest.param(problem(Kind.SERVERS_FAILED, about=About(missing=("s4",))), {"NomadServerFailed"}, id="waits"),
        pytest.param(problem(Kind.SCHEDULING_STALLED, is_confirmed=True), set(), id="has begun"),
        pytest.param(of_job(Kind.JOB_DEGRADED, is_confirmed=False), {row.name for row in JOB_ALERTS}, id="job waits"),
        pytest.param(of_job(Kind.JOB_DEGRADED, is_confirmed=True), set(), id="job has begun"),
        pytest.param(of_job(Kind.DEPLOYMENT_WAITS, is_confirmed=False), set(), id="notice about a job"),
    ],
)
def test_old_fault_holds_back_only_the_alerts_that_it_may_still_raise(old_fault, in_doubt):
    assert unjudged(settled(seeing(), old_fault)) == in_doubt


@pytest.mark.parametrize(("member", "judges_clients"), [("", False), ("s4.global", True)])
def test_old_silence_leaves_a_doubt_about_clients_only_if_the_agent_may_be_one(member, judges_clients):
    run = settled(seeing(), problem(Kind.AGENT_SILENT, name="a1", about=About(member=member)))

    assert ("region global, clients" in scopes_of(NOT_LIVE, run)) is judges_clients


@pytest.mark.parametrize(
    ("kind", "is_discovered", "is_judged"),
    [(Kind.VOTERS_MISSING, True, False), (Kind.VOTERS_MISSING, False, True), (Kind.LEADER_FLAPPING, True, True)],
)
def test_missing_voter_may_be_a_dead_server_that_discovery_no_longer_finds(kind, is_discovered, is_judged):
    situation = seeing(discoveries=[DISCOVERY] if is_discovered else [])

    assert (NOT_LIVE in settled(situation, problem(kind)).judged) is is_judged


@pytest.mark.parametrize(
    ("fleet", "is_judged"),
    [
        pytest.param({"s1": never_answered("s1", Role.SERVER, failure=REJECTED)}, False, id="locked out"),
        pytest.param({"s1": never_answered("s1", Role.SERVER)}, True, id="dead"),
        pytest.param(with_dead() | {"s1": never_answered("s1", Role.SERVER, failure=REJECTED)}, True, id="only one"),
    ],
)
def test_exporter_that_is_locked_out_from_its_start_does_not_judge_the_agents(fleet, is_judged):
    assert ("NomadCertificateExpiring" in settled(situation_of(fleet)).judged) is is_judged


def test_missing_voter_keeps_no_alert_about_a_client_or_about_a_server_that_answers():
    earlier = settled().see(situation_of(with_dead("s1")), REBOOT + STEP)

    run = settled(seeing(discoveries=[DISCOVERY]), problem(Kind.VOTERS_MISSING))

    assert "region global, clients" in scopes_of(NOT_LIVE, run)
    assert earlier.values_of("id", NOT_LIVE) < {coverage.id for coverage in run.alerts.last_clear}


def test_doubt_in_one_region_leaves_the_other_regions_judged():
    west = replace(HEALTHY.clusters[0], region="west")
    situation = replace(HEALTHY, clusters=[*HEALTHY.clusters, west])

    run = settled(situation, problem(Kind.SERVERS_FAILED, about=About(missing=("s4",))))

    assert scopes_of("NomadServerFailed", run) == {"region west"}


# Scopes.


def test_alerts_that_a_predecessor_had_without_a_region_are_judged_too():
    run = settled(seeing())

    assert scopes_of("NomadQuorumLost", run) == scopes_of("NomadAclOff", run) == {"region global", "region unknown"}
    assert scopes_of("NomadNodeDown", run) == scopes_of("NomadJobDown", run) == {"region global"}


def test_exporter_of_a_single_agent_judges_only_that_agent_but_the_servers_of_its_region():
    run = settled(situation_of(cluster(3, monitor=[1])))

    assert scopes_of("NomadAclOff", run) == {"agent s1", "region unknown"}
    assert "region global" in scopes_of("NomadQuorumLost", run)


@pytest.mark.parametrize(
    ("situation", "topics"),
    [
        pytest.param(seeing(), ALL_TOPICS, id="sees everything"),
        pytest.param(seeing(jobs=JOBS_OFF), ALL_TOPICS, id="jobs are switched off"),
        pytest.param(seeing(nodes=NODES_DENIED), ALL_TOPICS, id="nodes are not monitored"),
        pytest.param(situation_of({"c1": client()}), ALL_TOPICS, id="only a client is monitored"),
        pytest.param(seeing(jobs=JOBS_UNREAD), ALL_TOPICS - {Topic.JOBS, Topic.ROOM}, id="jobs are unread"),
        pytest.param(seeing(rooms={REGION: Room()}), ALL_TOPICS - {Topic.ROOM}, id="the room has no result yet"),
        pytest.param(
            seeing(nodes=NODES_DENIED, jobs=JOBS_UNREAD),
            ALL_TOPICS - {Topic.JOBS},
            id="jobs are unread, and nodes are not monitored",
        ),
        pytest.param(
            seeing(nodes={REGION: NodesGap()}, jobs=JOBS_OFF),
            {Topic.SERVERS, Topic.JOBS, Topic.ROOM},
            id="nodes are unread, and jobs are switched off",
        ),
        pytest.param(
            seeing({name: leaderless(each) for name, each in cluster(3).items()}, nodes=NODES_DENIED, jobs=JOBS_OFF),
            {Topic.JOBS, Topic.ROOM},
            id="no leader, and nodes are not monitored",
        ),
    ],
)
def test_whole_topic_is_judged_if_the_exporter_sees_all_that_its_configuration_wants(situation, topics):
    assert whole_topics(settled(seeing()).see(situation, STEP)) == topics


@pytest.mark.parametrize("kind", [Kind.NOT_DISCOVERED, Kind.DISCOVERY_FAILING, Kind.AGENTS_REFUSED])
def test_no_whole_topic_is_judged_while_discovery_may_miss_a_region(kind):
    situation = seeing(discoveries=[DISCOVERY], jobs=JOBS_OFF)
    gap = replace(problem(kind), region=RegionKey("default", UNKNOWN_REGION))
    run = settled(situation)

    assert whole_topics(run) == ALL_TOPICS
    assert whole_topics(run.see(situation, STEP, gap)) == set()


def test_alert_was_last_clear_when_its_fault_began_and_is_clear_again_after_its_end():
    def last_clear():
        return {(each.alert, each.subject): time for each, time in run.alerts.last_clear.items()}

    run = settled(seeing()).see(seeing(), STEP, of_job(Kind.JOB_DOWN, is_confirmed=True))
    began = run.now.wall

    run.see(seeing(), 60, of_job(Kind.JOB_DOWN, is_confirmed=True))
    assert last_clear() == {("NomadJobDown", "default/web"): began}
    run.see(seeing(), 300)
    assert last_clear() == {("NomadJobDown", "default/web"): run.now.wall}


# Faults that recur.


def can_end(successor, predecessor):
    """Return whether the rules would end the only alert of a predecessor, by its scope or by its topic."""
    [labels] = map(dict, predecessor.alerts.due)
    ways = {(labels["alert"], labels["topic"], labels["scope"]), ("", labels["topic"], EVERYTHING)}
    return any((each.alert, each.topic, each.scope) in ways for each in successor.alerts.coverages)


def test_alert_about_a_server_that_keeps_failing_is_ended_only_after_a_long_watch():
    predecessor = settled().see(ONE_DEAD, REBOOT + STEP)
    assert can_end(settled(), predecessor)

    predecessor.see(HEALTHY, STEP * 2).see(ONE_DEAD, STEP)

    assert not can_end(settled().see_twice(HEALTHY, RECURRENCE_SECONDS - 2 * STEP), predecessor)
    assert can_end(settled().see_twice(HEALTHY, RECURRENCE_SECONDS), predecessor)


def test_alert_about_elections_is_ended_only_after_the_time_in_which_they_are_counted():
    predecessor = settled().see_twice(HEALTHY, 120, problem(Kind.LEADER_FLAPPING))

    assert not can_end(settled().see_twice(HEALTHY, FLAPPING_SECONDS - 2 * STEP), predecessor)
    assert can_end(settled().see_twice(HEALTHY, FLAPPING_SECONDS), predecessor)
