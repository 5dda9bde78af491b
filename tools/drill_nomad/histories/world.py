"""The faults and the live tasks of one job, from which its truth is recorded."""

from __future__ import annotations

import threading
import time
from typing import NamedTuple

from tools.drill_nomad.histories.faults import Behaviour, behaviour_of
from tools.drill_nomad.histories.shapes import MAIN_GROUP, Role, Shape
from tools.drill_nomad.histories.truth import Order, Process, Server, Truth


class Harm(NamedTuple):
    """One of the ``FAULTS`` in the main group, which can be limited to a release or to an allocation."""

    fault: str
    release: int | None = None
    allocation: str | None = None

    def hits(self, server: Server) -> bool:
        """Return whether the tasks of this allocation have the fault."""
        is_in_release = self.release in (None, server.release)
        return server.group == MAIN_GROUP and is_in_release and self.allocation in (None, server.allocation)


class World:
    """What really happens to one job. Any thread may call the methods."""

    def __init__(self, shape: Shape) -> None:
        self.harms: tuple[Harm, ...] = ()
        self.unfit_clients: frozenset[str] = frozenset()
        """The clients whose meta excludes the job."""
        self.truths: tuple[Truth, ...] = (Truth(time.monotonic(), Order(0, 0, {}), frozenset()),)
        self.processes: tuple[Process, ...] = ()
        self._shape = shape
        self._working: set[Process] = set()
        self._lock = threading.Lock()

    def start(self, role: Role, server: Server) -> Process:
        """Record that a task has started, and return its process."""
        with self._lock:
            restarts = sum((each.role, each.server) == (role, server) for each in self.processes)
            process = Process(role, server, time.monotonic(), restarts)
            self.processes += (process,)
        return process

    def behaviour_of(self, process: Process) -> Behaviour:
        """Return how a process behaves now. Its newest fault decides."""
        faults = [harm.fault for harm in reversed(self.harms) if harm.hits(process.server)]
        return behaviour_of(process.role, self._shape, faults)

    def set_order(self, order: Order) -> None:
        """Record what the job should do from now on."""
        with self._lock:
            self._record(order)

    def set_working(self, process: Process, *, is_working: bool) -> None:
        """Record whether a process does its work from now on."""
        with self._lock:
            if is_working == (process in self._working):
                return
            self._working ^= {process}
            self._record(self.truths[-1].order)

    def _record(self, order: Order) -> None:
        servers = self._servers_with(Role.APP)
        if Role.SIDECAR in self._shape.helpers:
            servers &= self._servers_with(Role.SIDECAR)
        last = self.truths[-1]
        if (order, servers) != (last.order, last.servers):
            self.truths += (Truth(time.monotonic(), order, servers),)

    def _servers_with(self, role: Role) -> frozenset[Server]:
        return frozenset(process.server for process in self._working if process.role is role)
