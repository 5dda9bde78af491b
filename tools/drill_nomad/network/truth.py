"""Find out whether the cluster works, from real writes and without the exporter."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import Any, NamedTuple

import requests

from tools.drill_nomad.cluster import Cluster, DrillError
from tools.drill_nomad.network.record import WRITE_SECONDS, Raft, Write

_WRITE_BYTES = 2000
"""Like a small job, a write does not fit into one packet."""


class Defect(NamedTuple):
    """Why a server is not a full member of its cluster."""

    server: str
    text: str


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

    def term(self) -> int:
        """Return the highest Raft term among the servers that take writes, or 0 if there is none."""
        answers = [self._ask(server, "GET", "/v1/agent/self") for server in self.writers()]
        return max((int(answer["stats"]["raft"]["term"]) for answer in answers if answer), default=0)

    def defects(self) -> set[Defect]:
        """Return nothing if all servers take writes, are voters, and know each other as alive in gossip."""
        everyone = set(self._servers)
        defects = {Defect(server, "takes no writes") for server in everyone - self.writers()}
        defects |= {Defect(server, "is no voter") for server in everyone - self.raft().voters}
        for witness in self.writers():
            defects |= self._defects_in_gossip(witness)
        return defects

    def _raft_through(self, server: str) -> Raft:
        answer = self._ask(server, "GET", "/v1/operator/raft/configuration")
        if answer is None:
            return Raft()
        peers = {self._cluster.server_at(peer["Address"]): peer for peer in answer["Servers"]}
        leader = next((name for name, peer in peers.items() if peer["Leader"]), "")
        return Raft(leader, {name for name, peer in peers.items() if peer["Voter"]})

    def _defects_in_gossip(self, witness: str) -> set[Defect]:
        answer = self._ask(witness, "GET", "/v1/agent/members")
        if answer is None:
            return {Defect(witness, "does not list its members")}
        statuses = dict.fromkeys(self._servers, "unknown")
        statuses |= {self._cluster.server_at(member["Addr"]): member["Status"] for member in answer["Members"]}
        return {Defect(name, f"is {status} for {witness}") for name, status in statuses.items() if status != "alive"}

    def _ask(self, server: str, method: str, path: str, body: object = None) -> Any:
        with contextlib.suppress(requests.RequestException, DrillError):
            return self._cluster.ask_server(server, method, path, body, WRITE_SECONDS)
        return None
