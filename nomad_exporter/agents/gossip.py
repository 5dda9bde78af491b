"""What the members of gossip say about the servers of one region. Discovery and the quorum both rely on this."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from nomad_exporter.nomad.agent import Agent, name_in_region
from nomad_exporter.nomad.models import Member


def expected_servers(members: Iterable[Member]) -> int:
    """Return the highest ``bootstrap_expect`` of the alive members, or 0 if none of them has that setting.

    Nomad needs the setting only at the first start, so the old servers of a grown cluster often keep a lower number.
    """
    return max((member.bootstrap_expect or 0 for member in members if member.status == "alive"), default=0)


def without_old_names(members: Sequence[Member]) -> list[Member]:
    """Return the members, except those that are not alive while their Raft ID is alive under another name."""
    alive_ids = _alive_ids(members)
    return [member for member in members if member.status == "alive" or member.id not in alive_ids]


def guess_member(agent: Agent, members: Iterable[Member]) -> Member | None:
    """Return the one of the ``members`` that has the name of an agent, or else the only member on that agent's host.

    This is for an agent that has never told its ID. Names and hosts get reused, so the guess must not vouch for it.
    """
    candidates = {member.name: member for member in members if agent.region in ("", member.region)}.values()
    named = [each for each in candidates if has_name_of(agent, each)]
    on_host = [each for each in candidates if each.address.rpartition(":")[0].strip("[]") == agent.address.host]
    # Servers of several regions can share a name.
    matches = [each for each in named if each in on_host] or named or on_host
    return matches[0] if len(matches) == 1 else None


def has_name_of(agent: Agent, member: Member) -> bool:
    """Return whether an agent has the name of a member, with or without the member's region."""
    return member.name in (agent.name, name_in_region(agent.name, member.region))


def find_duplicates(members: Sequence[Member]) -> set[Member]:
    """Return each alive member that Nomad confuses with another member, together with that other member.

    Every minute, the leader removes from Raft whichever server has the ID or the address of a member that has left.
    """
    return {*_with_shared_id(members), *_with_reused_address(members)}


def _with_reused_address(members: Sequence[Member]) -> list[Member]:
    alive = [member for member in members if member.status == "alive"]
    left = [member for member in members if member.status == "left"]
    reused = {member.address for member in alive} & {member.address for member in left}
    return [member for member in (*alive, *left) if member.address and member.address in reused]


def _with_shared_id(members: Sequence[Member]) -> list[Member]:
    # The status of the second name does not matter, because autopilot soon makes that name leave.
    alive_ids = _alive_ids(members)
    counts = Counter(member.id for member in members)
    return [member for member in members if member.id in alive_ids and counts[member.id] > 1]


def _alive_ids(members: Iterable[Member]) -> set[str]:
    return {member.id for member in members if member.id and member.status == "alive"}
