"""The parts with which an exporter runs in simulated time."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, cast

from nomad_exporter.app.runtime import Runtime
from tests.simulation.loop import Loop
from tests.simulation.schedule import SimulatedChore, SimulatedSchedule, SimulatedWorkers


def runtime_on(loop: Loop, transport: Callable[..., object], chance: int = 0) -> Runtime:
    """Return a runtime whose clock, schedule and chores use ``loop``.

    ``chance`` is the seed that decides the order of the polls.
    """
    # The parts have the methods of the real ones, but do not inherit from them.
    return cast(Any, Runtime)(
        clock=loop.clock,
        transport=transport,
        schedule=partial(SimulatedSchedule, loop, chance),
        workers=SimulatedWorkers,
        chore=partial(SimulatedChore, loop),
    )
