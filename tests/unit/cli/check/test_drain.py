"""``check drain`` without sockets: how it finds the client, which tokens it sends, and what a failed request means."""

from __future__ import annotations

import pytest

from nomad_exporter.cli.check.jobs.drain import DrainCheck
from nomad_exporter.cli.check.jobs.run import RegionFinder
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.drain.read.layout import BUSY_JOBS_LIMIT
from nomad_exporter.nomad.reply import Reply
from nomad_sim.api.routes import NomadApi
from tests.support.drain_layouts import Cluster
from tests.support.job_server import DENIED, json_reply
from tests.support.sim_requests import with_clients
from tests.unit.cli.check.simulated_nomad import JOBS_TOKEN, S1, Nomad, listed


@pytest.fixture
def cluster():
    cluster = Cluster()
    cluster.add_client("c1")
    cluster.add_client("c2")
    cluster.put("api", "c1")
    return cluster


@pytest.fixture
def nomad(cluster):
    nomad = Nomad(NomadApi(with_clients()))
    nomad.jobs.send = cluster.send
    return nomad


def ask(nomad, client="c1", region=""):
    def clock():
        return nomad.jobs.now

    selection = Selection([listed(S1, credentials=JOBS_TOKEN)], (), frozenset())
    finder = RegionFinder(selection, 4.0, nomad.connect, clock, nomad.warnings.append)
    return (
        DrainCheck(finder, client, region, prover=nomad.prover, connect=nomad.connect, clock=clock).attempt(30.0).answer
    )


def test_only_requests_about_jobs_have_the_jobs_token_and_none_is_stale(nomad, cluster):
    assert ask(nomad).ok

    assert {(path.split("?")[0], has_jobs_token) for path, has_jobs_token in cluster.requests} == {
        ("/v1/nodes", False),
        ("/v1/node/id-c2", False),
        ("/v1/deployments", True),
        ("/v1/allocations", True),
        ("/v1/evaluations", True),
        ("/v1/namespaces", True),
        ("/v1/jobs", True),
        ("/v1/job/api/versions", True),
    }
    assert not any("stale" in path for path, _ in cluster.requests)


@pytest.mark.parametrize(
    ("client", "region", "reason"),
    [
        ("id-c1", "", "ok"),
        ("c1.global", "global", "ok"),
        ("c9", "", "unknown_agent"),
        ("c1", "west", "unknown_region"),
    ],
)
def test_client_is_found_by_name_or_id(nomad, client, region, reason):
    assert ask(nomad, client, region).reason == reason


@pytest.mark.parametrize(("status", "reason", "node_id"), [("down", "ok", "id-c1"), ("ready", "ambiguous_agent", None)])
def test_only_a_dead_client_may_have_the_same_name(nomad, cluster, status, reason, node_id):
    cluster.add_client("twin", Name="c1", Status=status)

    answer = ask(nomad)

    assert (answer.reason, answer.details.get("node_id")) == (reason, node_id)


def test_token_for_some_namespaces_is_no_yes(nomad):
    nomad.faults[S1] = {"no-such-namespace": DENIED}

    answer = ask(nomad)

    assert answer.state.name == "UNKNOWN"
    assert "no valid token has the capability read-job in all namespaces" in answer.message


@pytest.mark.parametrize(
    ("path", "fault", "reason"),
    [
        ("/v1/jobs", DENIED, "ok"),
        ("Restarts", Reply(400, b"failed to read filter expression"), "ok"),
        ("/versions", Reply(404, b"job versions not found"), "not_judged"),
        ("/versions", Reply(404, b"no route"), "unread"),
        *(
            (path, Reply(500, b"error"), "unread")
            for path in ("/v1/jobs", "/v1/evaluations", "/v1/deployments?namespace=*", "/v1/namespaces", "resources")
        ),
    ],
)
def test_only_expected_refusals_leave_an_answer(nomad, path, fault, reason):
    nomad.faults[S1] = {path: fault}

    assert ask(nomad).reason == reason


def test_too_many_busy_jobs_are_not_read(nomad, cluster):
    for number in range(BUSY_JOBS_LIMIT + 1):
        cluster.evaluate(f"run-{number}")

    assert "more than 1,000 jobs wait for a place" in ask(nomad).message


@pytest.mark.parametrize("path", ["/v1/nodes", "/v1/allocations", "/v1/job/", "/v1/node/", "/v1/status/leader"])
@pytest.mark.parametrize("fault", [DENIED, Reply(500, b"No cluster leader"), json_reply([{"Name": 1}])])
def test_failed_request_is_no_answer(nomad, path, fault):
    nomad.faults[S1] = {path: fault}

    answer = ask(nomad)

    assert (answer.state.name, answer.reason) == ("UNKNOWN", "unread")
