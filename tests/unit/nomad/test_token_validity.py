"""The validity of tokens: that of a workload identity is in the token, any other is requested."""

from __future__ import annotations

import base64
import json

import pytest

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import Reply
from nomad_exporter.nomad.token_validity import (
    PATH,
    Validity,
    is_identity,
    read_identity,
    request_accessor_id,
    request_validity,
)
from tests.support.answers import REFUSED, FakeTransport

UUID = Secret("4f4a2b50-0000-4000-8000-000000000000")
DEEPLY_NESTED = b'{"other": ' + b"[" * 60_000


def identity(payload: bytes) -> Secret:
    return Secret(f"e30.{base64.urlsafe_b64encode(payload).decode().rstrip('=')}.signature")


def test_only_a_workload_identity_is_a_web_token() -> None:
    assert is_identity(identity(b"{}"))
    assert not is_identity(UUID)


@pytest.mark.parametrize(
    ("payload", "validity"),
    [
        (b'{"iat": 1000, "exp": 4600, "sub": "global:default:nomad-exporter"}', Validity(1000, 4600)),
        pytest.param(b'{"sub": "???", "iat": 1000, "exp": 4600}', Validity(1000, 4600), id="alphabet for URLs"),
        (b'{"iat": 1000}', None),
        (b'{"iat": "soon", "exp": "never"}', None),
        (b"no JSON", None),
        (b"\xff", None),
        (b"", None),
        pytest.param(DEEPLY_NESTED, None, id="deeply nested"),
    ],
)
def test_workload_identity_claims_its_end(payload: bytes, validity: Validity | None) -> None:
    assert read_identity(identity(payload)) == validity


def test_text_with_two_dots_is_no_error() -> None:
    assert read_identity(Secret("a.é?.b")) is None


CREATED = "2026-12-21T00:00:00.123456789Z"


@pytest.mark.parametrize(
    ("reply", "seconds"),
    [
        (Reply(200, json.dumps({"CreateTime": CREATED, "ExpirationTime": "2026-12-22T00:00:00Z"}).encode()), 86400),
        (Reply(200, json.dumps({"CreateTime": CREATED, "ExpirationTime": None}).encode()), None),
        (Reply(200, json.dumps({"CreateTime": CREATED}).encode()), None),
        (Reply(200, b'{"CreateTime": 5, "ExpirationTime": 6}'), None),
        (Reply(200, b"<html>"), None),
        (Reply(200, DEEPLY_NESTED), None),
        (Reply(200, b'{"CreateTime": "0001-01-01T00:00:00", "ExpirationTime": "2026-12-22T00:00:00Z"}'), None),
        (Reply(404, b"ACL token not found"), None),
    ],
    ids=["with an end", "without", "before Nomad 1.4", "other types", "page", "nested", "no time zone", "not known"],
)
def test_servers_know_the_end_of_any_other_token(reply: Reply, seconds: float | None) -> None:
    validity = request_validity(FakeTransport({PATH: reply}).get, 1.0)

    assert not isinstance(validity, Failure)
    assert (validity and round(validity.seconds)) == seconds


def test_no_response_is_a_failure() -> None:
    assert request_validity(FakeTransport({PATH: REFUSED}).get, 1.0) == REFUSED


ACCESSOR_ID = "aaaaaaaa-0000-4000-8000-000000000001"
SECRET_ID = "bbbbbbbb-0000-4000-8000-000000000002"


@pytest.mark.parametrize(("sent", "expected"), [(ACCESSOR_ID, ACCESSOR_ID), (SECRET_ID, None), (f" {SECRET_ID}", None)])
def test_accessor_id_is_never_the_secret(sent, expected):
    reply = Reply(200, json.dumps({"CreateTime": CREATED, "AccessorID": sent}).encode())

    assert request_accessor_id(Secret(SECRET_ID), FakeTransport({PATH: reply}).get, 1.0) == expected
