"""The live verdict: whether the agent responds, so that a restart would not help.

The state of the agent's cluster never makes an agent not live.

Polls without a response still count after a later poll that proves nothing, such as a failed name lookup. They expire
after ``Thresholds.stall_timeout``.
"""

from __future__ import annotations

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import (
    Verdict,
    cannot_reach,
    describe_failure,
    humanize,
    in_brackets,
    poll_reason,
)
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.mistakes import LIST_THE_AGENT
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.nomad.statuses import HANDSHAKE_CUT_OFF
from nomad_exporter.output.reports.remedy import Remedy

ANSWERED_BY_ANOTHER = "A gateway or another service responded in place of Nomad, so nothing is known of the agent"

_NEVER_REACHED_SERVER = Remedy(
    "Start the agent if it is down (systemctl status nomad). If it works on its own machine, do not restart it. Check "
    "addresses.http, advertise.http and the firewall. If no server answers, name a server as the seed. If you reach "
    f"the agent at another address, {LIST_THE_AGENT}"
)
"""The remedy if a discovered server has never answered at its address."""

_NEVER_REACHED_CLIENT = Remedy(
    "Start the agent if it is down (systemctl status nomad). If it works on its own machine, do not restart it. Check "
    "addresses.http, advertise.http and the firewall. If the client is behind NAT, leave it out with "
    f"--nomad.discover-filter (filter in --config.file). If you reach it at another address, {LIST_THE_AGENT}"
)
"""The remedy if a discovered client has never answered at its address."""

DISCONNECTED_REMEDY = Remedy(
    "Check the network to the client first, because the client and its allocations may still run. Start the agent "
    "only if it does not run (systemctl status nomad)."
)
"""The remedy if a client does not respond, and the servers wait for its return."""

_RESPONDING = Verdict(Question.LIVE, VerdictReason.OK, "The agent is responding.")

_TLS_REASONS = (FailureReason.TLS, FailureReason.CERTIFICATE_EXPIRED)


