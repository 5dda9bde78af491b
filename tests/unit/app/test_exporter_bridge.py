"""The health bridge of the whole exporter in simulated time, in situations in which real agents were recorded."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from tests.support.answers import REFUSED
from tests.support.recordings import Recorded, Situation, situation
from tests.support.sentences import SLOW_LEADER
from tests.support.simulated_exporter import SimulatedExporter

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.

HEALTH_INTERVAL = 5.0
TIMEOUT = 4.0

HEALTHY_SERVER = situation("2.0.5/healthy/s1-follower")
PLAIN_PATH = "/v1/agent/health"
STALE_PATH = "/v1/agent/health?stale"

OK = {"ok": True, "message": "ok"}


def failed(message: str) -> dict[str, Any]:
    return {"ok": False, "message": message}


NO_CONNECTION = "rpc error: failed to get conn: dial tcp 127.0.1.{}:4647: connect: connection refused"
NO_RESPONSE = failed("exporter: timeout: no complete response within 4s")

CASES = {
    "healthy server": ("2.0.5/healthy/s1-follower", "/health", 200, {"server": OK}),
    "healthy client": ("2.0.5/healthy/c1-client", "/health", 200, {"client": OK}),
    "both roles": ("2.0.5/single/bacon-mac", "/health", 200, {"client": OK, "server": OK}),
    "Nomad's own path": ("2.0.5/single/bacon-mac", "/v1/agent/health", 200, {"client": OK, "server": OK}),
    "one of two roles": ("2.0.5/single/bacon-mac", "/health?type=client", 200, {"client": OK}),
    "both roles by name": (
        "2.0.5/single/bacon-mac",
        "/health?type=client&type=server",
        200,
        {"client": OK, "server": OK},
    ),
    "role that the agent lacks": (
        "2.0.5/healthy/s1-follower",
        "/health?type=client",
        500,
        {"client": failed("client not enabled")},
    ),
    "leader just died": (
        "2.0.5/leader-just-died/s3-follower",
        "/health",
        500,
        {"server": failed(NO_CONNECTION.format(2))},
    ),
    "leader just died, stale": (
        "2.0.5/leader-just-died/s3-follower",
        "/health?stale",
        200,
        {"server": OK},
    ),
    "no leader": ("2.0.5/no-leader/s3-follower", "/health", 500, {"server": failed("no leader")}),
    "no leader, without a content type": (
        "1.6.10/no-leader/s2-follower",
        "/health",
        500,
        {"server": failed("no leader")},
    ),
    "client without servers": ("2.0.5/no-servers/c8-client", "/health", 500, {"client": failed("no known servers")}),
    "client that never registered": ("2.0.5/never-registered/c9-client", "/health", 200, {"client": OK}),
    "frozen server": ("2.0.5/frozen/s1-follower", "/health", 503, {"server": NO_RESPONSE}),
    "frozen server, one role": ("2.0.5/frozen/s1-follower", "/health?type=client", 503, {"client": NO_RESPONSE}),
}


@pytest.fixture
def exporter() -> Iterator[SimulatedExporter]:
    """Yield an exporter that has polled the healthy server ``a1``."""
    started = SimulatedExporter({"a1": HEALTHY_SERVER}, health_interval=HEALTH_INTERVAL, timeout=TIMEOUT)
    with closing(started):
        started.run(2 * HEALTH_INTERVAL)
        assert probe(started, "/health") == (200, {"server": OK})
        yield started


def probe(exporter: SimulatedExporter, target: str) -> tuple[int, Any]:
    """Return the status and the JSON of the bridge's response. Fail if the probe causes a request to the agent."""
    requests_before = list(exporter.requests)
    response = exporter.get(target)
    assert exporter.requests == requests_before
    return response.status_code, json.loads(response.body)


@pytest.mark.parametrize(("name", "target", "status", "body"), CASES.values(), ids=CASES)
def test_bridge_has_the_answer_of_nomad_after_one_poll(
    exporter: SimulatedExporter, name: str, target: str, status: int, body: dict[str, Any]
) -> None:
    exporter.situations["a1"] = situation(name)
    exporter.run(HEALTH_INTERVAL + TIMEOUT)

    assert probe(exporter, target) == (status, body)


def test_bridge_reports_an_unresponsive_leader(exporter: SimulatedExporter) -> None:
    no_response = Recorded(None, b"", None, 0.0)
    exporter.situations["a1"] = Situation("unresponsive leader", {**HEALTHY_SERVER.answers, PLAIN_PATH: no_response})
    exporter.run(HEALTH_INTERVAL + TIMEOUT)

    assert probe(exporter, "/health") == (500, {"server": failed(f"{SLOW_LEADER} 4s")})
    assert probe(exporter, "/health?stale") == (200, {"server": OK})


def test_unreached_agent_is_503_with_the_failure() -> None:
    with closing(SimulatedExporter({"a1": REFUSED})) as exporter:
        exporter.run(1.0)

        assert probe(exporter, "/health") == (503, {"agent": failed("exporter: refused: connection refused")})


def test_probes_do_not_change_when_the_agent_is_asked() -> None:
    with (
        closing(SimulatedExporter({"a1": HEALTHY_SERVER})) as probed,
        closing(SimulatedExporter({"a1": HEALTHY_SERVER})) as unprobed,
    ):
        for _ in range(30):
            probed.get("/health")
            probed.run(1.0)
        unprobed.run(30.0)

    assert probed.requests == unprobed.requests


def test_age_counts_the_seconds_since_the_newest_poll(exporter: SimulatedExporter) -> None:
    ages = []
    for _ in range(10):
        exporter.run(1.0)
        ages.append(int(dict(exporter.get("/health").headers)["Age"]))

    assert sorted(ages) == [0, 0, 1, 1, 2, 2, 3, 3, 4, 4]


def test_health_that_nomad_would_delay_is_not_polled_without_a_leader(exporter: SimulatedExporter) -> None:
    exporter.situations["a1"] = situation("2.0.5/no-leader/s3-follower")
    exporter.requests.clear()
    exporter.run(3 * HEALTH_INTERVAL)

    assert len(exporter.request_times("a1", STALE_PATH)) == 3
    assert exporter.request_times("a1", PLAIN_PATH) == []
