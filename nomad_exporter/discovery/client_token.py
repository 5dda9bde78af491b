"""The token for discovered clients. Whoever is root on a client can read it, so it is tested before it is sent.

The test asks only seeds and servers, which receive the token in any case. Until a token has passed, the exporter polls
only the health of clients, which needs no token.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.trust import Grant, Refusal
from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.token_excess import Excess, read_excess
from nomad_exporter.nomad.tokens import NO_EXCESS_SECONDS


class ClientToken(NamedTuple):
    """What the clients of a region receive, and why."""

    grant: Grant = Refusal.TOKEN_UNTESTED
    passed: Instant | None = None
    """When the token of the ``grant`` has passed the test. Any other result is tested again in each round."""
    failure: Failure | None = None
    """Why the newest test has proved nothing. The ``grant`` is then that of an earlier round."""
    excess: Excess | None = None
    """Why the token has not passed."""


def review_token(previous: ClientToken, token: Secret, agents: Sequence[Agent], context: RoundContext) -> ClientToken:
    """Return what clients receive now that Nomad has accepted ``token``. If a test is due, ask ``agents`` in turn."""
    if previous.grant == token and previous.passed and context.clock().since(previous.passed) < NO_EXCESS_SECONDS:
        return previous._replace(failure=None)
    failures = []
    for agent in agents:
        outcome = _test(token, agent, context)
        if not isinstance(outcome, Failure):
            return outcome
        failures.append(outcome.at(agent.address))
    return previous._replace(failure=failures[0])


def _test(token: Secret, agent: Agent, context: RoundContext) -> ClientToken | Failure:
    """Let one agent test ``token``. If that agent hangs, leave time for the next agent."""
    # After a denial, a transport reads the token file again. The answer could then be about another token.
    pinned = replace(agent, credentials=replace(agent.credentials, token=token, token_file=None))
    answer = context.identify(pinned)
    if isinstance(answer, Failure):
        return answer
    if answer.acl_enabled is False:
        return ClientToken(None)  # The clients need no token, and this one may manage another cluster.
    seconds_left = context.deadline.since(context.clock())
    with context.connect(pinned) as transport:
        session = Session(transport.get, context.clock, seconds_left / 2)
        session.request_timeout = context.timeout
        excess = read_excess(token, session)
    if isinstance(excess, Failure):
        return excess
    if excess:
        return ClientToken(Refusal.TOKEN_EXCESS, excess=excess)
    return ClientToken(token, context.clock())
