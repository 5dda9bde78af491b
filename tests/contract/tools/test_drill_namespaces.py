"""The drill's network has no way out, leaves nothing behind, and says what it needs."""

from __future__ import annotations

import os
import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.namespaces import require_unshare
from tests.support.real_tools import require_tool
from tools.drill_nomad.agents import Ports
from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.network.faults import Block, Traffic
from tools.drill_nomad.network.namespaces import SUBNET, closed_network, require_namespaces

PORTS = Ports(*range(16000, 16000 + len(Ports._fields)))
HOSTS = {"one": str(SUBNET[1]), "other": str(SUBNET[2])}


@pytest.fixture
def privileges() -> None:
    require_unshare()
    require_tool("nft")
    require_tool("ip")


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True)


@pytest.mark.parametrize(("user", "message"), [(1000, "must be root"), (0, "need the program nft")])
def test_missing_requirement_is_named(monkeypatch, tmp_path, user: int, message: str) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: user)
    monkeypatch.setenv("PATH", str(tmp_path))

    with pytest.raises(DrillError, match=message):
        require_namespaces()


@pytest.mark.slow
def test_no_route_leads_out(privileges) -> None:
    with closed_network(HOSTS) as network:
        tables = [output(*launcher, "ip", "route") for launcher in ((), *network.launchers.values())]

    assert {route.split()[0] for table in tables for route in table.splitlines()} == {str(SUBNET)}


@pytest.mark.slow
def test_former_network_is_unchanged_after_an_interrupt(privileges) -> None:
    namespace = Path("/proc/thread-self/ns/net")
    before = namespace.readlink(), socket.if_nameindex()

    with pytest.raises(KeyboardInterrupt), closed_network(HOSTS):
        raise KeyboardInterrupt

    assert (namespace.readlink(), socket.if_nameindex()) == before


@pytest.mark.slow
def test_blocks_are_rules_of_the_target_until_the_repair(privileges) -> None:
    blocks = [Block("one", "other", traffic) for traffic in Traffic if traffic is not Traffic.OPEN_CONNECTIONS]

    with closed_network(HOSTS) as network:
        list_rules = (*network.launchers["other"], "nft", "list", "ruleset")
        network.block(blocks, PORTS)
        assert output(*list_rules).count(HOSTS["one"]) == len(blocks)

        network.repair()
        assert HOSTS["one"] not in output(*list_rules)
