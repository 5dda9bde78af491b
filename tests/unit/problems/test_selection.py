"""The problems that belong to a selected problem: its causes and its effects."""

import pytest

from nomad_exporter.problems.selection import with_causes_and_effects
from tests.support.situations import problems_of, with_dead


def related_to(name, fleet):
    problems = with_causes_and_effects(problems_of(fleet), lambda problem: problem.name == name)
    return {problem.name or problem.kind.label for problem in problems}


@pytest.mark.parametrize("name", ["s1", "s2", "s3"])
def test_lost_quorum_comes_with_all_its_dead_servers_but_no_dead_client(name):
    assert related_to(name, with_dead("s1", "s2", "c1")) == {"quorum_lost", "s1", "s2", "s3"}


def test_dead_client_comes_without_the_dead_servers():
    assert related_to("c1", with_dead("s1", "s2", "c1")) == {"c1"}
