"""The headline of a cluster."""

from __future__ import annotations

import pytest

from nomad_exporter.verdicts.cluster import cluster_states
from nomad_exporter.verdicts.evaluate import evaluate
from nomad_exporter.web.status.headlines import cluster_headline
from tests.support.fleets import AT, THRESHOLDS, Fleet, client, cluster, dead, leaderless


def with_dead(number: int, voters: int = 3) -> Fleet:
    """Return a cluster of which the last ``number`` voters are dead."""
    fleet = cluster(voters)
    return {name: dead(each) if int(name[1:]) > voters - number else each for name, each in fleet.items()}


@pytest.mark.parametrize(
    ("fleet", "headline"),
    [
        (cluster(3), "prod works"),
        (cluster(1), "prod works"),
        (with_dead(1, voters=5), "prod works without s5"),
        (with_dead(1), "prod: no other server may stop"),
        (with_dead(2), "prod has no quorum: 1 of 3 servers responds"),
        (with_dead(3), "prod has no quorum: 0 of 3 servers respond"),
        ({name: leaderless(each) for name, each in cluster(3).items()}, "prod has no leader"),
        (cluster(3, monitor=[1]), "prod: unknown whether a server may stop"),
        ({"c1": client("c1")}, ""),
    ],
)
def test_headline_of_a_cluster(fleet: Fleet, headline: str) -> None:
    snapshots = [*fleet.values()]
    [state] = cluster_states(evaluate(snapshots, snapshots, AT, THRESHOLDS), {"default"}, AT, THRESHOLDS)

    assert cluster_headline("prod", state) == headline
