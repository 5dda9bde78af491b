"""The thresholds by which the verdicts judge ages, lags and failures."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from nomad_exporter.base.backoff import MAX_BACKOFF_SECONDS

HEALTH_AGE_INTERVALS = 3
"""After how many health intervals without an answer the polls of health are overdue."""

EVIDENCE_INTERVALS = 2
"""The maximum age of a health answer that proves a voter healthy, in health intervals."""


@dataclass(frozen=True, kw_only=True)
class Thresholds:
    """The thresholds of the verdicts. Nearly all of them are settings. Durations are in seconds."""

    health_interval: float = 5.0
    """The time between two polls of a server's health."""
    max_age: float = 45.0
    """How long an answer stays valid."""
    failure_threshold: int = 3
    """How many failed polls in a row make an agent not live."""
    heartbeat_grace: float = 10.0
    """How long past its TTL the heartbeat of a ready client may be."""
    max_leader_contact: float = 10.0
    """How long ago a ready server may have heard from its leader."""
    max_apply_lag: int = 1000
    """How many committed entries a ready server may have left to apply."""
    lagging_answers: int = 2
    """In how many answers in a row a server must lack committed entries before it counts as not storing them."""
    trust_gossip: bool = False
    """Whether gossip is accepted as the only evidence about a voter."""
    autopilot: bool = False
    """Whether autopilot is polled."""
    client_health_interval: float | None = None
    """The time between two polls of a client's health; None if it is ``health_interval``."""

    @cached_property
    def max_health_interval(self) -> float:
        """The longest time between two polls of the health of one agent."""
        return self.client_health_interval or self.health_interval

    @cached_property
    def max_health_age(self) -> float:
        """The age at which the next health answer is overdue. ``stall_timeout`` says when polling has stalled."""
        return HEALTH_AGE_INTERVALS * self.max_health_interval

    @cached_property
    def max_evidence_age(self) -> float:
        """The maximum age of a health answer that proves a voter healthy."""
        return EVIDENCE_INTERVALS * self.health_interval

    @cached_property
    def stall_timeout(self) -> float:
        """The time without any poll after which the exporter counts as stalled."""
        return self.max_health_age + MAX_BACKOFF_SECONDS
