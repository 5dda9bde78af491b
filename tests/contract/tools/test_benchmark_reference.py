"""The reference of the benchmark is an exporter that works, so that the ratios to it mean something."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.support.agents import RecordedAgent
from tests.support.exporter import send

pytestmark = [pytest.mark.slow, pytest.mark.ci]


def test_minimal_exporter_serves_what_it_has_polled() -> None:
    with RecordedAgent("2.0.5/healthy/s1-follower") as agent:
        command = [sys.executable, "-m", "tools.bench.minimal_exporter", agent.url]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                port = int(process.stdout.readline())
                metrics = send("GET", f"http://127.0.0.1:{port}/metrics").text
            finally:
                process.terminate()

    assert "nomad_agent_healthy 1.0" in metrics
    assert 'nomad_agent_stat{group="raft",name="commit_index"} 13.0' in metrics
    assert metrics.count("nomad_agent_member_alive{") == 3
