"""Clones: machines that run with the node ID of another machine, usually because their image has Nomad's data_dir.

The servers keep one node for each ID, with the name and the address of the machine that has registered last. To them,
a clone looks like a node that has moved. So when a node moves, discovery asks who still answers at the former address.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.discovered_agent import Roster
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.trust import Grant, Refusal
from nomad_exporter.nomad.agent import Address, advertised_address
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf, Role

MAX_ASKED = 10
"""The most former addresses that one round asks. The other addresses get their turn in later rounds."""

SUSPICION_SECONDS = 60.0
"""How long after a move the former address is asked again, if it has not answered."""

SILENCE_SECONDS = 300.0
"""How long a clone may be silent until it is forgotten. That is longer than a reboot."""


class FormerAddress(NamedTuple):
    """An address that a node has had, and at which a machine may still run with the node's ID."""

    node_id: str
    name: str
    """The name on the roster that the node had at this address."""
    address: Address
    evidence_at: Instant
    """When the clone last answered, or else when the node moved."""
    has_clone: bool = False
    """Whether a machine has answered here with the node's ID, and has advertised this address as its own."""


def find_moves(before: Roster, after: Roster, presence: Presence, now: Instant) -> Iterator[FormerAddress]:
    """Yield the former address of each selected client that has moved, unless its polls have failed there."""
    for key, old in before.items():
        new = after.get(key)
        if new is None or old.address is None or old.address == new.address:
            continue
        if old.role is Role.CLIENT and old.is_selected and old.address not in presence.unresponsive:
            yield FormerAddress(old.registration.id, old.name, old.address, now)


def check_former_addresses(
    addresses: Iterable[FormerAddress], roster: Roster, seed: SeedInfo, grant: Grant, context: RoundContext
) -> tuple[FormerAddress, ...]:
    """Ask the first of the ``addresses``, and return those that have or may have a clone, in the order to ask next.

    Stop asking after the timeout of one request, so that dead addresses hardly delay the round.
    """
    began = context.clock()
    waiting = []
    asked: list[FormerAddress | None] = []
    for former in addresses:
        client = roster.get((Role.CLIENT, former.node_id))
        if client is None or client.address in (None, former.address):
            continue
        if len(asked) < MAX_ASKED and context.clock().since(began) < context.timeout:
            asked.append(_ask(former, seed, grant, context))
        else:
            waiting.append(former)
    return *waiting, *filter(None, asked)


def _ask(former: FormerAddress, seed: SeedInfo, grant: Grant, context: RoundContext) -> FormerAddress | None:
    """Request ``self`` at a former address, and return what is then known of it. Return None if it has no clone."""
    agent = seed.admit(Role.CLIENT, former.address, grant)
    if isinstance(agent, Refusal):
        return None
    answer = context.identify(agent)
    now = context.clock()
    if isinstance(answer, Failure):
        wait = SILENCE_SECONDS if former.has_clone else SUSPICION_SECONDS
        return former if now.since(former.evidence_at) < wait else None
    if _is_answer_of_clone(answer, former):
        return former._replace(evidence_at=now, has_clone=True)
    return None


def _is_answer_of_clone(answer: AgentSelf, former: FormerAddress) -> bool:
    # A single machine with two addresses also answers at both, but it advertises only its new address.
    advertised = advertised_address(former.address.scheme, answer.http_address)
    return answer.node_id == former.node_id and advertised == former.address
