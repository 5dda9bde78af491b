"""The routine work on the cluster that all histories share: drains, moves of a client, and garbage collection."""

from __future__ import annotations

import itertools
import signal
from collections.abc import Callable, Sequence

from tools.drill_nomad.agents import Config, Version, client_config
from tools.drill_nomad.cluster import Cluster
from tools.drill_nomad.histories.play import Play
from tools.drill_nomad.histories.shapes import DRAINED_CLIENT, MOVED_CLIENT, UNFIT, datacenter_of
from tools.drill_nomad.specs import SECOND
from tools.drill_nomad.steps import Stage

_NODE_POOLS_SINCE = (1, 6)


def move(cluster: Cluster, version: Version, client: str, changes: Config) -> None:
    """Restart a client with its usual datacenter, node pool and class, except for these ``changes``."""
    config = client_config(client, cluster.layout, cluster.ports, version)
    config["datacenter"] = changes.get("datacenter", datacenter_of(client))
    config["client"] |= changes.get("client", {})
    cluster.programs[client].stop(signal.SIGKILL)  # An agent would wait for the shutdown_delay of its tasks.
    cluster.start_agent(client, config)


class Routine:
    """Each public method repeats one kind of work until the drill stops. ``plays`` returns the present histories."""

    def __init__(self, stage: Stage, version: Version, plays: Callable[[], Sequence[Play]]) -> None:
        self.absent: set[str] = set()
        """The clients on which no job should run now."""
        self._stage = stage
        self._version = version
        self._plays = plays
        self._moves: list[Config] = [{"client": {"node_class": UNFIT}}, {"datacenter": UNFIT}]
        if version >= _NODE_POOLS_SINCE:
            self._moves.insert(0, {"client": {"node_pool": UNFIT}})

    def drain(self) -> None:
        """Drain a client, and make it eligible again."""
        while True:
            self._stage.pause(120)
            self._begin_drain(DRAINED_CLIENT)
            self._stage.pause(60)
            self._end_drain(DRAINED_CLIENT)
            self.absent.remove(DRAINED_CLIENT)
            self._stage.pause(240)  # The jobs get their five healthy minutes between two drains.

    def move(self) -> None:
        """Drain a client, change it so that it suits no job, make it eligible, and later change it back."""
        for changes in itertools.cycle(self._moves):
            self._stage.pause(150)
            self._begin_drain(MOVED_CLIENT)
            self._stage.pause(40)
            self._note(MOVED_CLIENT, f"moves to {changes}")
            move(self._stage.cluster, self._version, MOVED_CLIENT, changes)
            self._stage.pause(20)
            self._end_drain(MOVED_CLIENT)
            self._stage.pause(150)
            self._note(MOVED_CLIENT, "moves back")
            self.absent.remove(MOVED_CLIENT)
            move(self._stage.cluster, self._version, MOVED_CLIENT, {})

    def collect_garbage(self) -> None:
        """Force the garbage collection, but so seldom that most old records get their chance to mislead."""
        while True:
            self._stage.pause(500)
            self._stage.cluster.put("/v1/system/gc")

    def _begin_drain(self, client: str) -> None:
        self._note(client, "is drained")
        self.absent.add(client)
        self._stage.cluster.put(self._stage.node_path("/drain", client), {"DrainSpec": {"Deadline": 30 * SECOND}})

    def _end_drain(self, client: str) -> None:
        self._note(client, "is eligible")
        self._stage.cluster.put(self._stage.node_path("/drain", client), {"DrainSpec": None, "MarkEligible": True})

    def _note(self, client: str, event: str) -> None:
        for play in self._plays():
            if client in play.history.shape.clients:
                play.note(f"cluster  the client {client} {event}")
