"""Faults and their repairs, for the control page and for incidents."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from nomad_sim import layout
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.model.agents import Agent, Server, State
from nomad_sim.model.clients import Client
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.drivers import Health
from nomad_sim.model.jobs.catalogue import CRASHES, DATABASE, LEAKS, SUBMITTED, TOO_BIG
from nomad_sim.runtime import ClusterServer
from nomad_sim.sockets import ListenError, PortInUse
from nomad_sim.versions import VERSIONS

OLDER_VERSION = VERSIONS["1.10"]
"""The version of an agent after ``downgrade``."""

BLOCKED_METRICS = ("nomad.nomad.job_summary", "nomad.client.host")
"""What the telemetry of an agent lacks after ``filter-telemetry``."""

SPOT_POOL = "spot"
SPOT_CLASS = "preemptible"

EXPORTER_TOKEN = "monitoring"  # noqa: S105  # a name, not a secret
"""The name of the exporter's token."""


class ConflictError(Exception):
    """A request that conflicts with the current state of the cluster."""


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault or its repair: the function that applies the fault, and the agents to which it can be applied."""

    apply: Callable[[ClusterServer, str], Awaitable[None]]
    effect: str
    """A phrase for people."""
    repair: str = ""
    """The fault that ends this one."""
    states: frozenset[State] = field(default_factory=lambda: frozenset(State))
    server_only: bool = False
    client_only: bool = False
    acl_only: bool = False
    """Whether the fault needs an agent with ACLs."""
    tls_only: bool = False
    """Whether the fault needs an agent that serves HTTPS."""


def _cluster_method(inject: Callable[[Cluster, str], None]) -> Callable[[ClusterServer, str], Awaitable[None]]:
    async def apply(server: ClusterServer, name: str) -> None:
        inject(server.cluster, name)

    return apply


def _operation(change: Callable[[Cluster, str], None]) -> Callable[[ClusterServer, str], Awaitable[None]]:
    """Return the function that applies a ``change`` which only a leader can write."""

    async def apply(server: ClusterServer, name: str) -> None:
        try:
            change(server.cluster, name)
        except LookupError as error:
            raise ConflictError(str(error.args[0])) from None

    return apply


async def _add_client(server: ClusterServer, name: str, **changes: Any) -> None:
    """Start a new client that is like the client ``name``, except for these fields of its setup."""
    model = next(setup for setup in server.setups if setup.full_name == name)
    try:
        await server.add(layout.new_client_setup(server.setups, replace(model, **changes)))
    except ListenError as error:
        raise ConflictError(str(error)) from None


async def _replace_client(server: ClusterServer, name: str) -> None:
    await _add_client(server, name)
    server.cluster.delay_registration(server.setups[-1].full_name)
    await server.remove(name)


_ALIVE = frozenset({State.RUNNING, State.PAUSED})
_RUNNING = frozenset({State.RUNNING})


def _fill_clients(cluster: Cluster, name: str) -> None:
    nodes = cluster.world.nodes[cluster.world.agents[name].setup.region]
    count = sum(node.is_schedulable for node in nodes.values())
    cluster.jobs_of(name).run(DATABASE.with_groups(count=count))


FAULTS: Mapping[str, Fault] = {
    "kill": Fault(_cluster_method(Cluster.kill), "kill the process", "start", _ALIVE),
    "start": Fault(_cluster_method(Cluster.start), "start the process", states=frozenset({State.DEAD})),
    "pause": Fault(
        _cluster_method(Cluster.pause),
        "suspend the process: it accepts connections and does not respond",
        "resume",
        _RUNNING,
    ),
    "resume": Fault(_cluster_method(Cluster.resume), "resume the process", states=frozenset({State.PAUSED})),
    "leave": Fault(
        _cluster_method(Cluster.leave), "let a server leave the cluster gracefully", "start", _RUNNING, server_only=True
    ),
    "partition": Fault(
        _cluster_method(lambda cluster, name: cluster.partition(name, cluster.world.agents)),
        "drop all packets between the agent and the others",
        "heal",
    ),
    "destabilize": Fault(
        _cluster_method(Cluster.destabilize), "partition the agent for a few seconds, again and again", "heal"
    ),
    "heal": Fault(_cluster_method(Cluster.heal), "end the partition"),
    "overload": Fault(
        _cluster_method(Cluster.overload),
        "restart a server so slow that it applies no Raft entries and answers gossip late",
        "restart",
        _ALIVE,
        server_only=True,
    ),
    "fill-disk": Fault(
        _cluster_method(Cluster.fill_disk),
        "let a server store no new Raft entries, although it answers",
        "free-disk",
        _ALIVE,
        server_only=True,
    ),
    "free-disk": Fault(
        _cluster_method(Cluster.free_disk), "let a server store Raft entries again", states=_ALIVE, server_only=True
    ),
    "hang-state-machine": Fault(
        _cluster_method(Cluster.hang_state_machine),
        "let the state machine of a server hang, so that a leader completes no writes, or a follower acknowledges no "
        "Raft entries",
        "restart",
        _ALIVE,
        server_only=True,
    ),
    "drain": Fault(
        _operation(Cluster.drain),
        "move the allocations of a client to others, as before planned work on its machine",
        "make-eligible",
        client_only=True,
    ),
    "make-ineligible": Fault(
        _operation(lambda cluster, name: cluster.set_eligibility(name, False)),
        "place no new allocations on a client",
        "make-eligible",
        client_only=True,
    ),
    "make-eligible": Fault(
        _operation(lambda cluster, name: cluster.set_eligibility(name, True)),
        "place allocations on a client again",
        client_only=True,
    ),
    "disconnect": Fault(
        _operation(Cluster.disconnect),
        "partition a client whose jobs tolerate a disconnect: its node is disconnected for an hour, then down",
        "heal",
        client_only=True,
    ),
    "block-http": Fault(
        _cluster_method(Cluster.block_http),
        "refuse connections to a client, which still sends heartbeats, as behind NAT or a firewall",
        "unblock-http",
        client_only=True,
    ),
    "unblock-http": Fault(
        _cluster_method(Cluster.unblock_http), "accept connections to a client again", client_only=True
    ),
    "stop-docker": Fault(
        _cluster_method(Cluster.stop_docker),
        "stop the Docker daemon of a client, so that its task driver is unhealthy",
        "start-docker",
        client_only=True,
    ),
    "start-docker": Fault(
        _cluster_method(Cluster.start_docker), "start the Docker daemon of a client", client_only=True
    ),
    "add-client": Fault(
        _add_client, "start a client with a new name and ID, in the same node pool and class", client_only=True
    ),
    "add-spot-client": Fault(
        lambda server, name: _add_client(server, name, node_pool=SPOT_POOL, node_class=SPOT_CLASS),
        f"start a client in the node pool {SPOT_POOL}, with the class {SPOT_CLASS}",
        client_only=True,
    ),
    "replace": Fault(
        _replace_client,
        "remove a client without a drain, as when a spot machine is reclaimed; a new one registers a minute later",
        client_only=True,
    ),
    "collect-nodes": Fault(
        _operation(Cluster.collect_nodes),
        "remove the nodes that are down from the list of nodes, as garbage collection does after a day",
        states=_RUNNING,
        server_only=True,
    ),
    "run-big-job": Fault(
        _operation(lambda cluster, name: cluster.jobs_of(name).run(TOO_BIG)),
        "submit a job that needs more CPU than any client has",
        "purge-jobs",
        _RUNNING,
        server_only=True,
    ),
    "run-crashing-job": Fault(
        _operation(lambda cluster, name: cluster.jobs_of(name).run(CRASHES)),
        "submit a job whose tasks crash at each start",
        "purge-jobs",
        _RUNNING,
        server_only=True,
    ),
    "run-leaking-job": Fault(
        _operation(lambda cluster, name: cluster.jobs_of(name).run(LEAKS)),
        "submit a job whose task is killed for lack of memory once a minute",
        "purge-jobs",
        _RUNNING,
        server_only=True,
    ),
    "fill-clients": Fault(
        _operation(_fill_clients),
        "submit a job that takes more than half of the memory of each client",
        "purge-jobs",
        _RUNNING,
        server_only=True,
    ),
    "purge-jobs": Fault(
        _operation(lambda cluster, name: cluster.jobs_of(name).purge(*(spec.key for spec in SUBMITTED))),
        "stop and purge the submitted jobs",
        states=_RUNNING,
        server_only=True,
    ),
    "expire-certificate": Fault(
        ClusterServer.expire_certificate,
        "replace the certificate by an expired one",
        "renew-certificate",
        _ALIVE,
        tls_only=True,
    ),
    "renew-certificate": Fault(
        ClusterServer.renew_certificate, "replace the certificate by a valid one", states=_ALIVE, tls_only=True
    ),
    "downgrade": Fault(
        lambda server, name: server.restart(name, version=OLDER_VERSION),
        "restart the process with an older version",
        "restart",
        _ALIVE,
    ),
    "disable-gossip-encryption": Fault(
        lambda server, name: server.restart(name, encrypted=False),
        "restart a server without the gossip key",
        "restart",
        _ALIVE,
        server_only=True,
    ),
    "disable-acl": Fault(
        lambda server, name: server.restart(name, acl=False),
        "restart the process without ACLs",
        "restart",
        _ALIVE,
        acl_only=True,
    ),
    "filter-telemetry": Fault(
        lambda server, name: server.restart(name, blocked_metrics=BLOCKED_METRICS),
        "restart the process without the summaries of jobs and the metrics of its machine in its telemetry",
        "restart",
        _ALIVE,
    ),
    "restart": Fault(ClusterServer.restart, "restart the process with its initial setup", states=_ALIVE),
    "remove": Fault(ClusterServer.remove, "kill the agent for good; the exporter no longer monitors it"),
}
"""Faults and their repairs by name."""

CLUSTER_FAULTS: Mapping[str, Callable[[ClusterServer], None]] = {
    "revoke-token": lambda server: server.revoke_token(EXPORTER_TOKEN),
    "restore-token": lambda server: server.restore_token(EXPORTER_TOKEN),
}
"""Faults of the cluster as a whole: the exporter's token is revoked or restored."""

