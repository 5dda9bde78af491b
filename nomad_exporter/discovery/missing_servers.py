"""Missing servers: which of the dead servers in gossip a region still needs.

Gossip lists a server that has died just like a server that was replaced, and forgets both after a day or three. So only
a count tells them apart: a region is *short* while fewer servers are alive than its ``bootstrap_expect``.

A server that dies while the exporter watches is missing until the region is no longer short. Of the servers that were
dead before, no more are missing than the region lacks. If there are more of these, they are only *candidates*.
"""

from __future__ import annotations

from collections.abc import Set
from dataclasses import replace

from nomad_exporter.discovery.inventory import Server, Servers, server_registration
from nomad_exporter.nomad.models import Member


def with_missing_servers(found: Servers, previous: Servers, listed: Set[str] = frozenset()) -> Servers:
    """Return the servers that were ``found``, with each dead server as replaced, as a candidate, or else as missing.

    A server that was replaced in the ``previous`` round stays replaced when another server dies.
    ``listed`` has the gossip names of the servers that the configuration lists, and so expects.
    """
    dead = {member.name for member in found.members if member.is_given_up}
    without_vote = [member for member in found.members if found.has_lost_vote(member)]
    replaced = previous.replaced & dead
    if not found.is_short:
        left = {member.name for member in found.members if member.status == "left"}
        return replace(found, replaced=replaced | left | {member.name for member in without_vote})

    replaced |= {member.name for member in without_vote if _has_successor(member, found)}
    expected = _expected_servers(previous).keys() | listed
    candidates = frozenset(member.name for member in without_vote) - replaced - expected
    servers = _with_forgotten_servers(replace(found, replaced=replaced, candidates=candidates), previous)

    vacancies = _count_vacancies(servers)
    if vacancies <= 0:
        return replace(servers, replaced=replaced | candidates, candidates=frozenset())
    if len(candidates) <= vacancies:
        return replace(servers, candidates=frozenset())
    return servers


def _count_vacancies(servers: Servers) -> int:
    """Return how many of the servers that a region lacks are neither known by name, nor voters that gossip lacks."""
    keys = {key for member in servers.members for key in server_registration(member).server_keys}
    return servers.unnamed_count - len(servers.voters - keys)


def _has_successor(member: Member, servers: Servers) -> bool:
    """Return whether an alive server has the address of a dead member."""
    return bool(member.address) and any(alive.address == member.address for alive in servers.alive_members)


def _expected_servers(servers: Servers) -> dict[str, Server]:
    """Return the servers that are alive or missing, by name."""
    known = {**servers.absent_voters, **servers.by_name}
    return {name: server for name, server in known.items() if not servers.is_removed(server.member)}


def _with_forgotten_servers(servers: Servers, previous: Servers) -> Servers:
    """Return the servers, with those that gossip has forgotten since the ``previous`` round, if the region lacks them.

    Gossip also forgets a dead server when it is pruned, and when all other servers have restarted.
    """
    ids = {member.id for member in servers.members if member.id}
    absent_voters = {}
    by_name = dict(servers.by_name)
    for name, server in _expected_servers(previous).items():
        member = server.member
        if name in servers.by_name or member.id in ids or _has_successor(member, servers):
            continue
        if not servers.voters or servers.has_voter(server_registration(member)):
            absent_voters[name] = server  # It may run, because one agent's silence about a voter proves nothing.
        elif _count_vacancies(servers) > 0:
            by_name[name] = server._replace(member=replace(member, status="left"))
    return replace(servers, by_name=by_name, absent_voters=absent_voters)
