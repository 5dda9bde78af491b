"""The configuration of real Nomad agents that talk to nothing but each other, on loopback."""

from __future__ import annotations

import os
import re
import subprocess
from typing import Any, NamedTuple

HOST = "127.0.0.1"

CLIENT_MEMORY_MB = 4000

MEMORY_HOG = "/bin/dd"
"""The only program that tasks of the driver ``exec`` can run."""

FOREIGN_FINGERPRINTS = ("env_aws", "env_gce", "env_azure", "env_digitalocean", "consul", "vault")
"""The fingerprints that would contact the metadata service of a cloud, or another program on this machine."""

Config = dict[str, Any]
Version = tuple[int, int]


class Ports(NamedTuple):
    """The ports of one agent."""

    http: int
    rpc: int
    serf: int


def server_config(ports: Ports, closed_port: int) -> Config:
    """Return the configuration of the only server. Nothing may listen at ``closed_port``."""
    server = {
        "enabled": True,
        "bootstrap_expect": 1,
        "heartbeat_grace": "30s",  # A busy machine must not lose a client.
        "default_scheduler_config": {
            "preemption_config": {"service_scheduler_enabled": True, "batch_scheduler_enabled": True}
        },
    }
    return _agent_config("server", ports, closed_port) | {"server": server}


def client_config(name: str, ports: Ports, closed_port: int, server: Ports, version: Version) -> Config:
    """Return the configuration of a client of that ``server``."""
    client = {
        "enabled": True,
        "servers": [f"{HOST}:{server.rpc}"],
        "network_interface": "lo",
        "cpu_total_compute": 4000,
        "memory_total_mb": CLIENT_MEMORY_MB,
        # The logs of failed allocations must stay, also on a machine whose disk is nearly full.
        "gc_max_allocs": 1000,
        "gc_disk_usage_threshold": 100,
        "gc_inode_usage_threshold": 100,
        # By default, Nomad copies most of /usr for each task of the driver exec.
        "chroot_env": {os.path.realpath(path): path for path in _files_to_run(MEMORY_HOG)},
        "options": {"fingerprint.denylist": ",".join(FOREIGN_FINGERPRINTS), "driver.allowlist": "raw_exec,exec"},
    }
    raw_exec = {"enabled": True}
    if version < (1, 7):
        raw_exec["no_cgroups"] = True  # Their names are random, so the drill could not remove them.
    plugins = [{"raw_exec": [{"config": [raw_exec]}]}]
    return _agent_config(name, ports, closed_port) | {"client": client, "plugin": plugins}


def _agent_config(name: str, ports: Ports, closed_port: int) -> Config:
    return {
        "name": name,
        "bind_addr": HOST,
        "advertise": {"http": HOST, "rpc": HOST, "serf": HOST},
        "ports": ports._asdict(),
        "disable_update_check": True,
        # Without ACLs, every user of this machine could run commands through raw_exec.
        "acl": {"enabled": True},
        "limits": {"http_max_conns_per_client": 0},  # All incidents connect from the same address.
        "telemetry": {"collection_interval": "60s"},
        "consul": {
            "address": f"{HOST}:{closed_port}",
            "auto_advertise": False,
            "server_auto_join": False,
            "client_auto_join": False,
        },
    }


def _files_to_run(program: str) -> list[str]:
    """Return a program and its shared libraries."""
    libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    return [program, *re.findall(r"/\S+", libraries)]
