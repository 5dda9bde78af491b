"""Raft groups: which views belong together, and which view to believe."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from nomad_exporter.verdicts.quorum.view import View

RaftGroup = tuple[View, ...]
"""The views of the monitored servers of one cluster."""


MAX_CONFIGURATIONS = 4
"""How many sets of voters healthy servers may report at a time; two or three while a cluster changes its voters."""


def find_raft_groups(views: Iterable[View]) -> list[RaftGroup]:
    """Group views into clusters: two views of one cluster name and region whose configurations share a voter.

    The views of clusters with different names are never joined, whatever they report.
    """
    labelled: dict[tuple[str, str], list[View]] = defaultdict(list)
    for view in views:
        labelled[view.cluster, view.agent_self.region].append(view)
    return [cluster for group in labelled.values() for cluster in _group_by_voter(group)]


def _group_by_voter(views: Iterable[View]) -> list[RaftGroup]:
    # The region's name does not identify a cluster: most regions are named "global".
    ungrouped = {view.agent: view for view in views}
    by_voter: dict[str, list[View]] = defaultdict(list)
    for view in ungrouped.values():
        for voter in view.voters:
            by_voter[voter.id].append(view)
    clusters = []
    while ungrouped:
        first = next(iter(ungrouped.values()))
        clusters.append(tuple(_take_connected(first, by_voter, ungrouped)))
    return clusters


def _take_connected(first: View, by_voter: dict[str, list[View]], ungrouped: dict[str, View]) -> Iterator[View]:
    """Remove the views connected to ``first`` by shared voters from both mappings, and yield them."""
    pending = [first]
    while pending:
        view = pending.pop()
        if ungrouped.pop(view.agent, None):
            yield view
            pending.extend(other for voter in view.voters for other in by_voter.pop(voter.id, ()))


def credible_views(cluster: Sequence[View]) -> Sequence[View]:
    """Return the views of voters of their own Raft configuration; if there is none, all views.

    Anything can report a configuration, such as a client that claims to be a server.
    """
    # One or two servers that returned at other addresses are not in the configuration by which they know themselves.
    return [view for view in cluster if view.is_of_voter] or cluster


def authoritative_view(cluster: RaftGroup) -> View | None:
    """Return the credible view that is most likely to be right; None if there is no view.

    Preferred, in this order: a fresh view, a healthy server, a higher term, the leader, a newer configuration, a higher
    commit index.
    """
    return max(credible_views(cluster), key=_authority, default=None)


def other_views(cluster: RaftGroup, authoritative: View) -> list[View]:
    """Return the best view of each other set of voters that a healthy server reports.

    After a change of the voters, some servers report the earlier ones until their next poll.
    """
    current = [view for view in credible_views(cluster) if view.is_healthy and view.is_fresh and view.voters]
    best = {view.voter_keys: view for view in sorted(current, key=_authority)}
    return [view for keys, view in best.items() if keys != authoritative.voter_keys]


_INDEXES = ("raft.latest_configuration_index", "raft.commit_index")


def _authority(view: View) -> tuple[bool, bool, float, bool, list[float], str]:
    # Health precedes the term: an isolated server may have increased its term alone. The term precedes leadership: the
    # leader of an older term has been replaced. The name makes the result independent of the order.
    numbers = view.agent_self.numbers
    indexes = [numbers.get(path, 0) for path in _INDEXES]
    return view.is_fresh, view.is_healthy, view.term, view.agent_self.is_leader, indexes, view.agent
