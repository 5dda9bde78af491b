"""How tasks behave, with and without a fault."""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from typing import NamedTuple

from tools.drill_nomad.histories.shapes import Role, Shape


class Behaviour(NamedTuple):
    """What the tasks with a role do. Times are in seconds from the start of the task's process."""

    role: Role
    works_after: float = 0.0
    exits_after: float = inf
    exit_code: int = 0

    def is_visible_in(self, shape: Shape) -> bool:
        """Return whether such a job has the task, and whether its tasks or a check would show the behaviour."""
        needs_check = self.works_after > 0 and self.exits_after == inf
        return self.role in (Role.APP, *shape.helpers) and (bool(shape.check) or not needs_check)


FAULTS = {
    "crash": Behaviour(Role.APP, works_after=inf, exits_after=2, exit_code=1),
    "late-crash": Behaviour(Role.APP, exits_after=40, exit_code=1),
    "exit-0": Behaviour(Role.APP, works_after=inf, exits_after=2),
    "late-exit-0": Behaviour(Role.APP, exits_after=80),
    "failing-check": Behaviour(Role.APP, works_after=inf),
    "late-health": Behaviour(Role.APP, works_after=80),
    "sidecar-crash": Behaviour(Role.SIDECAR, works_after=inf, exits_after=2, exit_code=1),
    "hanging-prestart": Behaviour(Role.PRESTART),
    "failing-prestart": Behaviour(Role.PRESTART, exits_after=1, exit_code=1),
    "failing-poststart": Behaviour(Role.POSTSTART, exits_after=1, exit_code=1),
    "hanging-poststop": Behaviour(Role.POSTSTOP),
    "failing-poststop": Behaviour(Role.POSTSTOP, exits_after=1, exit_code=1),
}


def behaviour_of(role: Role, shape: Shape, faults: Iterable[str]) -> Behaviour:
    """Return the first of the faults that concerns the role, or else the normal behaviour."""
    for fault in faults:
        if FAULTS[fault].role is role:
            return FAULTS[fault]
    if role not in (Role.APP, Role.SIDECAR):
        return Behaviour(role, exits_after=1)
    if role is Role.APP and shape.is_short:
        return Behaviour(role, exits_after=20)
    return Behaviour(role)
