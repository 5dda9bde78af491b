"""Shrink a failing history to a short one that breaks the same invariant."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from tests.simulation.generate import WAITS
from tests.simulation.history import History, Step


def shrink(history: History, fails: Callable[[History], bool]) -> History:
    """Return a history that ``fails``, and of which no simpler version does."""
    tried = {history}
    while True:
        for candidate in _simpler(history):
            if candidate not in tried:
                tried.add(candidate)
                if fails(candidate):
                    history = candidate
                    break
        else:
            return history


def _simpler(history: History) -> Iterator[History]:
    """Yield histories with one simplification each, the greatest simplifications first."""
    for steps in _fewer_steps(history.steps):
        yield replace(history, steps=steps)
    yield replace(history, servers=3)
    yield replace(history, clients=max(history.clients - 1, 0))
    yield replace(history, has_acl=False)
    yield replace(history, layout="listed")
    if history.layout != "listed":
        yield replace(history, layout="server seed")
    for index, step in enumerate(history.steps):
        for wait in sorted({wait for wait in WAITS if wait < step.wait}):
            steps = (*history.steps[:index], step._replace(wait=wait), *history.steps[index + 1 :])
            yield replace(history, steps=steps)
    yield replace(history, chance=0)


def _fewer_steps(steps: tuple[Step, ...]) -> Iterator[tuple[Step, ...]]:
    for count in range(len(steps)):
        yield steps[:count]
    for index, step in enumerate(steps):
        before, after = steps[:index], steps[index + 1 :]
        yield (*before, *after)
        # The step may matter only for the time that passes after it.
        if before:
            yield (*before[:-1], before[-1]._replace(wait=before[-1].wait + step.wait), *after)
        yield (*before, Step("wait", wait=step.wait), *after)
