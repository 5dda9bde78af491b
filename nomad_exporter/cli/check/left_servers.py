"""Finds the servers that ``--agent`` names although they have left or failed, and are not known to be missing.

Autopilot removes a server that has died or is cut off. A running exporter remembers such a server. A check has no
memory, so unless the region lacks just that server, its discovery takes it for one that was removed on purpose.
"""

from __future__ import annotations

from collections.abc import Iterator, Set
from dataclasses import replace

from nomad_exporter.discovery.cluster import Discovery, Region, with_admissions
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.inventory import server_registration


def with_left_servers(discovery: Discovery, names: Set[str]) -> Discovery:
    """Return the discovery with each removed server that has one of the ``names``, with or without its region."""
    regions = {}
    for region_name, region in discovery.regions.items():
        named = {
            server.key: server
            for server in _left_servers(region, region_name)
            if server.name in names or server.registration.name in names
        }
        # A roster must have its servers before its clients.
        regions[region_name] = replace(region, roster={**named, **region.roster})
    return with_admissions(replace(discovery, regions=regions), discovery)


def _left_servers(region: Region, region_name: str) -> Iterator[DiscoveredAgent]:
    """Yield the removed servers, unless an agent on the roster has taken over the name or the address."""
    taken_names = {agent.own_name for agent in region.roster.values()}
    taken_addresses = {agent.address for agent in region.roster.values()}
    servers = region.inventory.servers
    for member, address in servers.by_name.values():
        name = member.name.removesuffix(f".{region_name}")
        if servers.is_removed(member) and name not in taken_names and address not in taken_addresses:
            yield DiscoveredAgent(server_registration(member), name, address, is_alive=False, name=name)
