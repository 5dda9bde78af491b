"""Made-up nodes as Nomad lists them, with the size of real nodes and as hard to compress.

What differs between real nodes differs here, too: the ID, the name, the address, the indexes, the time at which each
driver was checked, and the order of the keys of every map, which Go shuffles.
"""

from __future__ import annotations

import hashlib
import json
import random
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import cache
from typing import Any
from uuid import UUID

from tests.support.recordings import read_nodes

_DRIVERS: Mapping[str, Mapping[str, str]] = {
    "docker": {
        "driver.docker": "true",
        "driver.docker.bridge_ip": "172.17.0.1",
        "driver.docker.os_type": "linux",
        "driver.docker.runtimes": "io.containerd.runc.v2,runc",
        "driver.docker.version": "27.5.1",
    },
    "exec": {"driver.exec": "true"},
    "java": {
        "driver.java": "true",
        "driver.java.runtime": "OpenJDK Runtime Environment (build 17.0.15+6-Debian-1deb12u1)",
        "driver.java.version": "17.0.15",
        "driver.java.vm": "OpenJDK 64-Bit Server VM (build 17.0.15+6-Debian-1deb12u1, mixed mode, sharing)",
    },
    "qemu": {},
    "raw_exec": {"driver.raw_exec": "true"},
}
"""The attributes of each task driver. A driver without attributes was not detected."""

_FIRST_START = int(datetime(2026, 1, 1, tzinfo=UTC).timestamp())
_START_SPREAD_SECONDS = 90 * 86400
"""The clients were started at random times within this span after ``_FIRST_START``."""

_LAST_REGISTRATION = 1_000_000
"""The Raft index by which all nodes have registered."""

_NANOSECONDS = 10**9

_MEMORY_MB = 8192


def node_id(number: int) -> str:
    """Return the node ID of the client with this number: random in form, but the same in every process."""
    return str(UUID(bytes=hashlib.sha256(b"id %d" % number).digest()[:16]))


def node_name(number: int) -> str:
    """Return the name of the client with this number, with a random part as an autoscaler would give it."""
    return "worker-" + hashlib.sha256(b"name %d" % number).hexdigest()[:10]


def node_host(number: int) -> str:
    """Return the IP address of the client with this number."""
    return f"127.1.{number // 250}.{number % 250 + 1}"


@cache
def listed_node(number: int) -> bytes:
    """Return the client with this number as an item of ``GET /v1/nodes``."""
    rng = random.Random(number)  # noqa: S311  # Made-up data, not a secret.
    started = _FIRST_START + rng.randrange(_START_SPREAD_SECONDS)
    create_index = rng.randrange(_LAST_REGISTRATION)
    drivers = {name: _driver(attributes, started, rng) for name, attributes in _DRIVERS.items()}
    node = {
        "Address": node_host(number),
        "CreateIndex": create_index,
        "Datacenter": f"dc{rng.randint(1, 3)}",
        "Drain": False,
        "Drivers": _shuffled(drivers, rng),
        "HostVolumes": {},
        "ID": node_id(number),
        "LastDrain": None,
        "ModifyIndex": create_index + rng.randint(1, 20),
        "Name": node_name(number),
        "NodeClass": "",
        "NodePool": "default",
        "SchedulingEligibility": "eligible",
        "Status": "ready",
        "StatusDescription": "",
        "Version": "2.0.5",
    }
    return json.dumps(node, separators=(",", ":")).encode()


@cache
def ready_node(number: int) -> bytes:
    """Return the body of ``GET /v1/node/ID`` for a ready client. What the list lacks is from a recorded client."""
    node = json.loads(read_nodes("workloads/leader/node-c4.json").body)
    node |= json.loads(listed_node(number))
    node["NodeResources"]["Memory"]["MemoryMB"] = _MEMORY_MB
    return json.dumps(node, separators=(",", ":")).encode()


def _driver(attributes: Mapping[str, str], started: int, rng: random.Random) -> dict[str, Any]:
    is_detected = bool(attributes)
    second = datetime.fromtimestamp(started, UTC)
    return {
        "Attributes": _shuffled(attributes, rng),
        "Detected": is_detected,
        "HealthDescription": "Healthy" if is_detected else "",
        "Healthy": is_detected,
        "UpdateTime": f"{second:%Y-%m-%dT%H:%M:%S}.{rng.randrange(_NANOSECONDS):09d}Z",
    }


def _shuffled(mapping: Mapping[str, Any], rng: random.Random) -> dict[str, Any]:
    return dict(rng.sample(list(mapping.items()), len(mapping)))
