"""How long an agent is monitored, and under which name."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.discovery.discovered_agent import SUCCESSION_SECONDS
from nomad_exporter.discovery.inventory import Clients, Inventory, Server, Servers
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.roster import LOST_SECONDS, next_roster
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.server_search import with_missing_servers
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Address
from nomad_exporter.nomad.models import Member
from nomad_exporter.nomad.sources.node import NodeDetails
from tests.support.discovery import seed

DAY = 24 * 3600.0
SEED = SeedInfo(seed(), "global", seed().agent.address, -1)


def node(name, number, status="ready", **fields):
    usual = Node(f"id{number}", name, address=f"10.0.0.{number}", status=status, eligible=True, create_index=number)
    return replace(usual, **fields)


def server(name, number, status="alive", expect=1):
    member = Member(f"{name}.global", status, address=f"10.0.0.{number}:4647", expect=str(expect))
    return Server(member, Address("http", f"10.0.0.{number}", 4646))


def after(*steps, has_leader=True, voters=()):
    """Return the last digit of each address, by name, after lists of agents; a number between them is a new time."""
    roster, now = {}, 0.0
    inventory = Inventory()
    voter_keys = frozenset(("address", each.member.address) for each in voters)
    for step in steps:
        if isinstance(step, float):
            now = step
            continue
        nodes, servers = (tuple(each for each in step if isinstance(each, kind)) for kind in (Node, Server))
        clients = Clients(nodes, frozenset(each.id for each in nodes), details=dict.fromkeys(nodes, NodeDetails()))
        by_name = {each.member.name: each for each in servers}
        inventory = Inventory(
            with_missing_servers(Servers(by_name, voter_keys), inventory.servers), clients, has_leader
        )
        roster = next_roster(roster, inventory, SEED, Presence(), now)
    return {found.name: found.address and int(found.address.host[-1]) for found in roster.values()}


C1, DOWN, TWIN = node("c", 1), node("c", 1, "down"), node("c", 2)
S1, FAILED, LEAVING, LEFT = (server("s", 1, status) for status in ("alive", "failed", "leaving", "left"))
ONE_OF_TWO = server("t", 2, expect=2)
VOTER = server("t", 2)
NEW, NEW_FAILED = server("u", 3), server("u", 3, "failed")

STORIES = {
    "lost node is polled for its alert": ([[C1], LOST_SECONDS - 1, [DOWN]], {"c": 1}),
    "lost node goes after that": ([[C1], LOST_SECONDS, [DOWN]], {}),
    "node lost long before the start is never polled": ([LOST_SECONDS, [DOWN]], {}),
    "drained node goes at once": ([[C1], [replace(DOWN, eligible=False)]], {}),
    "disconnected node stays": ([[C1], LOST_SECONDS, [node("c", 1, "disconnected")]], {"c": 1}),
    "successor has the name": ([[C1], [DOWN, TWIN]], {"c": 2}),
    "successor that came early has the name": ([[C1], [C1, TWIN], [DOWN, TWIN]], {"c": 2}),
    "successor at the same address is one agent": ([[C1], [C1, replace(TWIN, address=C1.address)]], {"c": 1}),
    "new node has the address of a lost one": ([[C1], [DOWN, node("d", 2, address=C1.address)]], {"d": 1}),
    "node cannot pass for another": ([[C1, node("a", 2, address=C1.address)]], {"c": 1, "a": None}),
    "older namesake has the name": ([[TWIN, C1]], {"c": 1, "c-id2": 2}),
    "name is not taken away by an older node": ([[TWIN], [TWIN, C1]], {"c": 2, "c-id1": 1}),
    "twin hides no death": ([[C1], [C1, TWIN], SUCCESSION_SECONDS + 1, [DOWN, TWIN]], {"c": 1, "c-id2": 2}),
    "twin keeps its name": ([[C1, TWIN], [TWIN], [TWIN], [TWIN]], {"c-id2": 2}),
    "renamed node has its new name": ([[C1], [node("d", 1)]], {"d": 1}),
    "one answer without an agent changes nothing": ([[S1, TWIN], [], [S1, TWIN], []], {"s": 1, "c": 2}),
    "two answers do": ([[S1, TWIN], [], []], {}),
    "server takes its name from a client": ([[node("s", 2)], [S1, node("s", 2)]], {"s": 1, "s-id2": 2}),
    "server that is also a client is one agent": ([[S1, node("s", 1)]], {"s": 1}),
    "false server displaces no server": ([[server("a", 1), S1]], {"a": 1, "s": 1}),
    "failed server stays while the voters are unknown": ([[FAILED], 2 * LOST_SECONDS, [FAILED]], {"s": 1}),
    "server that leaves goes at once": ([[S1], [LEFT]], {}),
    "server that leaves stays if it is expected": ([[S1, ONE_OF_TWO], [LEFT, ONE_OF_TWO]], {"s": 1, "t": 2}),
    "expected server goes when it is replaced": (
        [[S1, ONE_OF_TWO], [LEFT, ONE_OF_TWO], 60.0, [LEFT, ONE_OF_TWO, server("u", 3)]],
        {"t": 2, "u": 3},
    ),
    "server that was seen leaving goes at once": ([[S1], [LEAVING], [LEFT]], {}),
    "dead server that is forced to leave stays": ([[FAILED], [LEAVING], [LEFT]], {"s": 1}),
    "dead server stays although it is not expected": ([[FAILED], [LEFT], DAY, [LEFT]], {"s": 1}),
    "such a server goes when it is pruned": ([[FAILED, VOTER], [LEFT, VOTER], [VOTER], [VOTER]], {"t": 2}),
    "replaced server goes at once": ([[S1], [FAILED, server("t", 2)], [LEFT, server("t", 2)]], {"t": 2}),
}


@pytest.mark.parametrize(("steps", "expected"), STORIES.values(), ids=STORIES)
def test_roster(steps, expected):
    assert after(*steps) == expected


@pytest.mark.parametrize("dead", [LEFT, FAILED])
def test_dead_server_stays_while_it_is_a_voter(dead):
    assert after([S1], [dead], 2 * LOST_SECONDS, [dead], voters=[S1]) == {"s": 1}


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        ([DAY, [FAILED, VOTER]], {"s": 1, "t": 2}),
        ([60.0, [FAILED, VOTER, server("u", 3)]], {"t": 2, "u": 3}),
        ([60.0, [FAILED, VOTER, server("u", 3, expect=3)]], {"s": 1, "t": 2, "u": 3}),
        ([LOST_SECONDS, [FAILED, VOTER], [S1, VOTER]], {"s": 1, "t": 2}),
    ],
    ids=["stays", "replaced", "still missed", "returns"],
)
def test_failed_server_without_a_vote(later, expected):
    assert after([S1, VOTER], [FAILED, VOTER], *later, voters=[VOTER]) == expected


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([[FAILED, ONE_OF_TWO], 2 * LOST_SECONDS, [FAILED, ONE_OF_TWO]], "s t"),
        ([[ONE_OF_TWO], [FAILED, ONE_OF_TWO]], "s t"),
        ([[FAILED, ONE_OF_TWO], 60.0, [FAILED, ONE_OF_TWO, NEW]], "t u"),
        ([[FAILED, ONE_OF_TWO], 60.0, [FAILED, ONE_OF_TWO, NEW], [FAILED, ONE_OF_TWO, NEW_FAILED]], "t u"),
        ([[FAILED, ONE_OF_TWO, NEW], [FAILED, ONE_OF_TWO, NEW_FAILED], [FAILED, ONE_OF_TWO, NEW_FAILED]], "t u"),
        (
            [[FAILED, ONE_OF_TWO, NEW], [S1, ONE_OF_TWO], [FAILED, ONE_OF_TWO], LOST_SECONDS, [FAILED, ONE_OF_TWO]],
            "s t",
        ),
        ([[FAILED, ONE_OF_TWO, NEW_FAILED], 60.0, [FAILED, ONE_OF_TWO, NEW]], "t u"),
    ],
    ids=[
        "stays",
        "found late",
        "replaced",
        "stays replaced",
        "replaced before the start",
        "returns and dies again",
        "replaced before a start while its successor is away",
    ],
)
@pytest.mark.parametrize("status", ["failed", "left"])
def test_dead_server_without_a_vote_counts_while_the_region_is_short(steps, expected, status):
    dead = {FAILED: server("s", 1, status), NEW_FAILED: server("u", 3, status)}
    steps = [step if isinstance(step, float) else [dead.get(each, each) for each in step] for step in steps]

    assert " ".join(after(*steps, voters=[ONE_OF_TWO])) == expected


def test_nobody_goes_without_a_leader():
    assert after([S1, TWIN], [LEFT], LOST_SECONDS, [], [], has_leader=False) == {"s": 1, "c": 2}
