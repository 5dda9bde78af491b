"""The arithmetic of a quorum: which evidence makes a voter count, and whether enough voters remain after a stop."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import StrEnum


class EvidenceSource(StrEnum):
    """A source of evidence about the health of a voter."""

    GOSSIP = "gossip"
    """The members that healthy servers report. Gossip needs about 30 seconds to detect a failure."""
    DIRECT = "direct"
    """The exporter's own polls of the voter, if the voter is monitored. The next poll detects a failure."""
    AUTOPILOT = "autopilot"
    """The leader's autopilot health, if the exporter polls it."""


_STRENGTH = {EvidenceSource.GOSSIP: 1, EvidenceSource.AUTOPILOT: 2, EvidenceSource.DIRECT: 3}

Evidence = Mapping[EvidenceSource, bool | None]
"""What each source says about one voter: True for healthy, False for unhealthy, None if the source has no answer.

Only the sources that are expected to know the voter are keys.
"""


@dataclass(frozen=True, slots=True)
class VoterCount:
    """The numbers of voters in a Raft configuration."""

    total: int
    healthy: int
    """The voters that are proven healthy."""
    unknown: int = 0
    """The voters that are neither proven healthy nor reported unhealthy."""

    @property
    def quorum_size(self) -> int:
        """The number of voters in a majority."""
        return quorum_size(self.total)

    @property
    def margin(self) -> int:
        """The number of healthy voters that can be lost; negative if there are too few already."""
        return self.healthy - self.quorum_size


def quorum_size(voters: int) -> int:
    """Return the number of voters in a majority of ``voters``."""
    return voters // 2 + 1


def is_proven_healthy(evidence: Evidence, trust_gossip: bool = False) -> bool:
    """Return whether a voter is proven healthy.

    Every expected source must report the voter healthy, and gossip must be one of the sources. Gossip alone is enough
    only if ``trust_gossip`` is set.
    """
    has_enough_sources = trust_gossip or len(evidence) > 1
    return has_enough_sources and EvidenceSource.GOSSIP in evidence and all(evidence.values())


def is_unhealthy(evidence: Evidence) -> bool:
    """Return whether any source reports a voter unhealthy."""
    return False in evidence.values()


def count_voters(all_evidence: Collection[Evidence], trust_gossip: bool = False) -> VoterCount:
    """Count the voters of a Raft configuration, given the evidence about each voter in any order."""
    healthy = 0
    unknown = 0
    for evidence in all_evidence:
        if is_proven_healthy(evidence, trust_gossip):
            healthy += 1
        elif not is_unhealthy(evidence):
            unknown += 1
    return VoterCount(len(all_evidence), healthy, unknown)


def is_safe(healthy: int, quorum_size: int, is_healthy_voter: bool) -> bool:
    """Return whether a majority remains after a server stops.

    ``is_healthy_voter`` says whether that server is one of the ``healthy`` voters.
    """
    remaining = healthy - 1 if is_healthy_voter else healthy
    return remaining >= quorum_size


def basis(all_evidence: Collection[Evidence], trust_gossip: bool = False) -> EvidenceSource | None:
    """Return how strong the evidence for the healthy voters is, or None if no voter is healthy.

    Take the strongest source of each healthy voter, and return the weakest of these sources. Direct evidence is the
    strongest, followed by autopilot and then gossip.
    """
    strongest_sources = [
        max(evidence, key=_strength) for evidence in all_evidence if is_proven_healthy(evidence, trust_gossip)
    ]
    return min(strongest_sources, key=_strength, default=None)


def _strength(source: EvidenceSource) -> int:
    return _STRENGTH[source]
