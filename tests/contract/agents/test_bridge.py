"""A real process, from the poll of an agent to the scrape and the health bridge.

tests/unit/app/test_exporter_bridge.py has the other situations of the agent.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from tests.support.agents import RecordedAgent
from tests.support.exporter import POLL_ONCE, Exporter, running, send
from tests.support.recordings import situation
from tests.support.waiting import eventually

LEADERLESS = "2.0.5/no-leader/s3-follower"


@pytest.fixture(scope="module")
def agent() -> Iterator[RecordedAgent]:
    """Yield a server without a leader, which takes five seconds to answer a plain request for its health."""
    with RecordedAgent(LEADERLESS) as started:
        yield started


@pytest.fixture(scope="module")
def exporter(agent: RecordedAgent) -> Iterator[Exporter]:
    with running("--nomad.address", agent.url, "--nomad.agent-name", "monitored", *POLL_ONCE) as started:
        eventually(lambda: started.get("/-/ready").ok)
        yield started


def test_scrape_has_what_the_agent_has_answered(exporter: Exporter) -> None:
    stats = json.loads(situation(LEADERLESS).answer("/v1/agent/self").body)["stats"]

    [sample] = exporter.samples("nomad_agent_raft_commit_index")

    assert sample.labels == {"agent": "monitored", "nomad_cluster": "default"}
    assert sample.value == int(stats["raft"]["commit_index"])


@pytest.mark.parametrize("path", ["/health", "/v1/agent/health"])
def test_bridge_responds_with_the_answer_of_nomad(exporter: Exporter, path: str) -> None:
    response = exporter.get(path)

    assert response.status_code == 500
    assert response.json() == {"server": {"ok": False, "message": "no leader"}}
    assert response.headers["Content-Type"] == "application/json"
    assert response.headers["Cache-Control"] == "no-store"
    assert response.headers["Age"].isdigit()


def test_probes_cause_no_request_to_the_agent(exporter: Exporter, agent: RecordedAgent) -> None:
    for _ in range(20):
        exporter.get("/health")

    paths = [path for path, _ in agent.requests if path.startswith("/v1/agent/health")]
    # The first poll is at the start. The second poll is due at any time within the first interval.
    assert len(paths) in (1, 2)
    assert set(paths) == {"/v1/agent/health?stale"}


@pytest.mark.parametrize(
    ("path", "status"),
    [
        pytest.param("/health?type=foo", 400, id="unknown role, 200 of Nomad"),
        pytest.param("/health?type=", 400, id="empty role, 200 of Nomad"),
        pytest.param("/health?stale=maybe", 400, id="stale is not a boolean"),
        pytest.param("/health?agent=nobody", 404, id="unknown agent"),
        pytest.param("/health?agent=monitored", 500, id="agent by name"),
        pytest.param("/health/nothing", 404, id="unknown path"),
    ],
)
def test_parameters_decide_the_status(exporter: Exporter, path: str, status: int) -> None:
    response = exporter.get(path)

    assert response.status_code == status
    assert ("no leader" in response.text) == (status == 500)


def test_head_is_get_without_body(exporter: Exporter) -> None:
    response = exporter.get("/health")
    head = send("HEAD", f"{exporter.url}/health")

    assert (head.status_code, head.content) == (500, b"")
    assert head.headers["Content-Length"] == response.headers["Content-Length"]
