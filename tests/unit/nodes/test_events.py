"""The events about nodes, their log lines, and their rows among the recent changes."""

from __future__ import annotations

import pytest

from nomad_exporter.nodes.events import NodeChange, compare_nodes, node_event
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.node import Drain, Driver, Node
from nomad_exporter.output.events.event import EventKind
from nomad_exporter.output.events.limits import MAX_LINES
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.web.status.recent_changes import recent_changes
from nomad_exporter.web.status.words import Names
from tests.support.node_lists import REGION, down, judged, node, with_docker_down
from tests.support.pages import NOW
from tests.support.schedules import recorded_log
from tests.support.watches import Watched

DRAINED = down("a", eligible=False, last_drain=Drain(is_complete=True))
DOCKER = Driver("docker", True)
EXEC = Driver("exec", True)
LOST = down("a", modify_index=5)


@pytest.mark.parametrize(
    ("old", "new", "changes"),
    [
        ([node("a")], [LOST], [NodeChange.LOST]),
        ([node("a")], [node("a", status="disconnected")], [NodeChange.DISCONNECTED]),
        ([node("a", status="disconnected")], [LOST], [NodeChange.LOST]),
        ([LOST], [node("a")], [NodeChange.BACK]),
        ([LOST], [LOST, node("b", create_index=6)], [NodeChange.REPLACED]),
        ([LOST], [LOST, node("a", id="new", create_index=6)], [NodeChange.REPLACED]),
        ([node("a")], [with_docker_down("a")], [NodeChange.DRIVER_UNHEALTHY]),
        ([with_docker_down("a")], [node("a", drivers=(DOCKER, EXEC))], [NodeChange.DRIVER_HEALTHY]),
        ([node("a", drivers=(DOCKER, EXEC))], [node("a", drivers=(EXEC,))], [NodeChange.DRIVER_UNHEALTHY]),
        ([with_docker_down("a")], [with_docker_down("a", eligible=False)], []),
        ([with_docker_down("a")], [node("a", drivers=(EXEC,))], []),
        ([node("a")], [DRAINED], []),
        ([LOST], [DRAINED], []),
        ([LOST], [node("a", status="")], []),
        ([LOST], [], []),
        ([], [node("a")], []),
    ],
)
def test_change_of_a_node(old: list[Node], new: list[Node], changes: list[EventKind]) -> None:
    before = judged(*old, ago=30)

    _, events = compare_nodes({REGION: before}, {REGION: judged(*new, after=before)}, [REGION])

    assert [(event.kind, event.names) for event in events] == [(change, ["a"]) for change in changes]


def test_region_is_remembered_while_it_is_unread_and_monitored() -> None:
    known = {REGION: judged(node("a"))}

    assert compare_nodes(known, {}, [REGION]) == (known, [])
    assert compare_nodes(known, {}, []) == ({}, [])


def lines_after(*reads: JudgedNodes) -> list[dict[str, str]]:
    """Return the fields of the lines that an event log writes for these reads, all within one instant."""
    watched = Watched()
    with recorded_log("nomad_exporter.output.events.log") as records:
        for nodes in reads:
            watched.nodes = {REGION: nodes}
            watched.watch.tick()
        watched.end_bursts()
    return [dict(vars(record)["fields"]) for record in records]


def test_first_read_logs_nothing_and_thousand_losses_take_one_line() -> None:
    names = [f"c{number:04}" for number in range(1000)]

    [line] = lines_after(judged(LOST, *map(node, names)), judged(LOST, *map(down, names)))

    assert line == {
        "event": "node_lost",
        "nodes": "1000",
        "names": "c0000,c0001,c0002,c0003,c0004,…",
        "nomad_cluster": "default",
        "nomad_region": "global",
    }


def test_line_of_a_single_node_has_the_same_fields() -> None:
    [line] = lines_after(judged(node("a")), judged(LOST))

    assert line == {
        "event": "node_lost",
        "nodes": "1",
        "names": "a",
        "nomad_cluster": "default",
        "nomad_region": "global",
    }


def test_node_that_reports_many_drivers_cannot_fill_the_log() -> None:
    drivers = tuple(Driver(f"d{number}", False) for number in range(MAX_LINES + 5))

    lines = lines_after(judged(node("a")), judged(node("a", drivers=drivers)))

    assert [line["driver"] for line in lines] == [driver.name for driver in drivers[:MAX_LINES]]


def test_recent_changes_have_the_nodes_of_the_named_agents() -> None:
    log = EventLog(lambda: NOW)
    log.add([node_event(NodeChange.LOST, REGION, name) for name in ("a", "b")])
    log.add([node_event(NodeChange.DRIVER_UNHEALTHY, REGION, "c", "docker")])
    log.flush()
    events = log.recent_events()

    def rows(*agents: str) -> list[tuple[str, str, str]]:
        changes = recent_changes(events, [("default", name) for name in agents], Names(()), NOW)
        return [(row.subject, row.message, row.details) for row in changes]

    assert rows() == [("c", "driver unhealthy", "docker"), ("a, b", "node lost", "")]
    assert rows("b") == [("a, b", "node lost", "")]
