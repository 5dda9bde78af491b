"""Tasks that wait in simulated time."""

from __future__ import annotations

from functools import partial

import pytest

from tests.simulation.loop import Loop

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.


@pytest.fixture
def loop() -> Loop:
    return Loop(0.0, on_time=lambda _: None)


def test_task_that_waits_holds_up_no_other(loop: Loop) -> None:
    ends = []

    def work(seconds: float) -> None:
        loop.sleep(seconds)
        ends.append(loop.now)

    loop.spawn(partial(work, 4))
    loop.spawn(partial(work, 1))
    loop.run_until(10)

    assert ends == [1, 4]


def test_exception_of_a_task_leaves_the_loop(loop: Loop) -> None:
    loop.spawn(lambda: 1 / 0)

    with pytest.raises(ZeroDivisionError):
        loop.run_until(1)


def test_closing_ends_a_task_where_it_waits(loop: Loop) -> None:
    events = []

    def work() -> None:
        try:
            loop.sleep(4)
            events.append("went on")
        finally:
            events.append("ended")

    loop.spawn(work)
    loop.run_until(1)
    loop.close()
    loop.run_until(10)

    assert events == ["ended"]
