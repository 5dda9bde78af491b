"""Repeats a failed poll whose answer a check needs, and tells a temporary failure from a forbidden request.

A check must not say yes only because the poll that would have shown a fault has failed.
"""

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.jobs.read.session import is_token_at_fault
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources.source import A, AgentSource


def answer_or_ask_again(agent: Snapshot, source: AgentSource[A], session: Session) -> A | Failure | None:
    """Return the answer of a source, or None if it was not polled. Repeat a failed poll, unless Nomad has denied it."""
    state = agent[source]
    if state.failure is None:
        return state.answer
    if state.failure.is_denied_by_nomad:
        return state.failure
    return source.poll(session)


def is_not_allowed(failure: Failure) -> bool:
    """Return whether a request has failed because of its token, or a proxy has denied it or hides its path."""
    return is_token_at_fault(failure) or failure.status in (404, 405) or failure.reason is FailureReason.REDIRECT
