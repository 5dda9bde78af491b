"""The machines with which a history starts, and the addresses of its network. No address is ever connected to."""

from __future__ import annotations

from dataclasses import replace
from uuid import NAMESPACE_DNS, uuid5

from nomad_sim.model.cluster import Cluster
from nomad_sim.setup import Setup
from tests.simulation.history import History
from tests.support.clusters import FEWER_MESSAGES, pass_time, prepared

OWN_NETWORK = "10.0.1"
OTHER_NETWORK = "10.0.2"
"""The network of another cluster, which the configuration also allows."""
OUTSIDE_NETWORK = "10.0.9"
"""A network that the configuration allows only after the action ``widen_allow``."""

BALANCER = f"{OWN_NETWORK}.250:4646"
TUNNEL = f"{OWN_NETWORK}.251:4646"
"""An address that leads to the first server, even if the exporter is cut off from that server."""

FORMING_SECONDS = 30.0
"""The time in which a new cluster elects a leader and registers its clients."""


def address_of(setup: Setup) -> str:
    """Return the host and port of an agent's HTTP API."""
    return f"{setup.host}:{setup.http}"


def new_id(text: str) -> str:
    """Return the UUID that belongs to a text."""
    return str(uuid5(NAMESPACE_DNS, text))


def server_setup(name: str, host: str, expect: int, has_acl: bool, region: str = "global") -> Setup:
    """Return the setup of a server that knows no other server yet."""
    raft_id = new_id(f"server {name} {host}")
    return Setup(name, raft_id, host, region=region, bootstrap_expect=expect, acl=has_acl, prometheus_metrics=True)


def client_setup(name: str, host: str, has_acl: bool, region: str = "global") -> Setup:
    """Return the setup of a client that knows no server yet."""
    node_id = new_id(f"client {name} {host}")
    return Setup(name, node_id, host, server=False, client=True, region=region, acl=has_acl, prometheus_metrics=True)


def namesake_setup(server: Setup) -> Setup:
    """Return the setup of a client that runs on the machine of a server, and has the same name."""
    return replace(client_setup(server.name, server.host, server.acl), http=5656, rpc=5657, serf=5658)


def introduced(setup: Setup, servers: list[Setup]) -> Setup:
    """Return a setup with the addresses of these servers, as cloud auto-join would find them."""
    if setup.server:
        return replace(setup, retry_join=tuple(each.serf_address for each in servers if each.name != setup.name))
    return replace(setup, servers=tuple(each.rpc_address for each in servers))


def own_cluster(history: History, start: float = 0.0) -> Cluster:
    """Return the healthy cluster with which a history starts. It is formed at the Unix time ``start``."""
    count = history.servers
    servers = [server_setup(f"s{n}", f"{OWN_NETWORK}.{n}", count, history.has_acl) for n in range(1, count + 1)]
    client_count = max(history.clients, history.layout == "client seed")
    clients = [client_setup(f"c{n}", f"{OWN_NETWORK}.{10 + n}", history.has_acl) for n in range(1, client_count + 1)]
    if history.layout == "beside server, client port":
        clients.append(namesake_setup(servers[0]))
    cluster = _formed(start, *(introduced(setup, servers) for setup in (*servers, *clients)))
    cluster.world.rng.seed(history.chance)
    return cluster


@prepared
def _formed(start: float, *setups: Setup) -> Cluster:
    cluster = Cluster(setups, FEWER_MESSAGES, 0, start)
    pass_time(cluster, FORMING_SECONDS)
    return cluster


def other_cluster(region: str, has_acl: bool, now: float) -> Cluster:
    """Return another healthy cluster at the time ``now``. Its agents have the same names as those of the own one."""
    servers = [server_setup(f"s{n}", f"{OTHER_NETWORK}.{n}", 3, has_acl, region) for n in (1, 2, 3)]
    client = client_setup("c1", f"{OTHER_NETWORK}.11", has_acl, region)
    cluster = Cluster(
        [introduced(setup, servers) for setup in (*servers, client)], FEWER_MESSAGES, 0, now - FORMING_SECONDS
    )
    cluster.advance(now)
    return cluster
