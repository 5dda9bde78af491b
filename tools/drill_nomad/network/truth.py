"""Find out whether the cluster works, from real writes and without the exporter."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import Any

import requests

from tools.drill_nomad.cluster import Cluster, DrillError
from tools.drill_nomad.network.record import WRITE_SECONDS, Raft, Write

_WRITE_BYTES = 2000
"""Like a small job, a write does not fit into one packet."""


class Truth:
    """The writes through each server, and what the servers know of each other."""

    def __init__(self, cluster: Cluster) -> None:
        self.writes: list[Write] = []
        self._cluster = cluster
        self._servers = cluster.layout.servers

    def write_until(self, stop: threading.Event, server: str) -> None:
        """Write a variable through a server again and again."""
        while not stop.is_set():
            began = time.monotonic()
            variable = {"Items": {"time": str(began).ljust(_WRITE_BYTES)}}
            answer = self._ask(server, "PUT", f"/v1/var/drill/{server}", variable)
            self.writes.append(Write(began, server, is_taken=answer is not None))
            stop.wait(began + WRITE_SECONDS - time.monotonic())

    def writers(self) -> set[str]:
        """Return the servers that have taken their latest write."""
        latest = {write.server: write for write in self.writes}
        return {server for server, write in latest.items() if write.is_taken}

    def raft(self) -> Raft:
        """Return the leader and the voters, as the leader knows them."""
        for server in sorted(self.writers()):
            raft = self._raft_through(server)
            if raft.leader:
                return raft
        return Raft()

    def is_whole(self) -> bool:
        """Return whether all servers take writes, are voters, and know each other as alive in gossip."""
        everyone = set(self._servers)
        return self.writers() == everyone and self.raft().voters == everyone and all(map(self._knows_all, everyone))

    def _raft_through(self, server: str) -> Raft:
        answer = self._ask(server, "GET", "/v1/operator/raft/configuration")
        if answer is None:
            return Raft()
        peers = {self._cluster.server_at(peer["Address"]): peer for peer in answer["Servers"]}
        leader = next((name for name, peer in peers.items() if peer["Leader"]), "")
        return Raft(leader, {name for name, peer in peers.items() if peer["Voter"]})

    def _knows_all(self, server: str) -> bool:
        answer = self._ask(server, "GET", "/v1/agent/members")
        return answer is not None and [each["Status"] for each in answer["Members"]] == ["alive"] * len(self._servers)

    def _ask(self, server: str, method: str, path: str, body: object = None) -> Any:
        with contextlib.suppress(requests.RequestException, DrillError):
            return self._cluster.ask_server(server, method, path, body, WRITE_SECONDS)
        return None
