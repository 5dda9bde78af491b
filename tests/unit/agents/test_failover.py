"""Until when the answers of a server show a leader that could notice the death of a client."""

import pytest

from nomad_exporter.agents.failover import FAILOVER_SECONDS, heartbeat_timeouts_of
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.nomad.models import AgentSelf, Role
from nomad_exporter.nomad.sources import SELF
from tests.support.answers import START, agent
from tests.support.fleets import raft, self_answer

LONG = FAILOVER_SECONDS


def answer(term, leader=1, **stats):
    return term, leader, stats


def complete_at(answers):
    """Return the last second of the complete tenure after the only server has given these answers, by their seconds."""
    snapshot = Snapshot(agent("s1"))
    for second, (term, leader, stats) in answers.items():
        numbers = {"nomad.leader": int(leader == 1), "raft.term": term, "raft.commit_index": second + 1}
        numbers |= {f"raft.{name}": value for name, value in stats.items()}
        reading = Reading(SELF, self_answer(1, raft(1), leader, numbers=numbers), START + second, 0.0)
        snapshot, _ = apply(snapshot, reading)
    tenure = snapshot.failover.complete
    return tenure.seen_at.since(START) if tenure else None


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        pytest.param({0: answer(2), LONG - 1: answer(2)}, None, id="new leader"),
        pytest.param({0: answer(2), LONG: answer(2), LONG + 15: answer(2)}, LONG + 15, id="old leader"),
        pytest.param({0: answer(2), LONG: answer(3)}, None, id="same server wins again"),
        pytest.param({0: answer(2, None), 15: answer(2), LONG: answer(2)}, None, id="term begins without a leader"),
        pytest.param({0: answer(2), LONG: answer(2, None)}, None, id="leader is lost"),
        pytest.param({0: answer(2), LONG: answer(2), LONG + 15: answer(3)}, LONG, id="election undoes nothing"),
        pytest.param({0: answer(2, fsm_pending=128), LONG: answer(2, fsm_pending=128)}, None, id="leader hangs"),
    ],
)
def test_only_a_leader_that_has_worked_for_longer_than_the_failover_counts(answers, expected):
    assert complete_at(answers) == expected


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        pytest.param([], 360, id="no answers"),
        pytest.param([{}], 360, id="defaults"),
        pytest.param([{"heartbeat_grace": 1, "failover_heartbeat_ttl": 30}], 360, id="short settings"),
        pytest.param([{"heartbeat_grace": 120}], 360, id="grace is not added to the failover"),
        pytest.param([{"heartbeat_grace": 3600}], 3680, id="grace is added to the TTL"),
        pytest.param([{"min_heartbeat_ttl": 600}], 1260, id="long TTL"),
        pytest.param([{}, {"failover_heartbeat_ttl": 900}, {"heartbeat_grace": 600}], 960, id="servers differ"),
    ],
)
def test_longest_wait_of_any_server_counts(settings, expected):
    servers = [AgentSelf(frozenset({Role.SERVER}), **each) for each in settings]

    assert heartbeat_timeouts_of(servers).seconds_to_notice == expected


@pytest.mark.parametrize(("grace", "client_ttl", "expected"), [(0, 15, 360), (0, 200, 460), (240, 100, 500)])
def test_grace_is_added_to_the_long_ttl_of_a_large_fleet(grace, client_ttl, expected):
    timeouts = heartbeat_timeouts_of([AgentSelf(frozenset({Role.SERVER}), heartbeat_grace=grace)])

    assert timeouts.after_death(client_ttl) == expected
