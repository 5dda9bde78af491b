"""Faults, their repairs, and the states that exclude them."""

from __future__ import annotations

import re
import socket
from datetime import UTC, datetime
from pathlib import Path

import pytest

from nomad_sim import certificates
from nomad_sim.faults import FAULTS, ConflictError, available_faults, inject, inject_cluster_fault
from nomad_sim.layout import PORT_STEP
from nomad_sim.model.agents import State
from tests.support.sim_harness import SimHarness, run_with_harness

S1, C1 = "s1.global", "c1"


@pytest.mark.parametrize(
    ("prepared", "fault", "message"),
    [
        ([], "start", "c1 is running"),
        ([], "resume", "c1 is running"),
        (["kill"], "kill", "c1 is dead"),
        (["kill"], "pause", "c1 is dead"),
        (["pause"], "pause", "c1 is paused"),
        ([], "leave", "leave requires a server (c1 is a client)"),
        ([], "disable-gossip-encryption", "disable-gossip-encryption requires a server (c1 is a client)"),
        ([], "disable-acl", "disable-acl requires ACLs (--acl)"),
        ([], "expire-certificate", "expire-certificate requires TLS (--tls)"),
    ],
)
def test_fault_is_refused_in_wrong_state(prepared: list[str], fault: str, message: str) -> None:
    async def scenario(harness: SimHarness) -> None:
        for before in prepared:
            await inject(harness.server, C1, before)
        state = harness.cluster.world.agents[C1].state
        with pytest.raises(ConflictError, match=f"^{re.escape(message)}$"):
            await inject(harness.server, C1, fault)

        assert harness.cluster.world.agents[C1].state is state
        assert fault not in available_faults(harness.cluster.world.agents[C1])

    run_with_harness(scenario)


def test_every_fault_can_be_applied_to_a_tls_server(tmp_path: Path) -> None:
    files = certificates.make_certificates(tmp_path, ["127.0.0.1"], ["global"], datetime.now(UTC))
    # Each of these needs the state that an earlier one leaves, or would disturb the other faults.
    in_order = [
        "partition",
        "destabilize",
        "heal",
        "overload",
        "fill-disk",
        "free-disk",
        "hang-state-machine",
        "pause",
        "resume",
        "kill",
        "start",
        "expire-certificate",
        "renew-certificate",
        "downgrade",
        "filter-telemetry",
        "disable-gossip-encryption",
        "restart",
        "disable-acl",
        "leave",
    ]
    of_servers = [name for name, fault in FAULTS.items() if not fault.client_only]
    others = [name for name in of_servers if name not in (*in_order, "remove")]

    async def scenario(harness: SimHarness) -> None:
        for fault in (*others, *in_order):
            assert fault in available_faults(harness.cluster.world.agents[S1])
            await inject(harness.server, S1, fault)
            await harness.later(1.0)
        await harness.later(5.0)

        assert harness.cluster.world.agents[S1].state is State.DEAD
        await inject(harness.server, S1, "remove")
        assert S1 not in harness.runner.agents

    run_with_harness(scenario, files, tls=True, acl=True)


def test_client_is_drained_and_made_eligible_again() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.later(5.0)
        eligible = []
        for fault in ("drain", "make-eligible", "make-ineligible"):
            await inject(harness.server, C1, fault)
            eligible += [node.eligible for node in harness.cluster.world.nodes["global"].values()]

        assert eligible == [False, True, False]
        with pytest.raises(ConflictError, match=r"^drain requires a client \(s1.global is a server\)$"):
            await inject(harness.server, S1, "drain")

    run_with_harness(scenario)


def test_client_behind_a_firewall_refuses_connections_and_stays_ready() -> None:
    async def scenario(harness: SimHarness) -> None:
        address = (harness.setup(C1).host, harness.setup(C1).http)
        await inject(harness.server, C1, "block-http")
        await harness.later(60.0)

        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)
        assert [node.status for node in harness.cluster.world.nodes["global"].values()] == ["ready"]
        await inject(harness.server, C1, "unblock-http")
        socket.create_connection(address).close()

    run_with_harness(scenario)


def test_replacement_has_a_new_name_and_id_but_the_same_pool_and_class() -> None:
    async def scenario(harness: SimHarness) -> None:
        await inject(harness.server, C1, "add-spot-client")
        await harness.later(20.0)
        await inject(harness.server, "c2", "replace")
        await harness.later(61.0)
        nodes = sorted(harness.cluster.world.nodes["global"].values(), key=lambda node: node.setup.name)

        assert [(node.setup.name, node.status, node.setup.node_pool, node.setup.node_class) for node in nodes] == [
            ("c1", "ready", "default", ""),
            ("c2", "down", "spot", "preemptible"),
            ("c3", "ready", "spot", "preemptible"),
        ]
        assert nodes[1].modify_index < nodes[2].create_index
        assert harness.monitored[-1][-2:] == ["c1", "c3"]

    run_with_harness(scenario)


def test_client_is_not_replaced_if_the_next_port_is_in_use() -> None:
    async def scenario(harness: SimHarness) -> None:
        setup = harness.setup(C1)
        with (
            socket.create_server((setup.host, setup.http + PORT_STEP)),
            pytest.raises(ConflictError, match="Address already in use"),
        ):
            await inject(harness.server, C1, "replace")

        assert harness.runner.agents[C1].is_running

    run_with_harness(scenario)


def test_operation_without_a_leader_is_refused() -> None:
    async def scenario(harness: SimHarness) -> None:
        await harness.later(5.0)
        for name in harness.cluster.world.running():
            await inject(harness.server, name, "kill")
        with pytest.raises(ConflictError, match=r"^No cluster leader$"):
            await inject(harness.server, C1, "drain")

    run_with_harness(scenario)


def test_restart_undoes_downgrade_and_missing_key() -> None:
    async def scenario(harness: SimHarness) -> None:
        first = harness.cluster.world.agents[S1].setup
        await inject(harness.server, S1, "downgrade")
        assert harness.cluster.world.agents[S1].setup.version.series == "1.10"
        await inject(harness.server, S1, "disable-gossip-encryption")
        assert not harness.cluster.world.agents[S1].setup.encrypted
        await harness.later(0.0)
        await inject(harness.server, S1, "restart")
        assert harness.cluster.world.agents[S1].setup == first

    run_with_harness(scenario)


def test_agent_does_not_start_if_port_is_in_use() -> None:
    async def scenario(harness: SimHarness) -> None:
        await inject(harness.server, C1, "kill")
        setup = harness.cluster.world.agents[C1].setup
        with (
            socket.create_server((setup.host, setup.http)),
            pytest.raises(ConflictError, match="Address already in use"),
        ):
            await inject(harness.server, C1, "start")

        assert harness.cluster.world.agents[C1].state is State.DEAD
        await inject(harness.server, C1, "start")

    run_with_harness(scenario)


def knows_token(harness: SimHarness) -> bool:
    return harness.api.acl.allows(next(iter(harness.api.acl.tokens)), "agent:read")


def test_exporter_token_is_revoked_and_restored() -> None:
    async def scenario(harness: SimHarness) -> None:
        inject_cluster_fault(harness.server, "revoke-token")
        assert not knows_token(harness)
        inject_cluster_fault(harness.server, "restore-token")
        assert knows_token(harness)

    run_with_harness(scenario, acl=True)
