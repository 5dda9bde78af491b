"""What the exporter gives a read of jobs, and what a reload discards."""

from __future__ import annotations

import json
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.app.jobs import wire_jobs
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.config.model import build_config
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import SELF, Reply
from nomad_exporter.regions.lists import Listing
from tests.support.answers import AGENT
from tests.support.job_server import JobServer, allocation
from tests.support.pages import recorded
from tests.support.recordings import situation
from tests.support.regions import ANY_SERVER, CONFIG
from tests.support.scraping import parse_page
from tests.support.simulated_exporter import START, RecordedTransport, SimulatedExporter

pytestmark = pytest.mark.no_cover  # The simulation runs on greenlets.

LEADER = "2.0.5/healthy/s2-leader"
DAY = 86400


class ExporterOfClusters(SimulatedExporter):
    """An exporter whose agents each form the cluster of their name. It reads the jobs of ``with_jobs``."""

    with_jobs = frozenset({"a", "b"})

    def _load_config(self):
        agents = tuple(replace(agent, cluster=agent.name) for agent in super()._load_config().agents)
        config = build_config(self._settings, agents)
        return replace(config, jobs=replace(config.jobs, clusters=self.with_jobs))

    def agents_with_failing_jobs(self):
        samples = parse_page(self.get("/metrics").body.decode()).samples.get("nomad_exporter_poll_failing", ())
        return {labels["agent"] for labels, value in samples if value and labels["source"] == "jobs"}


def test_reload_that_ends_the_reads_of_one_cluster_discards_its_failure(monkeypatch):
    get = RecordedTransport.get

    def fail_for_jobs(transport, path, *arguments, **options):
        if path.startswith("/v1/jobs"):
            return Failure(FailureReason.DECODE, "not JSON")
        return get(transport, path, *arguments, **options)

    monkeypatch.setattr(RecordedTransport, "get", fail_for_jobs)
    with closing(ExporterOfClusters(dict.fromkeys("ab", situation(LEADER)))) as exporter:
        exporter.run(35.0)
        assert exporter.agents_with_failing_jobs() == {"a", "b"}

        exporter.with_jobs = frozenset({"a"})
        exporter.reload()

        assert exporter.agents_with_failing_jobs() == {"a"}


def kinds_of_problems(exporter):
    return {problem["kind"] for problem in json.loads(exporter.get("/health/problems").body)["problems"]}


@pytest.mark.ci
def test_jobs_token_near_its_end_is_a_problem_even_while_reads_fail(monkeypatch):
    get = RecordedTransport.get
    server = JobServer()
    validity = {"CreateTime": START - 30 * DAY, "ExpirationTime": START + DAY}
    description = json.dumps({key: datetime.fromtimestamp(time, UTC).isoformat() for key, time in validity.items()})

    def answer(transport, path, *arguments, with_jobs_token=False, **options):
        if path.startswith("/v1/acl/token/self") and with_jobs_token:
            return Reply(200, description.encode())
        if path.startswith(("/v1/jobs", "/v1/deployments", "/v1/evaluations", "/v1/allocations")):
            return server.send(path, *arguments, **options)
        return get(transport, path, *arguments, **options)

    monkeypatch.setattr(RecordedTransport, "get", answer)
    monkeypatch.setattr(RecordedTransport, "jobs_token", Secret("22222222-70ce-4aaa-bbbb-0123456789ab"))
    with closing(ExporterOfClusters({"a": situation("1.10.5/acl/agent-and-node-read")})) as exporter:
        exporter.run(100.0)
        assert kinds_of_problems(exporter) == {"jobs_token_expiring"}

        server.faults["/v1/"] = Failure(FailureReason.TIMEOUT, "no complete response")
        exporter.run(100.0)
        assert "jobs_token_expiring" in kinds_of_problems(exporter)


@pytest.mark.parametrize(("age", "missing", "disconnected"), [(1.0, (), 0), (3600.0, ("c1",), 1)])
def test_only_a_recent_list_of_nodes_can_show_that_a_node_is_gone(age, missing, disconnected):
    server = JobServer()
    server.put("logs", Type="system", summary={"Running": 1, "Failed": 1, "Unknown": 1})
    server.allocations["logs"] = [allocation("failed"), allocation("unknown", node="c2")]
    snapshot = Snapshot(AGENT).after(recorded(SELF, LEADER))
    listed_at = snapshot.last_poll_ended + -age
    of_nodes = wire_nodes(CONFIG)
    of_jobs, _ = wire_jobs(CONFIG, find_nodes=lambda _: listing)
    nodes = Nodes(listed=())
    judged = judge_nodes(nodes, None, 0.0)
    listing = Listing(snapshot.server_region, of_nodes, nodes, listed_at, listed_at, ANY_SERVER, judged)

    jobs = of_jobs.read(Session(server.send, lambda: server.now, 10.0), snapshot, None)

    [job] = jobs.by_key.values()
    assert (job.missing_nodes, job.groups[0].disconnected) == (missing, disconnected)
