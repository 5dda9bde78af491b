"""The exporter's main job, on a real Nomad server and client with ACLs. ``make drill-nomad`` plays the incidents."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.exporter import Exporter, running
from tests.support.real_tools import require_tool
from tests.support.scraping import parse_page
from tests.support.waiting import LONG_INTERVAL, eventually_equal
from tools.drill_nomad import leftovers
from tools.drill_nomad.agents import Layout
from tools.drill_nomad.cluster import START_SECONDS, Cluster, reserved_ports
from tools.drill_nomad.specs import ONE_ATTEMPT, service, task, update

pytestmark = pytest.mark.slow

JOBS = {"healthy": service(**update()), "broken": service(task("exit 3"), **ONE_ATTEMPT)}

FLAGS = ("--nomad.discover", "--nomad.discover-allow=127.0.0.0/8", "--poll.jobs", "--poll.jobs-interval=5s")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Yield a cluster with the ``JOBS``. Each of its two agents is named after its role."""
    nomad = Path(require_tool("nomad"))
    folder = tmp_path_factory.mktemp("nomad")
    # The drill's running_cluster would make this worker adopt the orphans of all later tests.
    with reserved_ports() as ports:
        cluster = Cluster(nomad, folder, Layout(clients=["client"]), ports)
        try:
            cluster.start()
            for name, job in JOBS.items():
                cluster.put("/v1/jobs", {"Job": job | {"ID": name}})
            yield cluster
        finally:
            for agent in cluster.programs.values():
                agent.freeze()  # A client must start no task while its tasks are killed.
                agent.power_off()
            leftovers.remove_cgroups(path.name for path in folder.glob("agents/*/data/alloc/*"))
            leftovers.remove_folder(folder / "agents")


@pytest.fixture(scope="module")
def exporter(cluster: Cluster) -> Iterator[Exporter]:
    with running(*cluster.exporter_flags, *FLAGS) as exporter:
        yield exporter


def wait_for_gauge(exporter: Exporter, name: str, expected: float, **labels: str) -> None:
    def value() -> float | None:
        return parse_page(exporter.get("/metrics").text).value(name, **labels)

    eventually_equal(value, expected, START_SECONDS, LONG_INTERVAL)
    assert f"# TYPE {name} gauge" in exporter.get("/metrics").text


def test_self_becomes_gauges(cluster, exporter):
    term = int(cluster.get("/v1/agent/self")["stats"]["raft"]["term"])

    wait_for_gauge(exporter, "nomad_agent_raft_term", term, agent="server")
    wait_for_gauge(exporter, "nomad_agent_client_known_servers", 1, agent="client")


def test_members_become_gauges(exporter):
    wait_for_gauge(exporter, "nomad_agent_member_status", 1, agent="server", member="server.global", status="alive")


@pytest.mark.parametrize("agent", ["server", "client"])
def test_health_becomes_a_gauge(exporter, agent):
    wait_for_gauge(exporter, "nomad_agent_healthy", 1, agent=agent, role=agent)


def test_bridge_answers_as_nomad_does(cluster, exporter):
    def bridged():
        response = exporter.get("/v1/agent/health?agent=server")
        return response.status_code, response.json()

    eventually_equal(bridged, (200, cluster.get("/v1/agent/health")), interval=LONG_INTERVAL)


@pytest.mark.parametrize(
    ("job", "status", "state", "cause"), [("healthy", 200, "running", None), ("broken", 503, "given_up", "exited")]
)
def test_job_has_its_state_and_cause(exporter, job, status, state, cause):
    def probe():
        response = exporter.get(f"/health/jobs?job={job}")
        details = response.json()["details"]
        return response.status_code, details.get("state"), details.get("cause")

    eventually_equal(probe, (status, state, cause), START_SECONDS, LONG_INTERVAL)
    wait_for_gauge(exporter, "nomad_job_state", 1, nomad_job=job, state=state)
