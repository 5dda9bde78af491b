"""``check jobs``, ``deployment`` and ``drain`` after an election: which clients must prove that they live, and how."""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime
from ipaddress import ip_network
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from nomad_exporter.cli.check.jobs.drain import DrainCheck
from nomad_exporter.cli.check.jobs.run import RegionFinder
from nomad_exporter.cli.check.run import UNKNOWN_SECONDS
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Credentials, Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_sim.api.routes import NomadApi
from tests.support.answers import REFUSED
from tests.support.drain_layouts import Cluster
from tests.support.job_server import DENIED, EVERYTHING, START, allocation, json_reply
from tests.support.sim_requests import respond, with_clients
from tests.unit.cli.check.pipeline import HEALTHY, LONG_AGO, Pipeline, running
from tests.unit.cli.check.simulated_nomad import AUTOPILOT, C1, JOBS_TOKEN, S1, Nomad, listed

ELECTED = START - 100
BEFORE, AFTER = ELECTED - 50, ELECTED + 50

ALIVE = json_reply({"client": {"ok": True, "message": "ok"}})
TIMEOUT = Failure(FailureReason.TIMEOUT, "no connection within 2s")
REPORTS = "%22running%22"
DOUBTED = ("UNKNOWN", "on_silent_client")
YES = ("OK", "ok")


class NewLeader(Nomad):
    """A leader of 100 seconds, and three living clients. ``web`` has long run on ``n1`` and ``n2``."""

    def __init__(self):
        super().__init__(NomadApi(with_clients()))
        self.elected = ELECTED
        self.cluster = Cluster()
        self.polled = []
        self.only_with_jobs_token = ()
        """The beginnings of the paths that the agent token may not read."""
        for number in (1, 2, 3):
            self.add_client(f"n{number}", f"10.1.0.{number}")
        self.place("web", "n1")
        self.place("web", "n2")
        self.rest = self.jobs.send
        self.jobs.send = self._send

    def add_client(self, name, host, **fields):
        self.cluster.add_client(name, Address=host, HTTPAddr=f"{host}:4646", **fields)
        self.faults[name] = {"/v1/agent/health": ALIVE}

    def place(self, job_id, node, *, created=LONG_AGO, modified=LONG_AGO, **fields):
        times = {"CreateTime": created * 10**9, "ModifyTime": modified * 10**9}
        entry = allocation("running", node=node, created=len(self.jobs.placed))
        self.jobs.placed.append({**entry, "Namespace": "default", "JobID": job_id, **times, **fields})

    def connect(self, agent):
        if agent.is_client:
            self.polled.append(agent)
        transport = super().connect(agent)
        get = transport.get

        def get_if_allowed(path, *arguments, with_jobs_token=False, **options):
            if path.startswith(self.only_with_jobs_token) and not with_jobs_token:
                return DENIED
            return get(path, *arguments, with_jobs_token=with_jobs_token, **options)

        transport.get = get_if_allowed
        return transport

    def _send(self, path, *arguments, **options):
        if path.startswith("/v1/node"):
            return self.cluster.send(path, *arguments, **options)
        if not path.endswith(REPORTS):
            return self.rest(path, *arguments, **options)
        if REPORTS in self.faults:
            return self.faults[REPORTS]
        query = parse_qs(urlsplit(path).query)
        found = self.jobs.placed
        for field, pattern in re.findall(r'(\w+) (?:==|matches) "(.*?)"', query["filter"][0]):
            found = [each for each in found if re.match(pattern.encode().decode("unicode_escape"), each[field])]
        return json_reply(
            found if query["task_states"] == ["true"] else [{**each, "TaskStates": None} for each in found]
        )

    def fail(self, path, fault):
        if path == REPORTS:
            self.faults[REPORTS] = fault  # Other lists have this text in the middle of their filters.
        else:
            self.faults[S1] = {**self.faults.get(S1, {}), path: fault}

    def polled_names(self):
        return {agent.name for agent in self.polled}

    def drain(self, client="n1"):
        self.rest = self.cluster.send
        finder = RegionFinder(Selection([listed(S1)], (), frozenset()), 4.0, self.connect, self.clock, print)
        check = DrainCheck(finder, client, "", prover=self.prover, connect=self.connect, clock=self.clock)
        return check.attempt(30.0)