_SERVER_PROBLEMS: Mapping[str, Callable[[Server], bool]] = {
    "overloaded": lambda server: server.is_overloaded,
    "disk full": lambda server: server.raft.has_full_disk,
    "state machine hung": lambda server: server.raft.state_machine.is_hung and not server.is_overloaded,
}


_CLIENT_PROBLEMS: Mapping[str, Callable[[Client], bool]] = {
    "HTTP blocked": lambda client: client.is_http_blocked,
    "Docker stopped": lambda client: client.docker is not Health.HEALTHY,
}


def client_problems(agent: Agent) -> list[str]:
    """Return the faults of the machine of a client, as phrases for people."""
    client = agent.client
    return [text for text, is_active in _CLIENT_PROBLEMS.items() if is_active(client)] if client else []


def server_problems(agent: Agent) -> list[str]:
    """Return the faults inside the server part of an agent, as phrases for people."""
    server = agent.server
    return [text for text, is_active in _SERVER_PROBLEMS.items() if is_active(server)] if server else []


def available_faults(agent: Agent) -> list[str]:
    """Return the names of the faults that can be applied to an agent in its current state."""
    return [name for name in FAULTS if not _conflict(agent, name)]


async def inject(server: ClusterServer, name: str, fault_name: str) -> None:
    """Apply a fault to the agent ``name``.

    Raises ConflictError if the agent's state excludes the fault, or if the agent's port is in use by now.
    """
    conflict = _conflict(server.cluster.world.agents[name], fault_name)
    if conflict:
        raise ConflictError(conflict)
    try:
        await FAULTS[fault_name].apply(server, name)
        await server.tick()
    except ListenError as error:
        server.cluster.kill(name)
        has_port = isinstance(error, PortInUse)
        advice = "; stop the program that uses it, or start the demo with another --port" if has_port else ""
        raise ConflictError(f"{error}{advice}") from None


