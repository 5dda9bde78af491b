"""Faults of a watched cluster. Each begins with its ``with`` block, and is repaired at the end of that block."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from functools import wraps
from typing import Any
from unittest.mock import patch

from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_sim.api import forwarding
from nomad_sim.model import raft_loop
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.network import Reach
from nomad_sim.model.state_machine import OVERLOADED
from nomad_sim.setup import Setup
from tests.simulation.machines import new_id
from tests.simulation.watched import WatchedCluster
from tests.support.certificates import yearly
from tests.support.clusters import leader

Fault = Callable[[WatchedCluster], AbstractContextManager[None]]

Action = Callable[[Cluster, str], None]
"""Does something to the agent with a name such as ``s1.global`` or ``c1``."""


def _fault(steps: Callable[..., Iterator[None]]) -> Callable[..., Fault]:
    """Return a function that takes all arguments of ``steps`` except the cluster, and returns the fault."""

    @wraps(steps)
    def prepare(*arguments: Any, **options: Any) -> Fault:
        return lambda watched: contextmanager(steps)(watched, *arguments, **options)

    return prepare


def _setup(watched: WatchedCluster, name: str) -> Setup:
    return watched.cluster.world.agents[name].setup


def restart(cluster: Cluster, name: str, setup: Setup | None = None) -> None:
    cluster.kill(name)
    cluster.start(name, setup)


@_fault
def done(watched: WatchedCluster, action: Action, repair: Action, *names: str) -> Iterator[None]:
    for name in names:
        action(watched.cluster, name)
    yield
    for name in names:
        repair(watched.cluster, name)


def killed(*names: str) -> Fault:
    return done(Cluster.kill, Cluster.start, *names)


def isolated(*names: str) -> Fault:
    """Return the fault of agents that reach no other agent, but that the exporters still reach."""
    return done(lambda cluster, name: cluster.partition(name, cluster.world.agents), Cluster.heal, *names)


@_fault
def reconfigured(watched: WatchedCluster, name: str, **changes: Any) -> Iterator[None]:
    setup = _setup(watched, name)
    restart(watched.cluster, name, replace(setup, **changes))
    yield
    restart(watched.cluster, name, setup)


@_fault
def rebuilt(watched: WatchedCluster, name: str, **changes: Any) -> Iterator[None]:
    """Replace a server by one with an empty disk and no gossip key. The repair is another server that joins."""
    setup = replace(_setup(watched, name), id=new_id(f"rebuilt {name}"))
    watched.cluster.kill(name)
    watched.cluster.add(replace(setup, retry_join=(), encrypted=False, **changes))
    yield
    watched.cluster.kill(name)
    watched.cluster.add(setup)


@_fault
def added(watched: WatchedCluster, setup: Setup) -> Iterator[None]:
    """Add a client. The repair drains and removes it."""
    watched.cluster.add(watched.datacenter.with_servers(setup))
    yield
    watched.cluster.drain(setup.name)
    watched.watch(1)
    watched.cluster.kill(setup.name)
    watched.watch(1)
    watched.cluster.collect_nodes(leader(watched.cluster))


@_fault
def hanging_leader(watched: WatchedCluster) -> Iterator[None]:
    """Let the queue of the leader's state machine be full while a write waits."""
    name = leader(watched.cluster)
    raft_loop.propose(watched.cluster.world, name)
    watched.cluster.world.update_raft(name, state_machine=OVERLOADED)
    yield
    restart(watched.cluster, name)


@_fault
def blocked_leader(watched: WatchedCluster) -> Iterator[None]:
    """Let no server forward a request to the leader, whose own connections still work."""
    dial = forwarding._dial

    def dial_in_vain(world: object, source: object, target: object, request: object) -> object:
        with patch.object(world, "reach", return_value=Reach.CONNECTED if source is target else Reach.TIMED_OUT):
            return dial(world, source, target, request)

    with patch.object(forwarding, "_dial", dial_in_vain):
        yield


@_fault
def revoked(watched: WatchedCluster, token: str) -> Iterator[None]:
    api = watched.datacenter.api
    with patch.object(api, "acl", replace(api.acl, revoked=frozenset({token}))):
        yield


@_fault
def failing(watched: WatchedCluster, reason: FailureReason, *names: str) -> Iterator[None]:
    """Let every request of an exporter to some agents fail."""
    failures = {_setup(watched, name).host: Failure(reason, "the request has failed") for name in names}
    with patch.dict(watched.connections.failures, failures):
        yield


@_fault
def expiring(watched: WatchedCluster, name: str, days: float) -> Iterator[None]:
    """Let the certificates at both ends of the connections to an agent expire in some days."""
    host = _setup(watched, name).host
    watched.connections.certificates[host] = Certificates(yearly(days * 86400), yearly(days * 86400))
    yield
    watched.connections.certificates[host] = Certificates(yearly(90 * 86400), yearly(90 * 86400))


@_fault
def stalled(watched: WatchedCluster, *names: str) -> Iterator[None]:
    watched.connections.stalled = {_setup(watched, name).host for name in names}
    yield
    watched.connections.stalled = set()


@_fault
def drained_and_removed(watched: WatchedCluster, *names: str) -> Iterator[None]:
    """Drain clients, and switch them off a minute later, for good."""
    for name in names:
        watched.cluster.drain(name)
    watched.watch(1)
    for name in names:
        watched.cluster.kill(name)
    yield
