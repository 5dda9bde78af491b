"""Play one round on a running cluster, and record what happens."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from tools.drill_nomad.alerts.timeline import Timeline
from tools.drill_nomad.cluster import Cluster, DrillError
from tools.drill_nomad.network import assertions
from tools.drill_nomad.network.exporter import Exporter
from tools.drill_nomad.network.generate import Round
from tools.drill_nomad.network.namespaces import Network
from tools.drill_nomad.network.record import Look, Record, Stop
from tools.drill_nomad.network.truth import Truth

LOOK_SECONDS = 1.0

CALM_SECONDS = 10.0
"""A round ends when Nomad is recovered, and the exporter has had no problem for so long."""

REJOIN_SECONDS = 120.0
"""The time in which Nomad must recover by itself, before the drill restarts the servers that do not work."""


class Play:
    """A round on a cluster whose servers all work, and through which ``truth`` already writes."""

    def __init__(
        self, plan: Round, cluster: Cluster, network: Network, truth: Truth, exporter: Sequence[str], timeline: Timeline
    ) -> None:
        self._plan = plan
        self._cluster = cluster
        self._network = network
        self._truth = truth
        self._timeline = timeline
        self._looks: list[Look] = []
        self._stop: Stop | None = None
        self._is_repaired = False
        leader = cluster.leader()
        self._servers = [leader, *(server for server in cluster.layout.servers if server != leader)]
        self._exporter = Exporter(exporter, cluster, self._servers[plan.discovery_seed])

    @property
    def record(self) -> Record:
        """All that has happened so far."""
        return Record(self._servers, self._looks, self._truth.writes, self._stop)

    def perform(self) -> None:
        """Add the faults, stop a server if the exporter allows it, repair everything, and watch the recovery."""
        self._timeline.note(f"{self._plan}. The leader and its followers are {', '.join(self._servers)}.")
        self._cluster.wait_for("the exporter must find the new cluster healthy", self._is_seen_healthy)
        self._look()
        for step in self._plan.steps:
            self._network.block(step.blocks(self._servers), self._cluster.ports)
            self._timeline.note(f"FAULT {step}")
            self._watch(step.seconds)
        self._stop = self._stop_if_allowed()
        if self._stop:
            self._watch(assertions.STEADY_SECONDS)
            self._watch(assertions.ELECTION_SECONDS, until=self._is_stop_judged)
        self._repair()
        longest = REJOIN_SECONDS + assertions.RECOVERY_SECONDS + assertions.RECURRING_SECONDS
        if not self._watch(longest, until=self._is_over):
            raise DrillError("Nomad must stay healthy after the repair")

    def _is_seen_healthy(self) -> bool:
        return self._exporter.status() == "ok" and all(self._exporter.ask_to_stop(each)[0] for each in self._servers)

    def _stop_if_allowed(self) -> Stop | None:
        raft = self._truth.raft()
        self._timeline.note(f"the leader is {raft.leader or 'unknown'}, and the voters are {sorted(raft.voters)}")
        for role in self._plan.stop_order:
            server = self._servers[role]
            is_allowed, message = self._exporter.ask_to_stop(server)
            self._timeline.note(f"STOP of {server} is {'allowed' if is_allowed else 'refused'}: {message}")
            if is_allowed:
                self._cluster.programs[server].power_off()
                return Stop(time.monotonic(), server, raft)
        return None

    def _is_stop_judged(self) -> bool:
        return assertions.writes_survive_allowed_stop(self.record) is not None

    def _repair(self) -> None:
        self._network.repair()
        if self._stop:
            self._cluster.programs[self._stop.server].start()
        self._is_repaired = True
        self._timeline.note("REPAIR")
        if self._watch(REJOIN_SECONDS, until=self._is_recovered):
            return
        # After a partition, gossip can keep a working server as leaving until its restart. That is a real problem.
        for server in sorted({defect.server for defect in self._truth.defects()}):
            self._timeline.note(f"RESTART of {server}, which has not recovered by itself")
            self._cluster.programs[server].power_off()
            self._cluster.programs[server].start()
        if not self._watch(REJOIN_SECONDS, until=self._is_recovered):
            raise DrillError(f"Nomad must recover within {2 * REJOIN_SECONDS:g} seconds of the repair")

    def _is_recovered(self) -> bool:
        return self._looks[-1].is_recovered

    def _is_over(self) -> bool:
        record = self.record
        is_met = assertions.problems_end_after_repair(record)
        if is_met is None:
            return False
        if is_met:
            return not any(look.problems for look in record.recent_looks(CALM_SECONDS))
        return not assertions.awaits_end_of_recurring(record)

    def _watch(self, seconds: float, until: Callable[[], bool] = lambda: False) -> bool:
        """Look again and again for so many seconds, and return whether the condition has ended that early."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            time.sleep(LOOK_SECONDS)
            self._look()
            if until():
                return True
        return False

    def _look(self) -> None:
        self._cluster.check_programs()
        defects = self._truth.defects() if self._is_repaired else set()
        is_recovered = self._is_repaired and not defects
        look = Look(
            at=time.monotonic(),
            status=self._exporter.status(),
            problems=self._exporter.problems(),
            blocks=self._network.blocks,
            is_recovered=is_recovered,
            term=self._truth.term(),
        )
        self._looks.append(look)
        self._timeline.sample(
            writes=self._truth.writers,
            defect=lambda: {f"{defect.server} {defect.text}" for defect in defects},
            term=lambda: {str(look.term)},
            status=lambda: {look.status},
            problem=lambda: set(map(str, look.problems)),
        )
