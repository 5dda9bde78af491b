"""The entries of a roster, as values. ``roster.py`` builds the roster."""

from __future__ import annotations

from collections.abc import Mapping
from math import inf
from typing import NamedTuple

from nomad_exporter.nomad.agent import Address, Registration
from nomad_exporter.nomad.models import Role

SUCCESSION_SECONDS = 600.0
"""How long a new node counts as the possible replacement of an old node with the same name.

If the old node goes down within this time, the new node takes over the name. The servers may need five minutes to
notice that a node is down.
"""

LONG_AGO = -inf
"""The ``found_at`` of the agents on the first roster. They may have run for any time before the exporter started."""

RosterKey = tuple[Role, str]
"""The role of an agent, and the gossip name of a server or the node ID of a client."""


class DiscoveredAgent(NamedTuple):
    """An agent on the roster. Times are Unix times by Nomad's clock."""

    registration: Registration
    own_name: str
    """The name that the agent has given itself, without the region."""
    address: Address | None
    """The address of the agent's HTTP API; None if the agent has no usable address of its own."""
    is_alive: bool = True
    """Whether the agent seems to run, according to the servers and to the exporter's own polls."""
    is_selected: bool = True
    """False for a client that the filter leaves to another exporter. The client still reserves its name."""
    was_found_dead: bool = False
    """Whether a server had died and lost its vote before it came onto the roster, and has not returned since."""
    may_have_lost_address: bool = False
    """Whether a server is dead and has no vote, and no server answers at its address."""
    is_missing: bool = False
    """Whether the newest inventory lacks the agent."""
    name: str = ""
    """The name on the roster, which no other agent has. It is ``own_name``, with the ID appended if that is taken."""
    found_at: float = LONG_AGO
    """When the agent came onto the roster."""
    is_at_seed: bool = False
    """Whether ``address`` is that of a seed, because the agent answers only there."""

    @property
    def role(self) -> Role:
        return self.registration.role

    @property
    def key(self) -> RosterKey:
        return roster_key(self.registration)

    def is_separate_machine(self, now: float) -> bool:
        """Return whether the agent only shares ``own_name`` with another agent, and is not that agent's replacement.

        That is assumed if the agent still has its ID in its name ``SUCCESSION_SECONDS`` after it was found.
        """
        return self.name != self.own_name and now - self.found_at > SUCCESSION_SECONDS


Roster = Mapping[RosterKey, DiscoveredAgent]
"""The agents of a region that the exporter keeps track of: first the servers, then the clients, sorted by name."""


def roster_key(registration: Registration) -> RosterKey:
    """Return the key that an agent has on the roster."""
    if registration.role is Role.SERVER:
        # Gossip has one member for each name. So a new server with the name of an old server takes its place.
        return Role.SERVER, registration.name
    return Role.CLIENT, registration.id


def find_previous(before: Roster, registration: Registration) -> DiscoveredAgent | None:
    """Return the entry that an agent has on an earlier roster. A renamed server is there under its old name."""
    previous = before.get(roster_key(registration))
    if previous or registration.role is Role.CLIENT or not registration.id:
        return previous
    servers = (agent for agent in before.values() if agent.role is Role.SERVER)
    return next((server for server in servers if server.registration.id == registration.id), None)
