"""Polling and judging of a simulated cluster in process, on the schedule of the exporter."""

from __future__ import annotations

from collections.abc import Iterable

from nomad_exporter.agents.judge.all_agents import JudgedAgent, judge_agents
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.poller import Poller
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.store import Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES, Reply, enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_sim.api.http import ApiResponse
from nomad_sim.api.routes import NomadApi
from nomad_sim.model.agents import State
from nomad_sim.model.cluster import Cluster
from tests.support.answers import agent
from tests.support.clusters import pass_time
from tests.support.pages import poll_wanted
from tests.support.sim_requests import send

TIMEOUT = 4.0
POLL_INTERVAL = 5.0
STATE_POLL_EVERY = 3
"""Intervals between two state polls; health is polled in every interval."""


class ModelTransport:
    """A transport to one simulated agent."""

    # No time passes during a poll, so a response that is not immediate counts as a timeout.

    certificates = Certificates()
    closures = 0
    jobs_token = None

    def __init__(self, api: NomadApi, name: str, token: Secret | None = None) -> None:
        self._api, self._name = api, name
        self.token = token

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        """Return the agent's immediate response to GET ``path``, or the failure."""
        if self._api.cluster.world.agents[self._name].state is State.DEAD:
            return Failure(FailureReason.REFUSED, "connection refused")
        reply = send(self._api, self._name, f"GET {path}", self.token.reveal() if self.token else "")
        if isinstance(reply, ApiResponse):
            headers = {name.lower().encode(): value.encode() for name, value in reply.headers.items()}
            return Reply(reply.status, reply.body, headers)
        return Failure(FailureReason.TIMEOUT, f"no complete response within {seconds}s")


class ModelPoller:
    """Polls some agents of a cluster and judges them."""

    def __init__(self, cluster: Cluster, names: Iterable[str], thresholds: Thresholds) -> None:
        self.cluster, self._thresholds, self._intervals = cluster, thresholds, 0
        self._behind: list[Agent] = []
        api, self._agents = NomadApi(cluster), [agent(name) for name in names]
        self._store: Store[None] = Store(self._agents, lambda *_: None)
        transports = {each: ModelTransport(api, each.name) for each in self._agents}
        self._poller = Poller(
            store=self._store,
            find_transport=transports.get,
            tokens=Tokens(self.now),
            clock=self.now,
            seconds=TIMEOUT,
            sources=enabled_sources(autopilot=thresholds.autopilot),
            on_report=lambda report: self._behind.extend(report.behind),
        )

    def now(self) -> Instant:
        """Return the cluster's time as wall clock and monotonic clock."""
        return Instant(self.cluster.world.now, self.cluster.world.now)

    def run(self, intervals: int) -> None:
        """Advance the clock by ``intervals`` poll intervals, and poll all agents at the end of each."""
        for _ in range(intervals):
            pass_time(self.cluster, POLL_INTERVAL)
            for each in self._agents:
                poll_wanted(self._poller, each, SOURCES if self._intervals % STATE_POLL_EVERY == 0 else (HEALTH,))
            self._intervals += 1
            self._poll_behind()

    def _poll_behind(self) -> None:
        """Poll the servers again that seem behind their leader, as soon as the exporter would."""
        behind, self._behind[:] = [*self._behind], []
        if behind:
            pass_time(self.cluster, REPLICATION_SECONDS)
        for each in behind:
            self._poller.poll(each, SELF)

    def judged_agents(self) -> dict[str, JudgedAgent]:
        """Return the current verdicts about each polled agent, by name."""
        fleet = [entry.snapshot for entry in self._store.entries()]
        return {each.snapshot.agent.name: each for each in judge_agents(fleet, fleet, self.now(), self._thresholds)}
