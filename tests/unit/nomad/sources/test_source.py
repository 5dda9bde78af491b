"""Sources: their values, and the decoding of replies to an answer or a failure, which never quotes the body."""

from __future__ import annotations

import json
from functools import partial
from itertools import product
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.source import read_checks
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.sources import CHECKS, JOBS
from nomad_exporter.nodes.read.history_source import read_nodes
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Autopilot, Check, Health, HealthAnswer, Members, Role
from nomad_exporter.nomad.session import Read, Session
from nomad_exporter.nomad.sources import (
    AUTOPILOT,
    HEALTH,
    MEMBERS,
    SELF,
    SOURCES,
    AgentSource,
    Reply,
    Source,
    enabled_sources,
)
from nomad_exporter.nomad.sources.autopilot import SERVERS_LIMIT
from nomad_exporter.nomad.sources.members import LISTED_LIMIT
from nomad_exporter.nomad.statuses import AT_CONNECTION_LIMIT
from tests.support.answers import REFUSED, FakeClock, recorded
from tests.support.sentences import error_text
from tools.catalogue import ALL_SOURCES, MAIN_REQUESTS

READS: dict[Source[Any], Read[Any]] = {
    **{source: source.poll for source in SOURCES},
    NODES: partial(read_nodes, previous=None),
    JOBS: partial(read_jobs, options=JobOptions(), previous=None),
    CHECKS: partial(read_checks, options=CheckOptions(wants_nomad=True, consul=lambda *_: REFUSED), previous=None),
}

every_source = pytest.mark.parametrize("source", ALL_SOURCES, ids=str)


def test_names_are_label_values() -> None:
    assert [source.name for source in (HEALTH, SELF, MEMBERS, AUTOPILOT)] == ["health", "self", "members", "autopilot"]


@every_source
def test_name_and_path_are_unique(source: Source[Any]) -> None:
    path = MAIN_REQUESTS[source].path

    assert [other for other in ALL_SOURCES if other.name == source.name or MAIN_REQUESTS[other].path == path] == [
        source
    ]


def test_optional_source_must_be_enabled() -> None:
    assert enabled_sources(autopilot=True) == SOURCES
    assert enabled_sources(autopilot=False) == tuple(source for source in SOURCES if source is not AUTOPILOT)


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        pytest.param((), [True, False], id="unknown role"),
        pytest.param((Role.CLIENT,), [True, False], id="client"),
        pytest.param((Role.SERVER,), [True, True], id="server"),
        pytest.param((Role.CLIENT, Role.SERVER), [True, True], id="both roles"),
    ],
)
def test_source_applies_to_agents_with_its_role(roles: tuple[Role, ...], expected: list[bool]) -> None:
    assert [source.applies_to(roles) for source in (SELF, MEMBERS)] == expected


