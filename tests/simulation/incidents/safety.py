"""What must hold at every moment of every incident, whatever its steps expect."""

from __future__ import annotations

from nomad_sim.model.agents import Agent, State
from tests.simulation.datacenter import Process, process_of
from tests.simulation.incidents.demo import SimulatedDemo
from tests.simulation.invariants.safe_stop import ELECTION_SECONDS
from tests.support.clusters import copied, takes_writes
from tests.support.incident_checks import Observation
from tests.support.scraping import QUESTIONS, Page

FAILURE_THRESHOLD = 3
"""The exporter's default for the failed polls in a row after which an agent is not live."""


class Safety:
    """Checks each observation of one incident.

    With ``has_second_cluster``, the incident starts a cluster under the name of another. If the incident ``is_strict``,
    every server must be safe to stop whenever the cluster is calm.
    """

    def __init__(self, demo: SimulatedDemo, *, has_second_cluster: bool, is_strict: bool) -> None:
        self._demo = demo
        self._has_second_cluster = has_second_cluster
        self._is_strict = is_strict
        self._live: set[Process] = set()
        """The running processes that the exporter has called live."""
        self._failures_at_last_success: dict[str, float] = {}
        """The count of failed health polls of each agent, at its last successful health poll."""

    def check(self, seen: Observation) -> None:
        """Raise AssertionError if the exporter shows something that it must never show."""
        assert sorted(seen.page.agents) == sorted(self._demo.agents)
        self._check_metrics(seen)
        self._check_liveness(seen)
        self._check_failure_threshold(seen)
        self._check_clusters(seen.page)
        if not self._is_calm(seen.page):
            self.try_stops(seen)
        elif self._is_strict:
            for name in self._servers():
                assert seen.verdicts[name, "quorum"].is_yes, f"{name} is not safe to stop in a calm cluster"

    def try_stops(self, seen: Observation) -> None:
        """Stop each server that is called safe to stop on a copy of the cluster, which must go on committing."""
        for name, server in self._servers().items():
            if server.state is State.DEAD or not seen.verdicts[name, "quorum"].is_yes:
                continue
            cluster = copied(self._demo.cluster)
            cluster.kill(server.name)
            can_commit = takes_writes(cluster, ELECTION_SECONDS, server.setup.region)
            assert can_commit, f"{name} is called safe to stop, but nothing commits without it"

    def _check_metrics(self, seen: Observation) -> None:
        """Check that the metric of each verdict agrees with its probe."""
        for (name, question), verdict in seen.verdicts.items():
            value = seen.page.value(QUESTIONS[question], agent=name)
            assert value == float(verdict.is_yes), f"{question} of {name} is {verdict}, but its metric is {value}"

    def _check_liveness(self, seen: Observation) -> None:
        """Check that an agent that was called live stays live for as long as it runs and can be reached."""
        for name, agent in self._demo.agents.items():
            process = process_of(agent)
            verdict = seen.verdicts[name, "live"]
            if not (agent.is_running and agent.accepts_connections):
                self._live.discard(process)
            elif verdict.is_yes:
                self._live.add(process)
            else:
                assert process not in self._live, f"{name} runs and was live, but is {verdict}"

    def _check_failure_threshold(self, seen: Observation) -> None:
        """Check that an agent is called unresponsive only after enough failed polls in a row."""
        page = seen.page
        for name in page.agents:
            total = sum(page.values("nomad_exporter_poll_failures_total", agent=name, source="health"))
            if not page.values("nomad_exporter_poll_failing", agent=name, source="health"):
                self._failures_at_last_success[name] = total
            if seen.verdicts[name, "live"].reason == "unresponsive":
                in_a_row = total - self._failures_at_last_success[name]
                assert in_a_row >= FAILURE_THRESHOLD, f"{name} is not live after {in_a_row:g} failed polls"

    def _check_clusters(self, page: Page) -> None:
        """Check that every region has a state, that its servers do not conflict, and that at most one leads."""
        regions = self._demo.options.regions
        assert sum(page.values("nomad_cluster_state")) >= regions, "a cluster has no state"
        leaders = sum(page.values("nomad_agent_leader"))
        if self._has_second_cluster:
            assert leaders <= regions + 1, f"{leaders:g} servers are called leaders"
        else:
            assert leaders <= regions, f"{leaders:g} servers are called leaders"
            assert not any(page.values("nomad_cluster_state", state="conflicting")), "servers are called conflicting"

    def _is_calm(self, page: Page) -> bool:
        """Return whether the metrics show all servers as healthy voters that reach a leader and are alive in gossip.

        A fault shows only at the next poll of health, so a yes in a calm cluster may be outdated. In any other state,
        the exporter knows of the fault.
        """
        count = self._demo.options.servers
        for name, server in self._servers().items():
            if page.values("nomad_exporter_poll_failing", agent=name, source="health"):
                return False
            if page.value("nomad_agent_leader_reachable", agent=name) != 1:
                return False
            voters = page.value("nomad_agent_raft_servers", agent=name, suffrage="Voter")
            alive = page.value("nomad_agent_members", agent=name, nomad_region=server.setup.region, status="alive")
            if voters != count or alive != count:
                return False
        return True

    def _servers(self) -> dict[str, Agent]:
        return {name: agent for name, agent in self._demo.agents.items() if agent.server}
