"""Changes of verdicts: which of them are events, and what is logged."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from dataclasses import replace
from functools import reduce
from itertools import pairwise

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.events.event import Event
from nomad_exporter.problems.situation.fleet_state import (
    LOGGED_QUESTIONS,
    FleetState,
    KnownAgent,
    KnownAgents,
    next_state,
)
from nomad_exporter.problems.watch import VERDICT_KINDS, find_differences, verdict_events
from tests.support.fleets import AT, THRESHOLDS, after_poll, client, cluster, dead, leaderless, without
from tests.support.sentences import unhealthy_server

SERVER = cluster(1)["s1"]
LIVE, READY = Question.LIVE, Question.READY
OK, STALLED = VerdictReason.OK, VerdictReason.EXPORTER_STALLED
NO_LEADER, UNRESPONSIVE = VerdictReason.NO_LEADER, VerdictReason.UNRESPONSIVE


def known(question: Question, reason: VerdictReason) -> KnownAgents:
    """Return what is known of an agent after one verdict."""
    return {SERVER.agent.key: KnownAgent(SERVER.agent, {question: Verdict(question, reason, "Any message.")})}


def events_after(*steps: list[Snapshot], pause: float = 0.0) -> list[Event]:
    """Return the events of a fleet that goes through these snapshots, with a pause between them."""
    known = [FleetState()]
    for number, fleet in enumerate(steps):
        known.append(next_state(known[-1], fleet, (), AT + number * pause, THRESHOLDS))
    return [event for before, after in pairwise(known) for event in find_differences(before, after)]


def changed(*steps: list[Snapshot], pause: float = 0.0) -> list[str]:
    return describe(events_after(*steps, pause=pause))


def describe(events: Iterable[Event]) -> list[str]:
    """Return the log fields ``event`` and ``reason`` of each event."""
    return [f"{fields['event']} {fields['reason']}" for fields in map(Event.log_fields, events)]


def test_every_logged_verdict_has_an_event() -> None:
    assert set(VERDICT_KINDS) == {(question, ok) for question in LOGGED_QUESTIONS for ok in (True, False)}


def test_change_has_level_message_and_fields() -> None:
    (event,) = events_after([SERVER], [leaderless(SERVER)])

    assert (event.kind.level, event.kind.message) == (logging.WARNING, "agent not ready")
    assert event.log_fields() == {
        "event": "not_ready",
        "reason": "no_leader",
        "agent": "s1",
        "message": unhealthy_server("no leader"),
    }


def test_events_that_differ_in_the_message_are_equal() -> None:
    events = [
        event
        for message in ("23s ago", "24s ago")
        for event in verdict_events(
            {}, {SERVER.agent.key: KnownAgent(SERVER.agent, {READY: Verdict(READY, NO_LEADER, message)})}
        )
    ]

    assert (events[0].kind, events[0].fields) == (events[1].kind, events[1].fields)


@pytest.mark.parametrize(
    ("question", "old", "new", "expected"),
    [
        (READY, OK, NO_LEADER, ["not_ready no_leader"]),
        (READY, NO_LEADER, UNRESPONSIVE, ["not_ready unresponsive"]),
        (READY, UNRESPONSIVE, OK, ["ready ok"]),
        (READY, OK, STALLED, ["not_ready exporter_stalled"]),
        (READY, NO_LEADER, NO_LEADER, []),
        (READY, OK, OK, []),
        (LIVE, OK, UNRESPONSIVE, ["not_live unresponsive"]),
        (LIVE, UNRESPONSIVE, OK, ["live ok"]),
    ],
)
def test_change_of_answer_or_reason_is_logged(
    question: Question, old: VerdictReason, new: VerdictReason, expected: list[str]
) -> None:
    assert describe(verdict_events(known(question, old), known(question, new))) == expected


@pytest.mark.parametrize(("reason", "expected"), [(OK, []), (NO_LEADER, ["not_ready no_leader"]), (STALLED, [])])
def test_first_verdict_is_logged_only_if_it_shows_a_problem(reason: VerdictReason, expected: list[str]) -> None:
    assert describe(verdict_events({}, known(READY, reason))) == expected


def test_start_is_no_change() -> None:
    assert changed([Snapshot(SERVER.agent)], [without(SERVER, SELF)], [SERVER]) == []


def test_restart_is_a_change_only_after_a_problem() -> None:
    restarting = without(SERVER, SELF)

    assert changed([SERVER], [restarting], [SERVER]) == []
    assert changed([leaderless(SERVER)], [restarting], [SERVER]) == ["not_ready no_leader", "ready ok"]


def test_changed_message_is_no_change() -> None:
    assert changed([dead(SERVER)], [dead(dead(SERVER))]) == ["not_ready unresponsive"]


def test_dead_agent_is_not_ready_and_then_not_live() -> None:
    snapshots = [SERVER]
    for _ in range(4):
        snapshots.append(dead(snapshots[-1]))

    assert changed(*([snapshot] for snapshot in snapshots)) == ["not_ready unresponsive", "not_live unresponsive"]


def test_stalled_polling_is_logged_for_ready_only() -> None:
    assert changed([SERVER], [SERVER], pause=600) == ["not_ready exporter_stalled"]


def test_dead_agent_does_not_become_live_if_polling_stalls() -> None:
    not_live = reduce(lambda snapshot, _: dead(snapshot), range(3), SERVER)

    assert changed([not_live], [not_live], pause=600) == ["not_live unresponsive", "not_ready unresponsive"]


def test_removed_agent_is_forgotten() -> None:
    assert changed([leaderless(SERVER)], [client()], [SERVER]) == ["not_ready no_leader"]


def test_agent_at_another_address_is_another_agent() -> None:
    moved = structs.replace(SERVER, agent=replace(SERVER.agent, address=Address("http", "other", 4646)))

    assert changed([leaderless(SERVER)], [moved]) == ["not_ready no_leader"]


def test_reload_that_removes_and_adds_agents_changes_no_verdict() -> None:
    first, second, third = client("c1"), dead(client("c2")), client("c3")

    assert changed([first, second], [second, third], [third, second, first], [second]) == ["not_ready unresponsive"]


def test_changed_thresholds_apply_at_once() -> None:
    fleet, strict = [client()], replace(THRESHOLDS, health_interval=0.1, max_age=0.3)
    before = next_state(FleetState(), fleet, (), AT, THRESHOLDS)

    assert describe(find_differences(before, next_state(before, fleet, (), AT, strict))) == [
        "not_ready exporter_stalled"
    ]


def test_verdicts_and_clusters_are_compared() -> None:
    fleet = cluster(3)
    before = next_state(FleetState(), list(fleet.values()), {"default"}, AT, THRESHOLDS)
    after = next_state(before, [leaderless(snapshot) for snapshot in fleet.values()], {"default"}, AT, THRESHOLDS)

    assert [event.kind.message for event in find_differences(before, after)] == [
        *["agent not ready"] * 3,
        "no leader",
    ]


def test_repeated_health_is_not_judged_again():
    first = client()
    before = next_state(FleetState(), [first], (), AT, THRESHOLDS)
    after = next_state(before, [after_poll(first, HEALTH, first[HEALTH].answer)], (), AT + 5, THRESHOLDS)

    assert after.agents["default", "c1"] is before.agents["default", "c1"]


def test_late_heartbeat_is_logged_at_the_next_tick():
    first, late = client(), client(numbers={"client.heartbeat_ttl": 12.0, "client.last_heartbeat": 60.0})

    assert changed([first], [after_poll(first, SELF, late[SELF].answer)]) == ["not_ready servers_unreachable"]
