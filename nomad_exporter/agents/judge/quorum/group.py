"""Raft groups: which views belong together, which view to believe, and whether enough voters remain after a stop."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.nomad.stats import Number

RaftGroup = tuple[View, ...]
"""The views of the monitored servers that replicate one Raft log."""

MAX_CONFIGURATIONS = 4
"""How many different sets of voters healthy servers may report at a time. A change of voters explains two or three."""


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


def find_raft_groups(views: Iterable[View]) -> list[RaftGroup]:
    """Divide views into Raft groups.

    Two views belong to one group if they have the same cluster name and region, and their Raft configurations share a
    voter. Views with different cluster names are never joined, whatever they report.
    """
    by_region: dict[tuple[str, str], list[View]] = defaultdict(list)
    for view in views:
        by_region[view.cluster, view.agent_self.region].append(view)
    # The name of a region does not identify a Raft group, because most regions are named "global".
    groups = []
    for views_of_region in by_region.values():
        groups.extend(_group_by_shared_voters(views_of_region))
    return groups


def _group_by_shared_voters(views: Sequence[View]) -> list[RaftGroup]:
    """Return the connected components of the graph in which a shared voter connects two views."""
    views_by_voter: dict[str, list[View]] = defaultdict(list)
    for view in views:
        for voter in view.voters:
            views_by_voter[voter.id].append(view)
    groups = []
    grouped_agents = set()
    for first in views:
        group = []
        pending = [first]
        while pending:
            view = pending.pop()
            if view.agent in grouped_agents:
                continue
            grouped_agents.add(view.agent)
            group.append(view)
            for voter in view.voters:
                pending.extend(views_by_voter.pop(voter.id, ()))
        if group:
            groups.append(tuple(group))
    return groups


def credible_views(group: RaftGroup) -> Sequence[View]:
    """Return the views of the servers that are voters of their own Raft configuration, or all views if none is.

    Other views are not believed, because any agent can report a configuration, even a client that poses as a server.
    """
    # If the servers of a cluster of one or two restart at new addresses, their Raft configuration keeps the old
    # addresses. Then no server finds itself among the voters.
    return [view for view in group if view.is_voter] or group


def authoritative_view(group: RaftGroup) -> View | None:
    """Return the credible view that is most likely to be right, or None if the group is empty."""
    return max(credible_views(group), key=_authority, default=None)


def other_views(group: RaftGroup, authoritative: View) -> list[View]:
    """Return the best view for each set of voters that a healthy server reports, except for the authoritative set.

    After a change of the voters, some servers still report the earlier voters until their next poll.
    """
    candidates = [view for view in credible_views(group) if view.is_healthy and view.is_fresh and view.voters]
    # The views are sorted by rising authority, so the best view of each set of voters is stored last.
    best_views = {view.voter_keys: view for view in sorted(candidates, key=_authority)}
    best_views.pop(authoritative.voter_keys, None)
    return list(best_views.values())


def _authority(view: View) -> tuple[bool, bool, Number, bool, Number, Number, str]:
    """Return the sort key by which the view that is most likely to be right is the greatest."""
    numbers = view.agent_self.numbers
    return (
        view.is_fresh,
        view.is_healthy,  # Precedes the term, because an isolated server may have increased its term alone.
        view.term,  # Precedes leadership, because the leader of an older term has been replaced.
        view.agent_self.is_leader,
        numbers.get("raft.latest_configuration_index", 0),
        numbers.get("raft.commit_index", 0),
        view.agent,  # Makes the result independent of the order of the views.
    )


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
