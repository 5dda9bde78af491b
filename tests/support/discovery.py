"""Discovery of a simulated cluster in process, by the cluster's clock: no address is ever connected to."""

from __future__ import annotations

from collections import defaultdict
from contextlib import nullcontext
from dataclasses import replace
from ipaddress import ip_network
from types import SimpleNamespace

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.poller import Poller
from nomad_exporter.agents.store import Store
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import with_seeds
from nomad_exporter.discovery.fleet import whole_fleet, without_duplicates
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import Address, Agent, RegionKey, Secret
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import enabled_sources
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.situation.situation import whole_situation
from nomad_exporter.problems.traits import ProblemState
from nomad_sim.api.acl import Acl
from nomad_sim.api.routes import NomadApi
from tests.support.clusters import calm_cluster, client_setups, pass_time, with_fewer_messages
from tests.support.model_poller import ModelTransport
from tests.support.pages import app_state_of, get, handle, poll_wanted
from tests.support.regions import CONFIG, read_regions, region_reader

INTERVAL = 30.0


def seed(host="127.0.1.1", *, allow=(), filter="", servers_only=False, scheme="http", **settings):
    """Return a seed, by default at the first server of a simulated cluster."""
    agent = Agent(host, Address(scheme, host, 4646), **settings)
    return Seed(agent, allow=tuple(map(ip_network, allow)), filter=filter, servers_only=servers_only)


class Watcher:
    """Discovers and polls a cluster.

    ``requests`` has the host and the path of each request, and ``tokens`` has the tokens that each host has received.
    ``tamper`` may replace a reply.
    """

    def __init__(self, *seeds, cluster=None, listed=(), acl=None):
        self.cluster = with_fewer_messages(cluster or calm_cluster(clients=2))
        self.listed = listed
        self.acl = acl or Acl()
        self.requests = []
        self.tokens = defaultdict(set)
        self.discovery = self.shown = with_seeds(None, seeds or (seed(),))
        self.store, self.tamper = Store(listed, render_agent), lambda path, reply: reply
        self.reader = region_reader(self.store, lambda agent: self.transport(agent), self.now)

    def now(self):
        return Instant(self.cluster.world.now, self.cluster.world.now)

    def transport(self, agent):
        file = agent.credentials.token_file
        token = Secret(file.read_text()) if file else agent.credentials.token

        def send(path, seconds, body_limit, *, accepts_gzip=False, with_jobs_token=False):
            self.requests.append((agent.address.host, path))
            self.tokens[agent.address.host].add(token)
            for name, each in self.cluster.world.agents.items():
                if each.is_running and each.accepts_connections and each.setup.url == str(agent.address):
                    transport = ModelTransport(NomadApi(self.cluster, self.acl), name, token)
                    return self.tamper(path, transport.get(path, seconds, body_limit))
            return Failure(FailureReason.REFUSED, "connection refused")

        return SimpleNamespace(get=send, certificates=Certificates(), closures=0, token=token)

    def run(self, rounds=1):
        """Pass an interval, poll, discover, and poll the new fleet; return this watcher."""
        for _ in range(rounds):
            pass_time(self.cluster, INTERVAL)
            self.poll()
            self.discover()
            self.poll()
        return self

    def discover(self):
        """Run one round of discovery, and monitor the agents that it finds."""
        polled = [entry.snapshot for entry in self.store.entries()]
        context = RoundContext(
            connect=lambda agent: nullcontext(self.transport(agent)),
            clock=self.now,
            timeout=4.0,
            deadline=self.now() + INTERVAL,
            listed=self.listed,
            polled=polled,
            find_nodes=lambda name: self.reader.regions.get(RegionKey(self.discovery.cluster, name), NODES),
            max_age=INTERVAL,
        )
        self.discovery = refresh(self.discovery, context)
        self.shown = without_duplicates(self.discovery, self.listed, polled)
        self.store.replace(whole_fleet(self.listed, [self.shown]))
        self.reader.regions.keep(self.store.regions())
        self.reader.regions.configure([wire_nodes(CONFIG, [self.shown])])

    def reload(self, *seeds):
        """Replace the seeds; return this watcher."""
        self.discovery = with_seeds(self.discovery, seeds)
        return self

    def poller(self):
        return Poller(
            store=self.store,
            find_transport=self.transport,
            tokens=Tokens(self.now),
            clock=self.now,
            seconds=4.0,
            sources=enabled_sources(autopilot=False),
            on_report=lambda *_: None,
        )

    def poll(self):
        poller = self.poller()
        for entry in self.store.entries():
            poll_wanted(poller, entry.snapshot.agent)
        read_regions(self.reader)

    def join(self, name, host, **setup):
        """Start a client; one of the same name is gone with its machine."""
        (usual,) = client_setups(1, [each.setup for each in self.cluster.world.servers()])
        self.cluster.add(replace(usual, **{"name": name, "id": f"new-{name}", "host": host, **setup}))

    @property
    def agents(self):
        """The address of each monitored agent, by name."""
        return {each.snapshot.agent.name: each.snapshot.agent.address.host_port for each in self.store.entries()}

    @property
    def names(self):
        return " ".join(self.agents)

    @property
    def app_state(self):
        return replace(app_state_of(self.store, regions=self.reader.regions), discoveries=[self.shown])

    def get(self, target, **headers):
        return handle(self.app_state, get(target, **headers), self.now())

    def faults(self):
        """Return the list of problems, without the notices."""
        problems = [each for each in find_problems(whole_situation(self.app_state, self.now())) if not each.is_implied]
        return [problem for problem in problems if problem.state is not ProblemState.NOTICE]
