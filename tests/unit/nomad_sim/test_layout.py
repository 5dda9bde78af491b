"""The agents of the demo: their IDs and ports, and the encryption of gossip."""

from __future__ import annotations

import socket

import pytest

from nomad_sim import layout
from nomad_sim.layout import check_port_free, new_server_setup, resolve_ports, setups
from nomad_sim.options import MAX_AGENTS, Options
from nomad_sim.sockets import ListenError, PortInUse


def test_seed_determines_ids() -> None:
    ids = [{one.id for one in setups(Options(seed=seed, port=20000), None)} for seed in (1, 1, 2)]

    assert ids[0] == ids[1]
    assert not ids[0] & ids[2]
    assert len(ids[0]) == 5


def test_port_0_becomes_a_free_port() -> None:
    options = resolve_ports(Options(port=0, exporter_port=0))
    ports = [one.http for one in setups(options, None)] + [options.exporter_port]

    assert len(set(ports)) == 6
    for port in ports:
        check_port_free("127.0.0.1", port)
    assert (options.control_port, options.prometheus_port) == (14640, 9090)
    assert resolve_ports(Options()) == Options()


def test_lack_of_free_ports_is_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as used:
        port = used.getsockname()[1]
        monkeypatch.setattr(layout, "FREE_PORTS", range(port, port + 34))
        with pytest.raises(ListenError, match=r"^cannot find 7 free ports on 127\.0\.0\.1 from port \d+$"):
            resolve_ports(Options(servers=1, clients=0, port=0))


def test_ports_of_the_killed_agents_of_another_demo_are_not_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as control_page_of_other_demo:
        port = control_page_of_other_demo.getsockname()[1]
        monkeypatch.setattr(layout, "FREE_PORTS", range(port, port + 100))
        with pytest.raises(ListenError, match="cannot find 7 free ports"):
            resolve_ports(Options(servers=1, clients=0, port=0))


def test_two_demos_of_the_largest_size_find_free_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    largest = Options(servers=1, clients=MAX_AGENTS - 1, port=0)
    used = set()

    def check(host: str, port: int) -> None:
        if port in used:
            raise ListenError(f"port {port} is in use")

    monkeypatch.setattr(layout, "check_port_free", check)
    used.update(agent.http for agent in setups(resolve_ports(largest), None))

    assert used.isdisjoint(agent.http for agent in setups(resolve_ports(largest), None))


def test_port_in_use_is_detected() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as used,
        pytest.raises(PortInUse, match="Address already in use"),
    ):
        check_port_free("127.0.0.1", used.getsockname()[1])


def test_new_servers_have_unique_names_ids_and_ports() -> None:
    agents = setups(Options(servers=1, clients=0, port=20000), None)
    for _ in range(3):
        agents.append(new_server_setup(agents, "global"))

    assert [one.name for one in agents] == ["s1", "s2", "s3", "s4"]
    assert len({agent.id for agent in agents}) == len({one.http for one in agents}) == 4


def test_free_ports_include_spare_agents() -> None:
    agents = setups(resolve_ports(Options(servers=1, clients=0, port=0)), None)
    for _ in range(layout.SPARE_AGENTS):
        agents.append(new_server_setup(agents, "global"))
        check_port_free("127.0.0.1", agents[-1].http)


def test_gossip_is_encrypted_by_default() -> None:
    assert {one.encrypted for one in setups(Options(port=20000), None)} == {True}
    assert {one.encrypted for one in setups(Options(port=20000, encrypted=False), None)} == {False}
