"""The problem of a client that responds and reaches no server."""

from __future__ import annotations

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.read.model import Group
from nomad_exporter.jobs.read.troubles import Origin, Trouble
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.rpc_errors import RpcError
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.cut_off_clients import explain_cut_off, find_cut_off_clients
from nomad_exporter.problems.situation.fleet_state import next_state
from tests.support.fleets import AT, THRESHOLDS, TIMED_OUT, after_poll, client, cluster
from tests.support.node_lists import REGION, down, judged, node
from tests.support.region_jobs import read, service
from tests.support.situations import situation_of

SERVER = AgentSelf(frozenset({Role.SERVER}), rpc_address="10.0.0.1:4647", tls_rpc=True)


def cut_off(tries=SERVER.rpc_address, **fields):
    numbers = {"client.heartbeat_ttl": 12.0, "client.last_heartbeat": 90.0}
    return client(numbers=numbers, texts={"client.node_id": "id-c1", "client.known_servers": tries}, **fields)


def with_acls(error):
    """Return a client that has had another region, and now answers with one of Nomad's errors."""
    reply = Reply(500, f"failed to resolve ACL token: rpc error: {error}".encode())
    return after_poll(cut_off(region="west"), SELF, SELF.read(reply))


def problems_of(snapshot, *nodes, seconds=0.0, jobs=()):
    """Return the problems after a client has been in its state for so many ``seconds``."""
    situation = situation_of({**cluster(3), "c1": snapshot}, nodes={REGION: judged(*nodes)}, jobs=jobs)
    clients = find_cut_off_clients(situation.agents, situation.nodes, lambda region: ())
    state = next_state(situation.fleet_state, [snapshot], (), AT, THRESHOLDS)
    return find_problems(replace(situation, cut_off_clients=clients, fleet_state=state, now=AT + seconds))


@pytest.mark.parametrize("status", ["down", "disconnected"])
def test_missing_node_says_that_its_client_runs(status):
    of_node, of_agent = problems_of(cut_off(), node("c1", status=status))

    assert of_node.details == (
        "it runs, but reaches no server. It tries 10.0.0.1:4647. Its tasks may still run beside their replacements."
    )
    assert of_node.reason == "servers_unreachable"
    assert of_agent.cause == of_node
    assert of_agent.repeats_its_cause


@pytest.mark.parametrize(
    ("snapshot", "nodes", "may_be_refused"),
    [(cut_off(), [], True), (cut_off(), [down("c1")], True), (cut_off(region="west"), [down("c1")], False)],
)
def test_client_without_a_known_cause_may_be_refused_by_rebuilt_servers(snapshot, nodes, may_be_refused):
    [of_node] = [problem for problem in problems_of(snapshot, *nodes, seconds=181) if problem.kind is Kind.NODE_LOST]

    assert ("Permission denied, restart the client, which stops" in of_node.remedy.advice) == may_be_refused


def test_token_that_cannot_be_validated_is_no_further_problem():
    problems = problems_of(with_acls("No path to region"), down("c1"))

    assert [problem.kind for problem in problems if not problem.repeats_its_cause] == [Kind.NODE_LOST]


def test_task_api_without_a_server_is_one_problem_that_names_the_servers_and_the_token():
    polled = client()
    polled = structs.replace(polled, agent=replace(polled.agent, address=Address("unix", path="/api.sock")))
    polled = after_poll(polled, SELF, TIMED_OUT)
    polled = after_poll(polled, HEALTH, HEALTH.read(Reply(500, b"Server error authenticating request")))

    [problem] = [each for each in find_problems(situation_of({"c1": polled})) if each.name == "c1"]

    assert (problem.kind, problem.reason) == (Kind.AGENT_NOT_READY, VerdictReason.SERVERS_UNREACHABLE)
    assert "servers" in problem.remedy.advice
    assert "token" in problem.remedy.advice


def test_loss_for_another_reason_hides_no_failed_poll():
    failing = after_poll(client(texts={"client.node_id": "id-c1"}), SELF, SELF.read(Reply(500, b"internal error")))

    assert {problem.kind for problem in problems_of(failing, down("c1"))} == {Kind.NODE_LOST, Kind.POLL_FAILING}


def test_job_that_was_lost_with_the_client_has_its_remedy():
    trouble = Trouble(cause=Cause.NODE_LOST, group="app", origin=Origin(node_id="id-c1"), began=AT.wall)
    job = service("default/web", groups=(Group(name="app", wanted=1, running=0, queued=1, troubles=(trouble,)),))

    problems = problems_of(cut_off(region="west"), down("c1"), jobs=[read(job)])

    [of_job] = [problem for problem in problems if problem.about.job]
    assert of_job.remedy.advice.startswith("Set region")


def test_lost_namesake_is_not_said_to_run():
    of_node, of_agent = problems_of(cut_off(), down("c1", id="another"))

    assert (of_node.reason, of_agent.cause) == (None, None)


@pytest.mark.parametrize(("seconds", "confirmations"), [(59, []), (179, [False]), (181, [True])])
def test_client_without_a_node_is_lost_after_the_time_of_a_reboot(seconds, confirmations):
    problems = problems_of(cut_off(), seconds=seconds)

    assert [problem.is_confirmed for problem in problems if problem.kind is Kind.NODE_LOST] == confirmations


@pytest.mark.parametrize(
    ("snapshot", "finding"),
    [
        (cut_off(region="west"), "Its region is west, but its servers are in global."),
        (cut_off(tls_rpc=False), "The servers use TLS for RPC, but the client does not."),
        (cut_off("10.0.0.1:4646"), "It tries 10.0.0.1:4646, which no known server advertises."),
        (cut_off("10.0.0.2:4647,10.0.0.1:4647"), "It tries 10.0.0.1:4647, 10.0.0.2:4647."),
        (cut_off(rpc_error=RpcError.TLS), "It tries 10.0.0.1:4647. Its TLS handshake with a server fails."),
        (with_acls("x509: certificate signed by unknown authority"), "Its TLS handshake with a server fails."),
        (with_acls("No path to region"), "The server that it asks does not know the client's region."),
        (with_acls("connect: connection refused"), "Its connection to a server's address is refused."),
        (with_acls("EOF"), "Its connection to a server's address is closed without an answer."),
        (with_acls("a secret"), ""),
    ],
)
def test_cause_follows_the_evidence(snapshot, finding):
    assert explain_cut_off(snapshot, "global", [SERVER]).finding == finding
