"""The work for a fleet grows with the number of its agents, not with its square: no agent is compared with all others.

Only what Python executes is counted, so a search of a list of texts would go unnoticed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.cli.check import reports
from nomad_exporter.cli.check.result import format_json
from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, Reply, Source
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.problems.watch import find_differences
from nomad_exporter.schedule.timetable import PollOutcome, ScheduledPoll, Timetable
from nomad_exporter.web.routes import ROUTES
from nomad_sim.setup import Setup
from tests.support.answers import HEALTHY, health
from tests.support.clusters import client_setups, elected_cluster, pass_time, server_setups
from tests.support.discovery import INTERVAL, Watcher
from tests.support.fleets import gossip, raft, self_answer
from tests.support.pages import NOW, app_state_of, get
from tests.support.profiles import share
from tests.support.work import work

pytestmark = [pytest.mark.ci, pytest.mark.slow]

SMALL, LARGE = 20, 200
MAX_GROWTH = 11.0
"""Maximum ratio of the work for a ``LARGE`` and for a ``SMALL`` fleet, which differ by a factor of 10."""

THRESHOLDS = Thresholds()

Answers = Mapping[Source[Any], Any]


# Fleets.


def agent(name: str, cluster: str = "default", **fields: Any) -> Agent:
    return Agent(name, Address("http", f"{name}.example.org", 4646), cluster=cluster, **fields)


def client() -> Answers:
    numbers = {"client.heartbeat_ttl": 12.0, "client.last_heartbeat": 3.0}
    return {HEALTH: health({Role.CLIENT: HEALTHY}), SELF: AgentSelf(frozenset({Role.CLIENT}), numbers=numbers)}


def server(number: int, *voters: int) -> Answers:
    answer = self_answer(number, raft(*voters))
    return {HEALTH: health({Role.SERVER: HEALTHY}), SELF: answer, MEMBERS: gossip(1, 2, 3)}


def unreachable(name: str) -> Answers:
    failure = Failure(FailureReason.DNS, f"unknown host {name}")
    return {HEALTH: failure, SELF: failure}


def clients(size: int) -> Iterator[tuple[Agent, Answers]]:
    yield from ((agent(f"c{number}"), client()) for number in range(size))


def clusters(size: int) -> Iterator[tuple[Agent, Answers]]:
    """Yield the agents of clusters with three servers and seven clients each."""
    for name in (f"k{number}" for number in range(size // 10)):
        yield from ((agent(f"{name}s{number}", name), server(number, 1, 2, 3)) for number in (1, 2, 3))
        yield from ((agent(f"{name}c{number}", name), client()) for number in range(7))


def servers(size: int) -> Iterator[tuple[Agent, Answers]]:
    """Yield servers of one cluster, of which the first three are the voters."""
    yield from ((agent(f"s{number}"), server(number, 1, 2, 3)) for number in range(1, size + 1))


def disagreeing_servers(size: int) -> Iterator[tuple[Agent, Answers]]:
    """Yield servers of one cluster, of which each reports that it is a voter beside the first three."""
    yield from ((agent(f"s{number}"), server(number, 1, 2, 3, number)) for number in range(1, size + 1))


def unreachable_agents(size: int) -> Iterator[tuple[Agent, Answers]]:
    """Yield agents whose polls fail, each for a reason of its own."""
    yield from ((agent(f"a{number}"), unreachable(f"a{number}")) for number in range(size))


FLEETS = (clients, clusters, servers, disagreeing_servers, unreachable_agents)


class Fleet:
    """Agents with their answers, and the store after two polls of each agent."""

    def __init__(self, agents: Iterable[tuple[Agent, Answers]]) -> None:
        self.answers = dict(agents)
        self.store = Store(self.answers, render_agent)
        for ago in (15.0, 0.0):
            for agent, answers in self.answers.items():
                for source, outcome in answers.items():
                    self.store.record(agent, Reading(source, outcome, NOW + -ago, 0.0))

    @property
    def snapshots(self) -> Sequence[Snapshot]:
        return [entry.snapshot for entry in self.store.entries()]


# Tasks.


def open_page(target: str, fleet: Fleet, **headers: str) -> None:
    """Call the handler itself: a page may be made in another thread, whose work would not be counted."""
    request = get(target, **headers)
    (route,) = (route for route in ROUTES if route.path == request.path)
    route.handler(app_state_of(fleet.store), request, NOW)


def open_probe(path: str, fleet: Fleet) -> None:
    """Ask a probe about all agents."""
    open_page(f"{path}?{'&'.join(f'cluster={name}' for name in fleet.store.clusters)}", fleet)


def check(question: str, fleet: Fleet) -> None:
    format_json(question, reports.check(question, fleet.snapshots, (), NOW, THRESHOLDS))


def check_named_agents(fleet: Fleet) -> None:
    names = [agent.name for agent in fleet.answers]
    reports.check("quorum", fleet.snapshots, names, NOW, THRESHOLDS)


def log_changes(fleet: Fleet) -> None:
    """Find the changes from nothing to the polled fleet, and from then on until every answer is too old."""
    known = FleetState()
    for now in (NOW, NOW + 60.0):
        before, known = known, next_state(known, fleet.snapshots, fleet.store.polled_clusters, now, THRESHOLDS)
        [event.log_fields() for event in find_differences(before, known)]


def reload(fleet: Fleet) -> None:
    """Replace all agents by changed ones, and their jobs."""
    agents = [replace(agent, labels=(("edition", "2"),)) for agent in fleet.answers]
    fleet.store.replace(agents)
    fleet.store.replace(fleet.answers)
    timetable = Timetable()
    for targets in (fleet.answers, agents):
        timetable.replace(
            [ScheduledPoll(each.name, 5.0, lambda _: PollOutcome.COMPLETED, target=each) for each in targets], 0.0
        )


TASKS: Mapping[str, Callable[[Fleet], None]] = {
    "metrics": partial(open_page, "/metrics"),
    "status page": partial(open_page, "/?all=1", accept="text/html"),
    "search": partial(open_page, "/search?q=1", accept="text/html"),
    "targets for Prometheus": partial(open_page, "/sd"),
    "status as text": partial(open_page, "/"),
    **{path: partial(open_probe, path) for path in ("/health/live", "/health/ready")},
    "/health/quorum": partial(open_page, "/health/quorum"),
    **{f"check {question}": partial(check, question) for question in ("live", "ready", "quorum", "health")},
    "check of named agents": check_named_agents,
    "log of changes": log_changes,
    "reload": reload,
}


@pytest.mark.slow
@pytest.mark.parametrize("make", share(FLEETS, full=(clients, servers)), ids=lambda make: make.__name__)
def test_work_grows_no_faster_than_the_fleet(make: Callable[[int], Iterator[tuple[Agent, Answers]]]) -> None:
    first, small, large = (Fleet(make(size)) for size in (SMALL, SMALL, LARGE))
    for task in TASKS.values():
        task(first)  # The first run imports modules.

    growth = {name: work(partial(task, large)) / work(partial(task, small)) for name, task in TASKS.items()}

    assert {name: ratio for name, ratio in growth.items() if ratio > MAX_GROWTH} == {}


# Discovery of a simulated cluster. Its servers cause much work that does not depend on the number of clients, and
# that would hide a growth in the ratio of two totals. So the test compares the work for each further client.


MEDIUM = 60

MAX_GROWTH_PER_CLIENT = 1.05
"""Maximum ratio of the work for each client beyond ``MEDIUM``, and for each client from ``SMALL`` to ``MEDIUM``."""


def machines(size: int) -> list[Setup]:
    """Return the setups of clients, each with a name and a host of its own."""
    setups = client_setups(size, server_setups())
    return [replace(setup, host=f"127.0.2.{number}") for number, setup in enumerate(setups, 1)]


def discovered_clients(size: int) -> Watcher:
    return Watcher(cluster=elected_cluster(*server_setups(), *machines(size)))


def clients_with_one_name(size: int) -> Watcher:
    """Return a watcher to which all clients are called ``worker``. The simulator itself allows no duplicate names."""

    def rename(_: str, reply: Reply) -> Reply:
        return Reply(reply.status, re.sub(rb'"Name": ?"c\d+"', b'"Name":"worker"', reply.body), reply.headers)

    watcher = discovered_clients(size)
    watcher.tamper = rename
    return watcher


def half_listed_clients(size: int) -> Watcher:
    """Return a watcher whose configuration lists every second client, under another name than that of its node."""
    setups = machines(size)
    listed = [Agent(f"listed-{setup.name}", Address("http", setup.host, 4646)) for setup in setups[::2]]
    return Watcher(cluster=elected_cluster(*server_setups(), *setups), listed=listed)


CLUSTERS = (half_listed_clients, discovered_clients, clients_with_one_name)


def work_of_discovery(make: Callable[[int], Watcher], size: int) -> dict[str, int]:
    """Return the exporter's work for each task of discovery, without the work of the simulator."""
    watcher = make(size)
    exporter_work = partial(work, package="nomad_exporter")

    def discover_and_log() -> None:
        before = watcher.shown
        watcher.discover()
        log_discoveries([before], [watcher.shown])

    def open_discovered_page(path: str) -> None:
        app_state = replace(app_state_of(watcher.store), discoveries=[watcher.shown])
        (route,) = (route for route in ROUTES if route.path == get(path).path)
        route.handler(app_state, get(path), watcher.now())

    pass_time(watcher.cluster, INTERVAL)  # The clients register.
    watcher.poll()
    counts = {"first round": exporter_work(discover_and_log)}
    watcher.poll()
    assert len(watcher.agents) == 3 + size
    counts["round without news"] = exporter_work(discover_and_log)
    for path in ("/sd", "/metrics", "/health/ready?cluster=default"):
        counts[path] = exporter_work(partial(open_discovered_page, path))

    for name, simulated in watcher.cluster.world.agents.items():
        if simulated.client:
            watcher.cluster.kill(name)
    pass_time(watcher.cluster, 2 * INTERVAL)
    watcher.poll()
    counts["round after all clients died"] = exporter_work(discover_and_log)
    return counts


@pytest.mark.slow
@pytest.mark.parametrize("make", share(CLUSTERS, full=CLUSTERS[1:]), ids=lambda make: make.__name__)
def test_work_of_discovery_grows_no_faster_than_the_cluster(make: Callable[[int], Watcher]) -> None:
    work_of_discovery(make, SMALL)  # The first run imports modules.
    small = work_of_discovery(make, SMALL)
    medium = work_of_discovery(make, MEDIUM)
    large = work_of_discovery(make, LARGE)

    growth = {}
    for name in small:
        per_early_client = (medium[name] - small[name]) / (MEDIUM - SMALL)
        per_late_client = (large[name] - medium[name]) / (LARGE - MEDIUM)
        growth[name] = per_late_client / per_early_client

    assert {name: ratio for name, ratio in growth.items() if ratio > MAX_GROWTH_PER_CLIENT} == {}
