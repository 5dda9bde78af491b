"""Targets for Prometheus: where each agent serves Nomad's own telemetry."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Address, Agent, RegionKey, advertised_address
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF

_EMPTY_ANSWER = AgentSelf(frozenset())
"""Stands in for the answer of an agent that has not answered yet."""


def select_scraped(snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the agents that Prometheus should scrape. Leave out each region in which the telemetry is off.

    The telemetry is off by default. Every scrape in such a region would fail, and many users are paged for ``up == 0``.
    If any agent of a region has had telemetry, return all agents of that region. ``NomadTelemetryMissing`` needs
    their failing scrapes to find the agents that lack the telemetry.
    """
    on = {_region_of(snapshot) for snapshot in snapshots if snapshot.history.has_had_telemetry}
    off = {_region_of(snapshot) for snapshot in snapshots if snapshot.history.has_had_telemetry is False}
    left_out = off - on
    return [snapshot for snapshot in snapshots if _region_of(snapshot) not in left_out]


def _region_of(snapshot: Snapshot) -> RegionKey:
    return RegionKey(snapshot.agent.cluster, snapshot.known_region)


def target_address(snapshot: Snapshot) -> Address | None:
    """Return the address at which Prometheus reaches an agent; None if no such address is known.

    That is either the address that the exporter polls, or the address that the agent advertises.
    """
    if snapshot.is_address_taken:
        return None  # Prometheus would store the telemetry of another agent under this name.
    agent = snapshot.agent
    if agent.is_token_withheld and not agent.is_client and snapshot[SELF].answer is None:
        return None  # The server is dead, and no answer shows that the address is still its own.
    if is_scraped_at_polled_address(agent):
        return agent.address
    answer = snapshot[SELF].answer or _EMPTY_ANSWER
    return advertised_address("https" if answer.tls_http else "http", answer.http_address)


def is_scraped_at_polled_address(agent: Agent) -> bool:
    """Return whether Prometheus gets the address that the exporter polls.

    Prometheus cannot use a Unix socket, and may be unable to reach a listed agent on loopback or behind a proxy.
    """
    if agent.address.scheme == "unix":
        return False
    return agent.is_discovered or not (agent.proxy or agent.address.is_local)


def target_role(snapshot: Snapshot) -> str:
    """Return the role that the agent's certificate names; empty if the agent's roles are not known.

    An agent with both roles has the certificate of a server.
    """
    roles = snapshot.known_roles
    if Role.SERVER in roles:
        return Role.SERVER
    if Role.CLIENT in roles:
        return Role.CLIENT
    return ""


def target_group(snapshot: Snapshot, address: Address) -> Mapping[str, Any]:
    """Return the entry of an agent in Prometheus' HTTP service discovery."""
    agent = snapshot.agent
    answer = snapshot[SELF].answer or _EMPTY_ANSWER
    datacenter = answer.datacenter
    pool = answer.pool
    if agent.is_discovered and agent.registration:
        # The servers know a discovered agent before it has answered.
        datacenter = agent.registration.datacenter or datacenter
        pool = agent.registration.pool or pool
    labels = {
        "__scheme__": address.scheme,
        "__metrics_path__": "/v1/metrics",
        "__param_format": "prometheus",
        "__meta_nomad_agent": agent.name,
        "__meta_nomad_cluster": agent.cluster,
        "__meta_nomad_region": snapshot.known_region,
        "__meta_nomad_role": target_role(snapshot),
        "__meta_nomad_datacenter": datacenter,
        "__meta_nomad_node_pool": pool,
    }
    for name, value in agent.labels:
        labels[f"__meta_nomad_label_{name}"] = value
    return {"targets": [address.host_port], "labels": labels}
