"""What is known about the exporter's tokens is cached for each token and cluster."""

from __future__ import annotations

import logging
from functools import partial

import pytest

from nomad_exporter.nomad import tokens as tokens_module
from nomad_exporter.nomad.agent import RegionKey, Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import Reply
from nomad_exporter.nomad.token_excess import JOBS_PATH, LIST_JOBS, Excess
from nomad_exporter.nomad.token_validity import PATH
from nomad_exporter.nomad.tokens import EXCESS_SECONDS, NO_EXCESS_SECONDS, RETRY_SECONDS, Tokens
from tests.support.answers import REFUSED, FakeClock, FakeTransport

ONE, OTHER = Secret("one"), Secret("other")
EXPIRING = Reply(200, b'{"CreateTime": "2026-12-21T00:00:00Z", "ExpirationTime": "2026-12-21T01:00:00Z"}')
IDENTITY = Secret("e30.e30.first")
RENEWED_IDENTITY = Secret("e30.e30.second")
LISTED = Reply(200, b"[]")
DENIED = Reply(403, b"Permission denied")


@pytest.mark.parametrize("reply", [EXPIRING, Reply(404, b"")], ids=["expiring", "not known"])
def test_each_token_of_a_cluster_is_requested_once(reply: Reply) -> None:
    clock, transport = FakeClock(), FakeTransport({PATH: reply})
    tokens = Tokens(clock)
    keys = [("east", ONE), ("east", ONE), ("west", ONE), ("east", OTHER)]
    first = [tokens.find(cluster, token, transport.get, 4.0) for cluster, token in keys]
    clock.advance(RETRY_SECONDS)

    assert [tokens.find(cluster, token, transport.get, 4.0) for cluster, token in keys] == first
    assert transport.paths == [PATH] * 3


@pytest.mark.parametrize(
    "failure",
    [
        pytest.param(REFUSED, id="no response"),
        pytest.param(Reply(500, b"No cluster leader"), id="no leader"),
        pytest.param(Reply(429, b"Your IP is issuing too many concurrent connections"), id="rate limit"),
        pytest.param(Reply(403, b"Permission denied"), id="forbidden"),
        pytest.param(Reply(401, b""), id="password of a proxy"),
        pytest.param(Reply(307, b""), id="redirect"),
    ],
)
def test_failed_request_is_repeated_later(failure: Reply | Failure) -> None:
    replies: dict[str, Reply | Failure] = {PATH: failure}
    clock, transport = FakeClock(), FakeTransport(replies)
    tokens = Tokens(clock)
    assert [tokens.find("east", ONE, transport.get, 4.0) for _ in range(2)] == [None, None]

    replies[PATH] = EXPIRING
    clock.advance(RETRY_SECONDS)
    validity = tokens.find("east", ONE, transport.get, 4.0)

    assert validity
    assert validity.seconds == 3600
    assert transport.requests == [(PATH, 1.0)] * 2


def test_oldest_tokens_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tokens_module, "MAX_TOKENS", 2)
    transport = FakeTransport({PATH: EXPIRING})
    tokens = Tokens(FakeClock())
    for name in ("a", "b", "c", "c", "b", "a"):
        tokens.find("east", Secret(name), transport.get, 4.0)

    assert transport.paths == [PATH] * 4


@pytest.mark.parametrize(
    ("first", "seconds", "second", "excesses"),
    [
        pytest.param(LISTED, EXCESS_SECONDS, DENIED, [LIST_JOBS, None], id="policy is fixed"),
        pytest.param(DENIED, NO_EXCESS_SECONDS, LISTED, [None, LIST_JOBS], id="policy is widened"),
        pytest.param(LISTED, EXCESS_SECONDS, REFUSED, [LIST_JOBS] * 2, id="failure keeps the finding"),
        pytest.param(REFUSED, EXCESS_SECONDS, LISTED, [None, LIST_JOBS], id="failure is no finding"),
    ],
)
def test_excess_is_checked_again(
    first: Reply | Failure, seconds: float, second: Reply | Failure, excesses: list[Excess | None]
) -> None:
    replies = {JOBS_PATH: first}
    clock = FakeClock()
    transport = FakeTransport(replies)
    find = partial(Tokens(clock).find_excess, "east", IDENTITY, transport.get, 4.0)
    assert find() is excesses[0]

    replies[JOBS_PATH] = second
    clock.advance(seconds - 1)
    assert find() is excesses[0]
    clock.advance(1)
    assert find() is excesses[1]
    assert transport.paths.count(JOBS_PATH) == 2


def test_new_token_is_checked_at_once_within_the_time_that_is_left() -> None:
    replies = {JOBS_PATH: LISTED}
    transport = FakeTransport(replies)
    tokens = Tokens(FakeClock())
    assert tokens.find_excess("east", IDENTITY, transport.get, 0.5)
    assert sum(seconds for _, seconds in transport.requests) == 0.5

    replies[JOBS_PATH] = DENIED
    assert tokens.find_excess("east", RENEWED_IDENTITY, transport.get, 0.5) is None


def test_excess_is_logged_once_for_each_cluster(caplog: pytest.LogCaptureFixture) -> None:
    clock = FakeClock()
    transport = FakeTransport({JOBS_PATH: LISTED})
    tokens = Tokens(clock)
    for cluster, token in [("east", IDENTITY), ("east", IDENTITY), ("east", RENEWED_IDENTITY), ("west", IDENTITY)]:
        tokens.find_excess(cluster, token, transport.get, 4.0)
        clock.advance(EXCESS_SECONDS)

    assert [record.fields["detail"] for record in caplog.records] == ["the token may list jobs"] * 2


def test_line_about_a_token_in_use_names_its_accessor_id(caplog):
    caplog.set_level(logging.INFO)
    accessor_id = "aaaaaaaa-0000-4000-8000-000000000001"
    body = f'{{"CreateTime": "2026-12-21T00:00:00Z", "AccessorID": "{accessor_id}"}}'
    tokens = Tokens(FakeClock())

    tokens.log_use(RegionKey("prod", "east"), "agent", ONE, FakeTransport({PATH: Reply(200, body.encode())}).get, 4.0)
    tokens.log_use(RegionKey("prod", "east"), "agent", OTHER, FakeTransport({PATH: REFUSED}).get, 4.0)

    assert [record.fields["accessor_id"] for record in caplog.records] == [accessor_id, "unknown"]
