"""Without discovery, one problem says how to monitor the whole cluster if the exporter sees that there is more."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.quorum.remedies import MONITOR_WHOLE_CLUSTER
from nomad_exporter.cluster.discovery.cluster import Discovery
from nomad_exporter.cluster.discovery.trust import Seed
from nomad_exporter.problems.kinds import Kind
from tests.support.fleets import AT, agent, client, cluster
from tests.support.node_lists import REGION, judged, node
from tests.support.situations import findings_of, problems_of

NODES = {REGION: judged(node("c1"))}


def hints(fleet, **fields):
    """Return the kinds of the problems that say how to monitor the whole cluster."""
    problems = problems_of(fleet, nodes=NODES, **fields)
    return [problem.kind for problem in problems if MONITOR_WHOLE_CLUSTER in (problem.message, str(problem.remedy))]


@pytest.mark.parametrize(
    ("fleet", "kinds"),
    [
        pytest.param(cluster(3, monitor=[2]), [Kind.SERVERS_LEFT_OUT], id="one of three servers"),
        pytest.param({"c1": client()}, [Kind.AGENTS_LEFT_OUT], id="a client"),
        pytest.param(cluster(1), [Kind.AGENTS_LEFT_OUT], id="the only server"),
        pytest.param(cluster(1) | {"c1": client()}, [], id="all agents"),
        pytest.param(cluster(3), [], id="all servers"),
    ],
)
def test_hint_is_given_at_most_once_and_never_with_discovery(fleet, kinds):
    assert hints(fleet) == kinds
    assert hints(fleet, discoveries=[Discovery((Seed(agent("s1")),))]) == []


def test_hint_exports_no_new_kind():
    a_day_later = AT.wall + 86400

    assert findings_of({"c1": client()}, at=a_day_later) == []
    assert [finding.problem.kind.label for finding in findings_of(cluster(3, monitor=[2]))] == ["cluster_unknown"]
