"""Random histories about jobs. Each number stands for one history, as long as this file is unchanged."""

from __future__ import annotations

from random import Random

from tests.simulation.agreement.actions import ON_CLIENT
from tests.simulation.history import History, Step

MAX_STEPS = 10

CLIENTS = ("c1", "c2")

WAITS = (0, 2, 7, 20, 35, 70, 70, 130, 330)
"""Seconds after a step: between two reads, beyond two reads, and beyond the exporter's patience with a start."""

THEMES = (
    ("crash-one", "crash-loop", "leak-memory", "fail-checks", "fail-one-check", "heal"),
    ("crash-sidecar", "miss-variable", "heal", "scale-to-zero", "stop", "purge", "repair"),
    ("deploy", "deploy-unhealthy", "deploy-and-revert", "deploy-too-big", "hang-prestart", "heal"),
    ("deploy-canary", "promote", "deploy-crashing-canary"),
    ("scale-to-one", "crash-all", "fix-with-canary", "promote-fix"),
    ("fail-on-node", "loop-on-nodes", "heal", "drain"),
    ("fail-runs", "hang-run", "loop-runs", "miss-launches", "disable-schedule", "heal", "repair"),
    ("fail-batch", "hang-batch", "drain", "repair"),
    ("dispatch", "dispatch-failing", "dispatch-hanging", "drain"),
    ("drain", "kill", "bring-back"),
    ("save-snapshot", "restore-snapshot", "restore-snapshot"),
    ("pause-scheduler", "resume-scheduler"),
    ("collect-garbage", "collect-garbage", "recount"),
)
"""Actions that belong together, such as the faults of one job."""


def generate(number: int) -> History:
    """Return the history with this number, which draws on a few themes."""
    random = Random(number)  # noqa: S311  # No secret.
    actions = [action for theme in random.sample(THEMES, random.randint(2, 4)) for action in theme]
    steps = [_step(random, random.choice(actions)) for _ in range(random.randint(3, MAX_STEPS))]
    return History(clients=len(CLIENTS), chance=random.randrange(100), steps=tuple(steps))


def _step(random: Random, action: str) -> Step:
    target = random.choice(CLIENTS) if action in ON_CLIENT else ""
    return Step(action, target, random.choice(WAITS))
