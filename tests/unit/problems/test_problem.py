"""The part at fault, which decides with which other problems a problem is notified."""

import pytest

from nomad_exporter.problems.problem import fault_of
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.situations import problems_of

NODES = {
    "lost": (down("a"), "clients"),
    "disconnected": (node("a", status="disconnected"), "clients"),
    "ineligible": (node("a", eligible=False), "clients"),
    "draining": (node("a", eligible=False, draining=True), "clients"),
    "without Docker": (with_docker_down("a"), "drivers"),
}


@pytest.mark.parametrize(("troubled", "fault"), NODES.values(), ids=NODES)
def test_problem_of_a_node_names_the_part_at_fault(troubled, fault):
    [problem] = problems_of(nodes={REGION: judged(troubled)})

    assert fault_of(problem) == fault
