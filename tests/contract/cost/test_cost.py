"""The work for an answer grows no faster than the answer: no list is compared with itself or with another list."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, SOURCES, Reply
from nomad_exporter.nomad.sources.agent_self import RAFT_SERVERS_LIMIT
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from tests.support.hostile import HEALTHY_SERVER, autopilot_body, configuration, members_body, peers, server_body
from tests.support.pages import NOW, app_state_of, get, handle
from tests.support.regions import ANY_SERVER, region_store
from tests.support.work import work

LARGE, SMALL = RAFT_SERVERS_LIMIT, RAFT_SERVERS_LIMIT // 4
MAX_GROWTH = 4.0
"""Maximum ratio of the work for ``LARGE`` and for ``SMALL`` lists, which differ by a factor of 4."""

FLEET = [Agent(f"a{number}", Address("http", "127.0.0.1", 4646)) for number in range(3)]
WITH_AUTOPILOT = Thresholds(autopilot=True)

Bodies = Mapping[str, bytes]


def nodes_body(number: int, name: str = "") -> bytes:
    """Return a list of nodes, every second of which is down."""
    return json.dumps(
        [
            {"ID": f"{each:08}", "Name": name or f"c{each}", "Status": ("ready", "down")[each % 2], "CreateIndex": each}
            for each in range(number)
        ]
    ).encode()


def lists(number: int) -> Bodies:
    """Return answers with lists of ``number`` servers that all match each other."""
    return {
        SELF.path: server_body(configuration(number)),
        MEMBERS.path: members_body(number),
        AUTOPILOT.path: autopilot_body(number),
    }


ATTEMPTS: Mapping[str, Callable[[int], Bodies]] = {
    "the largest lists": lists,
    "empty peers": lambda number: {SELF.path: server_body(peers="," * 20 * number)},
    "equal empty servers": lambda number: {SELF.path: server_body(configuration(20 * number, empty=True))},
    "peers": lambda number: {SELF.path: server_body(peers=peers(number)), MEMBERS.path: members_body(number)},
    "many members": lambda number: {MEMBERS.path: members_body(2 * number)},
    "members at one address": lambda number: {
        SELF.path: server_body(configuration(number), leader="10.0.0.1:4647"),
        MEMBERS.path: members_body(2 * number, port="4647"),
    },
    "members of many regions": lambda number: {MEMBERS.path: members_body(number, regions=number)},
    "equal members": lambda number: {MEMBERS.path: members_body(number, name="m")},
    "nodes": lambda number: {NODE_LIST.path: nodes_body(20 * number)},
    "nodes with one name": lambda number: {NODE_LIST.path: nodes_body(20 * number, name="ubuntu")},
    "unknown stats": lambda number: {SELF.path: server_body(unknown=10 * number)},
}


def poll_and_serve(bodies: Bodies) -> None:
    """Decode the answers of three agents twice, and judge and render every page."""
    store: Store[Any] = Store(FLEET, render_agent)
    regions = region_store()
    known = FleetState()
    for _ in range(2):
        for agent in FLEET:
            for source in SOURCES:
                body = bodies.get(source.path, DEFAULTS[source.path])
                store.record(agent, Reading(source, source.read(Reply(200, body)), NOW, 0.0))
        nodes = NODE_LIST.read(Reply(200, bodies.get(NODE_LIST.path, DEFAULTS[NODE_LIST.path])))
        for region in store.regions():
            regions.record(region, Reading(NODES, nodes, NOW, 0.0), ANY_SERVER)
        fleet = [entry.snapshot for entry in store.entries()]
        known = next_state(known, fleet, store.polled_clusters, NOW, WITH_AUTOPILOT)
    assert regions.fresh_entries(NOW)
    app_state = app_state_of(store, WITH_AUTOPILOT, regions)
    for path in ("/metrics", "/health/quorum", "/health/quorum?agent=a0", "/"):
        assert handle(app_state, get(path), NOW).status_code in (200, 503)


DEFAULTS = {
    HEALTH.path: HEALTHY_SERVER,
    SELF.path: server_body(),
    MEMBERS.path: members_body(0),
    NODE_LIST.path: b"[]",
    AUTOPILOT.path: autopilot_body(0),
}


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("name", ATTEMPTS)
def test_work_grows_no_faster_than_the_answer(name: str) -> None:
    small, large = (ATTEMPTS[name](number) for number in (SMALL, LARGE))
    poll_and_serve(small)  # The first run imports modules and fills caches.

    assert work(lambda: poll_and_serve(large)) / work(lambda: poll_and_serve(small)) < MAX_GROWTH