@pytest.fixture
def nomad():
    return NewLeader()


def outcome(report):
    return report.answer.state.name, report.answer.reason


def found_healthy(at):
    return {"DeploymentStatus": {"Healthy": True, "Timestamp": datetime.fromtimestamp(at, UTC).isoformat()}}


def restarted(at):
    return {"TaskStates": {"main": {"Events": [{"Time": at * 10**9}]}}}


def test_job_on_a_dead_client_is_unknown_and_the_answer_says_until_when(nomad):
    nomad.stop("n1")

    report = nomad.ask(S1)

    assert outcome(report) == DOUBTED
    assert report.answer.message.endswith(
        "The leader is new, and may list a dead client as ready until 2027-01-15 08:05 UTC. "
        f"No sign of life from n1 ({REFUSED.detail})."
    )
    assert report.answer.remedy.advice.endswith("ask again with --wait 6m.")
    assert report.failing[0].remedy == report.answer.remedy


def test_only_the_clients_of_the_selected_jobs_are_asked(nomad):
    nomad.jobs.put("db")
    nomad.place("db", "n3")
    nomad.place("import", "n1", JobType="batch")
    nomad.stop("n3")

    assert outcome(nomad.ask(S1, job="web")) == YES
    assert nomad.polled_names() == {"n1", "n2"}
    assert {path for name, path in nomad.requests if name != S1} == {"/v1/agent/health?stale"}


@pytest.mark.parametrize("clock_ahead", [0, 86400, -86400])
@pytest.mark.parametrize(("age", "expected"), [(355, DOUBTED), (365, YES)])
def test_age_of_the_leader_is_measured_by_nomads_clock(nomad, clock_ahead, age, expected):
    nomad.stop("n1")
    nomad.elected = START - age
    nomad.clock_ahead = clock_ahead

    assert outcome(nomad.ask(S1)) == expected


def test_old_leader_costs_one_request(nomad):
    nomad.elected = LONG_AGO

    assert outcome(nomad.ask(S1)) == YES
    assert [
        path for _, path in nomad.requests if path.startswith(("/v1/op", "/v1/node")) or path.endswith(REPORTS)
    ] == [AUTOPILOT]


def set_one_hour(nomad, setting):
    own = json.loads(respond(nomad.api, S1, "GET /v1/agent/self").body)
    own["config"]["Server"][setting] = 3600 * 10**9
    nomad.faults[S1] = {"/v1/agent/self": json_reply(own)}


@pytest.mark.parametrize(("age", "expected"), [(3000, DOUBTED), (4000, YES)])
def test_leader_is_new_for_as_long_as_the_servers_wait(nomad, age, expected):
    set_one_hour(nomad, "FailoverHeartbeatTTL")
    nomad.elected = START - age
    nomad.stop("n1")

    assert outcome(nomad.ask(S1)) == expected


def test_old_leader_with_a_long_grace_is_believed_only_after_that_grace(nomad):
    set_one_hour(nomad, "HeartbeatGrace")
    nomad.elected = START - 86400
    assert outcome(nomad.ask(S1)) == YES

    nomad.stop("n1")
    nomad.jobs.now += 400
    report = nomad.ask(S1)

    assert outcome(report) == DOUBTED
    assert "The leader has a long heartbeat_grace, and may list a dead client as ready until" in report.answer.message

    nomad.jobs.now += 3600

    assert outcome(nomad.ask(S1)) == YES


@pytest.mark.parametrize(("seconds_ago", "expected"), [(60, YES), (600, DOUBTED)])
def test_only_a_recent_report_is_proof_under_a_long_grace(nomad, seconds_ago, expected):
    set_one_hour(nomad, "HeartbeatGrace")
    nomad.elected = START - 86400
    nomad.place("web", "n1", created=START - seconds_ago, modified=START - seconds_ago)
    nomad.stop("n1")

    assert outcome(nomad.ask(S1)) == expected


