"""The observer of an incident: what the exporter is expected to show, and when it does."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import pytest

from nomad_sim.incidents import observer
from nomad_sim.incidents.observer import Observation, Observer, expected_observations, parse_samples
from nomad_sim.incidents.roles import RoleAgent, RoleMap
from nomad_sim.incidents.scenario import Action, Expectation, JobExpectation, Match, Role, SampleExpectation, Step
from nomad_sim.model.jobs.specs import Key
from tests.support.waiting import PATIENCE

ROLE_MAP: RoleMap = {
    Role.CLIENT: RoleAgent("c1", "c1", "c1", "", ""),
    Role.LEADER: RoleAgent("s1.global", "s1", "s1.global", "", ""),
}

READY = 'nomad_agent_verdict_reason{agent="c1",verdict="ready",reason="servers_unreachable"} 1\n'
UP = 'nomad_agent_up{agent="c1"} 1\n'
COUNTER = 'changes_total{agent="c1"} '

STEP = Step("Broken.", (Action("kill", (Role.LEADER,)),), (Expectation((Role.CLIENT,), ready="servers_unreachable"),))


def observation(match: Match, value: float = 1.0) -> Observation:
    return Observation(("c1",), SampleExpectation("changes_total", value, {}, match), "")


def test_expectation_becomes_a_line_for_each_verdict_and_sample() -> None:
    samples = (SampleExpectation("members", 2, {"member": "{leader.member}"}),)
    step = Step("", expectations=(Expectation((Role.LEADER, Role.CLIENT), live="ok", samples=samples),))

    live, members = expected_observations(step, ROLE_MAP)

    assert str(live) == "expected s1, c1 live: ok"
    assert str(members) == 'expected s1, c1 members{member="s1.global"} 2'
    assert members.sample.labels == {"member": "s1.global"}


@pytest.mark.parametrize(
    ("expected", "before", "now", "is_met"),
    [
        (observation(Match.EQUALS, 3.0), "", f"{COUNTER}3", True),
        (observation(Match.EQUALS, 3.0), "", f"{COUNTER}4", False),
        (observation(Match.ABSENT), "", UP, True),
        (observation(Match.ABSENT), "", UP.replace("c1", "c2"), False),
        (observation(Match.ABSENT), "", f"{UP}{COUNTER}3", False),
        (observation(Match.INCREASED), f"{COUNTER}3", f"{COUNTER}4", True),
        (observation(Match.INCREASED), f"{COUNTER}3", f"{COUNTER}3", False),
        (observation(Match.EQUALS, 3.0), "", COUNTER.replace("c1", "c2") + "3", False),
    ],
)
def test_samples_meet_an_expectation(expected: Observation, before: str, now: str, is_met: bool) -> None:
    assert expected.is_met(parse_samples(now), parse_samples(before)) is is_met


@pytest.mark.parametrize(
    ("region", "state", "is_met"),
    [("global", "given_up", True), ("global", "running", False), ("west", "given_up", False)],
)
def test_state_of_a_job_is_expected_in_the_region_of_the_leader(region: str, state: str, is_met: bool) -> None:
    [expected] = expected_observations(Step("", jobs=(JobExpectation(Key("shop", "cart"), "given_up"),)), ROLE_MAP)
    page = f'nomad_job_state{{nomad_region="{region}",nomad_namespace="shop",nomad_job="cart",state="{state}"}} 1'

    assert str(expected) == "expected shop/cart: given_up"
    assert expected.is_met(parse_samples(page), ()) is is_met


def observe(pages: Sequence[str], monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return what is reported while the exporter returns these pages in turn; an empty one is an error."""
    monkeypatch.setattr(observer, "SCRAPE_PAUSE", 0.0)
    rest = list(pages)
    reports: list[str] = []
    done = asyncio.Event()

    def report(text: str) -> None:
        reports.append(text)
        done.set()

    async def fetch(target: str) -> str:
        assert target == "/metrics?name%5B%5D=nomad_agent_up&name%5B%5D=nomad_agent_verdict_reason"
        if page := rest.pop(0):
            return page
        raise OSError

    async def run() -> None:
        observed = Observer(fetch, report)
        observed.observe(STEP, ROLE_MAP, 0.0)
        async with asyncio.timeout(PATIENCE):
            await done.wait()
        await observed.stop()

    asyncio.run(run())
    assert not rest
    return reports


def test_expectation_is_reported_once_it_is_met(monkeypatch: pytest.MonkeyPatch) -> None:
    [report] = observe(["", f"{COUNTER}1", READY], monkeypatch)

    assert report.endswith(" s ✓ c1 ready: servers_unreachable")


def test_without_exporter_everything_stays_expected() -> None:
    observed = Observer(None, print)
    observed.observe(STEP, ROLE_MAP, 0.0)

    assert [each.seconds for each in observed.observations] == [None]
