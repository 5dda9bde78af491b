"""Random histories. Each number stands for one history, as long as this file is unchanged."""

from __future__ import annotations

from random import Random
from typing import NamedTuple, get_args

from tests.simulation.actions import FAILING_ENDPOINTS, ON_SCENE
from tests.simulation.history import History, Layout, Step

MAX_STEPS = 8

WAITS = (0, 0, 1, 2, 4, 7, 12, 20, 20, 35, 50, 70)
"""Seconds after a step: within a poll, between polls, and beyond gossip's and discovery's delays."""

ONLY_FOR_CLIENTS = ("claim_to_lead",)
"""The actions whose target is a client, whatever the targets of their theme are."""


class Theme(NamedTuple):
    """Actions that belong together, such as a fault and its repair, and what they are done to."""

    actions: tuple[str, ...]
    targets: str = "servers"
    """``servers``, ``clients`` or ``all``."""


THEMES = (
    Theme(("kill", "kill", "restart"), "all"),
    Theme(("stop_if_safe", "stop_if_safe", "restart")),
    Theme(("pause", "pause", "resume"), "all"),
    Theme(("isolate", "cut_off", "unplug", "reconnect"), "all"),
    Theme(("fill_disk", "fill_disk", "fill_disk", "free_disk")),
    Theme(("add_server", "leave", "remove_peer", "decommission", "force_leave", "restart")),
    Theme(("wipe", "replace_under_name", "replace_under_address", "move")),
    Theme(("move", "move", "kill", "stop_if_safe")),
    Theme(("wipe", "replace_under_name", "replace_under_address", "move", "add_client"), "clients"),
    Theme(("drain", "isolate"), "clients"),
    Theme(("add_namesake_client", "add_namesake_client", "leave", "restart")),
    Theme(("claim_to_lead", "claim_to_lead", "fill_disk")),
    Theme(("impersonate", "kill")),
    Theme(("break_gossip", "break_gossip", "restart")),
    Theme(("seed_leads_to_other_cluster", "seed_leads_to_other_region", "seed_leads_back")),
    Theme(("add_outside_server", "add_outside_client", "widen_allow", "narrow_allow")),
    Theme(("reload", "reload_with_new_labels", "restart_exporter")),
)

ENDPOINTS = Theme((*FAILING_ENDPOINTS, *["repair_endpoints"] * 3), "all")
"""Every second history also gets a few of these steps, because a failed poll can hide a fault of any theme."""


def generate(number: int) -> History:
    """Return the history with this number.

    Each history draws on a few themes only. Faults that need each other then meet far more often than if every step
    were drawn from all actions.
    """
    random = Random(number)  # noqa: S311  # No secret.
    servers = random.choice((3, 3, 3, 3, 4, 5))
    clients = random.choice((1, 1, 2))
    themes = random.sample(THEMES, random.randint(2, 4))
    steps = [_step(random, random.choice(themes), servers, clients) for _ in range(random.randint(2, MAX_STEPS))]
    if number % 2:
        for _ in range(random.randint(1, 3)):
            steps.insert(random.randrange(len(steps)), _step(random, ENDPOINTS, servers, clients))
    return History(
        layout=random.choice(get_args(Layout)),
        servers=servers,
        clients=clients,
        has_acl=random.random() < 0.5,
        chance=random.randrange(100),
        steps=tuple(steps),
    )


def _step(random: Random, theme: Theme, servers: int, clients: int) -> Step:
    action = random.choice(theme.actions)
    wait = random.choice(WAITS)
    if action in ON_SCENE:
        return Step(action, wait=wait)
    # The server s1 is the seed in most layouts. One more server and one more client may have been added.
    server_names = ["s1", "leader", *(f"s{n}" for n in range(1, servers + 2))]
    client_names = [f"c{clients}", *(f"c{n}" for n in range(1, clients + 2))]
    names = {"servers": server_names, "clients": client_names, "all": [*server_names, "c1", "s1/client"]}
    targets = "clients" if action in ONLY_FOR_CLIENTS else theme.targets
    return Step(action, random.choice(names[targets]), wait)
