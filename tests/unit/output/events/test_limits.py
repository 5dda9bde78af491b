"""The limits of the log: bursts of equal events become one event, and each agent has a rate limit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nomad_exporter.agents.events import AgentChange, about_agent
from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.base.text import name_agents
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import Event, EventKind
from nomad_exporter.output.events.limits import (
    BURST_SECONDS,
    MAX_BURSTS,
    MAX_EQUAL_LINES,
    MAX_LINES,
    WINDOW_SECONDS,
    BurstCombiner,
    RateLimiter,
)
from nomad_exporter.problems.watch import about_cluster, cluster_kind, verdict_event

NAMES = [f"c{number}" for number in range(1, 413)]
FAILED_FIELDS = {"event": "poll_failed", "reason": "refused"}


def polled(agent: str, kind: EventKind = AgentChange.POLL_FAILED, reason: str = "refused") -> Event:
    return Event(kind, about_agent(("default", agent)), {"reason": reason})


def not_ready(agent: str, message: str) -> Event:
    return verdict_event(("default", agent), Verdict(Question.READY, VerdictReason.NO_LEADER, message))


def cluster_ok(name: str) -> Event:
    return Event(cluster_kind(None, ClusterStatus.OK), about_cluster(RegionKey(name, "global")))


def add(combiner: BurstCombiner, events: Iterable[Event], now: float = 0.0) -> list[str]:
    """Add the events and return the agents whose event is to be logged at once."""
    return [event.log_fields()["agent"] for event in events if combiner.admit(event, now)]


def ended(combiner: BurstCombiner, now: float) -> list[dict[str, str]]:
    return [event.log_fields() for event in combiner.expire(now)]


def test_first_equal_lines_are_written_at_once() -> None:
    assert add(BurstCombiner(), map(polled, NAMES)) == NAMES[:MAX_EQUAL_LINES]


def test_further_lines_become_one_with_their_number_and_names() -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES))

    assert ended(combiner, BURST_SECONDS - 0.1) == []
    (combined,) = combiner.expire(BURST_SECONDS)
    assert combined.kind.message == "poll failed"
    assert combined.log_fields() == {**FAILED_FIELDS, "agents": "407", "names": "c6,c7,c8,c9,c10,…"}


def test_single_further_line_is_written_unchanged() -> None:
    combiner = BurstCombiner()
    add(combiner, (not_ready(name, name) for name in NAMES[: MAX_EQUAL_LINES + 1]))

    assert ended(combiner, BURST_SECONDS) == [
        {"event": "not_ready", "reason": "no_leader", "agent": "c6", "message": "c6"}
    ]


def test_lines_of_one_agent_are_counted_once() -> None:
    combiner = BurstCombiner()
    add(combiner, [*map(polled, NAMES[:MAX_EQUAL_LINES]), polled("c9"), polled("c9"), polled("c8")])

    assert ended(combiner, BURST_SECONDS) == [{**FAILED_FIELDS, "agents": "2", "names": "c9,c8"}]


def test_details_may_differ_in_equal_lines() -> None:
    events = [not_ready(name, f"{name} is late.") for name in NAMES]

    assert add(BurstCombiner(), events) == NAMES[:MAX_EQUAL_LINES]


@pytest.mark.parametrize(
    "other", [polled("c9", kind=AgentChange.POLL_RECOVERED), polled("c9", reason="timeout")], ids=["kind", "field"]
)
def test_different_lines_are_different_bursts(other: Event) -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES))

    assert combiner.admit(other, 0.0)


def test_lasting_burst_has_one_line_for_each_second() -> None:
    combiner = BurstCombiner()
    written = []
    for second in range(5):
        written += add(combiner, map(polled, NAMES[second * 80 : second * 80 + 80]), now=second + 0.5)
        written += [fields["agents"] for fields in ended(combiner, now=second + 1.5)]

    assert written == [*NAMES[:MAX_EQUAL_LINES], "75", "80", "80", "80", "80"]


def test_lines_are_written_at_once_again_after_a_quiet_second() -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES))
    for second in (1, 2):
        combiner.expire(second * BURST_SECONDS)

    assert add(combiner, map(polled, NAMES), now=2 * BURST_SECONDS) == NAMES[:MAX_EQUAL_LINES]


def test_few_lines_are_forgotten_after_the_second() -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES[:3]))

    assert ended(combiner, BURST_SECONDS) == []
    assert add(combiner, map(polled, NAMES), now=BURST_SECONDS) == NAMES[:MAX_EQUAL_LINES]


def test_lines_of_different_regions_are_not_combined() -> None:
    combiner = BurstCombiner()

    assert all(combiner.admit(cluster_ok(name), 0.0) for name in NAMES)


def test_event_joins_only_a_line_that_already_waits() -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES[:MAX_EQUAL_LINES]))
    assert not combiner.join(polled("c6"))

    add(combiner, [polled("c6")])

    assert combiner.join(polled("c7"))
    assert ended(combiner, BURST_SECONDS) == [{**FAILED_FIELDS, "agents": "2", "names": "c6,c7"}]


def test_number_of_bursts_is_limited() -> None:
    combiner = BurstCombiner()
    add(combiner, (polled("c1", reason=str(number)) for number in range(MAX_BURSTS)))

    assert add(combiner, (polled(name, reason="new") for name in NAMES)) == NAMES
    assert add(combiner, (polled(name, reason="0") for name in NAMES)) == NAMES[: MAX_EQUAL_LINES - 1]


def test_all_lines_end_at_the_end_of_time() -> None:
    combiner = BurstCombiner()
    add(combiner, map(polled, NAMES), now=100.0)

    assert [fields["agents"] for fields in ended(combiner, float("inf"))] == ["407"]


@given(st.lists(st.tuples(st.sampled_from(["refused", "timeout"]), st.floats(0, 0.4)), max_size=200))
def test_no_line_is_lost(steps: list[tuple[str, float]]) -> None:
    combiner, now, counted = BurstCombiner(), 0.0, Counter[str]()
    for number, (reason, pause) in enumerate(steps):
        now += pause
        counted[reason] += combiner.admit(polled(f"c{number}", reason=reason), now)
        counted.update(count_agents(combiner.expire(now)))
    counted.update(count_agents(combiner.expire(float("inf"))))

    assert +counted == Counter(reason for reason, _ in steps)


def count_agents(events: list[Event]) -> dict[str, int]:
    return {fields["reason"]: int(fields.get("agents", 1)) for fields in map(Event.log_fields, events)}


@pytest.mark.parametrize(
    ("names", "text"),
    [(["a"], "a"), (["a", "b"], "a,b"), (list("abcde"), "a,b,c,d,e"), (list("abcdef"), "a,b,c,d,e,…")],
)
def test_five_agents_are_named(names: str, text: str) -> None:
    assert name_agents(list(names)) == {"agents": str(len(names)), "names": text}


# The rate limit.


def admitted(limiter: RateLimiter, events: Iterable[Event], now: float = 0.0) -> int:
    return sum(limiter.admit(event, now) for event in events)


def test_each_agent_and_kind_has_its_own_limit() -> None:
    limiter = RateLimiter()
    events = [polled(agent, kind) for agent in ("s1", "s2") for kind in (AgentChange.TERM, AgentChange.RESTARTED)]

    assert admitted(limiter, events * (MAX_LINES + 5)) == 4 * MAX_LINES


def test_each_cluster_has_its_own_limit() -> None:
    events = [cluster_ok(name) for name in ("east", "west")]

    assert admitted(RateLimiter(), events * (MAX_LINES + 5)) == 2 * MAX_LINES


def test_omitted_lines_are_counted_at_the_end_of_the_minute() -> None:
    limiter = RateLimiter()
    admitted(limiter, [polled("s1", AgentChange.TERM)] * (MAX_LINES + 7))

    assert limiter.expire(WINDOW_SECONDS - 0.1) == []
    assert [event.log_fields() for event in limiter.expire(WINDOW_SECONDS)] == [
        {"event": "truncated", "of": "term", "changes": "7", "agent": "s1"}
    ]
    assert limiter.expire(10 * WINDOW_SECONDS) == []


def test_omitted_lines_of_a_region_are_about_no_agent() -> None:
    limiter = RateLimiter()
    admitted(limiter, [cluster_ok("east")] * (MAX_LINES + 7))

    [omitted] = limiter.expire(WINDOW_SECONDS)

    assert omitted.log_fields() == {"event": "truncated", "of": "cluster_state", "changes": "7", "agent": "east/global"}
    assert omitted.about.agent is None


def test_next_minute_has_lines_again() -> None:
    limiter = RateLimiter()
    admitted(limiter, [polled("s1", AgentChange.TERM)] * MAX_LINES)
    assert limiter.expire(WINDOW_SECONDS) == []

    assert admitted(limiter, [polled("s1", AgentChange.TERM)] * (MAX_LINES + 1), WINDOW_SECONDS) == MAX_LINES
