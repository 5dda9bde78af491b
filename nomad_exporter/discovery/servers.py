"""The servers of a region, as values. ``server_search.py`` finds them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.nomad.agent import Address, Registration
from nomad_exporter.nomad.models import Member, Role, ServerKey


class Server(NamedTuple):
    """A server of a region."""

    member: Member
    address: Address | None
    """The address of the server's HTTP API, which may be a guess; None if no address is usable."""


@dataclass(frozen=True, slots=True)
class Servers:
    """The servers of a region."""

    by_name: Mapping[str, Server] = field(default_factory=dict)
    """The servers whose names are known, by their names in gossip."""
    voters: frozenset[ServerKey] = frozenset()
    """The voters of the Raft configuration, including the voters that gossip lacks."""

    @property
    def members(self) -> list[Member]:
        """The servers as members of gossip."""
        return [server.member for server in self.by_name.values()]

    def has_voter(self, registration: Registration) -> bool:
        """Return whether the Raft configuration has this server as a voter."""
        return not self.voters.isdisjoint(registration.server_keys)


def server_registration(member: Member) -> Registration:
    """Return what gossip reports about a server."""
    return Registration(
        Role.SERVER,
        member.id,
        member.name,
        status=member.status,
        rpc_address=member.address,
        datacenter=member.datacenter,
        version=member.build,
    )
