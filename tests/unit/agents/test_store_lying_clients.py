"""The store compares a follower's log with its leader's. A client that claims to be this leader must change nothing."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from tests.support.answers import HEALTHY, START, agent, health
from tests.support.fleets import THRESHOLDS, gossip, raft, self_answer

S1 = agent("s1")
S2 = agent("s2")
S3 = agent("s3")

every_kind_of_client = pytest.mark.parametrize(
    "settings",
    [{"roles": frozenset({Role.CLIENT})}, {"tls": Tls(server_name="client.global.nomad")}],
    ids=["role of a client", "certificate of a client"],
)


def poll(store: Store[None], polled: Agent, *, claims_to_be: int, index: int, at: float) -> None:
    """Record that an agent answers as a healthy server with the newest entry ``index``. Server 1 is the leader."""
    honest = self_answer(claims_to_be, raft(1, 2, 3))
    indexes = dict.fromkeys(("raft.last_log_index", "raft.commit_index", "raft.applied_index"), index)
    answers = {
        HEALTH: health({Role.SERVER: HEALTHY}),
        MEMBERS: gossip(1, 2, 3),
        SELF: replace(honest, numbers={**honest.numbers, **indexes}),
    }
    for source, answer in answers.items():
        store.record(polled, Reading(source, answer, START + at, 0.0))


def safe_to_stop(store: Store[None], agents: Sequence[Agent], at: float) -> set[str]:
    """Return the names of those ``agents`` that may be stopped."""
    fleet = [entry.snapshot for entry in store.entries()]
    selected = [snapshot for snapshot in fleet if snapshot.agent in agents]
    judged_agents = judge_agents(selected, fleet, START + at, THRESHOLDS)
    return {judged.snapshot.agent.name for judged in judged_agents if judged.verdicts[Question.QUORUM].ok}


@every_kind_of_client
def test_clients_that_claim_to_lead_hide_no_voter_that_stores_nothing(settings: dict[str, Any]) -> None:
    # The order of the agents that claim to lead is arbitrary. Among so many, a liar comes before the real leader.
    liars = [replace(agent(f"c{number}"), **settings) for number in range(100)]
    store: Store[None] = Store([*liars, S1, S2, S3], lambda *_: None)
    for at, index in ((0.0, 2), (15.0, 8), (30.0, 8)):
        for liar in liars:
            poll(store, liar, claims_to_be=1, index=1, at=at)
        poll(store, S1, claims_to_be=1, index=index, at=at)
        poll(store, S2, claims_to_be=2, index=index, at=at + 5)
        poll(store, S3, claims_to_be=3, index=2, at=at + 5)

    assert safe_to_stop(store, [S1, S2, S3], at=35.0) == {"s3"}


@every_kind_of_client
def test_client_does_not_stand_in_for_a_leader_that_is_not_monitored(settings: dict[str, Any]) -> None:
    liar = replace(agent("c1"), **settings)
    store: Store[None] = Store([liar, S2, S3], lambda *_: None)
    for at in (0.0, 15.0, 30.0):
        poll(store, liar, claims_to_be=1, index=1000, at=at)
        poll(store, S2, claims_to_be=2, index=8, at=at + 5)
        poll(store, S3, claims_to_be=3, index=8, at=at + 5)

    assert store.find_behind(liar) == []
    assert store.find_behind(S2) == []
    assert store.get("s2").snapshot.replication.keeps_up
