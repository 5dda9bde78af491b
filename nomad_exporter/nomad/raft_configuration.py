"""Parses the Raft configuration, which a server reports as one text among its stats."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import islice

from nomad_exporter.nomad.models import SUFFRAGES, RaftServer

RAFT_SERVERS_LIMIT = 100
"""Maximum number of servers in a valid Raft configuration. A real region has at most about seven."""

_SERVER = re.compile(r"\{Suffrage:([^\s{}]+) ID:([^{}]*?) Address:([^\s{}]*)\}")


def parse_configuration(text: str) -> tuple[RaftServer, ...] | None:
    """Return the servers in a text such as ``[{Suffrage:Voter ID:a1 Address:10.0.0.1:4647}]``.

    Return None if any part of the text is invalid.
    """
    # One server beyond the limit is enough to reject the text.
    matches = list(islice(_SERVER.finditer(text), RAFT_SERVERS_LIMIT + 1))
    matched_text = " ".join(match.group() for match in matches)
    if text != f"[{matched_text}]":
        return None
    servers = tuple(RaftServer(*match.groups()) for match in matches)
    if not _is_possible(servers):
        return None
    return servers


def parse_peers(text: str) -> tuple[RaftServer, ...] | None:
    """Return the servers in the list of addresses that Nomad reported before 0.5.5, or None if the list is invalid.

    All of these servers are voters.
    """
    addresses = text.split(",", RAFT_SERVERS_LIMIT)
    servers = tuple(RaftServer("Voter", id=address, address=address) for address in addresses)
    if not _is_possible(servers):
        return None
    return servers


def _is_possible(servers: Sequence[RaftServer]) -> bool:
    """Return whether a real Raft configuration can have these servers."""
    if len(servers) > RAFT_SERVERS_LIMIT:
        return False
    # Raft itself rejects empty and duplicate IDs and addresses. A verdict must not count one server several times.
    ids = {server.id for server in servers}
    addresses = {server.address for server in servers}
    if "" in ids or "" in addresses:
        return False
    if len(ids) < len(servers) or len(addresses) < len(servers):
        return False
    return all(server.suffrage in SUFFRAGES for server in servers)
