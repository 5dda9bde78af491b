"""Raft groups: which views belong together, and which view of a group to believe."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.nomad.stats import Number

RaftGroup = tuple[View, ...]
"""The views of the monitored servers that replicate one Raft log."""

MAX_CONFIGURATIONS = 4
"""How many different sets of voters healthy servers may report at a time. A change of voters explains two or three."""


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
