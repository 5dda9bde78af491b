"""The transport sends the jobs token only when it is asked to, and keeps it apart from the agent token."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest
import requests

from nomad_exporter.nomad.agent import Agent, Credentials, Secret
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF, Reply
from tests.support.agents import RecordedAgent
from tests.support.transports import SERVER, fresh_credentials, transport
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.slow  # Real sockets.


@pytest.fixture
def file(tmp_path: Path) -> Path:
    file = tmp_path / "jobs-token"
    file.write_text("jobs\n")
    return file


@pytest.fixture
def both(file: Path) -> Credentials:
    return Credentials(Secret("agent"), jobs_token_file=file)


def tokens_sent_to(agent: RecordedAgent) -> list[str | None]:
    return [headers.get("x-nomad-token") for _, headers in agent.requests]


def test_tokens_alternate_without_preparing_headers_again(both: Credentials) -> None:
    with (
        RecordedAgent(SERVER) as agent,
        transport(agent.address, both) as sender,
        patch.object(requests, "Request", wraps=requests.Request) as prepare,
    ):
        for with_jobs_token in (False, True, False, True):
            sender.get(SELF.path, PATIENCE, with_jobs_token=with_jobs_token)

    assert tokens_sent_to(agent) == ["agent", "jobs", "agent", "jobs"]
    assert prepare.call_count == 2
    assert sender.token == Secret("agent")


def test_jobs_token_never_replaces_a_missing_agent_token(both: Credentials) -> None:
    with RecordedAgent(SERVER) as agent, transport(agent.address, replace(both, token=None)) as sender:
        sender.get(SELF.path, PATIENCE, with_jobs_token=True)
        sender.get(SELF.path, PATIENCE)

    assert tokens_sent_to(agent) == ["jobs", None]
    assert sender.token is None


def test_agent_token_replaces_a_missing_jobs_token() -> None:
    with RecordedAgent(SERVER) as agent, transport(agent.address, Credentials(Secret("agent"))) as sender:
        sender.get(SELF.path, PATIENCE, with_jobs_token=True)

    assert tokens_sent_to(agent) == ["agent"]


def test_request_that_is_forwarded_to_a_client_has_no_agent_token(both: Credentials) -> None:
    with RecordedAgent(SERVER) as agent, transport(agent.address, both) as sender:
        for with_jobs_token in (False, True):
            sender.get("/v1/client/allocation/1/checks", PATIENCE, with_jobs_token=with_jobs_token)

    assert tokens_sent_to(agent) == [None, "jobs"]


def test_tested_jobs_token_is_not_replaced_by_that_in_the_file(both: Credentials) -> None:
    with RecordedAgent("2.0.5/acl/unknown") as agent, transport(agent.address, both) as sender:
        sender.get(SELF.path, PATIENCE, with_jobs_token=Secret("tested"))

    assert tokens_sent_to(agent) == ["tested"]


def test_listed_client_never_receives_the_jobs_token(both: Credentials) -> None:
    with RecordedAgent(SERVER) as agent:
        client = Agent("c1", agent.address, both, roles=frozenset({Role.CLIENT}))
        with closing(Transport(client, fresh_credentials(), Network())) as sender:
            sender.get(SELF.path, PATIENCE, with_jobs_token=True)

    assert tokens_sent_to(agent) == ["agent"]


def test_rejected_jobs_token_is_read_again_at_once(both: Credentials, file: Path) -> None:
    files = SharedCredentials(token_seconds=3600, max_wait=PATIENCE)
    with (
        RecordedAgent("2.0.5/acl/unknown") as agent,
        closing(Transport(Agent("s1", agent.address, both), files, Network())) as sender,
    ):
        sender.get(SELF.path, PATIENCE, with_jobs_token=True)
        file.write_text("renewed")
        sender.get(SELF.path, PATIENCE, with_jobs_token=True)

    assert tokens_sent_to(agent) == ["jobs", "jobs", "renewed"]


def test_missing_file_fails_only_the_requests_for_jobs(both: Credentials, file: Path) -> None:
    file.unlink()
    with RecordedAgent(SERVER) as agent, transport(agent.address, both) as sender:
        failure = sender.get(SELF.path, PATIENCE, with_jobs_token=True)
        reply = sender.get(SELF.path, PATIENCE)

    detail = "jobs_token_file must be the path of a file with the token (No such file or directory)"
    assert failure == Failure(FailureReason.CREDENTIALS, detail)
    assert isinstance(reply, Reply)
    assert tokens_sent_to(agent) == ["agent"]
