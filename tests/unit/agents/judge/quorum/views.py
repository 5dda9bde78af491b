"""Views for the tests of Raft groups and of conflicts."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.agents.judge.quorum.view import View
from tests.support.fleets import gossip, polled_server, raft, self_answer, view_of


def healthy_view(number: int, leader: int = 1, voters: tuple[int, ...] = (1, 2, 3), **numbers: int) -> View:
    """Return the view of a healthy server; ``numbers`` override its Raft stats."""
    answer = self_answer(number, raft(*voters), leader)
    stats = {**answer.numbers, **{f"raft.{name}": value for name, value in numbers.items()}}
    return view_of(polled_server(number, replace(answer, numbers=stats), gossip(*voters)))
