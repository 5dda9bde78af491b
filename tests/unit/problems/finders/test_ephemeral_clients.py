"""The problems of the clients in an ephemeral pool."""

from __future__ import annotations

import pytest

from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import client, cluster, dead
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.situations import problems_of

SPOT = EphemeralNodes(pools=frozenset({"spot"}))


def findings(*nodes):
    problems = problems_of(nodes={REGION: judged(*nodes, ephemeral=SPOT)})
    return [(problem.kind, problem.name, problem.state) for problem in problems]


@pytest.mark.parametrize(("ready", "severity"), [(1, "critical"), (2, "warning")])
def test_vanished_nodes_count_neither_as_missing_nor_in_the_total(ready, severity):
    vanished = [down(f"spot{number}", pool="spot") for number in range(5)]
    running = [node(f"c{number}") for number in range(ready)]

    assert findings(down("a"), down("b"), *vanished, *running) == [(Kind.NODE_LOST, name, severity) for name in "ab"]


def test_driver_of_a_running_node_is_still_a_fault():
    assert findings(with_docker_down("a", pool="spot")) == [(Kind.DRIVER_UNHEALTHY, "a", "warning")]


@pytest.mark.parametrize(("pool", "severity", "is_confirmed"), [("spot", "notice", False), ("other", "warning", None)])
def test_silence_is_only_a_notice_until_the_servers_can_have_noticed_a_death(pool, severity, is_confirmed):
    fleet = {**cluster(3), "c1": dead(client(texts={"client.node_id": "id-c1"}))}

    [problem] = problems_of(fleet, nodes={REGION: judged(node("c1", pool=pool), ephemeral=SPOT)})

    assert (problem.kind, problem.state, problem.is_confirmed) == (Kind.CLIENT_SILENT, severity, is_confirmed)
