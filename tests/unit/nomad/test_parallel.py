"""Requests over several connections: how many run at a time, and what follows if one of them fails."""

import threading
from contextlib import contextmanager

import pytest

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.parallel import CONNECTIONS, FIRST_REQUESTS, ONE_BY_ONE, ParallelRequests
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT
from tests.support.answers import REFUSED
from tests.support.job_server import DENIED
from tests.support.waiting import PATIENCE

OWN, FURTHER = Reply(200, b"own"), Reply(200, b"further")

TIMEOUT = 10.0


class Agent:
    """Says on which connection it was asked. Only the first ``limit`` further connections work."""

    def __init__(self, limit=CONNECTIONS, beyond_limit=None):
        self.limit = limit
        self.beyond_limit = beyond_limit
        self.own_reply = OWN
        self.open = 0
        self.open_during_own = set()
        self.further_timeouts = set()
        self.on_further_request = lambda: None
        self.parallel = ParallelRequests(self.open_further)

    def send(self, *_, **__):
        self.open_during_own.add(self.open)
        return self.own_reply

    @contextmanager
    def open_further(self):
        self.open += 1
        reply = FURTHER if self.open <= self.limit else self.beyond_limit

        def send(_path, seconds, *_, **__):
            self.further_timeouts.add(seconds)
            self.on_further_request()
            return reply

        try:
            yield send
        finally:
            self.open -= 1

    def get_each(self, keys):
        session = Session(self.send, lambda: Instant(0.0, 0.0), TIMEOUT)
        request = NomadRequest("/", lambda reply: reply)
        return self.parallel.get_each(session, keys, lambda branch, _key: branch.get(request))

    def outcomes(self, count):
        keys, outcomes = zip(*self.get_each(range(count)), strict=True)
        assert keys == tuple(range(count))
        return list(outcomes)


def test_requests_after_the_first_run_together_and_leave_no_connection_open():
    agent = Agent()
    agent.on_further_request = threading.Barrier(CONNECTIONS, timeout=PATIENCE).wait

    assert agent.outcomes(FIRST_REQUESTS + 2 * CONNECTIONS) == [OWN] * FIRST_REQUESTS + [FURTHER] * 2 * CONNECTIONS
    assert agent.open == 0


@pytest.mark.parametrize(("is_parallel", "running"), [(False, 1), (True, CONNECTIONS)])
def test_key_is_taken_only_when_a_connection_is_free(is_parallel, running):
    agent = Agent()
    if not is_parallel:
        agent.parallel = ONE_BY_ONE
    keys = iter(range(100))
    for key, _ in agent.get_each(keys):
        if key == 20:
            break

    assert (next(keys), agent.open) == (20 + running, 0)


@pytest.mark.parametrize(
    "beyond_limit",
    [
        AT_CONNECTION_LIMIT,
        Failure(FailureReason.TIMEOUT, "a proxy lets the connection wait"),
        Failure(FailureReason.TLS, "the handshake has failed"),
        Reply(429, b"<html>Too Many Requests</html>"),
        Reply(403, b"<html>Request forbidden by administrative rules.</html>"),
    ],
)
def test_limit_of_connections_costs_no_answer(beyond_limit):
    agent = Agent(limit=2, beyond_limit=beyond_limit)

    outcomes = agent.outcomes(30)

    assert set(outcomes) == {OWN, FURTHER}
    assert agent.open_during_own == {0}
    assert max(agent.further_timeouts) < TIMEOUT / 2
    assert agent.outcomes(30) == [OWN] * 30


def test_request_that_also_fails_on_the_own_connection_has_failed():
    agent = Agent(limit=0, beyond_limit=AT_CONNECTION_LIMIT)
    agent.own_reply = REFUSED

    assert agent.outcomes(30) == [REFUSED] * 30


def test_denial_by_nomad_is_not_repeated():
    outcomes = Agent(limit=0, beyond_limit=DENIED).outcomes(30)

    assert {outcome.reason for outcome in outcomes[FIRST_REQUESTS:]} == {FailureReason.UNAUTHORIZED}
