"""Polls that hang on real sockets hold up no poll of a healthy agent.

tests/unit/app/test_exporter_backoff.py shows in simulated time how often each agent is polled.
"""

from __future__ import annotations

import contextlib
import json
from pathlib import Path

import pytest

from tests.support.agents import RecordedAgent, scripted
from tests.support.exporter import POLL_ONCE, Exporter, running
from tests.support.hostile import silent
from tests.support.waiting import eventually_equal

HEALTHY = [f"healthy-{number}" for number in range(30)]
HANGING = [f"hanging-{number}" for number in range(30)]


def polled_agents(exporter: Exporter) -> set[str]:
    """Return the agents of which a poll of ``self`` has ended."""
    samples = exporter.samples("nomad_exporter_polls_total")
    return {sample.labels["agent"] for sample in samples if sample.labels["source"] == "self" and sample.value}


@pytest.mark.parametrize("scheme", ["http", "https"], ids=["no response", "no TLS handshake"])
def test_healthy_agents_are_polled_while_all_others_hang(tmp_path: Path, scheme: str) -> None:
    with contextlib.ExitStack() as stack:
        # The first polls start in the order of the file, so the hanging agents are asked before the healthy ones.
        agents = []
        for name in HANGING:
            address = stack.enter_context(scripted(silent))
            agents.append({"name": name, "address": f"{scheme}://{address.host_port}"})
        for name in HEALTHY:
            healthy = stack.enter_context(RecordedAgent("2.0.5/healthy/s1-follower"))
            agents.append({"name": name, "address": healthy.url})
        file = tmp_path / "fleet.yml"
        file.write_text(json.dumps({"agents": agents}))  # YAML includes JSON.
        exporter = stack.enter_context(running("--config.file", str(file), *POLL_ONCE))

        # No hanging poll ends during the test. A poll that waited for one of them would never run.
        eventually_equal(lambda: polled_agents(exporter), set(HEALTHY))
