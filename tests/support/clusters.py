"""Simulated clusters with a manual clock: it starts at 0, and only the test advances it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from copy import copy
from dataclasses import replace
from functools import cache, wraps
from types import CellType, FunctionType
from typing import Any, ParamSpec

from nomad_sim.model import raft_loop
from nomad_sim.model.clients import Client
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.event_queue import EventQueue
from nomad_sim.model.raft import Raft
from nomad_sim.model.rng import draw_from
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup
from nomad_sim.versions import NEWEST, Version

# Each cluster is prepared once; a test has a copy, which takes less than a millisecond.


P = ParamSpec("P")


def prepared(build: Callable[P, Cluster]) -> Callable[P, Cluster]:
    """Return a function that runs ``build`` once for each set of arguments, and returns a copy of its cluster."""
    original = cache(build)

    @wraps(build)
    def copy_of(*args: P.args, **kwargs: P.kwargs) -> Cluster:
        return copied(original(*args, **kwargs))

    return copy_of


def copied(cluster: Cluster) -> Cluster:
    """Return a cluster in the same state; the events and the randomness of one do not affect the other."""
    new, world = copy(cluster), copy(cluster.world)  # All other state is immutable.
    new.world = world
    world.rng = copy(world.rng)
    world.draw = draw_from(world.rng)
    world.logs = {name: copy(log) for name, log in world.logs.items()}
    world.events = EventQueue()
    replaced = {id(cluster): new, id(cluster.world): world}
    for at, _, callback in sorted(cluster.world.events.pending, key=lambda event: event[:2]):
        world.events.schedule(at, _rebound(callback, replaced))
    return new


def _rebound(value: Any, replaced: Mapping[int, object]) -> Any:
    """Return ``value``, or what replaces it; a callback refers to what replaces the objects in its closure."""
    if isinstance(value, FunctionType):
        cells = tuple(CellType(_rebound(cell.cell_contents, replaced)) for cell in value.__closure__ or ())
        return FunctionType(value.__code__, value.__globals__, value.__name__, value.__defaults__, cells)
    return replaced.get(id(value), value)


# Building and observing clusters.


ELECTION_SECONDS = 10.0
"""Seconds within which a new cluster elects its first leader."""

FEWER_MESSAGES = Timing(heartbeat_interval=(0.4, 0.49), gossip_interval=1.0)
"""Nomad's timeouts, but a third of its heartbeats and gossip rounds, which take most of the time of a simulation."""


def server_setups(count: int = 3, version: Version = NEWEST, region: str = "global", net: int = 1) -> list[Setup]:
    """Return servers ``s1`` to ``s<count>`` of a region, from 127.0.<net>.1 on, that bootstrap and join each other."""
    hosts = [f"127.0.{net}.{number}" for number in range(1, count + 1)]
    return [
        Setup(
            f"s{number}",
            f"id-{region}-s{number}",
            host=host,
            region=region,
            version=version,
            bootstrap_expect=count,
            retry_join=tuple(f"{other}:4648" for other in hosts),
            prometheus_metrics=True,
        )
        for number, host in enumerate(hosts, 1)
    ]


def client_setups(count: int, servers: list[Setup]) -> list[Setup]:
    """Return clients ``c1`` to ``c<count>`` in the region of ``servers``, configured with all of these servers."""
    first = servers[0]
    return [
        Setup(
            f"c{number}",
            f"id-{first.region}-c{number}",
            host=f"{first.host.rpartition('.')[0]}.{100 + number}",
            server=False,
            client=True,
            region=first.region,
            version=first.version,
            servers=tuple(server.rpc_address for server in servers),
            prometheus_metrics=True,
        )
        for number in range(1, count + 1)
    ]


def new_cluster(servers: int = 3, clients: int = 0, version: Version = NEWEST, seed: int = 1) -> Cluster:
    """Return a cluster of one region at time 0, before its first event."""
    setups = server_setups(servers, version)
    return Cluster([*setups, *client_setups(clients, setups)], Timing(), seed, 0.0)


@prepared
def elected_cluster(*setups: Setup, seed: int = 1) -> Cluster:
    """Return a cluster of these agents in which each region has elected a leader."""
    cluster = Cluster(setups, Timing(), seed, 0.0)
    pass_time(cluster, ELECTION_SECONDS)
    return cluster


def calm_cluster(servers: int = 3, clients: int = 0, version: Version = NEWEST, seed: int = 1) -> Cluster:
    """Return a cluster of one region that has elected a leader."""
    setups = server_setups(servers, version)
    return elected_cluster(*setups, *client_setups(clients, setups), seed=seed)


def with_fewer_messages(cluster: Cluster) -> Cluster:
    """Let the servers send heartbeats and gossip at the pace of ``FEWER_MESSAGES`` from now on; return the cluster."""
    cluster.world.timing = replace(
        cluster.world.timing,
        heartbeat_interval=FEWER_MESSAGES.heartbeat_interval,
        gossip_interval=FEWER_MESSAGES.gossip_interval,
    )
    return cluster


