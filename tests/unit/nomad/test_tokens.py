"""The validity of the exporter's tokens: one request for each token and cluster."""

from __future__ import annotations

import pytest

from nomad_exporter.nomad import tokens as tokens_module
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import Reply
from nomad_exporter.nomad.token_validity import PATH
from nomad_exporter.nomad.tokens import RETRY_SECONDS, Tokens
from tests.support.answers import REFUSED, FakeClock, FakeWire

ONE, OTHER = Secret("one"), Secret("other")
EXPIRING = Reply(200, b'{"CreateTime": "2026-12-21T00:00:00Z", "ExpirationTime": "2026-12-21T01:00:00Z"}')


@pytest.mark.parametrize("reply", [EXPIRING, Reply(404, b"")], ids=["expiring", "not known"])
def test_each_token_of_a_cluster_is_requested_once(reply: Reply) -> None:
    clock, wire = FakeClock(), FakeWire({PATH: reply})
    tokens = Tokens(clock)
    keys = [("east", ONE), ("east", ONE), ("west", ONE), ("east", OTHER)]
    first = [tokens.find(cluster, token, wire.get, 4.0) for cluster, token in keys]
    clock.advance(RETRY_SECONDS)

    assert [tokens.find(cluster, token, wire.get, 4.0) for cluster, token in keys] == first
    assert wire.paths == [PATH] * 3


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
    clock, wire = FakeClock(), FakeWire(replies)
    tokens = Tokens(clock)
    assert [tokens.find("east", ONE, wire.get, 4.0) for _ in range(2)] == [None, None]

    replies[PATH] = EXPIRING
    clock.advance(RETRY_SECONDS)
    validity = tokens.find("east", ONE, wire.get, 4.0)

    assert validity
    assert validity.seconds == 3600
    assert wire.requests == [(PATH, 1.0)] * 2


def test_oldest_tokens_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tokens_module, "MAX_TOKENS", 2)
    wire = FakeWire({PATH: EXPIRING})
    tokens = Tokens(FakeClock())
    for name in ("a", "b", "c", "c", "b", "a"):
        tokens.find("east", Secret(name), wire.get, 4.0)

    assert wire.paths == [PATH] * 4