@pytest.mark.parametrize("selected", [{}, {"job": "web"}])
@pytest.mark.parametrize(
    ("fields", "is_proof"),
    [
        pytest.param({"created": AFTER, "modified": AFTER}, True, id="started"),
        pytest.param({"modified": AFTER, **found_healthy(AFTER)}, True, id="found healthy"),
        pytest.param({"modified": AFTER, **restarted(AFTER)}, True, id="restarted"),
        pytest.param({"created": AFTER, "modified": AFTER, "ClientStatus": "pending"}, False, id="only placed"),
        pytest.param({"modified": AFTER, **found_healthy(BEFORE), **restarted(BEFORE)}, False, id="updated in place"),
        pytest.param({**found_healthy(AFTER), **restarted(AFTER)}, False, id="clock of the client is ahead"),
    ],
)
def test_report_on_any_allocation_since_the_election_is_proof(nomad, selected, fields, is_proof):
    nomad.place("other", "n1", **fields)
    nomad.stop("n1")

    assert outcome(nomad.ask(S1, **selected)) == (YES if is_proof else DOUBTED)
    assert ("n1" in nomad.polled_names()) != is_proof


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        pytest.param(Reply(500, b'{"client": {"ok": false}}'), YES, id="unhealthy"),
        pytest.param(Failure(FailureReason.TLS, "agent requires a client certificate"), YES, id="TLS refusal"),
        pytest.param(DENIED, YES, id="denied"),
        pytest.param(TIMEOUT, DOUBTED, id="timeout"),
        pytest.param(Reply(502, b"<h1>Bad Gateway</h1>"), DOUBTED, id="gateway"),
        pytest.param(json_reply({"server": {"ok": True}}), DOUBTED, id="a server has the address"),
    ],
)
def test_any_answer_of_the_client_is_proof(nomad, answer, expected):
    nomad.faults["n1"] = {"/": answer}

    assert outcome(nomad.ask(S1)) == expected


@pytest.mark.parametrize(("status", "expected"), [("ready", DOUBTED), ("down", YES)])
def test_answer_at_the_address_of_two_nodes_proves_nothing(nomad, status, expected):
    nomad.add_client("reinstalled", "10.1.0.1", Status=status)

    assert outcome(nomad.ask(S1)) == expected


def test_no_credential_goes_to_a_client(nomad):
    nomad.jobs.jobs_token = {"*": EVERYTHING}
    credentials = Credentials(Secret("token"), Path("token"), Secret("user:password"), Path("jobs.token"))
    server = listed(S1, credentials=credentials)
    nomad.add_client("n1", S1)  # The node claims the address of the server.

    assert outcome(nomad.ask(server)) == YES
    assert server.address in {agent.address for agent in nomad.polled}
    assert {agent.credentials for agent in nomad.polled} == {Credentials()}


@pytest.mark.parametrize(
    ("host", "allow", "refusal"),
    [
        ("127.0.0.1", None, "local_address"),
        ("169.254.0.7", None, "local_address"),
        ("0.0.0.0", None, "no_address"),
        ("10.2.0.1", "10.1.0.0/16", "not_allowed"),
    ],
)
def test_address_that_discovery_refuses_is_not_asked(nomad, host, allow, refusal):
    nomad.add_client("n1", host)
    if allow:
        nomad.seeds.append(Seed(listed(S1), allow=(ip_network(allow),)))

    report = nomad.ask(S1)

    assert outcome(report) == DOUBTED
    assert f"n1 (not asked: its address is refused as {refusal})" in report.answer.message
    assert nomad.polled_names() == {"n2"}


def test_client_through_which_the_check_asks_needs_no_further_proof(nomad):
    node_id = json.loads(respond(nomad.api, C1, "GET /v1/agent/self").body)["stats"]["client"]["node_id"]
    nomad.jobs.placed[0]["NodeID"] = node_id

    assert outcome(nomad.ask(C1)) == YES


