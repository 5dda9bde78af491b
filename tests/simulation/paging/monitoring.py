"""A cluster with its exporters in one of the recommended layouts, and what was true in each minute."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import count

from nomad_sim.setup import Setup
from tests.simulation.history import History
from tests.simulation.machines import TUNNEL, address_of
from tests.simulation.scrapes import Scrapes
from tests.simulation.watched import Document, WatchedCluster, WatchedExporter, discovering, listing, machines

ON_SERVERS = ("one agent", "sidecars", "beside server")
"""The layouts in which each server has an exporter on its machine."""

WITH_SEED = ("server seed", "pair", "shared instance", "tunnel")
"""The layouts in which the seed of each exporter leads to s1."""

MOMENT_SECONDS = 15
"""How often the truth is noted. An election is shorter."""


class Fact(Enum):
    """What can be true at a moment."""

    NO_QUORUM = auto()
    NO_EXPORTER = auto()
    EXPORTER_STARTED = auto()
    WRONG_ADDRESS = auto()
    DEAD_SEED = auto()
    DROPPED_METRICS = auto()
    BROKEN_JOB = auto()
    RENAMED_AND_MOVED = auto()
    """An exporter has vanished that had an earlier name of the cluster."""

    ONLY_AGENT_RENAMED = auto()
    """An exporter of one agent has vanished, and its successor has another name for that agent."""

    NEW_NAME = auto()
    """No exporter has seen a quorum under the present names of the cluster and its agents."""


@dataclass(frozen=True)
class Settings:
    """What an exporter gets at its next start."""

    cluster: str = "default"
    agent_prefix: str = ""
    has_wrong_address: bool = False


class Monitoring:
    """Each exporter has a *place*: the name of its server in the layouts ``ON_SERVERS``, and otherwise a number."""

    def __init__(self, history: History) -> None:
        self.layout = history.layout
        has_one_agent = self.layout == "one agent"
        clients = max(history.clients, self.layout == "shared instance")
        setups = machines(1, 0) if has_one_agent else machines(history.servers, clients)
        self.watched = WatchedCluster(setups)
        self.cluster = self.watched.cluster
        self.cluster.world.rng.seed(history.chance)
        self.servers = {setup.name: setup for setup in setups if setup.server}
        self.has_jobs = self.layout in ("server seed", "pair") and history.clients > 0
        self.settings = Settings()
        self.lasting: set[Fact] = set()
        """The facts that a step has set, because they cannot be read from the cluster or the exporters."""
        self.facts: defaultdict[int, list[set[Fact]]] = defaultdict(list)
        """The facts of each moment, by the minute of the next scrape."""
        self.seconds = 0
        self._last_start = 0
        self.exporters: list[WatchedExporter] = []
        self.running: dict[str, WatchedExporter] = {}
        self._addresses = (f"pod-{number}:9441" for number in count(1))
        self._names_with_quorum: set[tuple[str, str]] = set()
        self._crashed: dict[str, WatchedExporter] = {}
        self._on_client: WatchedExporter | None = None
        if self.layout == "shared instance":
            self._on_client = self.watched.start_exporter(listing(setups[-1:]))
        for place in self.places:
            self.start_pod(place)

    @property
    def places(self) -> Sequence[str]:
        if self.layout in ON_SERVERS:
            return list(self.servers)
        return ["1", "2"] if self.layout in ("pair", "listed pair") else ["1"]

    @property
    def has_lost_a_pod(self) -> bool:
        """Whether an exporter has vanished or is down, so that a change of the configuration does not reach it."""
        return bool(self._crashed) or not all(exporter.is_target for exporter in self.exporters)

    @property
    def scrapes(self) -> Scrapes:
        """What Prometheus has stored."""
        scrapes = sum((exporter.scrapes for exporter in self.exporters), Scrapes())
        if self._on_client:
            scrapes += self._on_client.scrapes.labelled(job="nodes")
        filtered = {minute for minute, moments in self.facts.items() if Fact.DROPPED_METRICS in moments[-1]}
        kept = Scrapes(scrape for scrape in scrapes if scrape.minute not in filtered)
        return kept + Scrapes(scrape for scrape in scrapes if scrape.minute in filtered).without("nomad_alert_")

    def start_pod(self, place: str) -> None:
        """Start an exporter at a new address. Any earlier exporter of that place keeps running."""
        exporter = self.watched.start_exporter(self._config(place), next(self._addresses))
        self.exporters.append(exporter)
        self.running[place] = exporter
        self._last_start = self.seconds
        if place in self._crashed:
            self._crashed.pop(place).stop(is_target=False)
        if self._on_client:
            self._on_client.instance = exporter.instance
        if self.layout == "tunnel":
            exporter.cut_off.update(setup.full_name for setup in self.servers.values())

    def restart(self, place: str) -> None:
        """Start the exporter of a place again, at the same address."""
        self.running[place].config = self._config(place)
        self.running[place].start()
        self._last_start = self.seconds

    def remove_pod(self, place: str) -> None:
        """Stop any exporter of a place, and remove its target."""
        if place in self.running:
            self.running.pop(place).stop(is_target=False)

    def crash(self, place: str) -> None:
        """Stop any exporter of a place. Its target stays until the place has a new Pod."""
        if place in self.running:
            self._crashed[place] = self.running.pop(place)
            self._crashed[place].stop()

    def add_cluster(self) -> None:
        """Add the cluster lab with its own exporter, unless it is there. Its agents have the usual names."""
        if self.watched.datacenter.other is None:
            lab = self.watched.datacenter.start_other("global")
            config = listing((server.setup for server in lab.world.servers()), cluster="lab")
            self.exporters.append(self.watched.start_exporter(config, next(self._addresses)))

    def pass_time(self, seconds: float) -> None:
        """Let the cluster and the exporters run."""
        for _ in range(round(seconds)):
            self.watched.watch(1 / 60)
            self.seconds += 1
            if self.seconds % MOMENT_SECONDS == 0:
                self.facts[(self.seconds + 59) // 60].append(self._find_facts())

    def _find_facts(self) -> set[Fact]:
        has_quorum = self.watched.datacenter.leader() is not None
        names = (self.settings.cluster, self.settings.agent_prefix)
        if has_quorum and self.running and not self.settings.has_wrong_address:
            self._names_with_quorum.add(names)
        is_true = {
            Fact.NO_QUORUM: not has_quorum,
            Fact.NO_EXPORTER: not self.running,
            Fact.EXPORTER_STARTED: self.seconds - self._last_start <= MOMENT_SECONDS,
            Fact.WRONG_ADDRESS: self.settings.has_wrong_address,
            Fact.DEAD_SEED: not self.cluster.world.agents["s1.global"].is_running,
            Fact.NEW_NAME: self.settings.has_wrong_address or names not in self._names_with_quorum,
        }
        return self.lasting | {fact for fact in is_true if is_true[fact]}

    def _config(self, place: str) -> Document:
        cluster = self.settings.cluster
        if self.layout == "tunnel" and not self.settings.has_wrong_address:
            return discovering(has_jobs=False, cluster=cluster, address=f"http://{TUNNEL}")
        if self.layout in WITH_SEED:
            return discovering(has_jobs=self.has_jobs, cluster=cluster, **self._seed("s1"))
        if self.layout == "beside server":
            return discovering(has_jobs=False, cluster=cluster, servers_only=True, **self._seed(place))
        if self.layout == "listed with roles":
            return listing(map(self._as_configured, self.servers.values()), cluster=cluster, role="server")
        setups = [self.servers[place]] if self.layout in ON_SERVERS else self.watched.setups
        return listing(map(self._as_configured, setups), cluster=cluster)

    def _seed(self, server: str) -> Document:
        setup = self._as_configured(self.servers[server])
        return {"address": f"http://{address_of(setup)}"}

    def _as_configured(self, setup: Setup) -> Setup:
        if self.settings.has_wrong_address:
            # By default, an agent is named after its address.
            return replace(setup, name=f"wrong-{setup.name}", http=setup.http + 1000)
        return replace(setup, name=self.settings.agent_prefix + setup.name)
