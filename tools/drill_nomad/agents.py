"""The configuration of real Nomad agents that talk to nothing but each other, on loopback or a closed network."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address
from pathlib import Path
from types import MappingProxyType
from typing import Any, NamedTuple

HOST = "127.0.0.1"

CONSUL_SERVER = "consul-server"

FIRST_PORT = 16000
"""The first of the ports of clusters. They end below Nomad's dynamic ports, so nothing takes them by chance."""

FIRST_DYNAMIC_PORT = 20000

CLIENT_MEMORY_MB = 4000

MEMORY_HOG = "/bin/dd"
"""The only program that tasks of the driver ``exec`` can run."""

FOREIGN_FINGERPRINTS = ("env_aws", "env_gce", "env_azure", "env_digitalocean", "consul", "vault")
"""The fingerprints that would contact the metadata service of a cloud, or another program on this machine."""

TELEMETRY = {
    "prometheus_metrics": True,
    "publish_node_metrics": True,
    "publish_allocation_metrics": True,
    "collection_interval": "15s",
}
"""The settings of ``deploy/nomad/telemetry.hcl``, with a longer interval that spares the machine."""

Config = dict[str, Any]
Version = tuple[int, int]


class Ports(NamedTuple):
    """The ports of one cluster, and of the programs around it. All agents have the same ports, as in production."""

    closed: int
    """A port that is taken, and that refuses connections."""
    http: int
    rpc: int
    serf: int
    docker: int
    exporter: int
    prometheus: int
    alertmanager: int
    alertmanager_gossip: int
    inbox: int
    downloads: int
    consul_http: int
    consul_rpc: int
    consul_serf: int


class Layout(NamedTuple):
    """The agents of a cluster, by name."""

    clients: Sequence[str]
    servers: Sequence[str] = ("server",)
    docker_clients: Sequence[str] = ()
    """The clients that also have the driver ``docker``, whose daemon is at the port ``docker``."""
    patient_clients: Sequence[str] = ()
    """The clients whose templates wait for the servers without end. The others have Nomad's default retries."""
    is_like_production: bool = False
    """Whether the agents publish their telemetry."""
    heartbeat_grace: str = "30s"
    """How much later than its heartbeat the servers miss a client. A busy machine must not lose a client."""
    has_acls: bool = True
    """Without ACLs, every user of this machine can run commands through ``raw_exec``."""
    consul: Path | None = None
    """The program for a Consul server, and for a Consul agent beside each client."""
    ports_per_client: int = 50
    """The number of dynamic ports of each client. All clients together may have 700."""
    first_host: str = HOST
    """The address of the first server. The other agents have the following addresses."""
    launchers: Mapping[str, Sequence[str]] = MappingProxyType({})
    """For each program that runs in a network namespace of its own, the beginning of its command."""

    def host(self, agent: str) -> str:
        """Return the address that an agent has for itself."""
        return str(IPv4Address(self.first_host) + [*self.servers, *self.clients, CONSUL_SERVER].index(agent))


def server_config(name: str, layout: Layout, ports: Ports) -> Config:
    """Return the configuration of a server."""
    server: Config = {
        "enabled": True,
        "bootstrap_expect": len(layout.servers),
        "heartbeat_grace": layout.heartbeat_grace,
    }
    peers = [f"{layout.host(peer)}:{ports.serf}" for peer in layout.servers if peer != name]
    if peers:
        server["server_join"] = {"retry_join": peers, "retry_interval": "2s"}
    return _agent_config(name, layout, ports) | {"server": server}


def client_config(name: str, layout: Layout, ports: Ports, version: Version, consul_token: str = "") -> Config:
    """Return the configuration of a client."""
    raw_exec = {"enabled": True}
    if version < (1, 7):
        raw_exec["no_cgroups"] = True  # Their names are random, so the drill could not remove them.
    plugins: list[Config] = [{"raw_exec": [{"config": [raw_exec]}]}]
    drivers = "raw_exec,exec"
    if name in layout.docker_clients:
        plugins.append({"docker": [{"config": [{"endpoint": f"tcp://{HOST}:{ports.docker}"}]}]})
        drivers += ",docker"
    denied = [each for each in FOREIGN_FINGERPRINTS if each != "consul" or not layout.consul]
    # The tasks of all clients of all clusters listen at the same address, so each client has ports of its own.
    first_port = FIRST_DYNAMIC_PORT + 50 * (ports.closed - FIRST_PORT)
    first_port += layout.ports_per_client * layout.clients.index(name)
    client = {
        "enabled": True,
        "servers": [f"{layout.host(server)}:{ports.rpc}" for server in layout.servers],
        "network_interface": "lo",
        "min_dynamic_port": first_port,
        "max_dynamic_port": first_port + layout.ports_per_client - 1,
        "cpu_total_compute": 4000,
        "memory_total_mb": CLIENT_MEMORY_MB,
        # The logs of failed allocations must stay, also on a machine whose disk is nearly full.
        "gc_max_allocs": 1000,
        "gc_disk_usage_threshold": 100,
        "gc_inode_usage_threshold": 100,
        # By default, Nomad copies most of /usr for each task of the driver exec.
        "chroot_env": {os.path.realpath(path): path for path in _files_to_run(MEMORY_HOG)},
        "options": {"fingerprint.denylist": ",".join(denied), "driver.allowlist": drivers},
    }
    if name in layout.patient_clients:
        # Before Nomad 1.5.17, 1.6.10 and 1.7.7, this block switches off function_denylist.
        # See docs/guide/install.md#keep-templates-alive-in-an-outage.
        client["template"] = [{"nomad_retry": [{"attempts": 0}]}]
    config: Config = _agent_config(name, layout, ports) | {"client": client, "plugin": plugins}
    if layout.consul:
        config["consul"] |= {"address": f"{layout.host(name)}:{ports.consul_http}", "token": consul_token}
    return config


def _agent_config(name: str, layout: Layout, ports: Ports) -> Config:
    host = layout.host(name)
    return {
        "name": name,
        "bind_addr": host,
        "advertise": {"http": host, "rpc": host, "serf": host},
        "ports": {"http": ports.http, "rpc": ports.rpc, "serf": ports.serf},
        "disable_update_check": True,
        "acl": {"enabled": layout.has_acls},
        "limits": {"http_max_conns_per_client": 0},  # All incidents connect from the same address.
        "telemetry": TELEMETRY if layout.is_like_production else {"collection_interval": "60s"},
        "consul": {
            "address": f"{HOST}:{ports.closed}",
            "auto_advertise": False,
            "server_auto_join": False,
            "client_auto_join": False,
        },
    }


def _files_to_run(program: str) -> list[str]:
    """Return a program and its shared libraries."""
    libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    return [program, *re.findall(r"/\S+", libraries)]
