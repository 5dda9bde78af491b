"""The problems of nodes."""

from __future__ import annotations

import pytest

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.finders.nodes import MAINTENANCE_SECONDS
from nomad_exporter.problems.problem import Since
from nomad_exporter.problems.situation.region_nodes import NodesGap
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.pages import NOW
from tests.support.situations import problems_of


def test_worst_nodes_come_first_each_with_its_command():
    nodes = judged(
        node("a", eligible=False, draining=True),
        node("b", eligible=False),
        with_docker_down("c"),
        node("d", status="disconnected"),
        down("e", pool="gpu", node_class="spot"),
    )

    problems = problems_of(nodes={RegionKey("default", "west"): nodes})

    assert [(problem.kind.name.lower(), problem.state, problem.remedy.command) for problem in problems] == [
        ("node_lost", "warning", "nomad node status -region=west id-e"),
        ("node_disconnected", "warning", "nomad node status -region=west id-d"),
        ("driver_unhealthy", "warning", "nomad node status -verbose -region=west id-c"),
        ("node_ineligible", "notice", "nomad node eligibility -enable -region=west id-b"),
        ("node_draining", "notice", "nomad node status -region=west id-a"),
    ]
    assert problems[0].message.endswith(" The node is in datacenter dc1, pool gpu, class spot.")
    assert "(docker: Failed to connect)" in problems[2].message


def test_newest_loss_comes_first_and_only_a_seen_loss_has_an_exact_start():
    first = judged(down("a"), node("b"), ago=900)

    problems = problems_of(nodes={REGION: judged(down("a"), down("b"), after=first, ago=250)})

    assert [(problem.name, problem.since) for problem in problems] == [
        ("b", Since(NOW.wall - 250, is_exact=True)),
        ("a", Since(NOW.wall - 900, is_exact=False)),
    ]


@pytest.mark.parametrize(
    ("ready", "seconds", "severity"),
    [
        (2, MAINTENANCE_SECONDS + 1, "warning"),
        (2, MAINTENANCE_SECONDS - 1, "notice"),
        (3, MAINTENANCE_SECONDS + 1, "notice"),
    ],
)
def test_maintenance_is_a_fault_only_if_long_and_large(ready, seconds, severity):
    in_maintenance = [node("a", eligible=False), node("b", eligible=False, draining=True)]
    nodes = judged(*in_maintenance, *(node(f"c{number}") for number in range(ready)), ago=seconds)

    problems = problems_of(nodes={REGION: nodes})

    assert [problem.state for problem in problems] == [severity, severity]
    assert problems[0].message.endswith("for over two hours.") is (severity == "warning")
    assert [problem.is_confirmed for problem in problems] == [severity == "warning"] * 2


def test_unread_list_has_the_failure_of_its_read():
    failure = Failure(FailureReason.TOO_LARGE, "more than 20000 nodes", remedy="The remedy.")

    [problem] = problems_of(nodes={REGION: NodesGap(failure=failure)})

    assert failure.detail in problem.message
    assert (problem.reason, problem.remedy.advice) == (failure.reason, failure.remedy)
