"""Real Consul on loopback: where its program is, and the configuration of its agents."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

from tools.drill_nomad.agents import CONSUL_SERVER, Config, Layout, Ports, Version

READ_POLICY = 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\n'
"""All that the exporter's token may do."""


class NoConsulError(Exception):
    """No Consul is installed that works with this Nomad."""


def find_consul(nomad: Version) -> Path:
    """Return the program that the variable CONSUL names, or else the ``consul`` on the PATH."""
    name = os.environ.get("CONSUL")
    program = shutil.which(name or "consul")
    if not program and name:
        raise NoConsulError(f"CONSUL must be the path of a consul program (got {name})")
    if not program:
        raise NoConsulError("no consul program is on the PATH, and CONSUL names none")
    # Without this variable, some commands of Consul look for updates.
    environment = {"PATH": os.environ["PATH"], "CHECKPOINT_DISABLE": "1"}
    output = subprocess.run([program, "version"], env=environment, capture_output=True, text=True, check=False).stdout
    found = re.match(r"Consul v(\d+)\.(\d+)", output)
    if not found:
        raise NoConsulError(f"`{program} version` must print the version of Consul (got {output[:80]!r})")
    oldest = (1, 7) if nomad < (1, 5) else (1, 8)
    if (int(found[1]), int(found[2])) < oldest:
        demand = "Consul must be {}.{} or later for Nomad {}.{}".format(*oldest, *nomad)
        raise NoConsulError(f"{demand} (got {found[1]}.{found[2]})")
    return Path(program).absolute()


def agent_of(machine: str) -> str:
    """Return the name of the Consul agent on the machine of a Nomad client, or on ``CONSUL_SERVER``."""
    return machine if machine == CONSUL_SERVER else f"consul-{machine}"


def consul_config(machine: str, layout: Layout, ports: Ports, token: str) -> Config:
    """Return the configuration of the Consul agent on a machine."""
    host = layout.host(machine)
    config: Config = {
        "node_name": agent_of(machine),
        "bind_addr": host,
        "client_addr": host,
        "ports": {
            "http": ports.consul_http,
            "server": ports.consul_rpc,
            "serf_lan": ports.consul_serf,
            "serf_wan": -1,
            "dns": -1,
        },
        "disable_update_check": True,
        "acl": {"enabled": layout.has_acls, "default_policy": "deny", "tokens": {"agent": token}},
    }
    if machine == CONSUL_SERVER:
        return config | {"server": True, "bootstrap_expect": 1}
    return config | {"retry_join": [f"{layout.host(CONSUL_SERVER)}:{ports.consul_serf}"], "retry_interval": "2s"}
