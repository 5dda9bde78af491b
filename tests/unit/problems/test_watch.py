"""The watch and its log: lines of readings and of verdicts, from several threads."""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterator
from dataclasses import replace

import pytest

from nomad_exporter.agents.events import AgentChange, poll_event
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.output.events.event import Event
from nomad_exporter.output.events.limits import BURST_SECONDS, MAX_EQUAL_LINES, MAX_LINES, TRUNCATED, WINDOW_SECONDS
from nomad_exporter.problems.watch import MAX_SILENT_AGENTS, Watch
from tests.support.answers import AGENT
from tests.support.fleets import client, cluster, dead
from tests.support.schedules import Calls, recorded_log
from tests.support.waiting import PATIENCE
from tests.support.watches import Watched

AGENTS = [replace(AGENT, name=f"c{number}") for number in range(1, 413)]


def failed(agent: Agent) -> Event:
    return poll_event(agent, AgentChange.POLL_FAILED, {"source": "health", "reason": "refused"})


@pytest.fixture
def records() -> Iterator[list[logging.LogRecord]]:
    """Yield the records that the event log writes."""
    with recorded_log("nomad_exporter.output.events.log") as records:
        yield records


@pytest.fixture
def fleet() -> Watched:
    return Watched()


@pytest.fixture
def watch(fleet: Watched) -> Watch:
    return fleet.watch


def fields(record: logging.LogRecord) -> dict[str, str]:
    return dict(vars(record)["fields"])


def messages(records: list[logging.LogRecord]) -> list[str]:
    return [record.getMessage() for record in records]


def test_change_is_one_log_line_with_event_first_and_agent_last(watch: Watch, records: list[logging.LogRecord]) -> None:
    watch.log_changes([poll_event(AGENT, AgentChange.UNHEALTHY, {"role": "server", "detail": "no leader"})])

    (record,) = records
    assert (record.levelname, record.getMessage()) == ("WARNING", "agent unhealthy")
    assert list(fields(record).items()) == [
        ("event", "unhealthy"),
        ("role", "server"),
        ("detail", "no leader"),
        ("agent", AGENT.name),
    ]


def test_log_lines_about_an_agent_are_limited(watch: Watch, fleet: Watched, records: list[logging.LogRecord]) -> None:
    for second in range(5):
        members = [
            poll_event(AGENT, AgentChange.MEMBER_APPEARED, {"member": f"{second}-{number}"}) for number in range(1000)
        ]
        watch.log_changes(members)
        fleet.now += 1.0
    assert messages(records) == ["member appeared"] * MAX_LINES

    fleet.now += WINDOW_SECONDS
    watch.tick()

    assert messages(records)[MAX_LINES:] == [TRUNCATED.message]
    assert fields(records[-1]) == {
        "event": "truncated",
        "of": "member_appeared",
        "changes": str(5000 - MAX_LINES),
        "agent": AGENT.name,
    }


def test_equal_lines_of_many_agents_become_one(watch: Watch, fleet: Watched, records: list[logging.LogRecord]) -> None:
    for each in AGENTS:
        watch.log_changes([failed(each)])
    assert [fields(record)["agent"] for record in records] == [each.name for each in AGENTS[:MAX_EQUAL_LINES]]
    fleet.now += BURST_SECONDS
    watch.tick()

    assert records[-1].getMessage() == "poll failed"
    assert fields(records[-1]) == {
        "event": "poll_failed",
        "source": "health",
        "reason": "refused",
        "agents": "407",
        "names": "c6,c7,c8,c9,c10,…",
    }


def test_changed_verdict_is_logged(watch: Watch, fleet: Watched, records: list[logging.LogRecord]) -> None:
    for snapshot in (client(), dead(client()), dead(client()), client()):
        fleet.snapshots = [snapshot]
        watch.tick()

    assert messages(records) == ["agent not ready", "agent ready"]


