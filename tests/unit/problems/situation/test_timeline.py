"""The last hour of an agent or a cluster."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from msgspec import structs

from nomad_exporter.agents.judge.all_agents import AgentState
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.problems.situation.timeline import LEVELS, MINUTES, UNSEEN, Timeline
from tests.support.fleets import AT, THRESHOLDS, cluster, dead

START = Instant(wall=1_800_000_000.0, monotonic=6_000.0)
"""The beginning of a minute."""


def timeline(*states: tuple[float, Tone]) -> Timeline:
    """Return the timeline after states that began at these minutes."""
    result = Timeline()
    for minute, tone in states:
        result = result.after(str(tone), tone, START + minute * 60)
    return result


def tones(of: Timeline, minute: float) -> list[Tone | None]:
    """Return the tones of the last minutes, without those in which nothing was seen."""
    levels = of.minutes(START + minute * 60)
    assert len(levels) == MINUTES
    return [LEVELS[level] for level in levels.lstrip(b"\0")]


def test_nothing_was_seen_before_the_start() -> None:
    assert tones(Timeline(), 5) == []
    assert tones(timeline((0, Tone.OK)), 2) == [Tone.OK] * 3


def test_minute_has_its_worst_tone() -> None:
    seen = timeline((0, Tone.OK), (1.2, Tone.BAD), (1.4, Tone.WARN), (1.6, Tone.OK))

    assert tones(seen, 2) == [Tone.OK, Tone.BAD, Tone.OK]


def test_state_lasts_until_the_next_one() -> None:
    seen = timeline((0, Tone.OK), (2, Tone.BAD), (3.5, Tone.OK))

    assert tones(seen, 5) == [Tone.OK, Tone.OK, Tone.BAD, Tone.BAD, Tone.OK, Tone.OK]


def test_missing_evidence_at_the_start_is_nothing() -> None:
    assert tones(timeline((0, Tone.UNKNOWN), (0.5, Tone.OK)), 1) == [Tone.OK, Tone.OK]
    assert tones(timeline((0, Tone.UNKNOWN), (1, Tone.OK)), 1) == [Tone.UNKNOWN, Tone.UNKNOWN]


def test_hour_is_forgotten() -> None:
    assert tones(timeline((0, Tone.BAD), (1, Tone.OK)), 500) == [Tone.OK] * MINUTES


def test_repeated_state_costs_nothing() -> None:
    before = timeline((0, Tone.OK))

    assert before.after("ok", Tone.OK, START + 30.0) is before


def test_beginning_is_known_only_if_another_state_was_seen() -> None:
    assert not timeline((0, Tone.OK)).has_known_beginning
    assert timeline((0, Tone.OK), (500, Tone.BAD)).has_known_beginning


# What is known of a fleet.


def known_after(before: FleetState, fleet: Iterable[Snapshot], seconds: float) -> FleetState:
    return next_state(before, [*fleet], {"default"}, AT + seconds, THRESHOLDS)


def test_agent_and_cluster_have_a_timeline() -> None:
    fleet = cluster(3)
    before = known_after(FleetState(), fleet.values(), 0)
    after = known_after(before, [fleet["s1"], fleet["s2"], dead(fleet["s3"])], 1)

    assert (
        after.agents["default", "s3"].timeline.state,
        after.agents["default", "s3"].timeline.has_known_beginning,
    ) == (
        AgentState.NOT_READY,
        True,
    )
    assert after.agents["default", "s1"].timeline is before.agents["default", "s1"].timeline
    assert [each.timeline.state for each in after.clusters.values()] == ["no_tolerance"]


def test_reload_keeps_the_timelines_of_unchanged_agents() -> None:
    first, second, third = cluster(3).values()
    changed = structs.replace(third, agent=replace(third.agent, labels=(("edition", "2"),)))
    before = known_after(FleetState(), [first, second, third], 0)
    after = known_after(before, [changed, first], 1)

    assert after.agents["default", "s1"].timeline is before.agents["default", "s1"].timeline
    assert after.agents["default", "s3"].timeline.since == AT + 1.0
    assert "s2" not in after.agents


def test_agent_that_was_not_polled_has_no_timeline() -> None:
    [server] = cluster(1).values()

    assert known_after(FleetState(), [Snapshot(server.agent)], 0).agents["default", "s1"].timeline is UNSEEN
