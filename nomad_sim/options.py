"""The options of the demo."""

from __future__ import annotations

from dataclasses import dataclass

from nomad_sim.versions import NEWEST, Version

MAX_AGENTS = 1000
"""The maximum number of agents: their ports fit below the ports that the system assigns itself."""

ROOM_PAUSE = 15.0
"""The seconds for which the demo's exporter waits before it judges the room again. The usual pause is 15 minutes."""

FAST_INTERVAL = 1.0
"""The default poll interval if the cluster or the alerts run faster than in real time, in seconds."""


@dataclass(frozen=True, slots=True)
class Options:
    """The cluster, the ports, and the programs beside the cluster."""

    servers: int = 3
    """In each region, as are the ``clients``."""
    clients: int = 2
    regions: int = 1
    version: Version = NEWEST
    acl: bool = False
    tls: bool = False
    verify_https_client: bool = False
    enable_debug: bool = True
    encrypted: bool = True
    """Whether gossip is encrypted."""
    pace: float = 1.0
    """The speed relative to Nomad."""
    interval: float = 5.0
    """The exporter's poll interval, in seconds.

    The timeout of a poll follows from the interval. With a short interval, polls time out on a busy machine.
    """
    seed: int = 1
    host: str = "127.0.0.1"
    port: int = 14646
    """That of the first agent; 0 is any free port."""
    control_port: int = 14640
    exporter: bool = True
    exporter_port: int = 9441
    prometheus: bool = False
    prometheus_port: int = 9090
    incident: str = ""
    """Runs at the start."""

    @property
    def agents(self) -> int:
        """The number of agents in all regions."""
        return (self.servers + self.clients) * self.regions
