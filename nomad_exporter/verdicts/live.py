"""The live verdict: whether the agent responds, so that a restart would not help."""

# The state of the agent's cluster never makes an agent not live.

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict, humanize, in_brackets, poll_reason


def live(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return whether the agent is live: fewer than ``thresholds.failure_threshold`` health polls in a row failed.

    Only unresponsive polls count as failed. Any HTTP status of Nomad and any TLS error is a response; what somebody
    else returns for the agent is not. If nothing was proven recently, the agent counts as live. So does a server that
    has never answered at its discovered address, which is only a guess, until gossip says that the server has failed.
    """
    if problem := find_missing_polls(Question.LIVE, snapshot, now, thresholds):
        return problem
    if not (snapshot.consecutive_failures or snapshot[HEALTH].failure):
        return _RESPONDING
    is_recent = snapshot.unresponsive_at and now.since(snapshot.unresponsive_at) <= thresholds.stall_timeout
    failures = snapshot.consecutive_failures if is_recent else 0
    if failures < thresholds.failure_threshold:
        doubt = _doubt(snapshot, failures, thresholds)
        return Verdict(Question.LIVE, VerdictReason.OK, doubt) if doubt else _RESPONDING
    if may_listen_elsewhere(snapshot):
        message = f"{_no_response(snapshot)}, but the server's address is a guess, and gossip reports no failure."
        return Verdict(Question.LIVE, VerdictReason.OK, message)
    failure = snapshot[HEALTH].failure
    message = f"{_no_response(snapshot)}."
    if failure and failure.counts_against_life:
        return failed_poll_verdict(Question.LIVE, snapshot, failure, message)
    # The newest failure is the exporter's own, which neither adds to the evidence nor takes it away.
    return Verdict(Question.LIVE, VerdictReason.UNRESPONSIVE, message)


_RESPONDING = Verdict(Question.LIVE, VerdictReason.OK, "The agent is responding.")


def may_listen_elsewhere(snapshot: Snapshot) -> bool:
    """Return whether a server has never answered at the address that discovery guessed, and gossip knows no failure."""
    registration = snapshot.agent.registration
    if registration is None or registration.role is not Role.SERVER:
        return False
    return _was_never_reached(snapshot) and not registration.is_given_up


def _was_never_reached(snapshot: Snapshot) -> bool:
    """Return whether a discovered agent has never shown its ID at the address that discovery has for it."""
    return snapshot.agent.is_discovered and snapshot[SELF].answer is None


def find_missing_polls(question: Question, snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict | None:
    """Return a verdict if the exporter has not polled the agent recently, else None."""
    last = snapshot.last_poll_ended
    if last is None:
        return Verdict(question, VerdictReason.STARTING, "The first poll of the agent has not ended yet.")
    idle = now.since(last)
    if idle > thresholds.stall_timeout:
        return Verdict(
            question, VerdictReason.EXPORTER_STALLED, f"The exporter has not polled the agent for {humanize(idle)}."
        )
    return None


def failed_poll_verdict(question: Question, snapshot: Snapshot, failure: Failure | None, message: str) -> Verdict:
    """Return the verdict after a failed poll, with the failure's remedy unless the agent merely does not respond."""
    reason = poll_reason(failure) if failure else VerdictReason.POLL_ERROR
    if reason is VerdictReason.POLL_ERROR:
        return Verdict(question, reason, message, failure_remedy(failure))
    registration = snapshot.agent.registration
    if registration is None or not _was_never_reached(snapshot):
        return Verdict(question, reason, message)
    if registration.is_given_up:
        return Verdict(question, reason, f"{message} The servers report the agent as {registration.status}.")
    return Verdict(question, reason, message, _NEVER_REACHED)


_NEVER_REACHED = (
    "Check that the agent runs (systemctl status nomad), because the servers need up to a minute to notice a failure. "
    "If it runs, do not restart it: its HTTP API is not reachable from here. Check advertise.http and the firewall, or "
    "list its address under agents in --config.file."
)


def _doubt(snapshot: Snapshot, failures: int, thresholds: Thresholds) -> str:
    """Return why a live agent may not be responding; an empty text if the agent is responding."""
    failure = snapshot[HEALTH].failure
    if failures:
        return f"{_no_response(snapshot)}; below the failure threshold of {thresholds.failure_threshold}."
    if failure and failure.reason is FailureReason.OTHER_AGENT:
        return "Another agent answers at the agent's address, so nothing is known of the agent."
    if is_answered_by_another(snapshot):
        return f"{ANSWERED_BY_ANOTHER}{in_brackets(failure)}."
    if failure and failure.reason in _TLS_REASONS and not failure.has_partial_response:
        return f"Something responds with TLS at the agent's address, probably the agent{in_brackets(failure)}."
    if failure and failure.is_inconclusive:
        # Such a failure, for example in name resolution, says nothing about the agent.
        return f"The last poll was inconclusive{in_brackets(failure)}; the agent counts as live."
    return ""


_TLS_REASONS = (FailureReason.TLS, FailureReason.CERTIFICATE_EXPIRED)

ANSWERED_BY_ANOTHER = "A gateway or another service responded in place of Nomad, so nothing is known of the agent"


def is_answered_by_another(snapshot: Snapshot) -> bool:
    """Return whether the newest poll of ``health`` was answered, but not by Nomad."""
    health = snapshot[HEALTH]
    if health.failure is None or not health.failure.is_foreign:
        return False
    # Only Nomad responds on its socket. Before 0.7, it has no health endpoint, but responds to others.
    is_old = health.answered is None and any(
        state.last and (state.failure is None or state.failure.proves_life) for state in snapshot.states.values()
    )
    return snapshot.agent.address.scheme != "unix" and not is_old


def _no_response(snapshot: Snapshot) -> str:
    failures, failure = snapshot.consecutive_failures, snapshot[HEALTH].failure
    polls = "poll" if failures == 1 else f"{failures} polls"
    if failure and not failure.counts_against_life:
        return f"No response to the last {polls} before an inconclusive one{in_brackets(failure)}"
    return f"No response to the last {polls}{in_brackets(failure)}"
