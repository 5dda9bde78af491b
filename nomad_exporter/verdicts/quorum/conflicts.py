"""Conflicts: whether healthy servers contradict each other."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from nomad_exporter.nomad.models import (
    ServerKey,
)
from nomad_exporter.verdicts.quorum.view import View


def has_conflict(cluster: Sequence[View]) -> bool:
    """Return whether healthy servers with fresh and stable views contradict each other.

    They report different leaders or voters, or different servers at the address of a voter.
    """
    views = _stable_views(cluster)
    return len(set(map(_report, views))) > 1 or _has_two_servers_at_one_address(views)


def has_lasting_conflict(cluster: Sequence[View]) -> bool:
    """Return whether healthy servers still contradict each other after each report was stable."""
    # A server that was cut off until just now reports no leader, which contradicts nothing.
    views = [view for view in _stable_views(cluster) if view.leader]
    return _have_overlap(views) or _has_two_servers_at_one_address(views)


def _stable_views(cluster: Iterable[View]) -> list[View]:
    return [view for view in cluster if view.is_healthy and view.is_fresh and view.stable_since]


def _report(view: View) -> tuple[str, frozenset[ServerKey]]:
    """Return the leader and the voters that a server reports."""
    return view.leader, view.voter_keys


class _Span(NamedTuple):
    """From when a server's ``report`` was stable until it was repeated and the server healthy, in monotonic time."""

    begin: float
    end: float
    report: tuple[str, frozenset[ServerKey]]


def _have_overlap(views: Iterable[View]) -> bool:
    """Return whether two servers with different reports repeated them, and were healthy, after both were stable."""
    # Until then, one of them may report what was true before an election.
    spans = sorted(_stable_spans(views), key=lambda span: span.begin)
    # One comparison for each span is enough, with the one before it that ends last. If both have the same report, any
    # other report that lasted until then has already overlapped with that one.
    lasting = accumulate(spans, _later_end)
    return any(old.end >= new.begin and old.report != new.report for old, new in zip(lasting, spans[1:], strict=False))


def _later_end(one: _Span, other: _Span) -> _Span:
    return other if other.end > one.end else one


def _stable_spans(views: Iterable[View]) -> Iterator[_Span]:
    for view in views:
        if view.stable_since and view.healthy_at:
            span = _Span(
                view.stable_since.monotonic,
                min(view.answered_at.monotonic, view.healthy_at.monotonic),
                _report(view),
            )
            if span.begin <= span.end:
                yield span


def _has_two_servers_at_one_address(views: Sequence[View]) -> bool:
    # Below raft protocol 3, two clusters with the same private addresses have the same voter IDs. Only the members' IDs
    # show that their servers are not the same.
    addresses = {voter.address for view in views for voter in view.voters if voter.id == voter.address}
    servers = {server for view in views for server in view.alive_servers if server[0] in addresses}
    return len(servers) > len({address for address, _ in servers})
