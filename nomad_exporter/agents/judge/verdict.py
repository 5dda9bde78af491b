"""Verdicts, and the formatting of durations and failed polls in their messages."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from nomad_exporter.agents.judge.reasons import NOT_POLLED_REASONS, VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.base import durations
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy

_GENERAL_REMEDIES = {reason: Remedy(row.remedy) for reason, row in VERDICT_REASONS.items()}


@dataclass(frozen=True, slots=True)
class Verdict:
    """The answer to a question about an agent or a cluster, with its reason and a message for people."""

    question: Question
    reason: VerdictReason
    message: str
    own_remedy: Remedy | None = None
    """A remedy for this situation; None if the general remedy of the reason applies."""
    finding: str = ""
    """The sentence of the message that tells where a server's fault lies, and that a notification repeats."""
    not_checked: tuple[VerdictReason, ...] = ()
    """The problems that the exporter could not look for, so the agent may have them."""
    named_failure: Failure | None = field(default=None, compare=False)
    """The failed poll that the message describes, if that poll alone has decided the verdict."""

    @property
    def ok(self) -> bool:
        """Whether the answer is yes."""
        return self.question in VERDICT_REASONS[self.reason].yes

    @property
    def is_assumed(self) -> bool:
        """Whether the answer is yes only by default, because the exporter has not polled the agent."""
        return self.ok and self.reason in NOT_POLLED_REASONS

    @property
    def remedy(self) -> Remedy:
        """What to do about the reason."""
        return self.own_remedy or _GENERAL_REMEDIES[self.reason]

    @property
    def is_fault_of_exporter(self) -> bool:
        """Whether the answer is no only because a poll has failed on the exporter's side, as with a wrong CA."""
        failure = self.named_failure
        return failure is not None and failure.is_own and not self.is_proven([failure])

    def is_proven(self, failures: Collection[Failure]) -> bool:
        """Return whether the verdict can be blamed on the agent, given the failed polls that it rests on.

        Return False if discovery lacks what the verdict needs. Otherwise return False only for a no with an
        inconclusive reason, if polls failed and none of them says anything about the agent. An example is a token that
        the agent rejects.
        """
        if self.reason is VerdictReason.NOT_DISCOVERED:
            return False
        if self.ok or not failures or VERDICT_REASONS[self.reason].is_conclusive:
            return True
        return any(self._is_evidence(failure) for failure in failures)

    def _is_evidence(self, failure: Failure) -> bool:
        """Return whether a failed poll says something about the agent, as far as this question is concerned."""
        if failure.is_own:
            return False
        # A response from another service shows that the agent cannot be used, but not whether the agent is live.
        return not (failure.is_foreign and self.question is Question.LIVE)


def humanize(seconds: float) -> str:
    """Format a duration for a message, such as ``1.2s`` or ``1m7s``."""
    if seconds < 60:
        return durations.text(round(seconds, 1))
    return durations.text(round(seconds))


def poll_reason(failure: Failure) -> VerdictReason:
    """Return the reason of a verdict that a failed poll caused."""
    # The response of a gateway leaves open whether the agent or the gateway is at fault.
    if failure.counts_against_life and failure.reason is not FailureReason.GATEWAY:
        return VerdictReason.UNRESPONSIVE
    return VerdictReason.POLL_ERROR


def describe_failure(failure: Failure) -> str:
    """Describe a failed poll briefly.

    Include the failure's reason, by which users find the failure in the troubleshooting table. Leave the reason out if
    the agent was merely unresponsive.
    """
    if poll_reason(failure) is VerdictReason.UNRESPONSIVE:
        return failure.detail
    return str(failure)


def lockout_verdict(failure: Failure) -> Verdict:
    """Return the quorum verdict if ``failure`` keeps the exporter from asking running servers about their leader."""
    message = f"The exporter is locked out, so it cannot tell whether the cluster works{in_brackets(failure)}."
    return Verdict(Question.QUORUM, VerdictReason.UNKNOWN, message, Remedy(failure_remedy(failure)))


def cannot_reach(address: object, detail: str) -> str:
    """Return the message about an address at which Nomad has never been found."""
    return f"Cannot reach Nomad at {address} ({detail})."


def in_brackets(failure: Failure | None) -> str:
    """Describe a failed poll in brackets, after a space. Return an empty text if there is no failure."""
    if failure is None:
        return ""
    return f" ({describe_failure(failure)})"
