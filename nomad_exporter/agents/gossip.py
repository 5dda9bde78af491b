"""What the members of gossip say about the servers of one region. Discovery and the quorum both rely on this."""

from __future__ import annotations

from collections.abc import Iterable

from nomad_exporter.nomad.models import Member


def expected_servers(members: Iterable[Member]) -> int:
    """Return the highest ``bootstrap_expect`` of the alive members, or 0 if none of them has that setting.

    Nomad needs the setting only at the first start, so the old servers of a grown cluster often keep a lower number.
    """
    return max((member.bootstrap_expect or 0 for member in members if member.status == "alive"), default=0)
