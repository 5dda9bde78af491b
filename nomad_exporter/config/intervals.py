"""The intervals of polls, and what follows from them: the timeout, the maximum age and the rate of requests."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from nomad_exporter.base import durations
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.settings import SETTINGS, Settings
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.models import Role

DEFAULT_TIMEOUT = 4.0

MAX_TIMEOUT_SHARE = 0.8
"""The share of the shortest interval that the timeout may take, so that a poll ends before the next poll is due."""

MAX_AGE_INTERVALS = 3
"""The default maximum age, as a multiple of the longest interval."""

_ROUNDING_ERROR = 1e-9


PACE_SETTINGS = ("interval", "health_interval", "client_health_interval", "max_age", "max_requests_per_second")
"""If the user sets any of these, the exporter does not choose longer intervals for healthy clients."""

LARGE_FLEET = 1_000
"""A fleet with more clients than this is *large*. The exporter could not poll all of them at the usual intervals."""


class LongIntervals(NamedTuple):
    """The intervals of a healthy client, in seconds, if the fleet has more than so many ``clients``."""

    clients: int
    health: float
    agent_self: float


LONG_INTERVALS: Sequence[LongIntervals] = (
    LongIntervals(clients=10, health=15.0, agent_self=15.0),
    LongIntervals(clients=100, health=15.0, agent_self=60.0),
    LongIntervals(clients=2_000, health=30.0, agent_self=120.0),
    LongIntervals(clients=4_000, health=45.0, agent_self=180.0),
    LongIntervals(clients=7_000, health=60.0, agent_self=300.0),
    LongIntervals(clients=10_000, health=120.0, agent_self=480.0),
)
"""Up to 20,000 clients, these intervals result in at most about 200 polls a second."""


@dataclass(frozen=True, slots=True)
class PollConfig:
    """Intervals, timeout and maximum age of polls, in seconds."""

    interval: float
    health_interval: float
    timeout: float
    max_age: float
    client_health_interval: float | None = None
    """The health interval of agents that are only clients. If it is None, they use ``health_interval``."""
    long_intervals: LongIntervals | None = None
    """The intervals of a healthy client. None if the fleet is small, or if the user has set the pace."""
    has_large_fleet: bool = False
    """Whether there are ``long_intervals``, and more clients than ``LARGE_FLEET``."""


def build_poll_config(settings: Settings) -> PollConfig:
    """Return the intervals, the timeout and the maximum age that ``settings`` describe. Raises ConfigError."""
    client_interval = settings.client_health_interval
    if client_interval is not None and client_interval < settings.health_interval:
        raise ConfigError(
            "client_health_interval",
            f"{durations.text(client_interval)} is shorter than {{}} ({durations.text(settings.health_interval)})",
            "health_interval",
        )
    return PollConfig(
        interval=settings.interval,
        health_interval=settings.health_interval,
        timeout=_timeout(settings),
        max_age=_max_age(settings),
        client_health_interval=client_interval,
    )


def with_long_intervals(poll: PollConfig, agents: Iterable[Agent]) -> PollConfig:
    """Return ``poll`` with the intervals of a healthy client in a fleet of these ``agents``."""
    clients = sum(agent.is_client for agent in agents)
    row = next((row for row in reversed(LONG_INTERVALS) if clients > row.clients), None)
    return replace(poll, long_intervals=row, has_large_fleet=clients > LARGE_FLEET)


def _timeout(settings: Settings) -> float:
    """Return the timeout of a poll. Raises ConfigError if it is too long for the shortest interval."""
    shortest = min(settings.interval, settings.health_interval)
    if settings.timeout is None:
        return min(DEFAULT_TIMEOUT, shortest * MAX_TIMEOUT_SHARE)
    reject_long_timeout(settings, _interval_field(settings, shortest))
    return settings.timeout


def reject_long_timeout(settings: Settings, interval_field: str) -> None:
    """Raise ConfigError if the user has set a timeout that is too long for the interval in ``interval_field``."""
    interval = getattr(settings, interval_field)
    maximum = interval * MAX_TIMEOUT_SHARE
    if settings.timeout is not None and settings.timeout > maximum + _ROUNDING_ERROR:
        raise ConfigError(
            "timeout",
            f"{durations.text(settings.timeout)} exceeds {MAX_TIMEOUT_SHARE * 100:g} % of {{}} "
            f"({durations.text(interval)}); maximum is {durations.text(maximum)}",
            interval_field,
        )


def _max_age(settings: Settings) -> float:
    """Return the maximum age of exported values. Raises ConfigError if it is shorter than the longest interval."""
    longest = max(settings.interval, settings.health_interval, settings.client_health_interval or 0.0)
    if settings.max_age is None:
        return longest * MAX_AGE_INTERVALS
    if settings.max_age < longest:
        raise ConfigError(
            "max_age",
            f"{durations.text(settings.max_age)} is shorter than {{}} ({durations.text(longest)})",
            _interval_field(settings, longest),
        )
    return settings.max_age


def _interval_field(settings: Settings, seconds: float) -> str:
    """Return the field of the first interval that is ``seconds`` long."""
    fields = ("interval", "health_interval", "client_health_interval")
    return next(field for field in fields if getattr(settings, field) == seconds)


def limit_requests(poll: PollConfig, agents: Iterable[Agent], settings: Settings) -> tuple[PollConfig, tuple[str, ...]]:
    """Return ``poll`` with intervals that are long enough for ``--poll.max-requests-per-second``.

    Also return a warning if the intervals had to be lengthened.
    """
    limit = settings.max_requests_per_second
    if not limit:
        return poll, ()
    rate = requests_per_second(agents, poll, autopilot=settings.autopilot)
    # Round up to tenths. The inner rounding keeps a floating-point error from adding a tenth.
    factor = math.ceil(round(10 * rate / limit, 3)) / 10
    if factor <= 1:
        return poll, ()
    setting = SETTINGS["max_requests_per_second"]
    warning = f"all poll intervals are {factor:g} times as long, as {setting.name} is {limit}"
    return _lengthen(poll, factor), (warning,)


def _lengthen(poll: PollConfig, factor: float) -> PollConfig:
    """Return ``poll`` with all intervals and the maximum age multiplied by ``factor``. The timeout stays."""
    client_interval = poll.client_health_interval
    if client_interval is not None:
        client_interval *= factor
    return replace(
        poll,
        interval=poll.interval * factor,
        health_interval=poll.health_interval * factor,
        client_health_interval=client_interval,
        max_age=poll.max_age * factor,
    )


def requests_per_second(agents: Iterable[Agent], poll: PollConfig, *, autopilot: bool) -> float:
    """Return the highest rate of requests to all agents. An agent without a configured role counts as a server."""
    client_rate = 1 / poll.interval + 1 / (poll.client_health_interval or poll.health_interval)
    # In each interval, a server is polled for ``self`` and ``members``, and for ``self`` again if it seems behind its
    # leader. Each poll of a healthy server's health takes two requests. The list of nodes is left out, because only one
    # server of each region is asked for it.
    requests_per_interval = 4 if autopilot else 3
    server_rate = requests_per_interval / poll.interval + 2 / poll.health_interval
    return sum(client_rate if agent.roles == {Role.CLIENT} else server_rate for agent in agents)
