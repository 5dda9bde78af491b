"""The request that shows why a client without heartbeats reaches no server."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from nomad_exporter.agents.rpc_probe import with_rpc_error
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.rpc_errors import RpcError
from nomad_exporter.nomad.sources import SELF
from tests.support.fleets import AT, reading


def polled(send, age, before=None, *, tls_rpc=True):
    numbers = {"client.heartbeat_ttl": 15.0, "client.last_heartbeat": age}
    answer = AgentSelf(frozenset({Role.CLIENT}), tls_rpc=tls_rpc, numbers=numbers)
    return with_rpc_error(reading(SELF, answer), before, send, lambda: AT, 4.0).outcome


@pytest.mark.parametrize(("age", "tls_rpc"), [(20, True), (90, False)], ids=["healthy", "without TLS"])
def test_client_is_not_asked(age, tls_rpc):
    send = Mock()

    polled(send, age, tls_rpc=tls_rpc)

    send.assert_not_called()


def test_error_is_requested_once_a_minute_and_ends_with_a_heartbeat():
    send = Mock(return_value=Reply(500, b"rpc error: failed to get conn: remote error: tls: bad certificate"))

    answer = None
    for age in range(30, 150, 15):
        answer = polled(send, age, answer)
        assert answer.rpc_error is RpcError.TLS

    assert send.call_count == 2
    assert polled(send, 1, answer).rpc_error is None


def test_timeout_does_not_fail_the_poll():
    assert isinstance(polled(Mock(return_value=Failure(FailureReason.TIMEOUT, "too slow")), 90), AgentSelf)