def test_changed_cluster_is_logged(watch: Watch, fleet: Watched, records: list[logging.LogRecord]) -> None:
    servers = list(cluster(3).values())
    for snapshots in (servers, [servers[0], *map(dead, servers[1:])]):
        fleet.snapshots = snapshots
        watch.tick()

    assert messages(records) == ["agent not ready", "agent not ready", "quorum lost"]
    assert fields(records[-1])["voters"] == "3"


def test_equal_verdicts_of_many_agents_become_one(
    watch: Watch, fleet: Watched, records: list[logging.LogRecord]
) -> None:
    fleet.snapshots = [dead(client(each.name)) for each in AGENTS]
    watch.tick()
    fleet.now += BURST_SECONDS
    watch.tick()

    assert messages(records) == ["agent not ready"] * (MAX_EQUAL_LINES + 1)
    assert fields(records[-1])["agents"] == "407"


def test_lines_that_wait_are_written_at_the_stop(
    watch: Watch, fleet: Watched, records: list[logging.LogRecord]
) -> None:
    for each in AGENTS:
        watch.log_changes([failed(each)])
    fleet.log.flush()

    assert fields(records[-1])["agents"] == "407"


def test_flushed_events_have_the_time_of_the_flush(watch: Watch, fleet: Watched) -> None:
    for agent in AGENTS:
        watch.log_changes([poll_event(agent, AgentChange.RESTARTED)])
    fleet.log.flush()

    assert fleet.log.recent_events()[-1].at == fleet.now


def test_no_line_of_several_threads_is_lost(watch: Watch, fleet: Watched, records: list[logging.LogRecord]) -> None:
    def log_some(first: int) -> None:
        for each in AGENTS[first::4]:
            watch.log_changes([failed(each)])

    threads = [threading.Thread(target=log_some, args=(first,)) for first in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(PATIENCE)
    fleet.log.flush()

    assert sum(int(fields(record).get("agents", 1)) for record in records) == len(AGENTS)


class BlockedHandler(logging.Handler):
    """A handler whose first record blocks until the test sets ``unblock``; the handler's own lock is not held."""

    def __init__(self) -> None:
        super().__init__()
        self.blocked, self.unblock = threading.Event(), threading.Event()

    def handle(self, record: logging.LogRecord) -> None:
        if not self.blocked.is_set():
            self.blocked.set()
            self.unblock.wait(PATIENCE)


def test_blocked_log_blocks_no_other_thread(watch: Watch, fleet: Watched) -> None:
    handler, logger = BlockedHandler(), logging.getLogger("nomad_exporter.output.events.log")
    thread = threading.Thread(target=watch.log_changes, args=([failed(AGENT)],))
    with recorded_log(logger.name) as records:
        logger.addHandler(handler)
        try:
            thread.start()
            assert handler.blocked.wait(PATIENCE)
            watch.log_changes([failed(AGENTS[0])])
            watch.tick()
        finally:
            handler.unblock.set()
            thread.join(PATIENCE)
            logger.removeHandler(handler)

    assert len(records) == 2


def test_ticks_are_requested_until_no_line_waits() -> None:
    requests = Calls()
    fleet = Watched(requests)
    watch = fleet.watch
    for each in AGENTS:
        watch.log_changes([failed(each)])
    assert requests.number == 1

    watch.tick()  # Too early for the lines that wait.
    assert requests.number == 2

    for _ in range(5):
        fleet.now += BURST_SECONDS
        watch.tick()
    assert requests.number == 3


@pytest.mark.ci
@pytest.mark.parametrize(("silent", "early_ticks"), [(MAX_SILENT_AGENTS, 1), (MAX_SILENT_AGENTS + 1, 0)])
def test_no_tick_is_made_earlier_during_a_mass_failure(silent: int, early_ticks: int) -> None:
    requests = Calls()
    fleet = Watched(requests)
    fleet.snapshots = [dead(client(f"c{number}")) for number in range(silent)]
    fleet.watch.tick()
    while fleet.log.has_bursts:
        fleet.end_bursts()
    before = requests.number

    fleet.watch.log_changes([])

    assert requests.number - before == early_ticks
