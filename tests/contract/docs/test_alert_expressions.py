"""What docs/reference/metrics.md says about your own alerts holds for the ``/metrics`` of recorded agents."""

import re
from dataclasses import replace

import pytest

from nomad_exporter.agents.poller import poll
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.pages import NOW, TIMEOUT, RecordedWire, failed, get, handle, site_of, store_of
from tests.support.queries import ALERTS, PAGE
from tests.support.recordings import situation
from tests.support.rule_tests import run_promtool

RECORDINGS = {
    "leader": "healthy/s2-leader",
    "follower": "healthy/s1-follower",
    "client": "healthy/c1-client",
    "leaderless": "no-leader-for-long/s3-follower",
    "survivor": "failed-follower/s2-leader",
    "cut-off": "servers-unreachable/c1-client",
    # The fixture breaks these two.
    "dead": "healthy/s3-follower",
    "leaking": "healthy/c1-client",
}

FIRING = {
    "An agent cannot do its work": ("dead", "leaderless", "cut-off"),
    "A server has lost contact with its leader": ("leaderless",),
    "A server sees another server as failed": ("survivor", "leaderless"),
    "A client's heartbeat is overdue": ("cut-off",),
    "An agent has too many goroutines": ("leaking",),
}
"""The agents for which each expression fires. It must be silent for all others."""


def with_leak(recording):
    answer = recording.answers[SELF.path]
    body = re.sub(rb'"goroutines": "\d+"', b'"goroutines": "20000"', answer.body)
    return replace(recording, answers={**recording.answers, SELF.path: replace(answer, body=body)})


@pytest.fixture(scope="module")
def samples():
    """Return the value of each series about an agent that the exporter serves."""
    recordings = {name: situation(f"2.0.5/{path}") for name, path in RECORDINGS.items()}
    recordings["leaking"] = with_leak(recordings["leaking"])
    lines = []
    for name, recording in recordings.items():
        readings = [poll(source, RecordedWire(recording), lambda: NOW, TIMEOUT) for source in (HEALTH, SELF)]
        if name == "dead":
            readings += [failed(HEALTH), failed(SELF)] * 3
        # The recordings are from different moments, so each gets its own exporter.
        store = store_of(*readings, name=name)
        lines += handle(site_of(store), get("/metrics"), NOW).body.decode().splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if line.startswith("nomad_agent_"))


def test_each_expression_fires_only_for_the_agents_with_its_fault(samples, tmp_path):
    assert ALERTS.keys() == FIRING.keys()
    test = {
        "interval": "1m",
        "input_series": [{"series": series, "values": value} for series, value in samples.items()],
        "promql_expr_test": [
            {
                "expr": f"count by (agent) ({ALERTS[comment]})",
                "exp_samples": [{"labels": f'{{agent="{name}"}}', "value": 1} for name in names],
            }
            for comment, names in FIRING.items()
        ],
    }

    output = run_promtool([], test, tmp_path)

    assert "SUCCESS" in output, output


@pytest.mark.parametrize("gauge", ["nomad_agent_up", "nomad_agent_healthy", "nomad_agent_live", "nomad_agent_ready"])
def test_comparison_of_the_gauges_has_the_served_values(samples, gauge):
    [cells] = re.findall(rf"^\| `{gauge}` \| [^|]+\? \| (.+) \|$", PAGE, re.MULTILINE)

    def served(name):
        prefix = f'{gauge}{{agent="{name}"'
        return next((f"{float(value):g}" for series, value in samples.items() if series.startswith(prefix)), "absent")

    assert cells.split(" | ") == [served("dead"), served("leaderless"), served("cut-off")]
