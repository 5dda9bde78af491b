"""How histories are generated, shrunk and printed."""

from __future__ import annotations

import pytest

from tests.simulation.actions import ON_AGENT, ON_SCENE
from tests.simulation.generate import ENDPOINTS, THEMES, generate
from tests.simulation.history import History, Step
from tests.simulation.shrink import shrink
from tools import simulate

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.


def test_every_action_is_generated() -> None:
    generated = {action for theme in (*THEMES, ENDPOINTS) for action in theme.actions}

    assert generated | {"wait"} == ON_AGENT.keys() | ON_SCENE.keys()


@pytest.mark.parametrize("number", range(5))
def test_printed_history_can_be_pasted(number: int) -> None:
    history = generate(number)

    assert eval(str(history), {"History": History, "Step": Step}) == history  # noqa: S307  # Our own text.


def test_shrinking_keeps_only_what_the_failure_needs() -> None:
    steps = (Step("pause", "s1", 7), Step("kill", "s2", 70), Step("reload", wait=4))
    history = History(layout="two seeds", servers=5, clients=2, has_acl=True, chance=9, steps=steps)

    def fails(candidate: History) -> bool:
        return candidate.layout != "listed" and any(
            step.action == "kill" and step.wait > 10 for step in candidate.steps
        )

    assert shrink(history, fails) == History(layout="server seed", steps=(Step("kill", "s2", 12),))


@pytest.mark.ci
@pytest.mark.slow
def test_same_history_has_the_same_log(capsys: pytest.CaptureFixture[str]) -> None:
    history = History(layout="balancer seed", clients=1, steps=(Step("pause", "leader", 12), Step("move", "c1", 4)))
    simulate.narrate(history)
    first = capsys.readouterr().out
    simulate.narrate(history)

    assert "agent not ready" in first
    assert capsys.readouterr().out == first


@pytest.mark.ci
@pytest.mark.slow
def test_search_ends_with_a_summary(capsys: pytest.CaptureFixture[str]) -> None:
    assert simulate.search(first=0, minutes=0.0001, max_failures=1) == 0
    assert capsys.readouterr().out.startswith("1 histories (0 to 0), ")
