"""When a region is calm enough to be judged."""

from datetime import UTC, datetime

import pytest

from nomad_exporter.drain.room.model import LossShortage, Room
from nomad_exporter.drain.room.read import is_calm
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.nodes.read.node import Drain
from tests.support.job_reports import deployed, job_key, region_of, service
from tests.support.node_lists import down, judged, node
from tests.support.pages import NOW

HOUR = 3600
TWO = (node("c1"), node("c2"))
JUST_NOW = datetime.fromtimestamp(NOW.wall, UTC).strftime("%Y-%m-%dT%H:%M:%S.000000000Z")
DRAINED = {"eligible": False, "last_drain": Drain(is_complete=True, updated_at=JUST_NOW)}
DB_IS_SHORT = Room(shortages=[LossShortage("id-c1", {job_key("db"): 1}, 0, "600 MB of memory")])


def is_calm_after(seconds, *jobs, nodes=None):
    return is_calm(region_of(*jobs).known, nodes or judged(*TWO), DB_IS_SHORT, NOW.wall + seconds)


@pytest.mark.parametrize(
    ("third", "seconds", "expected"),
    [
        (node("c3"), 0, True),
        (node("c3", eligible=False), 0, True),
        (node("c3", status="initializing"), 0, False),
        (node("c3", eligible=False, draining=True), 20 * HOUR, False),
        (down("c3"), 20 * HOUR, False),
        (node("c3", status="disconnected"), 20 * HOUR, False),
        (node("c3", **DRAINED), HOUR, False),
        (down("c3", **DRAINED), HOUR, False),
        (node("c3", **DRAINED), 2 * HOUR, True),
        (down("c3", pool="spot"), 0, True),
        (node("c3", pool="spot", eligible=False, draining=True), 0, True),
    ],
)
def test_client_that_is_away_keeps_the_result(third, seconds, expected):
    ephemeral = EphemeralNodes(pools=frozenset({"spot"}))
    before = judged(*TWO, node("c3", pool=third.pool), ago=15, ephemeral=ephemeral)

    assert is_calm_after(seconds, nodes=judged(*TWO, third, after=before, ephemeral=ephemeral)) is expected


@pytest.mark.parametrize(("seconds", "expected"), [(0, False), (60, True)])
def test_client_that_has_just_returned_gets_time_for_its_allocations(seconds, expected):
    nodes = judged(*TWO, node("c3"), after=judged(*TWO, down("c3"), ago=15))

    assert is_calm_after(seconds, nodes=nodes) is expected


@pytest.mark.parametrize(("ended", "expected"), [(JUST_NOW, False), ("2001-01-01T00:00:00Z", True), ("soon", True)])
def test_new_exporter_takes_the_end_of_a_drain_from_nomad(ended, expected):
    drained = node("c3", eligible=False, last_drain=Drain(is_complete=True, updated_at=ended))

    assert is_calm_after(0, nodes=judged(*TWO, drained)) is expected


@pytest.mark.parametrize(("seconds", "expected"), [(HOUR, False), (2 * HOUR, True)])
def test_region_that_is_left_with_one_eligible_client_keeps_its_shortage_for_a_limited_time(seconds, expected):
    assert is_calm_after(seconds, nodes=judged(node("c1"), node("c2", eligible=False))) is expected


@pytest.mark.parametrize(
    ("job", "seconds", "expected"),
    [
        (deployed("web", DeploymentStatus.RUNNING), 599, False),
        (deployed("web", DeploymentStatus.RUNNING), 600, True),
        (deployed("web", DeploymentStatus.AWAITING_PROMOTION), 0, True),
        (service("web", running=0), 0, True),
        (deployed("db", DeploymentStatus.AWAITING_PROMOTION), HOUR, False),
        (deployed("db", DeploymentStatus.AWAITING_PROMOTION), 2 * HOUR, True),
        (deployed("db", DeploymentStatus.FAILED), 0, True),
        (service("db", running=1), HOUR, False),
        (service("db", running=1), 2 * HOUR, True),
        (service("db", running=0, is_stopped=True), 0, True),
    ],
)
def test_job_that_changes_keeps_the_result_for_a_limited_time(job, seconds, expected):
    assert is_calm_after(seconds, job) is expected
