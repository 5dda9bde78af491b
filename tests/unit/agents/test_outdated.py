"""Outdated answers to ``self``. The tests of the ready verdict show their effect."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.outdated import is_first_answer_of_follower
from nomad_exporter.agents.snapshot import Snapshot
from tests.support.fleets import client, polled_server, raft, self_answer


def server(leader: int | None, polls: int) -> Snapshot:
    """Return server 2 after it has reported this leader in so many polls."""
    return polled_server(2, self_answer(2, raft(1, 2, 3), leader), None, polls=polls)


@pytest.mark.parametrize(
    ("snapshot", "is_first"),
    [
        pytest.param(server(leader=1, polls=1), True, id="first answer of a follower"),
        pytest.param(server(leader=1, polls=2), False, id="second answer of a follower"),
        pytest.param(server(leader=2, polls=1), False, id="leader"),
        pytest.param(server(leader=None, polls=1), False, id="server without a leader"),
        pytest.param(client(), False, id="client"),
    ],
)
def test_only_a_follower_may_still_be_catching_up_at_its_first_answer(snapshot: Snapshot, is_first: bool) -> None:
    assert is_first_answer_of_follower(snapshot) is is_first
