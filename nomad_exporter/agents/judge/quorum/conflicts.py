"""Conflicts: whether the healthy servers of a Raft group contradict each other."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.quorum.view import View
from nomad_exporter.nomad.models import ServerKey

_Claim = tuple[str, frozenset[ServerKey]]
"""The leader and the voters that a server reports."""


class _Span(NamedTuple):
    """The period in which a healthy server is known to have made one claim, in monotonic seconds."""

    begin: float
    end: float
    claim: _Claim


def has_conflict(group: Sequence[View]) -> bool:
    """Return whether healthy servers with fresh and stable views contradict each other.

    A view is stable if the server has reported the same leader and voters in two answers in a row.

    Servers contradict each other if they report different leaders, different voters, or different servers at the
    address of a voter.
    """
    views = _stable_views(group)
    claims = {_claim(view) for view in views}
    return len(claims) > 1 or _has_two_servers_at_one_address(views)


def has_lasting_conflict(group: Sequence[View]) -> bool:
    """Return whether healthy servers contradict each other in a way that an election does not explain.

    Servers are polled at different times, so one view may be from before an election and another view from after it.
    Different leaders or voters are a lasting conflict only if the servers reported them during the same period.
    """
    # A server that was cut off until just now reports no leader, which contradicts nothing.
    views = [view for view in _stable_views(group) if view.leader]
    return _has_simultaneous_claims(views) or _has_two_servers_at_one_address(views)


def _stable_views(group: Iterable[View]) -> list[View]:
    return [view for view in group if view.is_healthy and view.is_fresh and view.stable_since]


def _claim(view: View) -> _Claim:
    return view.leader, view.voter_keys


def _has_simultaneous_claims(views: Iterable[View]) -> bool:
    """Return whether the spans of two different claims overlap."""
    # It is enough to compare each span with the earlier span that ends last. If these two have the same claim, then any
    # different claim that overlaps the new span has already overlapped the earlier span.
    ends_last: _Span | None = None
    for span in sorted(_spans(views), key=lambda span: span.begin):
        if ends_last and ends_last.end >= span.begin and ends_last.claim != span.claim:
            return True
        if ends_last is None or span.end > ends_last.end:
            ends_last = span
    return False


def _spans(views: Iterable[View]) -> Iterator[_Span]:
    """Yield for each view the period from when its claim was stable until the server last confirmed the claim."""
    for view in views:
        if view.stable_since is None or view.health_answered_at is None:
            continue
        begin = view.stable_since.monotonic
        # The server must have repeated the claim, and must have been healthy.
        end = min(view.self_answered_at.monotonic, view.health_answered_at.monotonic)
        if begin <= end:
            yield _Span(begin, end, _claim(view))


def _has_two_servers_at_one_address(views: Sequence[View]) -> bool:
    """Return whether gossip has two live members with different IDs at the address of one voter."""
    # Below Raft protocol 3, the ID of a voter is its address. So two clusters with the same private addresses have the
    # same voter IDs, and only the IDs in gossip show that their servers differ.
    voter_addresses = {voter.address for view in views for voter in view.voters if voter.id == voter.address}
    ids_by_address: dict[str, str] = {}
    for view in views:
        for member in view.members:
            if member.address in voter_addresses and member.id and member.status == "alive":
                first_id = ids_by_address.setdefault(member.address, member.id)
                if member.id != first_id:
                    return True
    return False
