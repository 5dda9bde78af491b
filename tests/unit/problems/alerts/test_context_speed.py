"""The faster alerts of the demo."""

from types import SimpleNamespace

import pytest

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts.context import Context, speed_up
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, Since
from tests.support.fleets import AT


def context_with(kind, age):
    region = RegionKey("prod", "eu")
    problem = Problem(kind=kind, region=region, since=Since(AT.wall - age), message="", remedy=None, is_confirmed=False)
    return Context(SimpleNamespace(now=AT), [problem], {})


@pytest.mark.parametrize(
    ("kind", "age", "is_confirmed"),
    [
        (Kind.VOTERS_MISSING, 59, False),
        (Kind.VOTERS_MISSING, 61, True),
        (Kind.NODE_LOST, 15, True),
        (Kind.JOB_DOWN, 61, False),
    ],
)
def test_waits_are_divided_except_those_of_jobs(kind, age, is_confirmed):
    [problem] = speed_up(context_with(kind, age), 20).problems

    assert problem.is_confirmed is is_confirmed


def test_usual_speed_changes_nothing():
    context = context_with(Kind.NODE_LOST, 3600)

    assert speed_up(context, 1) is context
