"""Random histories about alerts. Each number stands for one history, as long as this file is unchanged."""

from __future__ import annotations

from random import Random
from typing import get_args

from tests.simulation.history import History, PagingLayout, Step
from tests.simulation.paging.actions import ON_SERVER

MAX_STEPS = 6

WAITS = (0, 20, 70, 130, 250, 400, 400, 700)
"""Seconds after a step: between two scrapes, and beyond the waits of the critical alerts."""

LONG_WAIT = 200 * 60
"""Longer than the three hours for which an alert is held."""

LONG_EVERY = 10
"""Each history whose number is a multiple of this has an outage, a change and then the ``LONG_WAIT``."""

OUTAGES = ("kill_majority", "lose_most_machines", "kill_all", "split_network", "reboot_without_nomad")

CHANGES = (
    *("restart_exporters", "recreate_pods", "roll_pods", "upgrade"),
    *("rename_cluster", "rename_cluster_in_place", "rename_agents", "add_cluster"),
)

THEMES = (
    (*OUTAGES, "repair_servers", "repair_servers"),
    ("kill", "kill", "lose_machine", "lose_machine", "start"),
    ("break_address", "correct_address"),
    ("lose_exporters", "crash_exporters", "add_cluster", "bring_exporters_back"),
    ("drop_metrics", "keep_metrics"),
    ("crash_job", "crash_job", "repair_job"),
)
"""Faults with their repairs."""


def generate(number: int) -> History:
    """Return the history with this number, which mixes the ``CHANGES`` with up to three themes."""
    random = Random(number)  # noqa: S311  # No secret.
    themes = [CHANGES, *random.choices(THEMES, weights=(6, 3, 1, 3, 1, 1), k=random.randint(0, 3))]
    steps = [_step(random, random.choice(random.choice(themes))) for _ in range(random.randint(2, MAX_STEPS))]
    if number % LONG_EVERY == 0:
        outage = _step(random, random.choice(OUTAGES))
        steps[1:] = [outage, Step(random.choice(CHANGES), wait=LONG_WAIT)]
    return History(
        layout=random.choice(get_args(PagingLayout)),
        servers=random.choice((3, 3, 3, 5)),
        clients=random.choice((0, 1, 1)),
        chance=random.randrange(100),
        steps=tuple(steps),
    )


def _step(random: Random, action: str) -> Step:
    target = random.choice(("s1", "s2", "s3")) if action in ON_SERVER else ""
    return Step(action, target, random.choice(WAITS))
