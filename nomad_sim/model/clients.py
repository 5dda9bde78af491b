"""The client part of an agent: heartbeats, known servers and allocations; pure functions."""

from __future__ import annotations

from dataclasses import dataclass, replace

from nomad_sim.model.drivers import Health
from nomad_sim.model.rng import Draw
from nomad_sim.model.timing import Timing


@dataclass(frozen=True, slots=True)
class Client:
    """The state of one client."""

    servers: tuple[str, ...]
    """RPC addresses, in the order in which the client tries them."""
    last_heartbeat: float
    """The time of the last accepted heartbeat, at first that of the start."""
    next_heartbeat: float
    """The time of the next attempt."""
    ttl: float = 0.0
    """In seconds; 0 until a heartbeat is accepted."""
    registered: bool = False
    """Survives a restart, because Nomad's client stores it on disk."""
    allocations: int = 0
    docker: Health = Health.HEALTHY
    """The servers learn of a change with the next heartbeat."""
    is_http_blocked: bool = False
    """Whether a firewall refuses connections to the HTTP API. The client's own connections pass."""


def restart(client: Client, servers: tuple[str, ...], now: float) -> Client:
    """Return the client after a restart; its next heartbeat is due at once."""
    return replace(
        client, servers=servers, last_heartbeat=now, next_heartbeat=now, ttl=0.0, docker=client.docker.after_restart
    )


def accept_heartbeat(client: Client, servers: tuple[str, ...], now: float, timing: Timing, draw: Draw) -> Client:
    """Return the client after an accepted heartbeat, with a new TTL and the ``servers`` from the response."""
    ttl = draw(timing.heartbeat_ttl)
    return replace(client, servers=servers, last_heartbeat=now, next_heartbeat=now + ttl, ttl=ttl, registered=True)


def fail_heartbeat(client: Client, now: float, timing: Timing, draw: Draw) -> Client:
    """Return the client after a heartbeat that no server accepted; the retry begins with the next server."""
    return replace(
        client, servers=(*client.servers[1:], *client.servers[:1]), next_heartbeat=now + draw(timing.heartbeat_retry)
    )
