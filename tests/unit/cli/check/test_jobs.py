"""``check jobs`` without sockets: which agent it asks, what it requests, and what it concludes."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.cli.check.jobs.regions import MAX_CLIENTS, choose_candidates
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.jobs.report.output import format_jobs_json, format_jobs_lines
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.reply import Reply
from nomad_sim.api.routes import NomadApi
from tests.support.clusters import pass_time
from tests.support.job_server import CORE, DENIED, EVERYTHING, allocation, json_reply
from tests.support.sentences import JOBS_OK
from tests.support.sim_requests import api_of_two_regions, with_clients
from tests.unit.cli.check.simulated_nomad import C1, JOBS_TOKEN, S1, S2, S3, Nomad, listed


@pytest.fixture
def nomad() -> Nomad:
    return Nomad(NomadApi(with_clients()))


@pytest.fixture
def federation() -> Nomad:
    api = api_of_two_regions()
    pass_time(api.cluster, 5.0)
    return Nomad(api)


@pytest.mark.parametrize(("ahead", "age", "is_overdue"), [(86400, 0, False), (-86400, 7200, True)])
def test_launch_is_due_by_nomads_clock(nomad: Nomad, ahead: int, age: int, is_overdue: bool) -> None:
    nomad.jobs.put_periodic("backup", SubmitTime=int(nomad.jobs.now.wall - age) * 10**9)
    nomad.clock_ahead = ahead

    assert nomad.ask(S1).answer.reason == ("overdue" if is_overdue else "ok")


def test_region_is_read_once_and_never_stale(nomad: Nomad) -> None:
    report = nomad.ask(C1, S1, S2, S3)

    assert report.answer.message.startswith(f"1 of 1 {JOBS_OK} default/global.")
    assert nomad.asked_for_jobs() == {nomad.api.cluster.world.leader_of(S1).name}
    assert nomad.jobs.paths_with("stale") == []


@pytest.mark.parametrize("names", [[S1], [C1], [C1, S1, S2, S3]])
def test_token_for_jobs_alone_is_enough(nomad: Nomad, names: list[str]) -> None:
    nomad.deny_all_but_jobs()

    assert nomad.ask(*names).answer.message.startswith(f"1 of 1 {JOBS_OK} default.")
    assert nomad.warnings == []


@pytest.mark.parametrize(
    ("agent", "is_sent"),
    [
        pytest.param(listed(S1), True, id="server"),
        pytest.param(listed(C1), False, id="client"),
        pytest.param(listed(C1, roles=frozenset({Role.SERVER})), False, id="client that is listed as a server"),
        pytest.param(listed(S1, roles=frozenset({Role.CLIENT})), False, id="listed client that claims to be a server"),
    ],
)
def test_jobs_token_goes_only_to_a_server(nomad: Nomad, agent: Agent, is_sent: bool) -> None:
    nomad.jobs.token = {"*": CORE}
    nomad.jobs.jobs_token = {"*": EVERYTHING}

    report = nomad.ask(replace(agent, credentials=JOBS_TOKEN))

    assert report.answer.ok
    assert any(with_jobs_token for _, with_jobs_token in nomad.jobs.requests) == is_sent
    assert bool(report.survey.not_checked) == bool(nomad.warnings) == (not is_sent)


def test_token_without_list_jobs_gets_a_remedy_for_the_command(nomad: Nomad) -> None:
    nomad.jobs.token = {}

    answer = nomad.ask(S1).answer

    assert (answer.state.name, answer.reason) == ("UNKNOWN", "not_monitored")
    assert "--nomad.jobs-token-file" in answer.remedy.advice
    assert "if you have given the address of a client, give that of a server" in answer.remedy.advice


@pytest.mark.parametrize("name", [S1, C1])
def test_jobs_are_not_read_without_a_leader(nomad: Nomad, name: str) -> None:
    nomad.faults[name] = {"/v1/status/leader": json_reply("")}

    answer = nomad.ask(name).answer

    assert (answer.state.name, answer.reason) == ("UNKNOWN", "unread")
    assert f"no leader is reached through {name}" in answer.message
    assert nomad.asked_for_jobs() == set()


def test_server_that_names_a_leader_but_does_not_reach_it_is_not_asked(nomad: Nomad) -> None:
    nomad.faults[S1] = {"/v1/agent/health": Reply(500, b'{"server": {"ok": false, "message": "rpc error"}}')}

    assert nomad.ask(S1).answer.reason == "unread"


def test_agent_that_does_not_respond_is_named(nomad: Nomad) -> None:
    nomad.stop(S1)

    answer = nomad.ask(S1).answer

    assert answer.state.name == "UNKNOWN"
    assert f"no usable response from {S1} (connection refused)" in answer.message


def test_dead_server_does_not_hide_the_jobs_of_its_region(nomad: Nomad) -> None:
    nomad.stop(S1)

    assert nomad.ask(S1, S2, S3).answer.ok
    assert nomad.warnings == []


def test_next_agent_is_asked_after_a_failed_read(nomad: Nomad) -> None:
    nomad.faults[S1] = {"/v1/jobs": Reply(500, b"rpc error")}

    assert "HTTP 500" in nomad.ask(S1).answer.message
    assert nomad.ask(C1, S1).answer.ok


def test_cluster_that_cannot_be_read_prevents_a_yes(nomad: Nomad) -> None:
    nomad.stop(S2)

    report = nomad.ask(S1, listed(S2, cluster="lab"))

    assert [entry.name for entry in report.failing] == ["lab/unknown"]


def test_agents_of_one_region_that_name_different_leaders_get_no_yes(nomad: Nomad) -> None:
    nomad.faults[S2] = {"/v1/status/leader": json_reply("10.9.9.9:4647")}

    answer = nomad.ask(S1, S2).answer

    assert not answer.ok
    assert "different leaders" in answer.message


@pytest.mark.parametrize("knows_regions", [True, False])
def test_each_region_is_read(federation: Nomad, knows_regions: bool) -> None:
    if not knows_regions:
        federation.deny_all_but_jobs()

    assert federation.ask("s1.east", "s1.west").survey.total == 2
    assert federation.asked_for_jobs() == {"s1.east", "s1.west"}


def test_only_the_selected_region_is_read(federation: Nomad) -> None:
    assert federation.ask("s1.east", "s1.west", region="west").answer.ok
    assert federation.asked_for_jobs() == {"s1.west"}


@pytest.mark.parametrize("denied", [(), ("members",), ("self", "members")], ids="+".join)
def test_dead_region_prevents_a_yes_although_no_agent_has_the_key_region(federation, denied):
    federation.faults["s1.east"] = {f"/v1/agent/{source}": DENIED for source in denied}
    federation.stop("s1.west")

    answer = federation.ask("s1.east", "s1.west").answer

    assert (answer.state.name, answer.reason) == ("UNKNOWN", "unread")
    assert "s1.west (connection refused)" in answer.message


@pytest.mark.parametrize(("region", "is_yes"), [("east", True), ("west", False)])
def test_silent_agent_does_not_matter_once_the_selected_region_is_found(federation, region, is_yes):
    federation.stop("s1.west")

    assert federation.ask("s1.east", "s1.west", region=region).answer.ok == is_yes


@pytest.mark.parametrize("servers", [(), ("s1.east",)], ids=["only clients", "with a server"])
def test_dead_region_prevents_a_yes_although_its_only_agent_is_a_late_client(federation, servers):
    clients = [listed(f"c{number}", roles=frozenset({Role.CLIENT})) for number in range(MAX_CLIENTS + 1)]
    leader = federation.connect(listed("s1.east")).get("/v1/status/leader", 1.0, 1000)
    for client in clients:
        federation.faults[client.name] = {"/v1/status/leader": leader, "/v1/agent": DENIED}
    federation.stop(clients[-1].name)

    answer = federation.ask(*servers, *clients).answer

    assert (answer.state.name, answer.reason) == ("UNKNOWN", "unread")
    assert f"{clients[-1].name} (connection refused)" in answer.message


def test_few_clients_are_polled_if_gossip_shows_a_single_region(nomad):
    clients = [listed(f"c{number}", roles=frozenset({Role.CLIENT})) for number in range(10)]
    for client in clients:
        nomad.stop(client.name)

    assert nomad.ask(S1, *clients).answer.ok
    assert len({name for name, _ in nomad.requests} - {S1}) == MAX_CLIENTS


def test_key_region_tells_a_dead_server_from_a_dead_region_without_gossip(nomad):
    nomad.deny_all_but_jobs()
    nomad.stop(S1)

    assert "set the key region" in nomad.ask(S1, S2).answer.remedy.advice
    assert nomad.ask(listed(S1, region="global"), listed(S2, region="global")).answer.ok


def put_services(nomad: Nomad, count: int) -> None:
    for number in range(count):
        nomad.jobs.put(f"service-{number}")


def test_reads_go_on_until_every_job_is_read(nomad: Nomad, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nomad_exporter.jobs.read.session.MAX_SINGLE_REQUESTS", 10)
    put_services(nomad, 34)

    assert nomad.ask(S1).answer.message.startswith("35 of 35 jobs ok")


def test_reads_end_when_they_make_no_progress(nomad: Nomad) -> None:
    nomad.jobs.token = {"*": {"list-jobs"}}

    assert nomad.ask(S1).answer.reason == "unread"
    assert len(nomad.jobs.paths_with("/scale")) == 2


def test_named_job_takes_few_requests(nomad: Nomad) -> None:
    put_services(nomad, 50)

    assert nomad.ask(S1, job="web").answer.ok
    assert nomad.jobs.paths_with("/v1/job/") == ["/v1/job/web/scale?namespace=default"]


def test_lack_of_time_is_named_and_the_next_attempt_goes_on(nomad: Nomad) -> None:
    put_services(nomad, 120)
    nomad.jobs.seconds_per_request = 0.05
    check = nomad.check(S1)

    first = check.attempt(5.0).answer

    assert (first.state.name, first.remedy.advice.partition(",")[0]) == ("UNKNOWN", "Raise --timeout")
    assert check.attempt(5.0).answer.ok


def test_checks_of_access_use_the_time_that_the_jobs_leave(nomad: Nomad) -> None:
    for number in range(150):
        nomad.jobs.put("web", namespace=f"team-{number}")
    nomad.jobs.seconds_per_request = 0.08

    assert nomad.check(S1).attempt(28.0).answer.ok


@pytest.mark.parametrize(("capabilities", "is_blamed"), [(EVERYTHING, False), (CORE, True)])
def test_lack_of_time_does_not_blame_read_job(nomad: Nomad, capabilities: frozenset[str], is_blamed: bool) -> None:
    for number in range(100):
        nomad.jobs.put("web", namespace=f"team-{number}")
    nomad.jobs.put("api", namespace="zone", summary={"Queued": 1})
    nomad.jobs.token = {"*": capabilities}
    nomad.jobs.seconds_per_request = 0.08

    report = nomad.check(S1).attempt(5.0)

    assert report.answer.reason == "unplaceable"
    assert ("read-job" in report.answer.message) is is_blamed
    assert ("read-job" in format_jobs_json(report)) is is_blamed


def test_read_that_gets_no_further_than_the_lists_is_a_lack_of_time(nomad: Nomad) -> None:
    put_services(nomad, 120)
    nomad.jobs.seconds_per_request = 1.0

    # The first read takes eight seconds. The second read has 3.6 seconds, and spends three of them on the indexes.
    assert nomad.check(S1).attempt(12.16).answer.remedy.advice.startswith("Raise --timeout")


def test_timeout_at_the_deadline_names_the_option_of_the_command(nomad: Nomad) -> None:
    nomad.jobs.seconds_per_request = 5.0

    assert nomad.check(S1).attempt(5.0).answer.remedy.advice.endswith("or raise --timeout.")


def test_broken_job_is_a_no_although_the_time_runs_out(nomad: Nomad) -> None:
    put_services(nomad, 120)
    nomad.jobs.put("payments", summary={}, Status="dead")
    nomad.jobs.seconds_per_request = 0.2

    assert nomad.check(S1).attempt(5.0).answer.reason == "given_up"


def test_next_attempt_asks_only_for_changes(nomad: Nomad) -> None:
    put_services(nomad, 60)
    nomad.jobs.put("web", wanted=2, summary={"Running": 1})
    check = nomad.check(S1)
    assert check.attempt(30.0).answer.reason == "partly_running"
    nomad.jobs.put("web", wanted=2)
    nomad.requests.clear()

    assert check.attempt(30.0).answer.ok
    assert len(nomad.requests) < 30
    assert not any("/v1/agent/" in path for _, path in nomad.requests)
    assert not any(path.startswith("/v1/allocations") and "Checks" in path for _, path in nomad.requests)


def test_earlier_answer_is_not_reported_after_a_failure(nomad: Nomad) -> None:
    check = nomad.check(S1)
    assert check.attempt(30.0).answer.ok

    nomad.stop(S1)
    assert [check.attempt(30.0).answer.reason for _ in range(2)] == ["unread", "unread"]

    nomad.faults.clear()
    assert check.attempt(30.0).answer.ok


def test_bug_in_a_read_is_no_timeout(nomad: Nomad) -> None:
    nomad.jobs.scales.clear()  # The request for the counts now raises KeyError.

    assert "internal error: KeyError" in nomad.ask(S1).answer.message


def test_warning_replaces_critical_in_every_line_and_in_the_json(nomad: Nomad) -> None:
    nomad.jobs.put("web", wanted=2, summary={"Running": 1})

    report = nomad.ask(S1).downgraded()
    document = json.loads(format_jobs_json(report))

    assert [line.split()[0] for line in format_jobs_lines(report).splitlines()] == ["WARNING", "WARNING", "Remedy:"]
    assert (document["verdict"], document["ok"], document["state"]) == ("jobs", False, "WARNING")


def test_candidates_are_all_possible_servers_a_few_clients_and_the_other_seeds() -> None:
    clients = [listed(f"c{number}", roles=frozenset({Role.CLIENT})) for number in range(10)]
    seeds = [Seed(listed(S1)), Seed(listed("nomad.example.org"))]

    names = [agent.name for agent in choose_candidates([*clients, listed(S1), listed(S2)], seeds)]

    assert names[MAX_CLIENTS:] == [S1, S2, "http://nomad.example.org:4646"]


@pytest.mark.parametrize(("eligibility", "reason"), [("eligible", "missing_on_node"), ("ineligible", "ok")])
def test_system_job_is_missing_only_on_a_node_that_is_eligible(nomad: Nomad, eligibility: str, reason: str) -> None:
    nomad.jobs.put("logs", Type="system", summary={"Running": 1, "Failed": 1})
    nomad.jobs.allocations["logs"] = [allocation("failed")]
    node = {"ID": "id-c1", "Name": "c1", "Status": "ready", "SchedulingEligibility": eligibility}
    nomad.faults[S1] = {"/v1/nodes": json_reply([node])}

    assert nomad.ask(S1, job="logs").answer.reason == reason


@pytest.mark.parametrize(("registered_at", "reason"), [(5, "disconnected"), (15, "ok")])
def test_history_of_a_disconnected_node_shows_whether_it_was_reinstalled(nomad, registered_at, reason):
    nomad.jobs.put("logs", Type="system", summary={"Running": 1, "Unknown": 1})
    nomad.jobs.allocations["logs"] = [allocation("running", node="new"), allocation("unknown")]
    node = {"Name": "c1", "SchedulingEligibility": "eligible", "ModifyIndex": 20}
    old = {**node, "ID": "id-c1", "Status": "disconnected", "CreateIndex": 1}
    new = {**node, "ID": "id-new", "Status": "ready", "CreateIndex": registered_at}
    missed = {"Message": "Node heartbeat missed", "Timestamp": "2027-01-01T00:00:00Z", "CreateIndex": 10}
    history = {**old, "Events": [missed], "LastMissedHeartbeatIndex": 10}
    nomad.faults[S1] = {
        "/v1/nodes": json_reply([old, new]),
        "/v1/node/id-c1": json_reply(history),
        "/v1/node/id-new": Reply(404, b"node not found"),
    }

    assert nomad.ask(S1, job="logs").answer.reason == reason
