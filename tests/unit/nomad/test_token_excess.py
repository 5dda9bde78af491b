"""A token passes, or has an excess, only if Nomad's answers prove it."""

from __future__ import annotations

import pytest

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.token_excess import JOBS_PATH, Excess, request_excess
from nomad_exporter.nomad.token_validity import PATH
from tests.support.answers import REFUSED, FakeWire

TOKEN = Secret("one")
LISTED = Reply(200, b"[]")
DENIED = Reply(403, b"Permission denied")
NO_LEADER = Reply(500, b"No cluster leader")
CLIENT = Reply(200, b'{"CreateTime": "2026-12-21T00:00:00Z", "Type": "client"}')
MANAGEMENT = Reply(200, b'{"CreateTime": "2026-12-21T00:00:00Z", "Type": "management"}')


@pytest.mark.parametrize(
    ("version", "jobs", "description", "excess"),
    [
        ("2.0.5", DENIED, CLIENT, None),
        ("2.0.5", LISTED, CLIENT, Excess.LIST_JOBS),
        ("2.0.5", DENIED, MANAGEMENT, Excess.MANAGEMENT),
        ("2.0.5", LISTED, MANAGEMENT, Excess.MANAGEMENT),
        ("1.4.0", LISTED, CLIENT, Excess.LIST_JOBS),
        ("1.2.16", LISTED, CLIENT, None),
        ("1.2.16", LISTED, MANAGEMENT, Excess.MANAGEMENT),
        ("", LISTED, CLIENT, Excess.LIST_JOBS),
    ],
)
def test_answers_show_the_excess(version: str, jobs: Reply, description: Reply, excess: Excess | None) -> None:
    wire = FakeWire({JOBS_PATH: jobs, PATH: description})

    assert request_excess(TOKEN, version, wire.get, 1.0) is excess


@pytest.mark.parametrize(
    ("jobs", "description"),
    [
        (REFUSED, CLIENT),
        (NO_LEADER, CLIENT),
        (Reply(200, b"<html>"), CLIENT),
        (LISTED, REFUSED),
        (LISTED, NO_LEADER),
        pytest.param(Reply(403, b"<html>Forbidden"), CLIENT, id="proxy blocks the list"),
        pytest.param(DENIED, DENIED, id="Nomad 1.11 does not know the token yet"),
        pytest.param(DENIED, Reply(404, b"ACL token not found"), id="Nomad 1.6 does not know the token yet"),
    ],
)
def test_answer_that_proves_nothing_is_a_failure(jobs: Reply | Failure, description: Reply | Failure) -> None:
    wire = FakeWire({JOBS_PATH: jobs, PATH: description})

    assert isinstance(request_excess(TOKEN, "2.0.5", wire.get, 1.0), Failure)


def test_denial_comes_last_because_a_client_then_turns_to_another_server() -> None:
    wire = FakeWire({JOBS_PATH: DENIED, PATH: CLIENT})

    request_excess(TOKEN, "2.0.5", wire.get, 1.0)

    assert wire.paths == [PATH, JOBS_PATH]


def test_workload_identity_is_not_asked_for_its_type() -> None:
    wire = FakeWire({JOBS_PATH: LISTED})

    assert request_excess(Secret("e30.e30.signature"), "2.0.5", wire.get, 1.0) is Excess.LIST_JOBS
