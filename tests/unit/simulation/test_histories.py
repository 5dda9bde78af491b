"""The whole exporter keeps its invariants in a fixed set of histories. ``make simulate`` searches further."""

from __future__ import annotations

from typing import get_args

import pytest

from tests.simulation.generate import generate
from tests.simulation.history import History, Layout, Step
from tests.simulation.limits import POLL_INTERVAL
from tests.simulation.play import play
from tests.support.profiles import share

pytestmark = [
    pytest.mark.slow,  # Hours of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

GENERATED = 40
"""How many of the random histories are played, from the first one on."""

FURTHER = range(4, GENERATED)

REGRESSIONS = {
    "client with the name of a needed server": History(
        layout="beside server, client port",
        steps=(Step("kill", "s2", wait=12),),
    ),
    "seed with broken gossip": History(
        layout="server seed",
        chance=42,
        steps=(Step("wait", wait=12), Step("break_gossip", "s1", wait=39)),
    ),
    "seed that leads to another cluster": History(
        layout="server seed",
        steps=(Step("kill", "s3"), Step("seed_leads_to_other_cluster", wait=35)),
    ),
    "another client at the address of a dead one": History(
        layout="server seed",
        clients=1,
        steps=(Step("replace_under_address", "c1", wait=35),),
    ),
    "clients that claim to lead": History(
        clients=2,
        chance=1,
        steps=(Step("claim_to_lead", "c1"), Step("claim_to_lead", "c2", wait=20), Step("fill_disk", "leader", wait=50)),
    ),
    "survivor that is unhealthy because another voter has just failed": History(
        layout="beside server",
        chance=15,
        steps=(Step("pause", "s1"), Step("restart", "s2", wait=1)),
    ),
    "drained client that the servers call down": History(
        layout="server seed",
        clients=1,
        steps=(Step("drain", "c1"), Step("isolate", "c1", wait=70)),
    ),
    "leader that commits nothing": History(
        chance=13,
        steps=(Step("fill_disk", "s1"), Step("fill_disk", "s2", wait=20)),
    ),
    "full disk of a follower that is polled just after its leader": History(
        layout="server seed",
        clients=1,
        chance=97,
        steps=(Step("fill_disk", "s1", wait=35),),
    ),
    "full disk while leaders change faster than they are polled": History(
        clients=1,
        chance=7,
        steps=(Step("wait", wait=50), Step("fill_disk", "leader", wait=12), Step("fill_disk", "s2", wait=12)),
    ),
    "client that is replaced while the seed leads elsewhere": History(
        layout="server seed",
        clients=1,
        steps=(Step("seed_leads_to_other_cluster"), Step("replace_under_name", "c1", wait=50)),
    ),
    "dead server that gossip calls alive at the address of its successor": History(
        layout="server seed",
        servers=5,
        clients=1,
        chance=87,
        steps=(Step("replace_under_address", "s5"),),
    ),
    "replaced server that gossip still calls alive": History(
        layout="server seed",
        clients=1,
        chance=12,
        steps=(Step("replace_under_address", "s2", wait=1), Step("replace_under_address", "s1")),
    ),
    "client that is replaced just before discovery starts": History(
        layout="client seed",
        steps=(Step("replace_under_name", "c1"), Step("widen_allow")),
    ),
    "full disk that stalled the leader until another voter returned": History(
        clients=1,
        chance=62,
        steps=(Step("fill_disk", "leader"), Step("stop_if_safe", "s1", wait=20), Step("restart", "s1", wait=11)),
    ),
    "stalled leader whose regular poll comes too soon for a second look": History(
        clients=2,
        chance=62,
        steps=(Step("fill_disk", "leader"), Step("stop_if_safe", "s1", wait=20), Step("restart", "s1", wait=7)),
    ),
    "dead server whose last answer has a voter that nobody knows any more": History(
        layout="server seed",
        clients=2,
        chance=92,
        steps=(
            Step("stop_if_safe", "leader", wait=39),
            Step("replace_under_name", "s1", wait=20),
            Step("replace_under_address", "s1"),
            Step("move", "s4"),
        ),
    ),
    "new server at the address of a dead one": History(
        layout="server seed",
        steps=(Step("replace_under_address", "s2", wait=60),),
    ),
    "full disk of a follower that is polled during an election": History(
        layout="server seed",
        clients=1,
        chance=18,
        steps=(
            Step("wait", wait=2),
            Step("fill_disk", "s1", wait=6),
            Step("restart", "s2", wait=1),
            Step("restart", "s3", wait=20),
        ),
    ),
    "dead server that keeps its name from a client": History(
        layout="server seed",
        servers=5,
        steps=(Step("add_namesake_client", "s1"), Step("decommission", "s1", wait=60)),
    ),
    "successor of a listed server at an address that is not listed": History(
        servers=4,
        steps=(Step("replace_under_name", "s4", wait=121), Step("decommission", "s3")),
    ),
    "client with the name of a server before the servers are discovered": History(
        layout="beside server, client port",
        steps=(Step("isolate", "leader"), Step("restart_exporter", wait=1)),
    ),
    "leader that has long been stalled when the exporter starts": History(
        servers=4,
        clients=1,
        steps=(
            Step("fill_disk", "s1"),
            Step("restart", "leader", wait=4),
            Step("fill_disk", "s4", wait=50),
            Step("restart_exporter", wait=1),
        ),
    ),
    "restarted server whose first poll waits for the leader": History(
        layout="server seed",
        clients=2,
        chance=45,
        steps=(Step("wait", wait=1), Step("kill", "s3", wait=12), Step("break_gossip", "s3", wait=7)),
    ),
    "seed whose first answer is from another region": History(
        layout="two seeds",
        steps=(Step("kill", "s1"), Step("restart_exporter", wait=7), Step("seed_leads_to_other_region", wait=4)),
    ),
    "dead server of the cluster before it was rebuilt": History(
        layout="server seed",
        steps=(Step("replace_under_address", "s2"), Step("decommission", "s3"), Step("wipe", "s1")),
    ),
    "new server at the address of a server that has left": History(
        steps=(Step("leave", "s2", wait=20), Step("replace_under_address", "s2", wait=60)),
    ),
    "healthy server of another region at a listed address": History(
        layout="beside server",
        steps=(Step("isolate", "s1"), Step("seed_leads_to_other_region", wait=12)),
    ),
    "client with the name of a server that has left": History(
        layout="two seeds",
        steps=(Step("leave", "s1", wait=12), Step("restart_exporter"), Step("add_namesake_client", "s1", wait=1)),
    ),
    "moved leader that wins an election": History(
        layout="beside server, client port",
        clients=1,
        has_acl=True,
        chance=99,
        steps=(Step("wait", wait=7), Step("members_gets_500", "s2", wait=26), Step("move", "s3")),
    ),
    "server that moves while no gossip can be read": History(
        layout="server seed",
        steps=(Step("leave", "s3"), Step("members_gets_500", "s1", wait=4), Step("move", "leader", wait=35)),
    ),
}
"""Histories that once broke an invariant."""


@pytest.mark.parametrize("layout", get_args(Layout))
def test_every_verdict_is_yes_in_a_healthy_cluster(layout: Layout) -> None:
    outcome = play(History(layout=layout, clients=1, has_acl=True))

    assert outcome.violation is None
    assert outcome.has_recovered


@pytest.mark.ci
@pytest.mark.parametrize("name", REGRESSIONS)
def test_history_that_once_failed_keeps_the_invariants(name: str) -> None:
    if violation := play(REGRESSIONS[name]).violation:
        raise violation


RETURNS = {
    "new Pod": ("beside server", (Step("kill", "s1", wait=3), Step("move", "s1", wait=30))),
    "new Pod of another server": ("beside server", (Step("kill", "s2", wait=3), Step("move", "s2", wait=30))),
    "new address in the list": ("listed", (Step("move", "s2"), Step("reload", wait=30))),
    "restart after the removal": ("server seed", (Step("kill", "s2", wait=55), Step("restart", "s2", wait=30))),
    "end of a partition": ("server seed", (Step("isolate", "s2", wait=55), Step("reconnect", "s2", wait=30))),
}
"""Ways in which a server returns with its old data and without its vote, each with a layout."""


@pytest.mark.ci
@pytest.mark.parametrize("phase", share(range(int(POLL_INTERVAL)), full=range(1, int(POLL_INTERVAL), 2)))
@pytest.mark.parametrize("name", RETURNS)
def test_server_that_returns_without_its_vote_gets_no_yes(name: str, phase: int) -> None:
    layout, steps = RETURNS[name]

    outcome = play(History(layout=layout, chance=phase, steps=(Step("wait", wait=phase), *steps)))

    assert outcome.violation is None
    assert outcome.has_recovered


@pytest.mark.ci
@pytest.mark.parametrize("number", share(range(GENERATED), full=FURTHER))
def test_random_history_keeps_the_invariants(number: int) -> None:
    if violation := play(generate(number)).violation:
        violation.add_note(f"To shrink it and to see the exporter's log: make simulate REPLAY={number}")
        raise violation