@every_source
def test_poll_is_sent_with_the_timeout_and_the_limits(source: Source[Any]) -> None:
    sent: list[tuple[str, float, int, bool]] = []

    def send(
        path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Failure:
        sent.append((path.partition("?")[0], seconds, body_limit, accepts_gzip))
        return REFUSED

    request = MAIN_REQUESTS[source]

    assert READS[source](Session(send, FakeClock(), 4.0)) == REFUSED
    assert sent == [(request.path, 4.0, request.body_limit, request.accepts_gzip)]


@pytest.mark.parametrize("source", [HEALTH, SELF, MEMBERS, AUTOPILOT], ids=str)
def test_source_of_an_agent_does_not_accept_gzip(source: AgentSource[Any]) -> None:
    assert not source.accepts_gzip


@pytest.mark.parametrize(
    ("source", "kind"), [(SELF, AgentSelf), (MEMBERS, Members), (HEALTH, Health), (AUTOPILOT, Autopilot)], ids=str
)
def test_recorded_reply_is_decoded(source: AgentSource[Any], kind: type) -> None:
    assert isinstance(source.read(recorded("2.0.5/healthy/s2-leader", source.path)), kind)


def test_unhealthy_answer_with_status_500_is_decoded() -> None:
    health = HEALTH.read(recorded("2.0.5/no-leader/s3-follower", HEALTH.path))

    answer = HealthAnswer(500, {Role.SERVER: Check(ok=False, message="No cluster leader")})
    assert health == Health(plain=answer, stale=answer, leader_reachable=False)


@pytest.mark.parametrize(
    "name",
    ["2.0.5/autopilot-cleaned/s1-leader", "1.10.5/autopilot-cleaned/s1-leader", "1.2.16/autopilot-cleaned/s2-leader"],
)
def test_unhealthy_autopilot_with_status_429_is_decoded(name: str) -> None:
    reply = recorded(name, AUTOPILOT.path)
    answer = AUTOPILOT.read(reply)

    assert reply.status == 429
    assert isinstance(answer, Autopilot)
    assert answer.healthy is False


def test_connection_limit_with_status_429_is_a_failure() -> None:
    failure = AUTOPILOT.read(Reply(429, b"Your IP is issuing too many concurrent connections"))

    assert failure == AT_CONNECTION_LIMIT


def test_token_without_operator_read_is_unauthorized() -> None:
    failure = AUTOPILOT.read(Reply(403, b"Permission denied"))

    assert failure == Failure(FailureReason.UNAUTHORIZED, "HTTP 403: token rejected, or without permission")


def _reason(outcome: object) -> FailureReason | None:
    return outcome.reason if isinstance(outcome, Failure) else None


@pytest.mark.parametrize("source", [SELF, MEMBERS, AUTOPILOT], ids=str)
def test_only_health_is_decoded_with_status_500(source: AgentSource[Any]) -> None:
    body = recorded("2.0.5/healthy/s2-leader", source.path).body

    assert _reason(source.read(Reply(500, body))) is FailureReason.STATUS


@every_source
def test_html_page_is_a_decode_failure(source: Source[Any]) -> None:
    failure = MAIN_REQUESTS[source].read(Reply(200, b"<!doctype html><title>Nomad</title>"))

    assert failure == Failure(FailureReason.DECODE, "response is not the expected JSON")


@pytest.mark.parametrize(
    ("source", "body"),
    [
        pytest.param(SELF, b'{"stats": {}}', id="self without a role"),
        pytest.param(HEALTH, b"{}", id="health without a check"),
    ],
)
def test_incomplete_json_is_a_decode_failure(source: AgentSource[Any], body: bytes) -> None:
    reply = Reply(200, body)

    assert source.read(reply) == Failure(FailureReason.DECODE, error_text(source.decode, reply))


def test_more_members_than_limit_are_too_large() -> None:
    body = json.dumps({"Members": [{}] * (LISTED_LIMIT + 1)}).encode()

    assert MEMBERS.read(Reply(200, body)) == Failure(FailureReason.TOO_LARGE, f"more than {LISTED_LIMIT} members")


@pytest.mark.parametrize("status", [200, 429])
def test_more_servers_than_limit_are_too_large(status: int) -> None:
    body = json.dumps({"Healthy": True, "Servers": [{}] * (SERVERS_LIMIT + 1)}).encode()

    assert AUTOPILOT.read(Reply(status, body)) == Failure(FailureReason.TOO_LARGE, f"more than {SERVERS_LIMIT} servers")


SECRET = "5ecret00-70ce-4aaa-bbbb-0123456789ab"


@every_source
@pytest.mark.parametrize(
    "body",
    [
        pytest.param(f"ACL token not found: {SECRET}", id="plain text"),
        pytest.param(f'{{"{SECRET}": 1, "stats": {{"{SECRET}": 1}}, "server": {{"{SECRET}": 1}}}}', id="keys"),
        pytest.param(f'{{"stats": "{SECRET}", "Members": "{SECRET}", "server": "{SECRET}"}}', id="values"),
        pytest.param(f'{{"stats": {{"nomad": "{SECRET}', id="truncated"),
        pytest.param(f'"{SECRET}\udcff"', id="not UTF-8"),
    ],
)
@pytest.mark.parametrize("status", [200, 302, 400, 401, 403, 500, 503])
def test_failure_never_quotes_the_body(source: Source[Any], status: int, body: str) -> None:
    failure = MAIN_REQUESTS[source].read(Reply(status, body.encode(errors="surrogateescape")))

    assert isinstance(failure, Failure)
    assert SECRET not in failure.detail


MARK = b"5ecret"
"""A part of every drawn text. No failure and no name of an invalid field may contain it."""

MARKED_TEXTS = st.builds(lambda before, after: before + MARK + after, st.binary(max_size=5), st.binary(max_size=5))

JSON_BODIES = (
    b"{}",
    b"[]",
    b'{"server": {"ok": true, "message": "%s"}}',
    b'{"server": {"ok": "%s"}}',
    b'{"stats": {"nomad": {"%s": 1, "leader": "%s"}}}',
    b'{"Members": [{"Name": "s1", "Status": "%s"}]}',
    b'{"Healthy": true, "Servers": ["%s"]}',
    b'[{"ID": "a", "Name": "c1", "Status": "%s"}]',
)
"""Bodies that pass the first checks of one source each, so that its other checks are reached."""

HEADERS = st.fixed_dictionaries(
    {},
    optional={
        b"x-nomad-index": MARKED_TEXTS | st.just(b"7"),
        b"x-nomad-knownleader": MARKED_TEXTS | st.sampled_from([b"true", b"false"]),
        b"x-nomad-nexttoken": MARKED_TEXTS,
        b"content-type": MARKED_TEXTS,
        b"location": MARKED_TEXTS,
    },
)

REASONS_OF_A_REPLY = {
    FailureReason.DECODE,
    FailureReason.GATEWAY,
    FailureReason.PROXY,
    FailureReason.REDIRECT,
    FailureReason.STATUS,
    FailureReason.UNAUTHORIZED,
}


@every_source
@given(
    status=st.integers(min_value=100, max_value=599),
    other_body=MARKED_TEXTS | st.binary(),
    headers=HEADERS,
)
@settings(deadline=None)
def test_every_reply_is_an_answer_or_a_failure(
    source: Source[Any], status: int, other_body: bytes, headers: dict[bytes, bytes]
) -> None:
    # A drawn status is hardly ever 200, and drawn bytes are hardly ever JSON. So each example also tries those.
    bodies = [other_body, *(body.replace(b"%s", MARK) for body in JSON_BODIES)]
    for reply_status, body in product({status, *MAIN_REQUESTS[source].statuses}, bodies):
        outcome = MAIN_REQUESTS[source].read(Reply(reply_status, body, headers))

        if isinstance(outcome, Failure):
            assert outcome.reason in REASONS_OF_A_REPLY
            assert outcome.detail
            assert MARK.decode() not in repr(outcome)
        else:
            assert reply_status in MAIN_REQUESTS[source].statuses
            # The list of jobs only counts its invalid entries, so no part of it may quote them.
            shown = outcome if source in (JOBS, CHECKS) else outcome.invalid_fields
            assert MARK.decode() not in repr(shown)
