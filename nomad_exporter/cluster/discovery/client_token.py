"""The token for discovered clients. Whoever is root on a client can read it, so it is tested before it is sent.

The test asks only seeds and servers, which receive the token in any case.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.discovery.round import RoundContext
from nomad_exporter.cluster.discovery.trust import Grant, Refusal
from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.token_excess import Excess, request_excess
from nomad_exporter.nomad.tokens import NO_EXCESS_SECONDS


class _Test(NamedTuple):
    """A test whose result holds for ``NO_EXCESS_SECONDS``, unless the token or the use of ACLs changes."""

    token: Secret
    has_acls: bool
    at: Instant


class ClientToken(NamedTuple):
    """What the clients of a region receive, and why."""

    grant: Grant = Refusal.TOKEN_UNTESTED
    test: _Test | None = None
    """The test behind the ``grant``. None if the next round must test the token."""
    failure: Failure | None = None
    """Why the newest test has proved nothing. The ``grant`` is then that of an earlier round."""


def review_token(
    previous: ClientToken, token: Secret, agents: Sequence[Agent], seed_answer: AgentSelf, context: RoundContext
) -> ClientToken:
    """Return what clients receive now that Nomad has accepted ``token``. If a test is due, ask ``agents`` in turn."""
    test = _Test(token, seed_answer.acl_enabled is not False, context.clock())
    if previous.test and _is_repetition(previous.test, test):
        return previous._replace(failure=None)
    # A seed without ACLs is asked, too, because it may be a client whose servers have ACLs.
    excess = _find_excess(token, agents, seed_answer.version, context.with_half_the_time())
    if excess is None:
        return ClientToken(token, test)
    if not test.has_acls:
        return ClientToken(None, test)  # The clients need no token, and this one may manage another cluster.
    if isinstance(excess, Failure):
        return previous._replace(failure=excess)
    return ClientToken(Refusal.TOKEN_EXCESS)


def _is_repetition(earlier: _Test, test: _Test) -> bool:
    is_recent = test.at.since(earlier.at) < NO_EXCESS_SECONDS
    return is_recent and earlier.token == test.token and earlier.has_acls == test.has_acls


def _find_excess(
    token: Secret, agents: Sequence[Agent], version: str, context: RoundContext
) -> Excess | Failure | None:
    """Return the first answer that proves something about ``token``, or else the first failure."""
    failures = []
    for agent in agents:
        excess = _request_excess(token, agent, version, context)
        if not isinstance(excess, Failure):
            return excess
        failures.append(excess.at(agent.address))
    return failures[0]


def _request_excess(token: Secret, agent: Agent, version: str, context: RoundContext) -> Excess | Failure | None:
    """Return the excess of ``token``. Take at most half of the remaining time."""
    # After a denial, a transport reads the token file again. The answer could then be about another token.
    credentials = replace(agent.credentials, token=token, token_file=None)
    seconds_left = context.deadline.since(context.clock())
    seconds_per_request = min(context.timeout, seconds_left / 4)
    with context.connect(replace(agent, credentials=credentials)) as wire:
        return request_excess(token, version, wire.get, seconds_per_request)
