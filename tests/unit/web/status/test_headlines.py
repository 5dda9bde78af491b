"""The headline of a cluster."""

from __future__ import annotations

import pytest

from nomad_exporter.verdicts.cluster import cluster_states
from nomad_exporter.verdicts.evaluate import evaluate
from nomad_exporter.web.status.headlines import cluster_headline
from tests.support.fleets import AT, THRESHOLDS, Fleet, client, cluster, dead, leaderless
from tests.support.sentences import headline_without


def with_dead(number: int, voters: int = 3) -> Fleet:
    """Return a cluster of which the last ``number`` voters are dead."""
    fleet = cluster(voters)
    return {name: dead(each) if int(name[1:]) > voters - number else each for name, each in fleet.items()}


@pytest.mark.parametrize(
    ("fleet", "headline"),
    [
        (cluster(3), "Cluster prod works"),
        (cluster(1), "Cluster prod works"),
        (with_dead(1, voters=5), "Cluster prod works without s5"),
        (with_dead(1), "Cluster prod cannot lose a server"),
        (with_dead(2), "Cluster prod has no quorum: s2, s3 do not respond"),
        (with_dead(3), "Cluster prod has no quorum: s1, s2, s3 do not respond"),
        ({name: leaderless(each) for name, each in cluster(3).items()}, "Cluster prod has no known leader"),
        (cluster(3, monitor=[1]), "It is unknown whether cluster prod can lose a server"),
        ({"c1": client("c1")}, ""),
    ],
)
def test_headline_of_a_cluster(fleet: Fleet, headline: str) -> None:
    snapshots = [*fleet.values()]
    [state] = cluster_states(evaluate(snapshots, snapshots, AT, THRESHOLDS), {"default"}, AT, THRESHOLDS)

    assert cluster_headline("prod", state) == headline


def test_headline_names_the_silent_server_if_no_other_can_be_lost() -> None:
    assert headline_without(["s3"]) == "Cluster default/global cannot lose another server: s3 does not respond"