def inject_cluster_fault(server: ClusterServer, fault_name: str) -> None:
    """Apply a fault to the cluster as a whole. Raises ConflictError if the cluster has no ACLs."""
    try:
        CLUSTER_FAULTS[fault_name](server)
    except LookupError:
        raise ConflictError(f"{fault_name} requires ACLs (--acl)") from None


def inject_job_fault(cluster: Cluster, fault_name: str) -> None:
    """Apply a fault to the jobs of the first region. Raises ConflictError without a leader, or without the job."""
    try:
        JOB_FAULTS[fault_name].apply(cluster.jobs_of_first_region())
    except LookupError as error:
        raise ConflictError(str(error.args[0])) from None


def _conflict(agent: Agent, fault_name: str) -> str:
    """Return why a fault cannot be applied to an agent, or an empty text."""
    fault = FAULTS[fault_name]
    if agent.state not in fault.states:
        return f"{agent.name} is {agent.state.value}"
    if fault.server_only and agent.server is None:
        return f"{fault_name} requires a server ({agent.name} is a client)"
    if fault.client_only and agent.client is None:
        return f"{fault_name} requires a client ({agent.name} is a server)"
    if fault.acl_only and not agent.setup.acl:
        return f"{fault_name} requires ACLs (--acl)"
    return f"{fault_name} requires TLS (--tls)" if fault.tls_only and agent.setup.tls is None else ""
