"""Renames: a server is its Raft ID, so its new name replaces its old name.

Gossip knows servers by name. After a rename, it lists the ID twice: the old name stays alive for most of a minute, and
then stays as failed or left for a day or more. A copy of a data directory also gives one ID two names. But then both
names answer, and both must stay monitored.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence

from nomad_exporter.discovery.inventory import Server, server_registration
from nomad_exporter.nomad.models import Member


def find_old_names(
    servers: Iterable[Server], known_names: Container[str], is_answering: Callable[[Server], bool]
) -> set[str]:
    """Return the gossip names that another name with the same Raft ID has replaced. Each ID keeps at least one name.

    ``known_names`` are the names that the previous round has kept. ``is_answering`` says whether a server answers under
    its own name, and is called only for servers that share their ID.
    """
    by_id: dict[str, list[Server]] = defaultdict(list)
    for server in servers:
        if server.member.id:
            by_id[server.member.id].append(server)

    old_names: set[str] = set()
    for with_same_id in by_id.values():
        if len(with_same_id) > 1:
            members = [server.member for server in with_same_id]
            answering = [server.member for server in with_same_id if is_answering(server)]
            old_names.update(_replaced_names(members, answering, known_names))
    return old_names


def _replaced_names(
    members: Sequence[Member], answering: Container[Member], known_names: Container[str]
) -> Iterator[str]:
    """Yield the old names among ``members``, which all have the same ID."""

    def claim_to_id(member: Member) -> tuple[bool, bool, bool, bool]:
        # If the server dies after its rename, neither name is alive. The old name must not return then.
        return member in answering, not _is_given_up(member), member.name in known_names, member.status != "left"

    owner = max(members, key=claim_to_id)
    for member in members:
        if member in answering or claim_to_id(member) == claim_to_id(owner):
            continue
        # A member that is alive at another address may be a second machine, which only the exporter does not reach.
        if _is_given_up(member) or member.address == owner.address:
            yield member.name


def _is_given_up(member: Member) -> bool:
    return server_registration(member).is_given_up
