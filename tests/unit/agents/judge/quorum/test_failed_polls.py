"""The law: no failed poll turns "do not stop" into a yes, and no voter counts while its ``self`` has failed.

Each world is played once without failed polls, and again for each way in which its polls can fail.
"""

from __future__ import annotations

from functools import cache
from itertools import product
from random import Random
from typing import NamedTuple

import pytest

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, enabled_sources
from tests.support.answers import REFUSED
from tests.support.fleets import DENIED, GOSSIP, THRESHOLDS, TIMED_OUT, WITH_AUTOPILOT, Timeline
from tests.support.profiles import scaled, share
from tests.unit.agents.judge.quorum.worlds import FAULT_BEGINS, LEADER, WEST, WORLDS

INTERVAL = 15
FAULT_IS_KNOWN = FAULT_BEGINS + 7 * INTERVAL
END = FAULT_IS_KNOWN + 9 * INTERVAL
LOOKS = range(FAULT_BEGINS, END + 1, 5)

SETTINGS = {"default": THRESHOLDS, "autopilot": WITH_AUTOPILOT, "trusted gossip": GOSSIP}

FAILURES = {
    "timeout": TIMED_OUT,
    "refused": REFUSED,
    "403": DENIED,
    "garbage": Failure(FailureReason.DECODE, "no JSON"),
}

PERIODS = {
    "never": range(0),
    "briefly": range(FAULT_IS_KNOWN, FAULT_IS_KNOWN + INTERVAL),
    "until the answers expire": range(FAULT_IS_KNOWN, FAULT_IS_KNOWN + 5 * INTERVAL),
    "as soon as the fault can show": range(FAULT_BEGINS + 2 * INTERVAL, FAULT_IS_KNOWN),
    "from the start of the fault": range(FAULT_BEGINS, FAULT_IS_KNOWN),
}

ALL = "all"


class Case(NamedTuple):
    """A world, the exporter's settings, and which polls fail, how and when."""

    world: str
    settings: str
    agent: int | str = ALL
    source: object = ALL
    failure: str = "403"
    period: str = "never"

    @property
    def looks(self):
        """The seconds at which the law is checked."""
        period = PERIODS[self.period]
        if not period:
            return LOOKS
        if period.start >= FAULT_IS_KNOWN:
            return [second for second in LOOKS if second >= period.start]
        # After polls that have hidden a fault, the exporter needs its usual time to find that fault.
        return [second for second in LOOKS if second in period or second == END]

    def fails(self, number, source, second):
        return self.agent in (number, ALL) and self.source in (source, ALL) and second in PERIODS[self.period]


def is_due(number, source, second):
    if source is HEALTH:
        return second % LOOKS.step == 0  # Old answers to health must not be the only reason for a no.
    return (second - 4 * number) % INTERVAL == 0


def play(case):
    """Return the agents that may be stopped, by the second."""
    world = WORLDS[case.world]
    thresholds = SETTINGS[case.settings]
    timeline = Timeline(world.voters, world.monitored)
    polls = [(number, source) for number in world.monitored for source in world.sources_of(number, thresholds)]
    safe = {}
    looks = case.looks
    behind = set()
    for second in range(1, END + 1):
        hastened = behind
        behind = set()
        for number, source in polls:
            if not is_due(number, source, second) and not (source is SELF and f"s{number}" in hastened):
                continue
            if case.fails(number, source, second):
                timeline.record(number, second, source, FAILURES[case.failure])
            else:
                timeline.record(number, second, source, world.answer(number, source, second))
            if source is SELF:
                behind.update(timeline.behind(number))
        if second in looks:
            judged_agents = timeline.judged_agents(thresholds)
            assert not counted_although_unread(judged_agents), (case, second)
            safe[second] = {name for name, judged in judged_agents.items() if judged.verdicts[Question.QUORUM].ok}
    return safe


def counted_although_unread(judged_agents):
    unread = {name for name, judged in judged_agents.items() if judged.snapshot[SELF].failure}
    states = [judged.quorum_state for judged in judged_agents.values() if judged.quorum_state]
    return unread & {state.names[voter] for state in states for voter in state.confirmed_at}


@cache
def play_without_failures(world, settings):
    return play(Case(world, settings))


def exceptions(case):
    """Return the agents to which the law does not apply."""
    world = WORLDS[case.world]
    # What a server alone says against others ends when its health is unknown. Otherwise nobody could restart it.
    if world.with_old_name == (LEADER,) and case.source in (HEALTH, ALL) and case.failure == "garbage":
        return {f"s{LEADER}"}
    # Once the leader's last answer has expired, autopilot or gossip may allow the stop of a dead server.
    if case.agent == LEADER and case.settings != "default" and case.period != "briefly":
        return {f"s{number}" for number in world.dead}
    return set()


def check_law(case):
    expected = play_without_failures(case.world, case.settings)
    safe = play(case)

    for second in case.looks:
        # A failed poll can delay bad news by one interval.
        lately_safe = set().union(*(expected[each] for each in LOOKS if second - INTERVAL <= each <= second))
        assert safe[second] <= lately_safe | exceptions(case), (case, second)
    assert safe[END] == expected[END], case


def cases_of(world, settings, failures=FAILURES):
    agents = [LEADER]
    if settings == "default":  # Autopilot and gossip replace only what the leader does not show.
        # The other followers are dead, or like one of these.
        agents += [number for number in WORLDS[world].monitored if number in (2, WORLDS[world].voters, WEST)]
    sources = enabled_sources(autopilot=SETTINGS[settings].autopilot)
    periods = [name for name, seconds in PERIODS.items() if seconds]
    return [Case(world, settings, *rest) for rest in product([*agents, ALL], [*sources, ALL], failures, periods)]


@pytest.mark.parametrize("settings", SETTINGS)
@pytest.mark.parametrize("world", share(WORLDS))
def test_each_world_gets_its_answers_without_failed_polls(world, settings):
    safe = play_without_failures(world, settings)

    assert safe[FAULT_IS_KNOWN] == safe[END] == set(WORLDS[world].safe.split())


ONCE_BROKEN = {
    "unread follower": Case("full disk", "default", 3, SELF, "timeout", "from the start of the fault"),
    "autopilot for the leader": Case("full disk", "autopilot", LEADER, SELF, "403", "from the start of the fault"),
    "refusal during a hang": Case("leader's disk hangs", "default", LEADER, ALL, "refused", "until the answers expire"),
    "stall": Case("stalled leader", "default", LEADER, SELF, "403", "as soon as the fault can show"),
    "old name": Case("old name at the leader", "default", LEADER, MEMBERS, "403", "briefly"),
    "other region": Case("client, two regions", "default", LEADER, ALL, "refused", "briefly"),
}


@pytest.mark.parametrize("name", ONCE_BROKEN)
def test_law_holds_where_it_was_once_broken(name):
    check_law(ONCE_BROKEN[name])


@pytest.mark.parametrize("world", WORLDS)
def test_law_holds_in_a_sample(world):
    cases = [case for settings in SETTINGS for case in cases_of(world, settings)]
    for case in Random(world).sample(cases, scaled(20)):  # noqa: S311  # No secret.
        check_law(case)


@pytest.mark.full
@pytest.mark.slow
@pytest.mark.no_cover  # Tracing these cases takes over 20 minutes, and the sample above runs the same code.
@pytest.mark.parametrize("failure", FAILURES)
@pytest.mark.parametrize("settings", SETTINGS)
@pytest.mark.parametrize("world", WORLDS)
def test_law_holds_in_every_case(world, settings, failure):
    for case in cases_of(world, settings, [failure]):
        check_law(case)