def live(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return the live verdict. An agent is live until ``failure_threshold`` health polls in a row had no response.

    Any HTTP status from Nomad is a response, and so is any TLS error. An error from a gateway is not a response of the
    agent. If no recent poll proves anything, the agent counts as live.

    The discovered address of a server is only a guess. So a server that has never answered there counts as live until
    gossip says that the server has failed.

    A seed may be a tunnel or a load balancer, which can fail while the server runs. So in a region with several
    servers, a server that is polled at a seed also counts as live until gossip says that it has failed.
    """
    no = find_missing_polls(Question.LIVE, snapshot, now, thresholds)
    if no:
        return no
    failure = snapshot[HEALTH].failure
    if not snapshot.consecutive_failures and not failure:
        return _RESPONDING

    recent_failures = _count_recent_failures(snapshot, now, thresholds)
    if recent_failures < thresholds.failure_threshold:
        doubt = _describe_doubt(snapshot, recent_failures, thresholds)
        if doubt:
            return Verdict(Question.LIVE, VerdictReason.OK, doubt)
        return _RESPONDING

    silence = _describe_silence(snapshot)
    if may_listen_elsewhere(snapshot):
        message = f"{silence}, but the server's address is a guess, and gossip reports no failure."
        return Verdict(Question.LIVE, VerdictReason.OK, message)
    if _may_be_behind_load_balancer(snapshot):
        message = (
            f"{silence}, but its address may be a load balancer or a tunnel, and no server has reported a failure."
        )
        return Verdict(Question.LIVE, VerdictReason.OK, message)
    if failure and failure.counts_against_life:
        return failed_poll_verdict(Question.LIVE, snapshot, failure, f"{silence}.")
    # The newest poll was inconclusive, so the earlier polls without a response still decide.
    return Verdict(Question.LIVE, VerdictReason.UNRESPONSIVE, f"{silence}.")


def _count_recent_failures(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> int:
    """Return the number of health polls in a row without a response, or 0 if even the newest of them is too old."""
    if snapshot.unresponsive_at is None:
        return 0
    if now.since(snapshot.unresponsive_at) - snapshot.rest > thresholds.stall_timeout:
        return 0
    return snapshot.consecutive_failures


def may_listen_elsewhere(snapshot: Snapshot) -> bool:
    """Return whether a server probably runs, but has its HTTP API at another address than discovery guessed.

    That is the case if the server has never answered at that address, and gossip does not say that it failed or left.
    """
    registration = snapshot.agent.registration
    if registration is None or registration.role is not Role.SERVER:
        return False
    return _was_never_reached(snapshot) and not registration.is_given_up


def _may_be_behind_load_balancer(snapshot: Snapshot) -> bool:
    """Return whether a server is polled at a seed, is not the only voter, and has not failed according to gossip."""
    agent = snapshot.agent
    answer = snapshot.server_answer
    if not agent.is_at_seed or agent.registration is None or answer is None:
        return False
    return len(answer.voters) > 1 and not agent.registration.is_given_up


def _was_never_reached(snapshot: Snapshot) -> bool:
    """Return whether a discovered agent has never answered ``self``, the only answer that proves its identity."""
    if snapshot.agent.is_token_withheld:
        return snapshot[HEALTH].answer is None  # Nothing else is polled.
    return snapshot.agent.is_discovered and snapshot[SELF].answer is None


def _may_have_wrong_address(snapshot: Snapshot) -> bool:
    """Return whether only the configuration says that an agent is at its address, because it has never answered."""
    has_answered = any(state.answered for state in snapshot.states.values())
    return snapshot.agent.registration is None and not has_answered


def find_missing_polls(question: Question, snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict | None:
    """Return a verdict if the exporter has not polled the agent yet or not recently, otherwise None."""
    if snapshot.last_poll_ended is None:
        return Verdict(question, VerdictReason.STARTING, "The first poll of the agent has not ended yet.")
    idle_seconds = now.since(snapshot.last_poll_ended)
    if idle_seconds - snapshot.rest > thresholds.stall_timeout:
        message = f"The exporter has not polled the agent for {humanize(idle_seconds)}."
        return Verdict(question, VerdictReason.EXPORTER_STALLED, message)
    return None


def failed_poll_verdict(question: Question, snapshot: Snapshot, failure: Failure | None, message: str) -> Verdict:
    """Return the verdict after a failed poll. If the agent did not respond at all, add what its servers report."""
    if failure is None:
        return Verdict(question, VerdictReason.POLL_ERROR, message)
    reason = poll_reason(failure)
    if failure.is_unconnected and _may_have_wrong_address(snapshot):
        message = cannot_reach(snapshot.agent.address, describe_failure(failure))
        return Verdict(question, reason, message, Remedy(failure_remedy(failure)), named_failure=failure)
    remedy = Remedy(failure_remedy(failure)) if reason is VerdictReason.POLL_ERROR else None
    is_silent = reason is VerdictReason.UNRESPONSIVE or failure.reason is FailureReason.UNREACHABLE
    registration = snapshot.agent.registration
    if registration is None or not is_silent:
        return Verdict(question, reason, message, remedy, named_failure=failure)

    with_status = message
    if registration.status:
        with_status += f" The servers report the agent as {registration.status}."
    if registration.is_disconnected:
        return Verdict(question, reason, with_status, DISCONNECTED_REMEDY)
    if registration.is_given_up:
        return Verdict(question, reason, with_status, remedy)
    if not _was_never_reached(snapshot):
        return Verdict(question, reason, message, remedy)
    if registration.role is Role.CLIENT:
        return Verdict(question, reason, with_status, _NEVER_REACHED_CLIENT)
    return Verdict(question, reason, message, _NEVER_REACHED_SERVER)


def _describe_doubt(snapshot: Snapshot, recent_failures: int, thresholds: Thresholds) -> str:
    """Return why an agent that counts as live may not be responding, or an empty text if it is responding."""
    if recent_failures:
        return f"{_describe_silence(snapshot)}; below the failure threshold of {thresholds.failure_threshold}."
    failure = snapshot[HEALTH].failure
    if failure is None:
        return ""
    if failure.reason is FailureReason.OTHER_AGENT:
        return "Another agent answers at the agent's address, so nothing is known of the agent."
    if is_answered_by_another(snapshot):
        return f"{ANSWERED_BY_ANOTHER}{in_brackets(failure)}."
    has_only_tls = failure.reason in _TLS_REASONS or failure == HANDSHAKE_CUT_OFF
    if has_only_tls and not failure.has_partial_response:
        return f"Something responds with TLS at the agent's address, probably the agent{in_brackets(failure)}."
    if failure.is_inconclusive:
        # Such a failure, for example in name resolution, says nothing about the agent.
        return f"The last poll was inconclusive{in_brackets(failure)}; the agent counts as live."
    return ""


def is_answered_by_another(snapshot: Snapshot) -> bool:
    """Return whether the newest poll of ``health`` was answered by a service other than Nomad."""
    failure = snapshot[HEALTH].failure
    if failure is None or not failure.is_foreign:
        return False
    if snapshot.agent.address.scheme == "unix":  # Only Nomad responds on its own socket.
        return False
    return not _lacks_health_endpoint(snapshot)


def _lacks_health_endpoint(snapshot: Snapshot) -> bool:
    """Return whether Nomad responds to other polls but has never answered ``health``, as versions before 0.7 do."""
    if snapshot[HEALTH].answered is not None:
        return False
    polled_states = [state for state in snapshot.states.values() if state.last]
    return any(state.failure is None or state.failure.proves_life for state in polled_states)


def _describe_silence(snapshot: Snapshot) -> str:
    """Return the beginning of a sentence that says how many polls had no response."""
    failures = snapshot.consecutive_failures
    polls = "poll" if failures == 1 else f"{failures} polls"
    failure = snapshot[HEALTH].failure
    if failure and not failure.counts_against_life:
        return f"No response to the last {polls} before an inconclusive one{in_brackets(failure)}"
    return f"No response to the last {polls}{in_brackets(failure)}"
