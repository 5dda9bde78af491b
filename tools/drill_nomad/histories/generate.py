"""Draw the shape and the steps of a history from its number."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import NamedTuple

from tools.drill_nomad.agents import Version
from tools.drill_nomad.histories.faults import FAULTS
from tools.drill_nomad.histories.shapes import (
    DRAINED_CLIENT,
    MOVED_CLIENT,
    RESCHEDULES,
    RESTARTS,
    STEADY_CLIENTS,
    TAGGED_CLIENT,
    Role,
    Shape,
)

_KINDS = {"service": 45, "system": 35, "batch": 15, "periodic": 5}
_PAUSES = (3, 15, 30, 50, 80)
_SYSTEM_DEPLOYMENTS_SINCE = (1, 11)


class Step(NamedTuple):
    """A pause in seconds, and then one of the ``ACTIONS`` with its arguments."""

    pause: int
    command: str


class History(NamedTuple):
    """A job, and what happens to it."""

    number: int
    shape: Shape
    steps: tuple[Step, ...]

    @property
    def job(self) -> str:
        """The ID of the job."""
        return f"history-{self.number}"


def generate(number: int, version: Version) -> History:
    """Return the history with this number, without the features that this version of Nomad lacks."""
    random = Random(number)  # noqa: S311  # A history must be repeatable.
    shape = _shape(random)
    steps = [Step(0, "submit")]
    if random.random() < 0.15:
        steps.insert(0, Step(0, f"break {_fault(random, shape)}"))
    for _ in range(random.randint(1, 3)):
        episode = random.choice((_episode, _routine_episode))(random, shape)
        steps.extend(Step(random.choice(_PAUSES), command) for command in episode)
    if random.random() < 0.6:
        steps.append(Step(random.choice((30, 80)), "repair"))
        steps.extend(random.choice(([], [], [Step(15, "update"), Step(20, "promote")], [Step(15, "reschedule")])))
    if shape.kind == "system" and version < _SYSTEM_DEPLOYMENTS_SINCE:
        shape = replace(shape, canaries=0, has_auto_promote=False)
    return History(number, shape, tuple(steps))


def _shape(random: Random) -> Shape:
    [kind] = random.choices(list(_KINDS), list(_KINDS.values()))
    home, neighbour = random.sample(STEADY_CLIENTS, 2)
    choices = [(), (neighbour,), (DRAINED_CLIENT,), (MOVED_CLIENT,), (TAGGED_CLIENT,)]
    [others] = random.choices(choices, [20, 25, 15, 20, 20])
    shape = Shape(
        kind,
        (home, *others),
        has_second_group=random.random() < 0.1,
        helpers=tuple(role for role in Role if role is not Role.APP and random.random() < 0.17),
        restart=random.choice(["default", *RESTARTS]),
    )
    if kind != "system":
        shape = replace(shape, count=random.choice((1, 1, 1, 2, 2, 3)), reschedule=random.choice(list(RESCHEDULES)))
    if not shape.is_lasting:
        is_short = kind == "periodic" or random.random() < 0.35
        return replace(shape, is_short=is_short, can_overlap=kind == "batch" or random.random() < 0.5)
    check = random.choice(("", "group", "task"))
    max_parallel = random.choice((0, 1, 1, 1, 1, 3))
    has_canary = max_parallel > 0 and random.random() < 0.35
    canaries = 50 if kind == "system" else 1  # A system job counts its canaries in percent of the clients.
    return replace(
        shape,
        check=check,
        has_check_restart=bool(check) and random.random() < 0.15,
        has_template=random.random() < 0.25,
        shutdown_delay=random.choice((0, 0, 0, 0, 10, 70)),
        healthy_deadline=random.choice((30, 60, 300)),
        health_check=random.choice(("checks", "checks", "checks", "task_states")),
        max_parallel=max_parallel,
        canaries=canaries if has_canary else 0,
        has_auto_promote=has_canary and random.random() < 0.3,
        has_auto_revert=random.random() < 0.3,
    )


def _fault(random: Random, shape: Shape) -> str:
    visible = [name for name, fault in FAULTS.items() if fault.is_visible_in(shape)]
    # Every job can have the faults in which its main task exits, so these would crowd out the others.
    weights = [1 if FAULTS[name].is_visible_in(Shape(shape.kind)) else 3 for name in visible]
    return random.choices(visible, weights)[0]


def _episode(random: Random, shape: Shape) -> list[str]:
    """Return a few commands that belong together."""
    fault = _fault(random, shape)
    episodes = [
        ["update"],
        [f"update {fault}"],
        [f"update {fault}", "revert"],
        [f"break {fault}"],
        [f"break {fault}", "repair"],
        ["stop", "start"],
        [random.choice(("stop", "update-in-place", "update-too-large"))],
    ]
    if shape.kind != "periodic":
        disturbance = random.choice(("restart", "stop-allocation"))
        episodes += [[disturbance], [f"break {fault}", disturbance], [f"break-one {fault}"]]
    if shape.kind != "system":
        episodes.append([f"scale {random.randint(0, 3)}"])
    if shape.is_lasting and shape.max_parallel:
        episodes.append([f"update {fault}", random.choice(("fail", "fail", "pause"))])
    if shape.canaries:
        episodes += [["update", "promote"], ["update", "fail"], ["update", f"break {fault}", "promote"]]
    if shape.has_template:
        episodes += [["change-template"], [f"break {fault}", *["change-template"] * 4]] * 2
    return random.choice(episodes)


def _routine_episode(random: Random, shape: Shape) -> list[str]:
    """Return a change of the job or of a client, most often after a fault that leaves old records behind."""
    fault = _fault(random, shape)
    faults = [
        [],
        [f"update {fault}"],
        [f"update {fault}", "fail"],
        [f"break-one {fault}"],
        ["stop-allocation"],
        ["update-too-large"],
        ["allow-no-client"],
    ]
    changes = [
        ["update"],
        ["rename-group"],
        ["add-group", "remove-group"],
        ["add-group", "scale 0"],
        ["allow-one-client"],
        ["allow-one-client", "allow-all-clients"],
        ["scale 0", "scale 1"],
        ["revert"],
        ["stop", "start"],
    ]
    if TAGGED_CLIENT in shape.clients:
        changes += [["make-client-unfit", then] for then in ("stop-allocation", "make-client-fit", "update")] * 3
    return random.choice(faults) + random.choice(changes)
