"""A node as Nomad's JSON."""

from __future__ import annotations

from typing import Any

from nomad_sim import go
from nomad_sim.model.drivers import Health
from nomad_sim.model.jobs.specs import NODE_CPU, NODE_MEMORY
from nomad_sim.model.nodes import Drain, Event, Node

Json = dict[str, Any]

_NO_DOCKER = "Failed to connect to docker daemon"

_DISK = 100_000


def node_stub(node: Node) -> Json:
    """Return a node as ``/v1/nodes`` lists it."""
    setup = node.setup
    stub: Json = {
        "Address": setup.host,
        "ID": setup.id,
        "Datacenter": setup.datacenter,
        "Name": setup.name,
        "NodeClass": setup.node_class,
        "Version": setup.version.build,
        "Drain": node.is_draining,
        "SchedulingEligibility": "eligible" if node.eligible else "ineligible",
        "Status": node.status,
        "StatusDescription": "",
        "Drivers": _drivers(node),
        "HostVolumes": {},
        "CreateIndex": node.create_index,
        "ModifyIndex": node.modify_index,
    }
    if setup.version.has_last_drain:
        stub["LastDrain"] = _last_drain(node.last_drain) if node.last_drain else None
    if setup.version.node_pools:
        stub["NodePool"] = setup.node_pool
    return stub


def whole_node(node: Node) -> Json:
    """Return a node as ``/v1/node/:node_id`` does, without most attributes."""
    setup = node.setup
    stub = {key: value for key, value in node_stub(node).items() if key not in ("Address", "Version", "Drain")}
    attributes = {
        "kernel.name": "linux",
        "nomad.version": setup.version.build,
        "unique.hostname": setup.name,
        "unique.network.ip-address": setup.host,
    }
    return {
        **stub,
        "Attributes": attributes,
        "DrainStrategy": None,
        "Events": [_event(event) for event in node.events],
        "HTTPAddr": go.join_host_port(setup.host, setup.http),
        "LastMissedHeartbeatIndex": node.first_missed_index,
        "Links": {},
        "Meta": {},
        "NodeResources": {**_amounts(NODE_CPU, NODE_MEMORY, _DISK), "Networks": [{"Mode": "host"}]},
        "ReservedResources": _amounts(0, 0, 0),
        "SecretID": "",
        "StatusUpdatedAt": int(max(node.last_heartbeat, node.last_missed)),
        "TLSEnabled": setup.tls is not None,
    }


def _amounts(cpu: int, memory: int, disk: int) -> Json:
    return {"Cpu": {"CpuShares": cpu}, "Memory": {"MemoryMB": memory}, "Disk": {"DiskMB": disk}}


def _event(event: Event) -> Json:
    return {
        "CreateIndex": event.index,
        "Details": None,
        "Message": event.message,
        "Subsystem": "Cluster",
        "Timestamp": go.rfc3339(event.time),
    }


def _last_drain(drain: Drain) -> Json:
    return {
        "AccessorID": "",
        "Meta": None,
        "StartedAt": go.rfc3339(drain.started),
        "Status": drain.status,
        "UpdatedAt": go.rfc3339(drain.updated),
    }


def _drivers(node: Node) -> Json:
    """Return the drivers as the client last reported them. Those of a dead client stay healthy."""
    return {
        "docker": _driver("docker", node.docker, node.fingerprinted, _NO_DOCKER),
        "qemu": _driver("qemu", Health.UNDETECTED, node.fingerprinted),
        "raw_exec": _driver("raw_exec", Health.HEALTHY, node.fingerprinted),
    }


def _driver(name: str, health: Health, updated: float, problem: str = "") -> Json:
    is_healthy = health is Health.HEALTHY
    return {
        "Attributes": {f"driver.{name}": "true"} if is_healthy else {},
        "Detected": health is not Health.UNDETECTED,
        "Healthy": is_healthy,
        "HealthDescription": "Healthy" if is_healthy else problem,
        "UpdateTime": go.rfc3339(updated),
    }
