"""Intervals: the timeout, the maximum age and the number of requests that follow from them."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.config import parsers
from nomad_exporter.config.intervals import PollConfig, requests_per_second
from nomad_exporter.config.model import Config, build_config
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.models import Role
from tests.support.settings import HTTP, settings


def poll_of(**changed: Any) -> PollConfig:
    return build_config(settings(**changed), ()).poll


@pytest.mark.parametrize(
    ("changed", "poll"),
    [
        pytest.param({}, PollConfig(15.0, 5.0, 4.0, 45.0), id="defaults"),
        pytest.param({"interval": 60.0, "health_interval": 30.0}, PollConfig(60.0, 30.0, 4.0, 180.0), id="at-most-4s"),
        pytest.param({"health_interval": 1.0}, PollConfig(15.0, 1.0, 0.8, 45.0), id="share-of-short-health-interval"),
        pytest.param({"interval": 1.0}, PollConfig(1.0, 5.0, 0.8, 15.0), id="share-of-short-interval"),
        pytest.param({"timeout": 2.0, "max_age": 20.0}, PollConfig(15.0, 5.0, 2.0, 20.0), id="configured"),
        pytest.param({"timeout": 4.0, "max_age": 15.0}, PollConfig(15.0, 5.0, 4.0, 15.0), id="largest-allowed"),
    ],
)
def test_timeout_and_max_age_follow_from_intervals(changed: dict[str, float], poll: PollConfig) -> None:
    assert poll_of(**changed) == poll


@pytest.mark.parametrize(("interval", "timeout"), [("145ms", "116ms"), ("350ms", "280ms"), ("700ms", "560ms")])
def test_longest_timeout_is_accepted(interval: str, timeout: str) -> None:
    seconds = parsers.duration(timeout)

    assert poll_of(health_interval=parsers.duration(interval), timeout=seconds).timeout == seconds


def test_default_max_age_exceeds_long_health_interval() -> None:
    poll = poll_of(interval=15.0, health_interval=60.0)

    assert poll.max_age > poll.health_interval


def fleet_config(*roles: Role, **changed: Any) -> Config:
    agents = tuple(Agent(f"a{n}", HTTP, roles=frozenset({role})) for n, role in enumerate(roles))
    return build_config(settings(**changed), agents)


def test_too_large_fleet_is_polled_less_often() -> None:
    config = fleet_config(*[Role.CLIENT] * 150, max_requests_per_second=10, max_age=60.0)

    # Each client needs one request in 5 and one in 15 seconds: 40 a second.
    assert config.poll == PollConfig(60.0, 20.0, 4.0, 240.0)
    assert config.thresholds == Thresholds(health_interval=20.0, max_age=240.0)
    assert config.warnings == ("all poll intervals are 4 times as long, as poll.max-requests-per-second is 10",)


def test_small_fleet_keeps_its_intervals() -> None:
    config = fleet_config(*[Role.CLIENT] * 37, max_requests_per_second=10)

    assert (config.poll, config.warnings) == (PollConfig(15.0, 5.0, 4.0, 45.0), ())


@pytest.mark.parametrize(
    ("role", "changed", "rate"),
    [
        pytest.param(Role.CLIENT, {}, 1 / 5 + 1 / 15, id="client"),
        pytest.param(Role.CLIENT, {"client_health_interval": 15.0}, 2 / 15, id="client with an interval of its own"),
        pytest.param(Role.SERVER, {"client_health_interval": 15.0}, 2 / 5 + 3 / 15, id="server"),
    ],
)
def test_requests_depend_on_the_role(role: Role, changed: dict[str, float], rate: float) -> None:
    config = fleet_config(role, **changed)

    assert requests_per_second(config.agents, config.poll, autopilot=False) == pytest.approx(rate)
