"""The messages of quorum verdicts."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.quorum.texts import describe_visible_voters, describe_voters
from tests.support.fleets import gossip, judge_fleet, polled_server, raft, self_answer


@pytest.mark.parametrize("describe", [describe_voters, describe_visible_voters])
@pytest.mark.parametrize(("expected", "is_mentioned"), [(1, False), (3, False), (4, True)])
def test_expected_number_of_voters_is_mentioned_only_if_voters_are_missing(
    describe: Callable[[QuorumState], str], expected: int, is_mentioned: bool
) -> None:
    fleet = {"s1": polled_server(1, self_answer(1, raft(1, 2, 3), bootstrap_expect=expected), gossip(1, 2, 3))}
    state = judge_fleet(fleet)["s1"].quorum_state
    assert state

    message = describe(state)

    assert ("expect" in message) is is_mentioned
    assert ("4" in message) is is_mentioned