def test_answer_is_proof_until_the_next_election(nomad):
    check = nomad.check(S1)
    assert outcome(check.attempt(30.0)) == YES
    nomad.stop("n1")
    assert outcome(check.attempt(30.0)) == YES

    nomad.jobs.now += 20
    nomad.elected = START + 10

    assert outcome(check.attempt(30.0)) == DOUBTED


def test_broken_job_stays_a_no(nomad):
    nomad.jobs.put("db", summary={"Queued": 1})
    nomad.stop("n1")

    report = nomad.ask(S1)

    assert report.state.name == "CRITICAL"
    assert "--wait" not in report.answer.remedy.advice


@pytest.mark.parametrize(
    ("path", "fault", "missing"),
    [
        (AUTOPILOT, DENIED, "operator:read"),
        (AUTOPILOT, Reply(404, b"no route"), AUTOPILOT),
        (AUTOPILOT, Reply(302, b""), AUTOPILOT),
        (AUTOPILOT, Reply(405, b""), AUTOPILOT),
        ("/v1/nodes", DENIED, "node:read"),
        (REPORTS, DENIED, "read-job"),
    ],
)
def test_answer_without_a_read_stays_and_says_what_was_not_checked(nomad, path, fault, missing):
    nomad.fail(path, fault)
    nomad.stop("n1")

    report = nomad.ask(S1)

    assert outcome(report) == YES
    assert report.answer.message.endswith(
        f"Not checked, because that needs {missing}: whether a new leader lists a dead client as ready."
    )


def test_without_the_settings_of_a_server_the_defaults_count(nomad):
    nomad.deny_all_but_jobs()
    assert "Not checked, because that needs agent:read" in nomad.ask(S1).answer.message

    nomad.add_client("n4", "10.1.0.4")
    nomad.place("web", "n4")
    nomad.stop("n4")
    assert outcome(nomad.ask(S1)) == DOUBTED


def test_jobs_token_reads_what_the_agent_token_may_not(nomad):
    nomad.jobs.jobs_token = {"*": EVERYTHING}
    nomad.only_with_jobs_token = (AUTOPILOT, "/v1/node", "/v1/agent/self")
    nomad.stop("n1")

    assert outcome(nomad.ask(listed(S1, credentials=JOBS_TOKEN))) == DOUBTED


@pytest.mark.parametrize(
    ("path", "fault"),
    [
        pytest.param(AUTOPILOT, TIMEOUT, id="autopilot hangs"),
        pytest.param(AUTOPILOT, json_reply({"Healthy": False, "Servers": None}), id="autopilot has not run"),
        pytest.param(REPORTS, TIMEOUT, id="too many allocations"),
    ],
)
@pytest.mark.parametrize(("dead", "expected"), [("n1", DOUBTED), ("n3", YES)])
def test_failed_read_leaves_the_proof_to_the_clients(nomad, path, fault, dead, expected):
    nomad.fail(path, fault)
    nomad.stop(dead)

    assert outcome(nomad.ask(S1)) == expected


@pytest.mark.parametrize(("paths", "reason"), [(["/v1/nodes"], "on_silent_client"), (["/v1/nodes", REPORTS], "unread")])
def test_no_yes_if_the_nodes_cannot_be_listed(nomad, paths, reason):
    for path in paths:
        nomad.fail(path, TIMEOUT)

    assert outcome(nomad.ask(S1)) == ("UNKNOWN", reason)


@pytest.fixture
def pipeline(nomad):
    pipeline = Pipeline(nomad=nomad)
    pipeline.run(running(0, node="n3", ended=LONG_AGO, **HEALTHY))
    nomad.stop("n3")
    return pipeline


def test_waiting_for_a_deployment_outlasts_the_doubt(nomad, pipeline):
    nomad.elected = START - 320
    assert pipeline.ask() == (*DOUBTED, False)

    report, seconds = pipeline.wait()

    assert report.ok
    assert UNKNOWN_SECONDS < 40 <= seconds <= 42
    assert len(pipeline.progress) == 1


def test_fresh_deployment_needs_no_client_and_no_node(nomad, pipeline):
    nomad.place("api", "n3", created=AFTER)

    assert pipeline.ask() == (*YES, True)
    assert not [path for name, path in nomad.requests if name != S1 or path.startswith("/v1/node")]


