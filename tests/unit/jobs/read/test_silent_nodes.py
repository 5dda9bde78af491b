"""Which jobs are in doubt because of silent nodes, and what that costs."""

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.read.endpoints.placements import MAX_FILTERED_NODES, placements_request
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.options import SilentNode
from nomad_exporter.jobs.read.silent_nodes import SMALL_REGION
from nomad_exporter.nomad.reply import Reply
from tests.support.job_server import CORE, EVERYTHING, START, JobServer, allocation

C2 = {"id-c2": SilentNode("c2")}
PLACEMENTS = "Job.Type"
"""A text that only the requests for placements have."""


def place(server, job_id, *nodes, **fields):
    server.put(job_id, wanted=len(nodes), **fields)
    identity = {"JobID": job_id, "Namespace": fields.get("namespace", "default")}
    server.placed += [allocation("running", node=node, **identity) for node in nodes]
    server.allocations_index += 1


@pytest.fixture
def server():
    server = JobServer()
    place(server, "db", "c2")
    place(server, "api", "c1")
    place(server, "logs", "c1", "c2", Type="system")
    return server


def in_doubt(jobs):
    return {key.id for key, job in jobs.by_key.items() if judge_job(job, START).state == "on_silent_client"}


def test_doubt_begins_and_ends_although_no_job_changes(server):
    assert not in_doubt(server.read(silent_nodes={}))
    assert in_doubt(server.read(silent_nodes=C2)) == {"db"}
    assert not in_doubt(server.read(silent_nodes={}))


def test_canary_on_a_silent_node_is_not_needed(server):
    canary = allocation("running", node="c2", JobID="api", Namespace="default", DeploymentStatus={"Canary": True})
    server.placed.append(canary)

    assert in_doubt(server.read(silent_nodes=C2)) == {"db"}


def test_every_job_that_may_need_the_node_is_in_doubt_if_the_placements_cannot_be_read(server):
    server.faults[PLACEMENTS] = Reply(500, b"oops")

    assert in_doubt(server.read(silent_nodes=C2)) == {"db", "api"}


def test_jobs_are_in_doubt_in_a_namespace_whose_allocations_the_token_cannot_read(server):
    place(server, "cart", "c1", namespace="shop")
    server.token = {"default": EVERYTHING, "shop": CORE}

    assert in_doubt(server.read(silent_nodes=C2)) == {"db", "cart"}


def test_node_that_nomad_has_given_up_leaves_only_the_jobs_in_doubt_that_are_seen_on_it(server):
    place(server, "cart", "c1", namespace="shop")
    server.token = {"default": EVERYTHING, "shop": CORE}

    assert in_doubt(server.read(silent_nodes={"id-c2": SilentNode("c2", is_given_up=True)})) == {"db"}


def test_placements_on_silent_nodes_are_read_before_the_counts(server):
    server.read(silent_nodes=C2)

    assert PLACEMENTS in server.requests[0][0]


def test_small_region_keeps_the_jobs_of_each_node_and_reads_them_only_after_a_change(server):
    server.read(silent_nodes={})
    jobs = server.read(silent_nodes={})
    assert not server.paths_with(PLACEMENTS)
    assert jobs.by_node["id-c2"] == {JobKey("default", "db"), JobKey("default", "logs")}

    place(server, "cache", "c2")
    assert JobKey("default", "cache") in server.read(silent_nodes={}).by_node["id-c2"]


def test_large_region_reads_only_the_placements_on_silent_nodes(server):
    server.put("huge", wanted=SMALL_REGION)

    assert not server.read(silent_nodes={}).by_node
    assert not server.paths_with(PLACEMENTS)
    assert server.read(silent_nodes=C2).by_node.keys() == {"id-c2"}


@pytest.mark.parametrize("number", [MAX_FILTERED_NODES, MAX_FILTERED_NODES + 1, 20_000])
def test_url_fits_through_a_gateway(number):
    assert len(placements_request([f"{n:08x}-0000" for n in range(number)]).path) < 8000
