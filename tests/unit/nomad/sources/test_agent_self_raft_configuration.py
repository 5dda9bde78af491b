"""The Raft configuration in the stats of a server: it is decoded as a whole, or rejected as a whole."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.nomad.models import AgentSelf, RaftServer
from nomad_exporter.nomad.sources import SELF, Reply
from nomad_exporter.nomad.sources.agent_self import RAFT_SERVERS_LIMIT
from tests.support.answers import self_body


def raft(**values: Any) -> AgentSelf:
    """Return the answer of a server with these Raft stats."""
    return SELF.decode(Reply(200, self_body(stats={"nomad": {}, "raft": values})))


UUID = "41cc56e1-62f2-ab70-7b94-f2d203918cf5"


@pytest.mark.parametrize(
    ("text", "servers"),
    [
        pytest.param("[]", (), id="empty"),
        pytest.param(
            f"[{{Suffrage:Voter ID:{UUID} Address:10.0.0.1:4647}} {{Suffrage:Nonvoter ID:u2 Address:10.0.0.2:4647}}]",
            (RaftServer("Voter", UUID, "10.0.0.1:4647"), RaftServer("Nonvoter", "u2", "10.0.0.2:4647")),
            id="in the order of the answer",
        ),
        pytest.param(
            "[{Suffrage:Staging ID:u1 Address:[2001:db8::1]:4647}]",
            (RaftServer("Staging", "u1", "[2001:db8::1]:4647"),),
            id="IPv6",
        ),
        pytest.param(
            "[{Suffrage:Voter ID:[::1]:4647 Address:[::1]:4647}]",
            (RaftServer("Voter", "[::1]:4647", "[::1]:4647"),),
            id="raft protocol 2, IDs are addresses",
        ),
        pytest.param(
            "[{Suffrage:Voter ID:rack 7, unit 3 Address:nomad.example:4647}]",
            (RaftServer("Voter", "rack 7, unit 3", "nomad.example:4647"),),
            id="ID with spaces",
        ),
    ],
)
def test_raft_configuration_is_decoded(text: str, servers: tuple[RaftServer, ...]) -> None:
    answer = raft(latest_configuration=text)

    assert answer.configuration == servers
    assert answer.invalid_fields == ()


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("", id="empty"),
        pytest.param("{Suffrage:Voter ID:u1 Address:10.0.0.1:4647}", id="no brackets"),
        pytest.param("[{Suffrage:Voter ID:u1 Address:10.0.0.1:4647}", id="truncated"),
        pytest.param(
            "[{Suffrage:Voter ID:u1 Address:10.0.0.1:4647}, {Suffrage:Voter ID:u2 Address:10.0.0.2:4647}]", id="commas"
        ),
        pytest.param("[{Suffrage:Voter ID:u1 Address:10.0.0.1:4647 Zone:a}]", id="additional field"),
        pytest.param("[{Suffrage:Witness ID:u1 Address:10.0.0.1:4647}]", id="unknown suffrage"),
        pytest.param("[{Suffrage:Voter ID:u1 Address:10.0.0.1:4647} {Suffrage:Voter ID:u2}]", id="incomplete server"),
    ],
)
def test_partly_invalid_configuration_is_rejected(text: str) -> None:
    answer = raft(latest_configuration=text)

    assert answer.configuration is None
    assert answer.invalid_fields == ("stats.raft.latest_configuration",)


def test_configuration_up_to_limit_is_decoded() -> None:
    longest = f"{'x' * 253}:65535"
    servers = [f"{{Suffrage:Nonvoter ID:{number}{UUID} Address:{number}{longest}}}" for number in range(100)]
    answer = raft(latest_configuration=f"[{' '.join(servers)}]")

    assert answer.configuration
    assert len(answer.configuration) == RAFT_SERVERS_LIMIT == 100


@pytest.mark.parametrize("path", ["latest_configuration", "raft_peers"])
@pytest.mark.parametrize(
    "servers",
    [
        pytest.param([("", "a:1")], id="empty ID"),
        pytest.param([("u1", "")], id="empty address"),
        pytest.param([("u1", "a:1"), ("u1", "b:1")], id="duplicate ID"),
        pytest.param([("u1", "a:1"), ("u2", "a:1")], id="duplicate address"),
        pytest.param([(f"u{n}", f"a:{n}") for n in range(RAFT_SERVERS_LIMIT + 1)], id="too many"),
        pytest.param([("", "")] * 2000, id="many empty servers"),
    ],
)
def test_configuration_that_raft_would_refuse_is_rejected(path: str, servers: list[tuple[str, str]]) -> None:
    formatted = " ".join(f"{{Suffrage:Voter ID:{server_id} Address:{address}}}" for server_id, address in servers)
    duplicates = ",".join(address for _, address in servers) + ",a:1,a:1"
    answer = raft(**{path: f"[{formatted}]" if path == "latest_configuration" else duplicates})

    assert answer.configuration is None
    assert answer.invalid_fields == (f"stats.raft.{path}",)


def test_raft_peers_are_voters_before_0_5_5() -> None:
    answer = raft(raft_peers="10.0.0.1:4647,[::1]:4647")

    assert answer.configuration == (
        RaftServer("Voter", "10.0.0.1:4647", "10.0.0.1:4647"),
        RaftServer("Voter", "[::1]:4647", "[::1]:4647"),
    )
    assert answer.invalid_fields == ()


@pytest.mark.parametrize("values", [{}, {"raft_peers": ""}], ids=["missing", "empty"])
def test_server_without_peers_has_no_configuration(values: dict[str, str]) -> None:
    assert raft(**values).configuration is None
