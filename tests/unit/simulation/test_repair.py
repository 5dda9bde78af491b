"""After the demo's "Repair everything", the exporter finds no problem, in simulated time."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.options import Options
from tests.simulation.incidents.demo import SimulatedDemo

pytestmark = [pytest.mark.ci, pytest.mark.slow, pytest.mark.no_cover]

HISTORIES = (
    "jobs/crash-all c2/drain c1/kill s1/kill s2/kill",
    "c1/stop-docker c2/block-http c2/pause s3/downgrade s3/kill s2/fill-disk s1/partition",
    "s1/run-crashing-job c1/remove s2/remove",
    "jobs/dispatch-failing jobs/collect-garbage jobs/pause-scheduler",
    "jobs/hang-run c1/drain c2/drain c1/kill c2/kill",
    "token-revoked/1",
    "second-cluster/1",
    "server-replaced/1 server-replaced/2 server-replaced/3 server-replaced/4 s3/remove",
)
"""Faults, which are half a minute apart, and steps of incidents, which last for their durations."""


@pytest.mark.parametrize("history", HISTORIES)
def test_cluster_works_after_the_repair(history: str, tmp_path: Path) -> None:
    demo = SimulatedDemo(Options(acl="token" in history, interval=10), tmp_path)
    with ExitStack() as stack:
        stack.callback(demo.stop)
        for path in history.split():
            target, action = path.split("/")
            if target in INCIDENTS:
                demo.run_step(INCIDENTS[target], int(action))
                demo.pass_time(INCIDENTS[target].steps[int(action) - 1].duration)
            else:
                demo.do(target, action)
                demo.pass_time(30)

        demo.repair()
        demo.pass_time(240)

        assert demo.get("/")[1].startswith("Status: ok: ")
        assert len(demo.agents) == 5
        assert all(node.is_schedulable for node in demo.cluster.world.nodes["global"].values())
        demo.run_step(INCIDENTS["leader-killed"], 1)  # Refused while an agent has a fault.