def bring_to_rest(cluster: Cluster) -> None:
    """Let the leaders update no more allocations, so that only a change of a node moves the index of the nodes."""
    _, longest_pause = cluster.world.timing.write_interval
    cluster.world.timing = replace(cluster.world.timing, write_interval=(1e6, 1e6))
    pass_time(cluster, longest_pause)  # One more update is scheduled already.


def cluster_with_unencrypted_follower(version: Version = NEWEST) -> tuple[Cluster, str]:
    """Return a cluster with gossip encryption, and the name of a follower that was restarted without the key."""
    # Measured on three real servers of 2.0.5: the follower knew only itself, its last contact with the leader stayed
    # below 0.1 s, and it could not forward requests to the leader. The other servers marked it as failed after 42 and
    # 47 s; within another 10 s it was removed from the peers and had received that configuration. After a restart with
    # the key it was alive at once, and a voter 15 s later.
    setups = [replace(setup, encrypted=True) for setup in server_setups(3, version)]
    cluster = Cluster(setups, Timing(), 1, 0.0)
    pass_time(cluster, 30)
    name = followers(cluster)[0]
    cluster.kill(name)
    cluster.start(name, replace(cluster.world.agents[name].setup, encrypted=False))
    pass_time(cluster, 5)
    return cluster, name


def pass_time(cluster: Cluster, seconds: float) -> None:
    """Advance the clock by ``seconds``."""
    cluster.advance(cluster.world.now + seconds)


def advance_by_event(cluster: Cluster, seconds: float) -> Iterator[float]:
    """Advance the clock by ``seconds``, event by event; yield the seconds passed after each event."""
    begin = cluster.world.now
    events = cluster.world.events.pending
    while events and events[0][0] <= begin + seconds:
        cluster.advance(events[0][0])
        yield cluster.world.now - begin
    cluster.advance(begin + seconds)


def time_until(cluster: Cluster, condition: Callable[[], object], timeout: float = 120.0) -> float:
    """Advance the clock until ``condition`` returns a true value; return the seconds passed, fail after ``timeout``."""
    for passed in advance_by_event(cluster, timeout):
        if condition():
            return passed
    raise AssertionError(f"condition not met within {timeout} seconds")


def leaders(cluster: Cluster, region: str = "global") -> list[str]:
    """Return the running leaders of a region that may serve requests."""
    world = cluster.world
    return [
        name for name in world.running() if world.server(name).is_leader and world.agents[name].setup.region == region
    ]


def leader(cluster: Cluster, region: str = "global") -> str:
    """Return the only leader of a region; fail if there is none or more than one."""
    (name,) = leaders(cluster, region)
    return name


def followers(cluster: Cluster, region: str = "global") -> list[str]:
    """Return the running servers of a region that do not lead it."""
    world = cluster.world
    running = [name for name in world.running() if world.agents[name].setup.region == region]
    return [name for name in running if name not in leaders(cluster, region)]


def takes_writes(cluster: Cluster, seconds: float = 20.0, region: str = "global") -> bool:
    """Advance the clock until a leader has committed and applied a new entry; return False after ``seconds``.

    The entry is proposed on each leader of the region once, as soon as it leads.
    """
    proposed: dict[tuple[str, int], int] = {}
    for _ in advance_by_event(cluster, seconds):
        for name in leaders(cluster, region):
            term = raft_of(cluster, name).term
            if (name, term) not in proposed:
                proposed[name, term] = raft_loop.propose(cluster.world, name)
            if has_applied(raft_of(cluster, name), proposed[name, term]):
                return True
    return False


def has_applied(raft: Raft, index: int) -> bool:
    """Return whether the state machine of a server has applied the entry ``index``."""
    return raft.commit_index >= index and not raft.state_machine.is_hung


def raft_of(cluster: Cluster, name: str) -> Raft:
    """Return the Raft state of a server."""
    return cluster.world.server(name).raft


def status(cluster: Cluster, viewer: str, name: str) -> str | None:
    """Return the gossip status of ``name`` as the server ``viewer`` sees it, or None if it does not know ``name``."""
    known = cluster.world.server(viewer).gossip.members.get(name)
    return known.status if known else None


def suffrage(cluster: Cluster, viewer: str, name: str) -> str | None:
    """Return the suffrage of ``name`` in the Raft configuration of ``viewer``, or None if ``name`` is not a peer."""
    peer = raft_of(cluster, viewer).log.configuration.peer(cluster.world.agents[name].setup.raft_id)
    return peer.suffrage if peer else None


def client_of(cluster: Cluster, name: str) -> Client:
    """Return the client part of an agent; fail if it has none."""
    client = cluster.world.agents[name].client
    assert client
    return client


def messages(cluster: Cluster, name: str) -> list[str]:
    """Return the messages in an agent's log."""
    return [line.message for line in cluster.world.logs[name].read_from(0).lines]
