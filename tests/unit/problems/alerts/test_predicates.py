"""Which alerts a fault raises, when they begin, and how long they last."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.failover import FAILOVER_SECONDS, Failover, Tenure
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.nodes.read.node import Drain
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.problems.alerts.rows.clients import MOST_CLIENTS_SECONDS
from nomad_exporter.problems.alerts.rows.servers import REJOIN_SECONDS
from nomad_exporter.problems.alerts.rows.silent_agents import NO_NODES_SECONDS
from nomad_exporter.problems.finders.agents import ELECTION_SECONDS
from nomad_exporter.problems.finders.nodes import REBOOT_SECONDS
from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About
from nomad_exporter.problems.record.exported import SETTLE
from nomad_exporter.problems.situation.region_nodes import NodesGap
from tests.support.fleets import (
    after_poll,
    client,
    cluster,
    dead,
    gossip,
    leaderless,
    polled_server,
    raft,
    self_answer,
    with_blocked_leader,
)
from tests.support.job_reports import deployed, region_of, service
from tests.support.node_lists import REGION, down, node
from tests.support.situations import situation_of, with_dead
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, TWO_DEAD, listed, never_answered, problem, settled

NOT_LIVE = "NomadAgentNotLive"
UNREACHABLE = "NomadClientsUnreachable"
UNREACHABLE_SECONDS = 540
NOT_READY = "NomadClientsNotReady"

LEADERLESS = {name: leaderless(server) for name, server in cluster(3).items()}

WITH_NODES = replace(HEALTHY, nodes={REGION: listed(node("c1"))})


def after(seconds, situation, *more):
    """Return an exporter that has seen all well, and then a new fault that is now so many seconds old."""
    return settled(WITH_NODES).see_twice(situation, seconds, *more)


def due_after(seconds, situation, *more):
    return after(seconds, situation, *more).due.keys()


def client_with_node(name):
    return client(name, texts={"client.node_id": f"id-{name}"})


def server_with_node(number):
    """Return a server of a cluster of three that is also a client."""
    answer = self_answer(number, raft(1, 2, 3))
    answer = replace(answer, texts={**answer.texts, "client.node_id": f"id-s{number}"})
    return polled_server(number, replace(answer, roles=frozenset(Role)), gossip(1, 2, 3))


def with_nodes(nodes, servers=None, **agents):
    """Return the situation of some ``agents`` beside healthy servers, or beside other ``servers``."""
    return situation_of({**(servers or cluster(3)), **agents}, nodes={REGION: nodes})


# Servers.


@pytest.mark.parametrize(
    ("fleet", "alert", "seconds"),
    [
        pytest.param(with_dead("s2", "s3"), "NomadQuorumLost", 30, id="two dead"),
        pytest.param(LEADERLESS, "NomadNoLeader", 105, id="endless election"),
        pytest.param(with_blocked_leader(), "NomadLeaderHangs", 105, id="blocked leader"),
    ],
)
def test_outage_raises_only_its_own_alert_as_soon_as_the_wait_is_over(fleet, alert, seconds):
    assert due_after(seconds - 1, situation_of(fleet)) == set()
    assert due_after(seconds, situation_of(fleet)) == {alert}


def test_servers_that_the_exporter_cannot_ask_are_no_evidence_that_the_leader_is_missing():
    garbled = Failure(FailureReason.DECODE, "invalid JSON")
    fleet = {name: after_poll(server, HEALTH, garbled) for name, server in LEADERLESS.items()}

    run = settled().see_twice(situation_of(fleet), 105)

    assert Kind.NO_LEADER in {each.kind for each in run.record.problems}
    assert "NomadNoLeader" not in run.due


@pytest.mark.parametrize(
    ("leader_of_s3", "alerts"),
    [(1, {"NomadConflictingViews"}), (3, {"NomadTwoLeaders"})],
    ids=["one leader", "two leaders"],
)
def test_conflict_is_critical_only_if_several_servers_claim_to_lead(leader_of_s3, alerts):
    fleet = cluster(3) | {"s3": polled_server(3, self_answer(3, raft(1, 2, 3), leader_of_s3), gossip(1, 2, 3))}

    assert due_after(120, situation_of(fleet), problem(Kind.SERVERS_CONFLICT)) == alerts


@pytest.mark.parametrize(
    ("reason", "alert"),
    [
        (VerdictReason.NO_LEADER, "NomadLeaderContactLost"),
        (VerdictReason.NOT_YET_VOTER, "NomadLeaderContactLost"),
        (VerdictReason.RAFT_APPLY_LAG, "NomadApplyLag"),
    ],
)
def test_server_that_stays_not_ready_raises_the_alert_of_its_reason(reason, alert):
    not_ready = problem(Kind.AGENT_NOT_READY, name="s3", reason=reason)

    assert due_after(not_ready.wait - 1, HEALTHY, not_ready) == set()
    assert due_after(not_ready.wait, HEALTHY, not_ready) == {alert}


def test_restarted_server_has_time_to_rejoin_although_its_problem_is_confirmed():
    rejoining = problem(Kind.AGENT_NOT_READY, name="s3", reason=VerdictReason.NO_LEADER, is_confirmed=True)

    assert due_after(REJOIN_SECONDS - 1, HEALTHY, rejoining) == set()
    assert due_after(REJOIN_SECONDS, HEALTHY, rejoining) == {"NomadLeaderContactLost"}


def test_server_is_not_blamed_for_lacking_a_leader_even_in_an_outage_that_has_just_begun():
    run = settled().see_twice(situation_of(cluster(3) | {"s3": LEADERLESS["s3"]}), 90)

    assert run.see(situation_of(LEADERLESS), 2 * STEP).due == {}


# Agents that do not answer.

SILENT_CLIENT = dead(client_with_node("c1"))
DRAINED = down("c1", eligible=False, last_drain=Drain(is_complete=True))


@pytest.mark.parametrize(
    ("name", "silent", "its_node", "alerts"),
    [
        pytest.param("c1", SILENT_CLIENT, node("other"), {NOT_LIVE}, id="client without a node"),
        pytest.param("c1", SILENT_CLIENT, node("c1"), {UNREACHABLE}, id="client with heartbeats"),
        pytest.param("c1", SILENT_CLIENT, down("c1"), {"NomadNodeDown"}, id="lost client"),
        pytest.param("c1", SILENT_CLIENT, DRAINED, {NOT_LIVE}, id="drained client that is still listed"),
        pytest.param("c1", never_answered("c1"), down("c1"), {"NomadNodeDown"}, id="lost client of unknown role"),
        pytest.param("s3", dead(server_with_node(3)), node("s3"), {NOT_LIVE}, id="server with heartbeats"),
        pytest.param("s3", dead(server_with_node(3)), down("s3"), {NOT_LIVE, "NomadNodeDown"}, id="lost server"),
    ],
)
def test_node_of_a_silent_agent_decides_about_its_alert(name, silent, its_node, alerts):
    situation = with_nodes(listed(its_node, seconds=REBOOT_SECONDS), **{name: silent})

    assert due_after(UNREACHABLE_SECONDS, situation) == alerts


def test_client_that_keeps_falling_silent_is_not_live_although_its_node_sends_heartbeats():
    about = About(is_only_client=True, node_id="id-c1")
    recurring = problem(Kind.CLIENT_SILENT, name="c1", about=about, returns=3, is_confirmed=True)

    assert due_after(STEP, WITH_NODES, recurring) == {NOT_LIVE}


@pytest.mark.parametrize(
    ("read_after", "led_for", "alerts"),
    [
        (FAILOVER_SECONDS, FAILOVER_SECONDS + 1, {NOT_LIVE}),
        (FAILOVER_SECONDS + 1, FAILOVER_SECONDS, {NOT_LIVE}),
        (FAILOVER_SECONDS + 1, FAILOVER_SECONDS + 1, {UNREACHABLE}),
    ],
)
def test_outdated_list_proves_heartbeats_only_if_the_servers_had_time_to_notice_a_death(read_after, led_for, alerts):
    run = settled(WITH_NODES)
    silent_since = run.now + STEP
    gap = NodesGap(outdated=listed(node("c1")), read_at=silent_since.wall + read_after)
    servers = cluster(3)
    tenure = Tenure(began=silent_since, seen_at=silent_since + led_for)
    servers["s2"] = structs.replace(servers["s2"], failover=Failover(complete=tenure))

    assert run.see_twice(with_nodes(gap, servers, c1=SILENT_CLIENT), UNREACHABLE_SECONDS).due.keys() == alerts


def test_client_with_heartbeats_is_unreachable_only_after_its_death_would_have_been_noticed():
    assert due_after(UNREACHABLE_SECONDS - 1, with_nodes(listed(node("c1")), c1=SILENT_CLIENT)) == set()


@pytest.mark.parametrize(
    ("kind", "situation", "seconds"),
    [
        pytest.param(Kind.AGENT_SILENT, HEALTHY, ELECTION_SECONDS, id="server waits for an election"),
        pytest.param(Kind.AGENT_SILENT, with_nodes(NodesGap()), ELECTION_SECONDS, id="server waits for no list"),
        pytest.param(Kind.CLIENT_SILENT, with_nodes(NodesGap()), NO_NODES_SECONDS, id="client waits for a list"),
    ],
)
def test_silence_that_is_confirmed_at_once_waits_only_for_a_better_explanation(kind, situation, seconds):
    silent = problem(kind, name="a1", is_confirmed=True)

    assert due_after(seconds - 1, situation, silent) == set()
    assert due_after(seconds, situation, silent) == {NOT_LIVE}


@pytest.mark.parametrize(
    ("role", "servers", "nodes", "is_due"),
    [
        pytest.param(Role.CLIENT, LEADERLESS, NodesGap(), False, id="client in an outage"),
        pytest.param(Role.CLIENT, cluster(3), NodesGap(), True, id="client without an outage"),
        pytest.param(Role.CLIENT, LEADERLESS, NodesGap(outdated=listed(node("c2"))), True, id="client with a list"),
        pytest.param(Role.SERVER, LEADERLESS, NodesGap(), True, id="server in an outage"),
    ],
)
def test_agent_that_never_answered_is_spared_only_while_an_outage_hides_its_node(role, servers, nodes, is_due):
    situation = with_nodes(nodes, servers, a1=never_answered("a1", role))

    assert (NOT_LIVE in due_after(REBOOT, situation)) is is_due


def test_client_that_never_answered_is_spared_from_the_first_moment_of_an_outage():
    unheard = never_answered("c1", Role.CLIENT)
    run = settled().see_twice(with_nodes(NodesGap(), c1=unheard), REBOOT - STEP)

    assert run.see(with_nodes(NodesGap(), LEADERLESS, c1=unheard), 2 * STEP).due == {}


def test_alert_about_a_lost_node_replaces_that_about_its_silent_client():
    run = settled().see_twice(with_nodes(NodesGap(), c1=SILENT_CLIENT), REBOOT)
    lost = with_nodes(listed(down("c1"), seconds=REBOOT_SECONDS), c1=SILENT_CLIENT)

    assert run.due.keys() == {NOT_LIVE}
    assert run.see(lost, STEP).due.keys() == {"NomadNodeDown"}


def test_alert_about_a_server_that_returns_during_an_outage_lasts_until_its_all_clear():
    run = settled().see_twice(TWO_DEAD, REBOOT).see(situation_of(LEADERLESS), STEP)

    assert run.values_of("agent", NOT_LIVE) == {"s2", "s3"}


FEWER_VOTERS = problem(Kind.VOTERS_MISSING)
WITHOUT_S3 = situation_of(cluster(3, monitor=[1, 2]))


@pytest.mark.parametrize(
    ("situation", "problems", "is_due"),
    [
        pytest.param(WITHOUT_S3, [FEWER_VOTERS], True, id="dropped"),
        pytest.param(WITHOUT_S3, [], False, id="dropped and replaced"),
        pytest.param(HEALTHY, [FEWER_VOTERS], False, id="back, and another voter is missing"),
    ],
)
def test_alert_about_a_dead_server_outlasts_its_all_clear_while_its_vote_is_missing(situation, problems, is_due):
    run = settled().see_twice(ONE_DEAD, REBOOT).see_twice(situation, SETTLE, *problems)

    assert (NOT_LIVE in run.due) is is_due


@pytest.mark.parametrize(("is_confirmed", "alert"), [(False, NOT_LIVE), (True, "NomadLeaderContactLost")])
def test_alert_about_a_dropped_server_lasts_while_it_joins_again(is_confirmed, alert):
    joining = problem(Kind.AGENT_NOT_READY, name="s3", reason=VerdictReason.NOT_YET_VOTER, is_confirmed=is_confirmed)
    run = settled().see_twice(ONE_DEAD, REBOOT).see_twice(WITHOUT_S3, SETTLE, FEWER_VOTERS)

    assert run.see_twice(HEALTHY, REJOIN_SECONDS, FEWER_VOTERS, joining).due.keys() == {alert}


@pytest.mark.parametrize(("seconds", "due"), [(299, set()), (300, {"NomadPollFailing"})])
def test_failing_poll_waits_for_five_minutes(seconds, due):
    failing = problem(Kind.POLL_FAILING, name="s1", reason=FailureReason.TIMEOUT)

    assert settled().see_twice(HEALTHY, seconds, failing).due.keys() == due


# The clients of a region as a whole.


def with_lost_nodes(lost, total, seconds=0.0):
    nodes = [down(f"c{number}") if number < lost else node(f"c{number}") for number in range(total)]
    return with_nodes(listed(*nodes, seconds=seconds))


def polled_clients(silent, total):
    clients = [client_with_node(f"c{number}") for number in range(total)]
    return {each.agent.name: dead(each) if number < silent else each for number, each in enumerate(clients)}


def severities_after(seconds, situation):
    """Return the severities whose wait is over. The alerts about single nodes hold back the warning."""
    alerts = after(seconds, situation).alerts.by_key
    ready = [key for key, alert in alerts.items() if alert.has_begun or alert.is_held_back]
    return {key.severity for key in ready if key.row.name == NOT_READY}


@pytest.mark.parametrize(
    ("missing", "total", "severities"),
    [
        (1, 1, set()),
        (2, 20, set()),
        (2, 19, {"warning"}),
        (2, 4, {"warning"}),
        (2, 3, {"critical"}),
    ],
)
def test_more_than_a_tenth_of_the_clients_is_a_warning_and_more_than_half_critical(missing, total, severities):
    assert severities_after(600, with_lost_nodes(missing, total, seconds=600)) == severities
    assert severities_after(600, situation_of(cluster(3) | polled_clients(missing, total))) == severities


@pytest.mark.parametrize(
    ("server", "severities"),
    [(cluster(3)["s3"], set()), (server_with_node(3), {"critical"})],
    ids=["only a server", "also a client"],
)
def test_silent_server_counts_as_a_missing_client_only_if_it_has_a_node(server, severities):
    fleet = cluster(3) | {"s3": dead(server)} | polled_clients(1, 2)

    assert severities_after(600, situation_of(fleet)) == severities


def test_loss_of_most_clients_is_critical_as_soon_as_the_single_losses_are_confirmed():
    assert due_after(0, with_lost_nodes(2, 3, seconds=REBOOT_SECONDS - 1)) == set()
    assert due_after(0, with_lost_nodes(2, 3, seconds=REBOOT_SECONDS)) == {NOT_READY, "NomadNodeDown"}


def test_one_confirmed_loss_does_not_make_the_reboot_of_most_clients_critical():
    first = listed(down("c1"), node("c2"), node("c3"), seconds=900)
    nodes = listed(down("c1"), node("c2", status="disconnected"), node("c3"), after=first)

    assert due_after(0, with_nodes(nodes)) == {"NomadNodeDown"}


def test_loss_of_most_clients_becomes_critical_even_if_the_single_losses_are_not_confirmed():
    assert severities_after(MOST_CLIENTS_SECONDS - 1, with_lost_nodes(2, 3)) == set()
    assert severities_after(MOST_CLIENTS_SECONDS, with_lost_nodes(2, 3)) == {"critical"}


@pytest.mark.parametrize(
    ("situation", "is_judged"),
    [
        pytest.param(WITH_NODES, True, id="only a list of nodes"),
        pytest.param(with_nodes(NodesGap(), **polled_clients(0, 2)), True, id="only polls of two clients"),
        pytest.param(with_nodes(NodesGap(), **polled_clients(0, 1)), False, id="only polls of one client"),
    ],
)
def test_clients_as_a_whole_are_judged_by_a_list_of_nodes_or_by_polls_of_several(situation, is_judged):
    assert (NOT_READY in settled(situation).judged) is is_judged


@pytest.mark.parametrize(("ready", "waiting"), [(["c2"], {"NomadClientsIneligible"}), (["c2", "c3"], set())])
def test_maintenance_counts_from_half_of_the_running_nodes(ready, waiting):
    nodes = listed(node("c1", eligible=False), *map(node, ready))

    assert settled().see(with_nodes(nodes), STEP).waiting == waiting


# Jobs.


def job_problem(kind, job):
    [judged] = region_of(job).known.not_ok
    return problem(kind, name=str(job.key), about=About(job_key=job.key, job=judged), is_confirmed=True)


WITH_JOBS = situation_of(with_dead(), jobs=[region_of(service("web"))])


def test_alert_about_a_job_lasts_until_its_all_clear():
    run = settled(WITH_JOBS).see(WITH_JOBS, STEP, job_problem(Kind.JOB_DEGRADED, service("web", running=1)))

    assert run.see(WITH_JOBS, SETTLE).due.keys() == {"NomadJobDegraded"}
    assert run.see(WITH_JOBS, STEP).due == {}


@pytest.mark.parametrize(
    ("status", "alerts"),
    [
        (DeploymentStatus.PAUSED, set()),
        (DeploymentStatus.FAILED, {"NomadDeploymentFailed"}),
        (DeploymentStatus.ROLLED_BACK, {"NomadDeploymentFailed"}),
    ],
)
def test_degraded_job_holds_back_the_alert_about_its_deployment_only_if_that_has_failed(status, alerts):
    job = service("web", running=1, deployment=deployed("web", status).deployment)

    run = settled(WITH_JOBS).see_twice(WITH_JOBS, 0, job_problem(Kind.JOB_DEGRADED, job))

    assert (run.due.keys(), run.held_back) == ({"NomadJobDegraded"}, alerts)


# Problems without an alert of their own.


@pytest.mark.parametrize(("symptom", "is_due"), [(Kind.QUORUM_LOST, True), (Kind.NO_TOLERANCE, False)])
def test_other_problem_lasts_while_its_next_symptom_waits_only_if_that_is_critical(symptom, is_due):
    run = settled().see_twice(HEALTHY, 600, problem(Kind.CLUSTER_DEGRADED))

    assert run.due.keys() == {"NomadOtherProblem"}
    assert ("NomadOtherProblem" in run.see(HEALTHY, STEP, problem(symptom)).due) is is_due
