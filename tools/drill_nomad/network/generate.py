"""Derive a round from its number. A round names servers by their roles, because Nomad elects the leader by chance."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import NamedTuple

from tools.drill_nomad.network.assertions import OUTAGE_SECONDS
from tools.drill_nomad.network.faults import FAULTS, OUTAGES, PARTIAL_FAULTS, Block, Fault, Group

Role = int
"""The place of a server before the first fault: 0 for the leader, and from 1 on for the followers."""

LEADER: Role = 0

ROUNDS_PER_OUTAGE = 10
"""Among so many rounds in a row, one round has no writes for more than five minutes."""

_PAUSES = (0, 0, 5, 25)

_LAST_PAUSES = (20, 20, 35, 70, 130)
"""A verdict may need 17 seconds to follow a fault. A critical problem is confirmed after up to 105 seconds."""


class Step(NamedTuple):
    """A fault, the servers that it hits, and the seconds until the next step. The fault stays until the repair."""

    fault: Fault
    roles: Sequence[Role]
    seconds: float

    def blocks(self, servers: Sequence[str]) -> list[Block]:
        """Return the blocks of the fault. ``servers`` has the name for each role."""
        hit = [servers[role] for role in self.roles]
        return self.fault.blocks(hit, [server for server in servers if server not in hit])

    def __str__(self) -> str:
        names = ("leader" if role == LEADER else f"follower-{role}" for role in self.roles)
        return f"{self.fault.name}({', '.join(names)}) {self.seconds:g}s"


class Round(NamedTuple):
    """What happens to one new cluster: faults, the stop of a server if the exporter allows it, and the repair."""

    number: int
    size: int
    """The number of servers."""
    discovery_seed: Role
    steps: Sequence[Step]
    stop_order: Sequence[Role]
    """The order in which the drill asks whether it may stop a server."""

    def __str__(self) -> str:
        return f"round {self.number}, {self.size} servers: {', '.join(map(str, self.steps))}"


def generate(number: int) -> Round:
    """Return the round with this number, which is always the same."""
    random = Random(number)  # noqa: S311  # A round must be repeatable.
    size = random.choice((3, 5))

    def step(fault: Fault, pauses: Sequence[float]) -> Step:
        return Step(fault, _choose_roles(random, fault.group, size), random.choice(pauses))

    if number % ROUNDS_PER_OUTAGE == 0:
        last = step(random.choice(OUTAGES), [OUTAGE_SECONDS + 20])
    else:
        last = step(random.choice(FAULTS), _LAST_PAUSES)
    # An outage can only be the last fault, because it would hide every later fault.
    others = [fault for fault in PARTIAL_FAULTS if fault is not last.fault]
    earlier = random.sample(others, random.choice((0, 0, 1, 1, 2)))
    steps = [*(step(fault, _PAUSES) for fault in earlier), last]
    discovery_seed = random.randrange(size)
    stop_order = random.sample(range(size), size)
    if random.random() < 0.5:
        stop_order.sort()  # The leader comes first, because only its stop demands an election.
    return Round(number, size, discovery_seed, steps, stop_order)


def _choose_roles(random: Random, group: Group, size: int) -> list[Role]:
    roles = random.sample(range(size), size)
    return {
        Group.ONE: roles[:1],
        Group.TWO: roles[:2],
        Group.LEADER: [LEADER],
        Group.FOLLOWERS: [role for role in roles if role != LEADER],
        Group.MINORITY: roles[: size // 2],
        Group.MAJORITY: roles[: random.randrange(size // 2 + 1, size)],
        Group.ALL: roles,
    }[group]