def test_deployment_says_what_was_not_checked(nomad, pipeline):
    nomad.faults[S1] = {AUTOPILOT: DENIED}

    report = pipeline.check.attempt(30.0)

    assert report.ok
    assert "operator:read" in report.message


def test_canaries_on_a_dead_client_are_not_called_healthy(pipeline):
    pipeline.server.submit("api", submitted=LONG_AGO, summary={"Running": 2})
    group = {"DesiredTotal": 1, "DesiredCanaries": 1, "PlacedCanaries": ["canary"], "HealthyAllocs": 1}
    pipeline.server.deploy("api", "running", JobVersion=1, group=group)
    canary = running(1, node="n3", ended=LONG_AGO, DeploymentStatus={"Healthy": True, "Canary": True})
    pipeline.run(running(0, node="n1", ended=LONG_AGO, **HEALTHY), canary)
    assert pipeline.ask() == (*DOUBTED, False)

    pipeline.nomad.faults["n3"] = {"/": ALIVE}

    assert pipeline.ask() == ("WARNING", "awaiting_promotion", True)


DISTINCT = {"Constraints": [{"Operand": "distinct_hosts", "RTarget": "true"}]}
NOT_ON_N3 = {"Constraints": [{"LTarget": "${node.unique.name}", "Operand": "!=", "RTarget": "n3"}]}


@pytest.mark.parametrize(
    ("clients", "group", "dead", "expected"),
    [
        pytest.param(["n1"], {}, "n3", DOUBTED, id="may take the work"),
        pytest.param(["n1"], NOT_ON_N3, "n3", YES, id="is ruled out"),
        pytest.param(["n1"], {}, "n1", YES, id="is to be drained"),
        pytest.param(["n1", "n2"], DISTINCT, "n2", DOUBTED, id="keeps the other allocation"),
        pytest.param(["n1", "n2", "n3"], DISTINCT, "n2", ("WARNING", "fewer_allocations"), id="keeps one of two"),
    ],
)
def test_drain_rests_on_the_clients_that_take_or_keep_the_work(nomad, clients, group, dead, expected):
    nomad.cluster.put("api", *clients, group=group)
    nomad.stop(dead)

    report = nomad.drain()

    assert outcome(report) == expected
    assert (f"No sign of life from {dead}" in report.answer.message) == (expected == DOUBTED)
    assert report.jobs[0].remedy == report.answer.remedy


def test_drain_may_cause_an_outage_if_only_a_silent_client_keeps_the_service(nomad):
    del nomad.cluster.nodes["id-n3"]
    nomad.cluster.put("api", "n1", "n2", group=DISTINCT)
    nomad.stop("n2")

    report = nomad.drain()

    assert outcome(report) == ("CRITICAL", "down")
    assert report.jobs[0].message.startswith("may be down")
    assert "No sign of life from n2" in report.answer.message


def test_drain_rests_on_the_client_that_is_left_for_a_crashed_job(nomad):
    nomad.cluster.put("crashed", group={"Count": 1, **NOT_ON_N3})
    nomad.cluster.evaluate("crashed", "pending")
    nomad.stop("n2")
    assert outcome(nomad.drain()) == DOUBTED

    nomad.faults["n2"] = {"/": ALIVE}

    assert outcome(nomad.drain()) == YES


@pytest.mark.parametrize(("memory", "client", "state"), [(99999, "n1", "CRITICAL"), (256, "n2", "OK")])
def test_drain_that_rests_on_no_client_asks_nothing_more(nomad, memory, client, state):
    nomad.cluster.put("api", "n1", memory=memory)

    assert nomad.drain(client).state.name == state
    assert (S1, AUTOPILOT) not in nomad.requests


def test_drain_says_what_was_not_checked(nomad):
    nomad.cluster.put("api", "n1")
    nomad.faults[S1] = {AUTOPILOT: DENIED}

    answer = nomad.drain().answer

    assert answer.ok
    assert "operator:read" in answer.message
