"""Targets for Prometheus: where each agent serves Nomad's own telemetry."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Address, advertised_address
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF

_UNANSWERED = AgentSelf(frozenset())


def target_address(snapshot: Snapshot) -> Address | None:
    """Return the address at which Prometheus reaches an agent; None if none is known.

    That is the exporter's own address for it, unless this is a loopback address, a Unix socket, or behind a proxy.
    """
    if snapshot.other_agent:
        return None  # Prometheus would store the telemetry of another agent under this name.
    agent = snapshot.agent
    answer = snapshot[SELF].answer or _UNANSWERED
    if agent.is_discovered or not (agent.proxy or agent.address.is_local):
        return agent.address
    return advertised_address("https" if answer.tls_http else "http", answer.http_address)


def target_role(snapshot: Snapshot) -> str:
    """Return the role in the agent's certificate, which is ``server`` if it has both; empty if it is not known."""
    return next((role for role in Role if role in snapshot.known_roles), "")


def target_group(snapshot: Snapshot, address: Address) -> Mapping[str, Any]:
    """Return the entry of an agent in Prometheus' HTTP service discovery."""
    agent = snapshot.agent
    answer = snapshot[SELF].answer or _UNANSWERED
    described = agent.registration if agent.is_discovered and agent.registration else answer
    labels = {
        "__scheme__": address.scheme,
        "__metrics_path__": "/v1/metrics",
        "__param_format": "prometheus",
        "__meta_nomad_agent": agent.name,
        "__meta_nomad_cluster": agent.cluster,
        "__meta_nomad_region": snapshot.known_region,
        "__meta_nomad_role": target_role(snapshot),
        "__meta_nomad_datacenter": described.datacenter or answer.datacenter,
        "__meta_nomad_node_pool": described.pool or answer.pool,
        **{f"__meta_nomad_label_{name}": value for name, value in agent.labels},
    }
    return {"targets": [address.host_port], "labels": labels}
