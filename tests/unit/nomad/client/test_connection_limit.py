"""A closed connection counts as the connection limit only if the agent has recently shown a sign of that limit."""

from __future__ import annotations

import pytest

from nomad_exporter.nomad.client.connection_limit import MEMORY_SECONDS, RETRY_SECONDS, ConnectionLimit
from nomad_exporter.nomad.client.errors import Dropped
from nomad_exporter.nomad.client.network import MAX_RETRIED_CLIENTS, RETRY_PERIOD_SECONDS, RetryBudget
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT, HANDSHAKE_CUT_OFF

TOO_MANY = Reply(429, b"Your IP is issuing too many concurrent connections, please rate limit your calls\n")


class Caller:
    """Sends requests through one ``ConnectionLimit``, with a simulated clock."""

    def __init__(self, budget=None):
        self.now = 0.0
        self.is_handshake_cut_off = False
        self._limit = ConnectionLimit(lambda: self.now, self.pass_time, budget)

    def pass_time(self, seconds):
        self.now += seconds

    def send(self, *outcomes, timeout=4.0):
        """Send a request whose attempts have these outcomes. All further attempts are dropped."""
        remaining = iter(outcomes)

        def attempt():
            outcome = next(remaining, Dropped)
            if isinstance(outcome, Reply):
                return outcome
            raise outcome

        return self._limit.send(attempt, lambda _: self.is_handshake_cut_off, self.now + timeout)


def test_429_explains_closed_connections_for_a_while():
    caller = Caller()

    assert caller.send(Dropped, Dropped, TOO_MANY) == TOO_MANY
    assert caller.send() == AT_CONNECTION_LIMIT
    caller.pass_time(MEMORY_SECONDS + 1)
    with pytest.raises(Dropped):
        caller.send()


def test_cut_off_handshake_counts_like_a_429_even_after_the_retries_have_ended():
    caller = Caller()
    with pytest.raises(Dropped):
        caller.send()

    caller.is_handshake_cut_off = True
    assert caller.send() == HANDSHAKE_CUT_OFF
    caller.is_handshake_cut_off = False
    assert caller.send() == HANDSHAKE_CUT_OFF
    caller.pass_time(MEMORY_SECONDS + 1)
    assert caller.send(Dropped, TOO_MANY) == TOO_MANY


def test_cut_off_handshake_renews_an_earlier_sign():
    caller = Caller()
    caller.send(TOO_MANY)
    caller.pass_time(MEMORY_SECONDS - 1)
    caller.is_handshake_cut_off = True
    caller.send()

    caller.is_handshake_cut_off = False
    caller.pass_time(MEMORY_SECONDS - 1)
    assert caller.send() == HANDSHAKE_CUT_OFF


@pytest.mark.parametrize(
    ("reply", "error"),
    [
        pytest.param(TOO_MANY, ConnectionRefusedError, id="dies at its limit"),
        pytest.param(TOO_MANY, TimeoutError, id="freezes at its limit"),
        pytest.param(Reply(429, b'{"Healthy":false}'), Dropped, id="429 of autopilot"),
    ],
)
def test_other_faults_are_not_excused(reply, error):
    caller = Caller()
    caller.send(reply)

    with pytest.raises(error):
        caller.send(error)


@pytest.mark.parametrize(("timeout", "retried_for"), [(4.0, RETRY_SECONDS), (0.4, 0.2)])
def test_dead_agent_behind_a_proxy_gets_one_round_of_retries_for_each_outage(timeout, retried_for):
    caller = Caller()
    for _ in range(3):
        with pytest.raises(Dropped):
            caller.send(timeout=timeout)

    assert caller.now == pytest.approx(retried_for, abs=0.03)
    caller.send(Reply(200, b""))
    assert caller.send(Dropped, TOO_MANY) == TOO_MANY


def test_clients_that_die_together_get_their_retries_in_turn():
    budget = RetryBudget()
    callers = [Caller(budget) for _ in range(MAX_RETRIED_CLIENTS + 1)]
    for caller in callers:
        with pytest.raises(Dropped):
            caller.send()

    assert [caller.now > 0 for caller in callers] == [True] * MAX_RETRIED_CLIENTS + [False]
    last = callers[-1]
    last.pass_time(RETRY_PERIOD_SECONDS)
    assert last.send(Dropped, TOO_MANY) == TOO_MANY


def test_retries_that_find_the_limit_do_not_use_up_the_budget():
    budget = RetryBudget()

    for _ in range(MAX_RETRIED_CLIENTS + 1):
        assert Caller(budget).send(Dropped, TOO_MANY) == TOO_MANY


def test_client_beyond_the_budget_gets_one_half_handshake_for_each_outage():
    budget = RetryBudget()
    for other in range(MAX_RETRIED_CLIENTS):
        budget.take(other, 0.0)
    caller = Caller(budget)
    with pytest.raises(Dropped):
        caller.send()

    caller.is_handshake_cut_off = True
    with pytest.raises(Dropped):
        caller.send()
    caller.send(Reply(200, b""))
    assert caller.send() == HANDSHAKE_CUT_OFF
