"""Verdicts, the thresholds that they are measured by, and the formatting of their messages."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import cached_property

from nomad_exporter.base import durations
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.verdicts.reasons import NOT_POLLED_REASONS, VERDICT_REASONS, Question, VerdictReason

HEALTH_AGE_INTERVALS = 3
"""The maximum age of a health answer, in health intervals."""

EVIDENCE_INTERVALS = 2
"""The maximum age of a health answer that proves a voter healthy, in health intervals."""

MAX_BACKOFF = 30.0
"""The maximum backoff of the poller for an agent whose polls time out, in seconds."""


@dataclass(frozen=True, kw_only=True)
class Thresholds:
    """The thresholds of the verdicts, nearly all of them configured. Durations are in seconds."""

    health_interval: float = 5.0
    max_age: float = 45.0
    failure_threshold: int = 3
    """How many failed polls in a row make an agent not live."""
    heartbeat_grace: float = 10.0
    """How long past its TTL the heartbeat of a ready client may be."""
    max_leader_contact: float = 10.0
    """How long ago a ready server may have heard from its leader."""
    max_apply_lag: int = 1000
    """How many committed entries a ready server may have left to apply."""
    lagging_answers: int = 2
    """How many answers in a row without the leader's entries prove that a server does not store them."""
    trust_gossip: bool = False
    """Whether gossip is accepted as the only evidence about a voter."""
    autopilot: bool = False
    """Whether autopilot is polled."""
    client_health_interval: float | None = None
    """None if clients have the same ``health_interval`` as servers."""

    @cached_property
    def max_health_interval(self) -> float:
        """The longest time between two polls of the health of one agent."""
        return self.client_health_interval or self.health_interval

    @cached_property
    def max_health_age(self) -> float:
        """The maximum age of the newest health answer; an older answer means that polling has stalled."""
        return HEALTH_AGE_INTERVALS * self.max_health_interval

    @cached_property
    def max_evidence_age(self) -> float:
        """The maximum age of a health answer that proves a voter healthy."""
        return EVIDENCE_INTERVALS * self.health_interval

    @cached_property
    def stall_timeout(self) -> float:
        """The time without any poll after which the exporter counts as stalled."""
        return self.max_health_age + MAX_BACKOFF


@dataclass(frozen=True, slots=True)
class Verdict:
    """The answer to a question about an agent or a cluster, its reason, and a message for people."""

    question: Question
    reason: VerdictReason
    message: str
    own_remedy: str = ""
    """A more exact remedy than that of the reason."""
    not_checked: tuple[VerdictReason, ...] = ()
    """The problems that the agent may have, because the exporter could not look for them."""

    @property
    def ok(self) -> bool:
        """Whether the answer is yes."""
        return self.question in VERDICT_REASONS[self.reason].yes

    @property
    def is_assumed(self) -> bool:
        """Whether the answer is yes only because nothing speaks against it."""
        return self.ok and self.reason in NOT_POLLED_REASONS

    @property
    def remedy(self) -> str:
        """What to do about the reason."""
        return self.own_remedy or VERDICT_REASONS[self.reason].remedy

    def is_proven(self, failures: Collection[Failure]) -> bool:
        """Return whether the verdict says something about the agent, although it rests on these failed polls."""
        if self.ok or not failures or VERDICT_REASONS[self.reason].conclusive:
            return True
        # A response that is not Nomad's leaves open whether the agent lives, but shows that it cannot be used.
        return not all(each.is_own or (self.question is Question.LIVE and each.is_foreign) for each in failures)


def humanize(seconds: float) -> str:
    """Format a duration for a message, such as ``1.2s`` or ``1m7s``."""
    return durations.text(round(seconds, 1 if seconds < 60 else None))


def poll_reason(failure: Failure) -> VerdictReason:
    """Return the reason of a verdict that a failed poll caused."""
    # The response of a gateway leaves open whether the agent or the gateway is at fault.
    is_unresponsive = failure.counts_against_life and failure.reason is not FailureReason.GATEWAY
    return VerdictReason.UNRESPONSIVE if is_unresponsive else VerdictReason.POLL_ERROR


def describe(failure: Failure) -> str:
    """Describe a failed poll briefly.

    The reason is included unless the agent was merely unresponsive: it is the key to the troubleshooting table.
    """
    return failure.detail if poll_reason(failure) is VerdictReason.UNRESPONSIVE else str(failure)


def in_brackets(failure: Failure | None) -> str:
    """Describe a failed poll in brackets, after a space; return an empty text for None."""
    return f" ({describe(failure)})" if failure else ""
