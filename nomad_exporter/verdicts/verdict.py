"""Verdicts, the thresholds that they are measured by, and the formatting of their messages."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from nomad_exporter.base import durations
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.verdicts.reasons import NOT_POLLED_REASONS, VERDICT_REASONS, Question, VerdictReason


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
        if self.ok or not failures or VERDICT_REASONS[self.reason].is_conclusive:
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


def describe_failure(failure: Failure) -> str:
    """Describe a failed poll briefly.

    The reason is included unless the agent was merely unresponsive: it is the key to the troubleshooting table.
    """
    return failure.detail if poll_reason(failure) is VerdictReason.UNRESPONSIVE else str(failure)


def in_brackets(failure: Failure | None) -> str:
    """Describe a failed poll in brackets, after a space; return an empty text for None."""
    return f" ({describe_failure(failure)})" if failure else ""
