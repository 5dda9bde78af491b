"""Unexpected HTTP statuses: their failures, and whether Nomad or another service has responded."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, AgentSource, Reply, Source
from nomad_exporter.nomad.statuses import classify_status
from tests.support.answers import recorded
from tests.support.recordings import situations
from tools.catalogue import ALL_SOURCES, MAIN_REQUESTS

every_source = pytest.mark.parametrize("source", ALL_SOURCES, ids=str)

REJECTED = "token rejected, or without permission"


@pytest.mark.parametrize(
    ("name", "source", "detail"),
    [
        pytest.param("2.0.5/acl/anonymous", SELF, f"HTTP 403: {REJECTED}", id="no token"),
        pytest.param("1.2.16/acl/unknown", SELF, f"HTTP 403: {REJECTED}", id="unknown token"),
        pytest.param("2.0.5/acl/malformed", SELF, f"HTTP 500: {REJECTED}", id="malformed token, since 1.11.1"),
        pytest.param("1.6.10/acl/malformed", SELF, f"HTTP 500: {REJECTED}", id="malformed token, before 1.11.1"),
        pytest.param("2.0.5/acl/agent-read", MEMBERS, f"HTTP 403: {REJECTED}", id="token without node:read"),
    ],
)
def test_recorded_token_rejection_is_unauthorized(name: str, source: AgentSource[Any], detail: str) -> None:
    assert source.read(recorded(name, source.path)) == Failure(FailureReason.UNAUTHORIZED, detail)


@pytest.mark.parametrize("has_sent_token", [True, False])
def test_proxy_that_asks_for_a_password_is_not_blamed_on_the_token(has_sent_token: bool) -> None:
    reply = Reply(401, b"<html>", {b"www-authenticate": b'Basic realm="nomad"'}, has_sent_token=has_sent_token)

    failure = classify_status(reply)

    assert failure.reason is FailureReason.UNAUTHORIZED
    assert "if a discovered agent has such a proxy, list the agent" in failure_remedy(failure)


def test_client_without_servers_is_a_status_failure() -> None:
    failure = MEMBERS.read(recorded("2.0.5/acl-servers-killed/c1-client", MEMBERS.path))

    assert failure == Failure(FailureReason.STATUS, "HTTP 500", status=500)


RESOLVING = "failed to resolve ACL token"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"{RESOLVING}: ACL token expired", FailureReason.UNAUTHORIZED),
        (f"{RESOLVING}: rpc error: ACL token expired", FailureReason.UNAUTHORIZED),
        (f"{RESOLVING}: rpc error: failed to parse signed token: three parts", FailureReason.UNAUTHORIZED),
        (f"{RESOLVING}: rpc error: invalid claims: token is expired", FailureReason.UNAUTHORIZED),
        (f"{RESOLVING}: rpc error: failed to get conn: dial tcp 10.0.0.1:4647: refused", FailureReason.STATUS),
        (f"{RESOLVING}: rpc error: No cluster leader", FailureReason.STATUS),
        (f"{RESOLVING}: rpc error: EOF", FailureReason.STATUS),
        (f"{RESOLVING}: no servers", FailureReason.STATUS),
    ],
)
def test_only_errors_about_the_token_itself_are_unauthorized(text: str, reason: FailureReason) -> None:
    assert _reason(SELF.read(Reply(500, text.encode()))) is reason


@every_source
@pytest.mark.parametrize(
    ("reply", "reason", "detail"),
    [
        pytest.param(
            Reply(401, b"Unauthorized"), FailureReason.UNAUTHORIZED, f"HTTP 401: {REJECTED}", id="task API socket"
        ),
        pytest.param(
            Reply(500, b"failed to resolve ACL token: ACL token expired"),
            FailureReason.UNAUTHORIZED,
            f"HTTP 500: {REJECTED}",
            id="expired token",
        ),
        pytest.param(
            Reply(400, b"Client sent an HTTP request to an HTTPS server.\n"),
            FailureReason.TLS,
            "agent speaks HTTPS, but its address starts with http://",
            id="HTTP to HTTPS",
        ),
        pytest.param(Reply(400, b"bad request"), FailureReason.STATUS, "HTTP 400", id="any other 400"),
        pytest.param(
            Reply(307, b""),
            FailureReason.REDIRECT,
            "HTTP 307: redirects are not followed",
            id="web page of an old Nomad",
        ),
        pytest.param(
            Reply(300, b""), FailureReason.REDIRECT, "HTTP 300: redirects are not followed", id="multiple choices"
        ),
        pytest.param(Reply(404, b""), FailureReason.STATUS, "HTTP 404", id="not found"),
        pytest.param(
            Reply(429, b"Your IP is issuing too many"), FailureReason.STATUS, "HTTP 429", id="too many connections"
        ),
        pytest.param(Reply(500, b"no servers"), FailureReason.STATUS, "HTTP 500", id="client without servers"),
        pytest.param(Reply(501, b"Invalid method"), FailureReason.STATUS, "HTTP 501", id="role that the agent lacks"),
        pytest.param(Reply(204, b""), FailureReason.STATUS, "HTTP 204", id="no content"),
    ],
)
def test_status_determines_the_reason(source: Source[Any], reply: Reply, reason: FailureReason, detail: str) -> None:
    failure = MAIN_REQUESTS[source].read(reply)

    assert isinstance(failure, Failure)
    assert (failure.reason, failure.detail) == (reason, detail)
    assert failure.status == (reply.status if reason is FailureReason.STATUS else 0)


# Responses that are not Nomad's.


@pytest.mark.parametrize(
    "reply",
    [
        pytest.param(Reply(404, b"404 page not found\n"), id="Traefik without a backend"),
        pytest.param(Reply(500, b"Internal Server Error"), id="Traefik with an empty service"),
        pytest.param(Reply(521, b"error code: 521"), id="Cloudflare"),
        pytest.param(Reply(200, b"<!doctype html><title>App</title>"), id="web page"),
        pytest.param(Reply(200, b'{"status": "ok"}'), id="another API"),
        pytest.param(Reply(200, b""), id="nothing"),
        pytest.param(Reply(302, b""), id="redirect to a login"),
        pytest.param(Reply(401, b"<html>401 Authorization Required</html>"), id="login"),
        pytest.param(Reply(403, b"<html>Forbidden</html>"), id="firewall"),
        pytest.param(Reply(429, b"slow down"), id="rate limit of a gateway"),
    ],
)
def test_response_of_another_service_is_foreign(reply: Reply) -> None:
    failure = HEALTH.read(reply)

    assert isinstance(failure, Failure)
    assert (failure.is_foreign, failure.proves_life, failure.counts_against_life) == (True, False, False)


def test_recorded_error_of_nomad_is_not_foreign() -> None:
    recorded = [each for situation in situations() for each in situation.answers.values()]
    # An unhealthy answer of autopilot has the status 429.
    errors = [Reply(each.status, each.body) for each in recorded if each.status in (403, 500) and each.body]
    failures = [SELF.read(reply) for reply in errors]

    assert len(failures) > 5
    assert [failure for failure in failures if not isinstance(failure, Failure) or failure.is_foreign] == []


# Gateways.

gateway_status = pytest.mark.parametrize("status", [502, 503, 504])


@every_source
@gateway_status
@pytest.mark.parametrize(
    "body",
    [
        pytest.param(b"<html><h1>502 Bad Gateway</h1><center>nginx</center></html>", id="nginx"),
        pytest.param(b"upstream connect error or disconnect/reset before headers", id="Envoy"),
        pytest.param(b"no healthy upstream", id="Envoy without a backend"),
        pytest.param(b"Bad Gateway", id="Traefik"),
        pytest.param(b"", id="Caddy"),
        pytest.param(b'{"message":"failure to get a peer from the ring-balancer"}', id="Kong"),
        pytest.param(b"upstream connect error, transport failure reason: Permission denied", id="firewall"),
        pytest.param(b"<html><p>No servers are available. Ask your team leader.</p></html>", id="words of Nomad"),
        pytest.param(b'{"ok": false, "error": "backend down"}', id="JSON"),
    ],
)
def test_response_of_a_gateway_is_not_of_nomad(source: Source[Any], status: int, body: bytes) -> None:
    failure = MAIN_REQUESTS[source].read(Reply(status, body))

    assert failure == Failure(FailureReason.GATEWAY, f"HTTP {status}, not from Nomad", status=status)


@every_source
@gateway_status
@pytest.mark.parametrize(
    "body",
    [
        pytest.param(b"No cluster leader", id="no leader"),
        pytest.param(b"rpc error: failed to get conn: dial tcp 10.0.0.1:4647: connect: connection refused", id="rpc"),
        pytest.param(b"No path to region", id="region"),
        pytest.param(b'{"server": {"ok": true, "message": "ok"}}', id="health check"),
    ],
)
def test_response_of_nomad_under_another_status_is_a_response(source: Source[Any], status: int, body: bytes) -> None:
    assert MAIN_REQUESTS[source].read(Reply(status, body)) == Failure(
        FailureReason.STATUS, f"HTTP {status}", status=status
    )


@gateway_status
def test_recorded_error_under_another_status_is_a_response(status: int) -> None:
    errors = {
        recorded.body
        for situation in situations()
        for recorded in situation.answers.values()
        if recorded.status and recorded.status >= 400 and recorded.status != 429 and recorded.body
    }
    reasons = {body: _reason(HEALTH.read(Reply(status, body))) for body in errors}

    assert len(errors) > 5
    assert {body for body, reason in reasons.items() if reason is FailureReason.GATEWAY} == set()


def _reason(outcome: object) -> FailureReason | None:
    return outcome.reason if isinstance(outcome, Failure) else None


ADVICE = {
    "/v1/": Reply(404, b"Not Found"),
    "rate limit": Reply(429, b"Too Many Requests"),
    "autopilot": Reply(500, b"all servers must have raft_protocol set to 3 or higher to use this endpoint"),
    "journalctl": Reply(500, b"No cluster leader"),
}


@pytest.mark.parametrize(("advice", "reply"), ADVICE.items(), ids=ADVICE)
def test_unexpected_status_gets_only_its_own_advice(advice: str, reply: Reply) -> None:
    remedy = failure_remedy(classify_status(reply))

    assert [each for each in ADVICE if each in remedy] == [advice]
